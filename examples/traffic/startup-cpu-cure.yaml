# startup-cpu.yaml with a start-up probe that outlasts the warm-up. The autoscaler ignores the CPU of unready pods.
# The probe comes with the rollout at 30 s, so an earlier rollout still overshoots. The expectations hold only without
# faults, since a lost node fails more than 0.1% of the requests. `shoal sim explore` finds both.
duration: 5m
nodes: [{count: 6, cpu: 4}]
manifests:
  - web.yaml
  - apiVersion: autoscaling/v2
    kind: HorizontalPodAutoscaler
    metadata: {name: web}
    spec:
      scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
      minReplicas: 6
      maxReplicas: 30
      metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 60}}}]
traffic:
  clients: [{service: web, rate: 150}]
  applications: [{app: web, time: 20ms, cpuTime: 10ms, warmUp: {for: 1m, cpu: 600m}}]
changes:
  - at: 30s
    patch:
      - apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web}
        spec:
          template:
            spec:
              containers:
                - name: web
                  image: web:2
                  startupProbe: {tcpSocket: {port: 80}, initialDelaySeconds: 65}
expect:
  - {objects: {apiVersion: v1, kind: Pod}, atMost: 12}
  - {client: web, minSuccess: 99.9%}
