# Samples for the kinds that test/data/kinds/lifecycles.yaml lacks, in the same form.
object: {apiVersion: v1, kind: ConfigMap, data: {a: b}, binaryData: {c: aGk=}}
change: {data: {a: c}}
refused: {data: {'not a key': x}}
---
object: {apiVersion: v1, kind: Secret, stringData: {a: b}}
change: {stringData: {a: c}}
refused: {type: kubernetes.io/tls}
frozen: {type: example.com/other}
---
object: {apiVersion: v1, kind: ServiceAccount, automountServiceAccountToken: false}
---
object: {apiVersion: v1, kind: Namespace}
---
object: {apiVersion: v1, kind: Node, spec: {taints: [{key: a, effect: NoSchedule}]}}
refused: {spec: {taints: [{key: a, effect: Never}]}}
---
object: {apiVersion: v1, kind: Service, spec: {selector: {app: none}, ports: [{port: 80}]}}
change: {spec: {sessionAffinity: ClientIP}}
refused: {spec: {ports: [{port: 0}]}}
---
object: {apiVersion: v1, kind: Service, spec: {type: LoadBalancer, externalTrafficPolicy: Local, ports: [{port: 8099}]}}
change: {spec: {type: ClusterIP}}
---
object: {apiVersion: v1, kind: Service, spec: {type: ExternalName, externalName: db.example}}
---
object: {apiVersion: v1, kind: Service, spec: {clusterIP: None, sessionAffinity: ClientIP, selector: {app: none}}}
---
object: {apiVersion: v1, kind: LimitRange, spec: {limits: [{type: Container, max: {memory: 1Gi}, min: {memory: 500Mi}}]}}
---
object:
  apiVersion: v1
  kind: Pod
  spec:
    schedulerName: none
    subdomain: members
    hostAliases: [{ip: 192.0.2.1, hostnames: [db]}]
    dnsConfig: {options: [{name: ndots, value: '2'}]}
    readinessGates: [{conditionType: example.com/open}]
    topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {}}]
    affinity:
      podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone, labelSelector: {}}]}
      nodeAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
        - {weight: 1, preference: {matchExpressions: [{key: disk, operator: In, values: [ssd]}]}}
    initContainers: [{name: proxy, image: 'ko://example.com/proxy', restartPolicy: Always}]
    containers:
    - name: web
      image: web
      env: [{name: CPUS, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}]
      resources: {limits: {cpu: '0.5'}}
      readinessProbe: {httpGet: {port: 80}}
      livenessProbe: {grpc: {port: 81}}
      lifecycle: {preStop: {sleep: {seconds: 1}}}
      volumeMounts: [{name: config, mountPath: /config, subPath: a}]
    volumes:
    - {name: config, configMap: {name: a, items: [{key: a, path: a}]}}
    - {name: secret, secret: {secretName: a}}
    - {name: host, hostPath: {path: /tmp}}
    - {name: claim, persistentVolumeClaim: {claimName: a}}
    - {name: token, projected: {sources: [{serviceAccountToken: {path: token}}]}}
    - {name: info, downwardAPI: {items: [{path: name, fieldRef: {fieldPath: metadata.name}}]}}
change: {spec: {activeDeadlineSeconds: 60}}
refused: {spec: {restartPolicy: Sometimes}}
frozen: {spec: {hostname: other}}
---
# Valid, but each line earns a warning.
object:
  apiVersion: apps/v1
  kind: Deployment
  spec:
    replicas: 0
    selector: {matchLabels: {app: warned}}
    template:
      metadata:
        labels: {app: warned}
        annotations: {scheduler.alpha.kubernetes.io/critical-pod: '', seccomp.security.alpha.kubernetes.io/pod: unconfined}
      spec:
        nodeSelector: {beta.kubernetes.io/os: linux}
        imagePullSecrets: [{name: a}, {name: a}]
        hostAliases: [{ip: 192.0.2.1}, {ip: 192.0.2.1}]
        topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: failure-domain.beta.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}
        affinity:
          podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone}]}
          nodeAffinity:
            requiredDuringSchedulingIgnoredDuringExecution:
              nodeSelectorTerms: [{matchExpressions: [{key: node-role.kubernetes.io/master, operator: Exists}]}]
        volumes: [{name: config, configMap: {name: a, items: [{key: a, path: x}, {key: b, path: x}]}}]
        containers:
        - name: web
          image: web
          env: [{name: MODE, value: a}, {name: MODE, value: b}]
          ports: [{containerPort: 80, name: http}, {containerPort: 80}, {containerPort: 81, hostIP: 127.0.0.1}]
          resources: {limits: {memory: 512m}}
        - {name: other, image: web, ports: [{containerPort: 82, name: http}]}
change: {spec: {minReadySeconds: 1}}
refused: {spec: {replicas: -1}}
---
object:
  apiVersion: apps/v1
  kind: ReplicaSet
  spec:
    selector: {matchLabels: {app: set}}
    template: {metadata: {labels: {app: set}}, spec: {schedulerName: none, containers: [{name: web, image: 'web:1'}]}}
change: {spec: {replicas: 2}}
---
object: {apiVersion: coordination.k8s.io/v1, kind: Lease, spec: {holderIdentity: a, leaseDurationSeconds: 10}}
refused: {spec: {leaseDurationSeconds: 0}}
---
object:
  apiVersion: discovery.k8s.io/v1
  kind: EndpointSlice
  addressType: IPv4
  endpoints: [{addresses: [192.0.2.1]}]
  ports: [{port: 80}]
refused: {endpoints: [{addresses: [nowhere]}]}
---
object: {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, rules: [{apiGroups: [''], resources: [pods], verbs: [get]}]}
---
object: {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, rules: [{nonResourceURLs: [/a], verbs: [get]}]}
---
object:
  apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  roleRef: {kind: Role, name: none}
  subjects: [{kind: User, name: a}]
frozen: {roleRef: {name: other}}
---
object:
  apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  roleRef: {kind: ClusterRole, name: none}
  subjects: [{kind: ServiceAccount, name: a, namespace: a}]
---
object:
  apiVersion: autoscaling/v1
  kind: HorizontalPodAutoscaler
  spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: none}}
---
names: [v1.differential.example]
object:
  apiVersion: apiregistration.k8s.io/v1
  kind: APIService
  spec: {group: differential.example, version: v1, groupPriorityMinimum: 1, versionPriority: 1}
---
names: [things.custom.example]
object:
  apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  spec:
    group: custom.example
    scope: Namespaced
    names: {plural: things, kind: Thing}
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
object: {apiVersion: authentication.k8s.io/v1, kind: TokenReview, spec: {token: invalid}}
---
object: {apiVersion: authentication.k8s.io/v1, kind: SelfSubjectReview}
---
object: {apiVersion: authorization.k8s.io/v1, kind: SubjectAccessReview, spec: {user: a, resourceAttributes: {verb: get}}}
---
object: {apiVersion: authorization.k8s.io/v1, kind: LocalSubjectAccessReview, spec: {user: a, resourceAttributes: {verb: get}}}
---
object: {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectAccessReview, spec: {resourceAttributes: {verb: get}}}
---
object: {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectRulesReview, spec: {namespace: default}}
---
object:
  apiVersion: certificates.k8s.io/v1
  kind: CertificateSigningRequest
  spec:
    signerName: example.com/signer
    usages: [client auth]
    request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlIR01HNENBUUF3RERFS01BZ0dBMVVFQXd3QllUQlpNQk1HQnlxR1NNNDlBZ0VHQ0NxR1NNNDlBd0VIQTBJQQpCQ3hqTzdjYjUvVldsU1FveHNtU24yV1dIaXBpZEhsU2ZaV3JQbnVRYlJRUFN3UmFETFA4OEVnd1JINFBzV1VBCmljZ3d3WXBFS0JnOUdqTzQ3UWFxN3ErZ0FEQUtCZ2dxaGtqT1BRUURBZ05JQURCRkFpRUF6R0FKMHhRcnRpWlUKbjExRGUwZlUxVVE4VTZ0YUw4VkhXN3RSUVVibTZrd0NJRHMwOENpbHdNYlBuUUFmTk5UdTBWd2k4L2hUVTNKNwpETUxvYlh3dzhmSDYKLS0tLS1FTkQgQ0VSVElGSUNBVEUgUkVRVUVTVC0tLS0tCg==
