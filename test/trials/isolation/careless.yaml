# The project that has the accidents. It sets no limits either.
name: careless
services:
  app:
    image: careless
    command: [careless, serve]
    init: true
    volumes: ['data:/data']
    deploy: {placement: {constraints: [node.hostname == host-1]}}
    x-shoal: {domain: careless.example.test, port: 8080}
  worker:
    image: careless
    command: [sleep, infinity]
    init: true
    deploy: {replicas: 5, placement: {constraints: [node.hostname == host-1]}}
  distant:
    image: careless
    command: [sleep, infinity]
    init: true
    deploy: {placement: {constraints: [node.hostname == host-2]}}
volumes:
  data: {x-shoal: {class: local, size: 256Mi}}
