# The project of docs/simulating/assertions.md. In this folder:
#
#     docker build --tag tickets-tester .
#     shoal sim run --run-images . --seeds 2
services:
  tickets:
    image: python:3.15-slim
    command: python3 -u /app/tickets.py
    volumes: [../programs/python/tickets.py:/app/tickets.py:ro, data:/data]
  tester:
    image: tickets-tester
    depends_on: [tickets]
volumes:
  data:
