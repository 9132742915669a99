# Objects that use many optional fields. test/unit/actors/leader/controllers/sparse-objects.test.ts takes the fields away one at a time.
- apiVersion: v1
  kind: Node
  metadata: {name: extra, labels: {zone: a}, annotations: {shoal.dev/peer-id: id-1}}
  spec: {podCIDR: 10.244.9.0/24, taints: [{key: k, value: v, effect: NoExecute}]}
  status:
    addresses: [{type: InternalIP, address: 10.0.0.9}]
    allocatable: {cpu: "4", memory: 8Gi, pods: "9"}
    conditions: [{type: Ready, status: "True"}]
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: app}
  data: {a: b}
- apiVersion: storage.k8s.io/v1
  kind: StorageClass
  metadata: {name: fast}
  provisioner: local.shoal.dev
  volumeBindingMode: WaitForFirstConsumer
  allowedTopologies: [{matchLabelExpressions: [{key: kubernetes.io/hostname, values: [peer-1]}]}]
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: disk, labels: &labels {app: web}}
  spec:
    accessModes: [ReadWriteOnce]
    capacity: {storage: 1Gi}
    claimRef: {namespace: default, name: data}
    csi: {driver: local.shoal.dev, volumeHandle: disk, volumeAttributes: {node: peer-1}}
    nodeAffinity:
      required: &nodes
        nodeSelectorTerms:
        - &term
          matchExpressions: [{key: zone, operator: NotIn, values: [b]}]
          matchFields: [{key: metadata.name, operator: NotIn, values: [other]}]
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: data}
  spec:
    accessModes: [ReadWriteOnce]
    resources: {requests: {storage: 1Gi}}
    selector: &selector {matchExpressions: [{key: app, operator: In, values: [web]}]}
- apiVersion: v1
  kind: Pod
  metadata: {name: placed, labels: *labels}
  spec:
    containers: &containers [{name: app, image: "app:1"}]
    affinity:
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution: *nodes
        preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: *term}]
      podAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
        - {topologyKey: kubernetes.io/hostname, labelSelector: *selector, namespaces: [default]}
      podAntiAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
        - {weight: 1, podAffinityTerm: {topologyKey: zone, labelSelector: {}, namespaceSelector: *selector, matchLabelKeys: [app]}}
    topologySpreadConstraints:
    - {maxSkew: 9, minDomains: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: *selector}
    - {maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway, labelSelector: {}, matchLabelKeys: [app]}
- apiVersion: v1
  kind: Pod
  metadata: {name: probed, labels: *labels}
  spec:
    subdomain: web
    dnsConfig: {nameservers: [192.0.2.1], searches: [example.com], options: [{name: ndots, value: "2"}]}
    hostAliases: [{ip: 192.0.2.2, hostnames: [db]}]
    imagePullSecrets: [{name: registry}]
    readinessGates: [{conditionType: example.com/ready}]
    securityContext: {sysctls: [{name: net.ipv4.tcp_syncookies, value: "1"}]}
    initContainers: [{name: side, image: "app:1", restartPolicy: Always, lifecycle: {preStop: {sleep: {seconds: 1}}}}]
    containers:
    - name: app
      image: app:1
      ports: [{name: http, containerPort: 80, hostPort: 8080, hostIP: 10.0.0.1}]
      env: [{name: CPU, valueFrom: {resourceFieldRef: &cpu {containerName: app, resource: limits.cpu, divisor: 1m}}}]
      startupProbe: {exec: {command: ["true"]}, periodSeconds: 1}
      readinessProbe: {httpGet: {port: http, path: /, httpHeaders: [{name: A, value: b}]}}
      livenessProbe: {grpc: {port: 80}}
      lifecycle: {postStart: {exec: {command: ["true"]}}, preStop: {tcpSocket: {port: 80}}}
- apiVersion: v1
  kind: Pod
  metadata: {name: mounting}
  spec:
    containers: [{name: app, image: "app:1", volumeMounts: [{name: a, mountPath: /a, subPath: x}]}]
    volumes:
    - {name: a, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
    - {name: b, persistentVolumeClaim: {claimName: data}}
    - name: c
      ephemeral:
        volumeClaimTemplate:
          spec: &claim {storageClassName: fast, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
    - name: d
      projected:
        sources:
        - configMap: {name: app, items: [{key: a, path: a}]}
        - serviceAccountToken: {path: token}
        - downwardAPI: {items: [{path: cpu, resourceFieldRef: *cpu}, {path: labels, fieldRef: {fieldPath: metadata.labels}}]}
- apiVersion: v1
  kind: Service
  metadata: {name: web}
  spec:
    type: LoadBalancer
    selector: *labels
    ports: [{name: http, port: 80, targetPort: http}]
    externalIPs: [192.0.2.3]
    externalTrafficPolicy: Local
    loadBalancerSourceRanges: [192.0.2.0/24]
    sessionAffinity: ClientIP
    sessionAffinityConfig: {clientIP: {timeoutSeconds: 5}}
  status: {loadBalancer: {ingress: [{ip: 192.0.2.4}]}}
- apiVersion: discovery.k8s.io/v1
  kind: EndpointSlice
  metadata: {name: web, labels: {kubernetes.io/service-name: web}}
  addressType: IPv4
  ports: [{name: http, port: 80, protocol: TCP}]
  endpoints: [{addresses: [192.0.2.5], hostname: one, nodeName: peer-1, conditions: {ready: true}}]
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: web}
  spec:
    podSelector: *selector
    ingress: [{from: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}], ports: [{port: 1, endPort: 9, protocol: UDP}]}]
    egress: [{to: [{podSelector: *selector, namespaceSelector: {}}], ports: [{port: http}]}]
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: db}
  spec:
    selector: {matchLabels: {app: db}}
    template: {metadata: {labels: {app: db}}, spec: {containers: *containers}}
    ordinals: {start: 1}
    updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1, maxUnavailable: 50%}}
    persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
    volumeClaimTemplates: [{metadata: {name: data}, spec: *claim}]
- apiVersion: apps/v1
  kind: ControllerRevision
  metadata: {name: db-old, labels: {app: db}}
  revision: 1
  data: {spec: {template: {}}}
- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: agent}
  spec:
    selector: {matchLabels: {app: agent}}
    template:
      metadata: {labels: {app: agent}}
      spec:
        containers: *containers
        tolerations: [{key: other, operator: Exists}]
        affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: *nodes}}
    updateStrategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
- apiVersion: v1
  kind: ReplicationController
  metadata: {name: old}
  spec:
    selector: {app: old}
    template: {metadata: {labels: {app: old}}, spec: {containers: *containers}}
- apiVersion: autoscaling/v2
  kind: HorizontalPodAutoscaler
  metadata: {name: db}
  spec:
    scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: db}
    maxReplicas: 2
    behavior: {scaleUp: {policies: [{type: Pods, value: 1, periodSeconds: 1}]}}
    metrics:
    - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}
    - {type: External, external: {metric: {name: queue, selector: *selector}, target: {type: Value, value: "1"}}}
