# One document per conformance test that is about the API of a kind: an object that is created, patched,
# updated, watched, listed and deleted as that test does; what its Table shows (`+`: with -o wide), and what is
# refused of it. Read by test/unit/cluster/api/kinds.test.ts.
test: '[sig-node] PodTemplates should run the lifecycle of PodTemplates'
object:
  apiVersion: v1
  kind: PodTemplate
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: nginx, image: 'web:1'}]}}
change: {template: {spec: {containers: [{name: nginx, image: 'web:2'}]}}}
columns: Name|Containers|Images|Pod Labels
cells: a|nginx|web:2|app=web
refused: {template: {spec: {containers: null}}}
because: 'template.spec.containers: Required value'
---
test: '[sig-node] RuntimeClass should support RuntimeClasses API operations'
object: {apiVersion: node.k8s.io/v1, kind: RuntimeClass, handler: runc, overhead: {podFixed: {cpu: 250m}}}
change: {scheduling: {nodeSelector: {a: b}}}
columns: Name|Handler|Age
cells: a|runc|0s
refused: {handler: Not_A_Label}
because: "handler: Invalid value: \"Not_A_Label\": a lowercase RFC 1123 label must"
frozen: {handler: other}
---
test: '[sig-node] [DRA] CRUD Tests resource.k8s.io/v1 DeviceClass'
object:
  apiVersion: resource.k8s.io/v1
  kind: DeviceClass
  spec: {selectors: [{cel: {expression: 'device.driver == "gpu.example.com"'}}]}
change: {spec: {config: [{opaque: {driver: gpu.example.com, parameters: {a: 1}}}]}}
generation: 2
columns: Name|Age
cells: a|0s
refused: {spec: {selectors: [{cel: {expression: ''}}]}}
because: 'spec.selectors[0].cel.expression: Required value'
---
test: '[sig-node] [DRA] CRUD Tests resource.k8s.io/v1 ResourceClaim'
object:
  apiVersion: resource.k8s.io/v1
  kind: ResourceClaim
  spec: {devices: {requests: [{name: req-0, exactly: {deviceClassName: gpu}}]}}
status: {allocation: {devices: {results: [{request: req-0, driver: gpu.example.com, pool: p, device: d}]}}}
sealed: true
columns: Name|State|Age
cells: a|allocated|0s
refused: {spec: {devices: {requests: [{name: Req, exactly: {deviceClassName: gpu}}]}}}
because: 'spec.devices.requests[0].name: Invalid value: "Req"'
frozen: {spec: {devices: {requests: [{name: other, exactly: {deviceClassName: gpu}}]}}}
---
test: '[sig-node] [DRA] CRUD Tests resource.k8s.io/v1 ResourceClaimTemplate'
object:
  apiVersion: resource.k8s.io/v1
  kind: ResourceClaimTemplate
  spec: {spec: {devices: {requests: [{name: req-0, exactly: {deviceClassName: gpu}}]}}}
columns: Name|Age
cells: a|0s
refused: {spec: {spec: {devices: {requests: [{name: req-0}]}}}}
because: 'spec.spec.devices.requests[0]: Required value: exactly one of `exactly` or `firstAvailable` is required'
frozen: {spec: {spec: {devices: {requests: [{name: other, exactly: {deviceClassName: gpu}}]}}}}
---
test: '[sig-node] [DRA] CRUD Tests resource.k8s.io/v1 ResourceSlice'
object:
  apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  spec: {nodeName: n1, driver: gpu.example.com, pool: {name: p, resourceSliceCount: 1}}
change: {spec: {devices: [{name: gpu-0}]}}
generation: 2
fields: [spec.nodeName=n1, spec.driver=gpu.example.com]
columns: Name|Node|Driver|Pool|Age
cells: a|n1|gpu.example.com|p|0s
refused: {spec: {allNodes: true}}
because: 'spec: Invalid value: "{`nodeName`, `allNodes`}": exactly one of `nodeName`, `nodeSelector`, `allNodes`'
frozen: {spec: {nodeName: n2}}
---
test: '[sig-api-machinery] API priority and fairness should support FlowSchema API operations'
object:
  apiVersion: flowcontrol.apiserver.k8s.io/v1
  kind: FlowSchema
  spec:
    matchingPrecedence: 10000
    priorityLevelConfiguration: {name: global-default}
    distinguisherMethod: {type: ByUser}
    rules:
    - subjects: [{kind: User, user: {name: example-e2e-non-existent-user}}]
      nonResourceRules: [{verbs: ['*'], nonResourceURLs: ['*']}]
change: {spec: {matchingPrecedence: 9999}}
generation: 2
status: {conditions: [{type: Dangling, status: 'False', reason: E2E, message: set, lastTransitionTime: '2026-11-24T08:00:00Z'}]}
sealed: true
columns: Name|PriorityLevel|MatchingPrecedence|DistinguisherMethod|Age|MissingPL
cells: a|global-default|9999|ByUser|0s|False
refused: {spec: {matchingPrecedence: 10001}}
because: 'spec.matchingPrecedence: Invalid value: 10001: must not be greater than 10000'
---
test: '[sig-api-machinery] API priority and fairness should support PriorityLevelConfiguration API operations'
object:
  apiVersion: flowcontrol.apiserver.k8s.io/v1
  kind: PriorityLevelConfiguration
  spec: {type: Limited, limited: {nominalConcurrencyShares: 2, limitResponse: {type: Reject}}}
change: {spec: {limited: {nominalConcurrencyShares: 4}}}
generation: 2
status: {conditions: [{type: Test, status: 'True', reason: E2E, message: set, lastTransitionTime: '2026-11-24T08:00:00Z'}]}
sealed: true
columns: Name|Type|NominalConcurrencyShares|Queues|HandSize|QueueLengthLimit|Age
cells: a|Limited|4|<none>|<none>|<none>|0s
refused: {spec: {type: Exempt}}
because: "spec.type: Invalid value: \"Exempt\": type must be 'Exempt' if and only if name is 'exempt'"
---
test: '[sig-api-machinery] MutatingAdmissionPolicy [Privileged:ClusterAdmin] should support MutatingAdmissionPolicy API operations'
object:
  apiVersion: admissionregistration.k8s.io/v1
  kind: MutatingAdmissionPolicy
  spec:
    matchConstraints:
      resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: [deployments]}]
    mutations:
    - {patchType: ApplyConfiguration, applyConfiguration: {expression: 'Object{spec: Object.spec{replicas: 1}}'}}
    reinvocationPolicy: Never
change: {spec: {failurePolicy: Ignore}}
generation: 2
columns: Name|Mutations|ParamKind|Age
cells: a|1|<unset>|0s
refused: {spec: {matchConstraints: null}}
because: 'spec.matchConstraints: Required value'
---
test: '[sig-api-machinery] MutatingAdmissionPolicy [Privileged:ClusterAdmin] should support MutatingAdmissionPolicyBinding API operations'
object:
  apiVersion: admissionregistration.k8s.io/v1
  kind: MutatingAdmissionPolicyBinding
  spec: {policyName: replicalimit.example.com, paramRef: {name: p, parameterNotFoundAction: Deny}}
change: {spec: {matchResources: {namespaceSelector: {matchLabels: {env: test}}}}}
generation: 2
columns: Name|PolicyName|ParamRef|Age
cells: a|replicalimit.example.com|*/p|0s
refused: {spec: {policyName: null}}
because: 'spec.policyName: Required value'
---
test: '[sig-api-machinery] ValidatingAdmissionPolicy [Privileged:ClusterAdmin] should support ValidatingAdmissionPolicy API operations'
object:
  apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicy
  spec:
    matchConstraints:
      resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: [deployments]}]
    validations: [{expression: object.spec.replicas <= 100}]
change: {spec: {failurePolicy: Ignore}}
generation: 2
status: {conditions: [{type: Ready, status: 'True', reason: E2E, message: set, lastTransitionTime: '2026-11-24T08:00:00Z'}]}
sealed: true
columns: Name|Validations|ParamKind|Age
cells: a|1|<unset>|0s
refused: {spec: {validations: null}}
because: 'spec.validations: Required value: validations or auditAnnotations must contain at least one item'
---
test: '[sig-api-machinery] ValidatingAdmissionPolicy [Privileged:ClusterAdmin] should support ValidatingAdmissionPolicyBinding API operations'
object:
  apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicyBinding
  spec: {policyName: replicalimit.example.com, validationActions: [Deny]}
change: {spec: {validationActions: [Warn]}}
generation: 2
columns: Name|PolicyName|ParamRef|Age
cells: a|replicalimit.example.com|<unset>|0s
refused: {spec: {validationActions: [Deny, Warn]}}
because: 'spec.validationActions: Invalid value: ["Deny","Warn"]: must not contain both Deny and Warn'
---
test: '[sig-api-machinery] AdmissionWebhook [Privileged:ClusterAdmin] listing validating webhooks should work'
object:
  apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingWebhookConfiguration
  webhooks:
  - name: deny.k8s.io
    rules: [{operations: [CREATE], apiGroups: [''], apiVersions: [v1], resources: [pods]}]
    clientConfig: {service: {namespace: default, name: hook, path: /deny}}
    sideEffects: None
    admissionReviewVersions: [v1]
    namespaceSelector: {matchLabels: {never: again}}
refused: {webhooks: [{name: short, clientConfig: {url: 'http://example.com'}, sideEffects: Some, admissionReviewVersions: [v1]}]}
because: 'webhooks[0].name: Invalid value: "short": should be a domain with at least three segments separated by dots'
columns: Name|Webhooks|Age
cells: a|1|0s
---
test: '[sig-api-machinery] AdmissionWebhook [Privileged:ClusterAdmin] listing mutating webhooks should work'
object:
  apiVersion: admissionregistration.k8s.io/v1
  kind: MutatingWebhookConfiguration
  webhooks:
  - name: deny.k8s.io
    rules: [{operations: [CREATE], apiGroups: [''], apiVersions: [v1], resources: [pods]}]
    clientConfig: {service: {namespace: default, name: hook, path: /deny}}
    sideEffects: None
    admissionReviewVersions: [v1]
    namespaceSelector: {matchLabels: {never: again}}
columns: Name|Webhooks|Age
cells: a|1|0s
---
test: '[sig-api-machinery] ResourceQuota should apply changes to a resourcequota status'
object: {apiVersion: v1, kind: ResourceQuota, spec: {hard: {pods: '5', limits.cpu: '2'}}}
change: {spec: {hard: {pods: '10'}}}
status: {hard: {pods: '10', limits.cpu: '2'}, used: {pods: '1'}}
columns: Name|Request|Limit|Age
cells: 'a|pods: 1/10|limits.cpu: 0/2|0s'
refused: {spec: {hard: {things: '1'}}}
because: 'spec.hard[things]: Invalid value: "things": must be a standard resource for quota'
---
test: '[sig-scheduling] LimitRange should list, patch and delete a LimitRange by collection'
object: {apiVersion: v1, kind: LimitRange, spec: {limits: [{type: Container, max: {cpu: 500m}, min: {cpu: 100m}}]}}
change: {spec: {limits: [{type: Container, max: {cpu: 500m}, min: {cpu: 50m}}]}}
columns: Name|Created At
cells: a|2026-11-24T08:00:00Z
refused: {spec: {limits: [{type: Container, max: {cpu: 50m}, min: {cpu: 100m}}]}}
because: 'spec.limits[0].min[cpu]: Invalid value: "100m": min value 100m is greater than max value 50m'
---
test: '[sig-storage] CSIInlineVolumes should run through the lifecycle of a CSIDriver'
object: {apiVersion: storage.k8s.io/v1, kind: CSIDriver, spec: {volumeLifecycleModes: [Ephemeral]}}
columns: Name|AttachRequired|PodInfoOnMount|StorageCapacity|TokenRequests|RequiresRepublish|Modes|Age
cells: a|true|false|false|<unset>|false|Ephemeral|0s
refused: {spec: {volumeLifecycleModes: [Forever]}}
because: 'spec.volumeLifecycleModes[0]: Unsupported value: "Forever": supported values: "Persistent", "Ephemeral"'
frozen: {spec: {attachRequired: false}}
---
test: '[sig-storage] CSINodes CSI Conformance should run through the lifecycle of a csinode'
object: {apiVersion: storage.k8s.io/v1, kind: CSINode, spec: {drivers: []}}
change: {spec: {drivers: [{name: csi.example.com, nodeID: n1, topologyKeys: null}]}}
columns: Name|Drivers|Age
cells: a|1|0s
refused: {spec: {drivers: [{name: csi.example.com}]}}
because: 'spec.drivers[0].nodeID: Required value'
---
test: '[sig-storage] CSIStorageCapacity should support CSIStorageCapacities API operations'
object: {apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, storageClassName: e2e.example.com, capacity: 1024Mi}
change: {capacity: 2Gi}
columns: Name|StorageClassName|Capacity
cells: a|e2e.example.com|2Gi
refused: {capacity: '-1'}
because: 'capacity: Invalid value: "-1": must be greater than or equal to 0'
frozen: {storageClassName: other.example.com}
---
test: '[sig-storage] PersistentVolumes CSI Conformance should run through the lifecycle of a PV and a PVC (volume)'
object:
  apiVersion: v1
  kind: PersistentVolume
  spec: {capacity: {storage: 5Gi}, accessModes: [ReadWriteOnce], csi: {driver: inline-driver, volumeHandle: e2e}, storageClassName: fast}
change: {spec: {persistentVolumeReclaimPolicy: Delete}}
columns: Name|Capacity|Access Modes|Reclaim Policy|Status|Claim|StorageClass|VolumeAttributesClass|Reason|Age|+VolumeMode
cells: a|5Gi|RWO|Delete|Pending||fast|<unset>||0s|Filesystem
refused: {spec: {csi: null}}
because: 'spec: Required value: must specify a volume type'
frozen: {spec: {csi: {volumeHandle: other}}}
---
test: '[sig-storage] PersistentVolumes CSI Conformance should apply changes to a pv/pvc status'
object:
  apiVersion: v1
  kind: PersistentVolume
  spec: {capacity: {storage: 5Gi}, accessModes: [ReadWriteOnce], csi: {driver: inline-driver, volumeHandle: e2e}, storageClassName: fast}
status: {phase: Released, message: StatusPatched, reason: E2E patchStatus}
---
test: '[sig-storage] PersistentVolumes CSI Conformance should run through the lifecycle of a PV and a PVC (claim)'
object:
  apiVersion: v1
  kind: PersistentVolumeClaim
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}, storageClassName: fast}
change: {spec: {volumeName: pv-1}}
status: {phase: Bound, capacity: {storage: 2Gi}, accessModes: [ReadWriteOnce]}
columns: Name|Status|Volume|Capacity|Access Modes|StorageClass|VolumeAttributesClass|Age|+VolumeMode
cells: a|Bound|pv-1|2Gi|RWO|fast|<unset>|0s|Filesystem
refused: {spec: {accessModes: null}}
because: 'spec.accessModes: Required value: at least 1 access mode is required'
frozen: {spec: {storageClassName: slow}}
---
test: '[sig-storage] StorageClasses CSI Conformance should run through the lifecycle of a StorageClass'
object: {apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: e2e-fake-provisioner}
change: {metadata: {annotations: {storageclass.kubernetes.io/is-default-class: 'true'}}}
columns: Name|Provisioner|ReclaimPolicy|VolumeBindingMode|AllowVolumeExpansion|Age
cells: a (default)|e2e-fake-provisioner|Delete|Immediate|false|0s
refused: {provisioner: null}
because: 'provisioner: Required value'
frozen: {provisioner: other}
---
test: '[sig-storage] VolumeAttachment Conformance should run through the lifecycle of a VolumeAttachment'
object:
  apiVersion: storage.k8s.io/v1
  kind: VolumeAttachment
  spec: {attacher: csi.example.com, nodeName: n1, source: {persistentVolumeName: pv-1}}
fields: [metadata.name!=none]
---
test: '[sig-storage] VolumeAttachment Conformance should apply changes to a volumeattachment status'
object:
  apiVersion: storage.k8s.io/v1
  kind: VolumeAttachment
  spec: {attacher: csi.example.com, nodeName: n1, source: {persistentVolumeName: pv-1}}
status: {attached: true}
sealed: true
columns: Name|Attacher|PV|Node|Attached|Age
cells: a|csi.example.com|pv-1|n1|true|0s
refused: {spec: {source: null}}
because: 'spec.source: Required value: must specify exactly one of inlineVolumeSpec and persistentVolumeName'
frozen: {spec: {nodeName: n2}}
---
test: '[sig-storage] VolumeAttributesClass [FeatureGate:VolumeAttributesClass] should run through the lifecycle of a VolumeAttributesClass'
object: {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, driverName: csi.example.com, parameters: {iops: '10'}}
columns: Name|DriverName|Age
cells: a|csi.example.com|0s
refused: {parameters: null}
because: 'parameters: Required value: must contain at least one key/value pair'
frozen: {driverName: other.example.com}
---
test: '[sig-apps] DisruptionController Listing PodDisruptionBudgets for all namespaces should list and delete a collection of PodDisruptionBudgets'
object: {apiVersion: policy/v1, kind: PodDisruptionBudget, spec: {minAvailable: 2, selector: {matchLabels: {foo: bar}}}}
change: {spec: {minAvailable: 80%}}
generation: 2
status: {currentHealthy: 1, desiredHealthy: 2, disruptionsAllowed: 0, expectedPods: 3}
columns: Name|Min Available|Max Unavailable|Allowed Disruptions|Age
cells: a|80%|N/A|0|0s
refused: {spec: {maxUnavailable: 1}}
because: 'spec: Invalid value: {"minAvailable":2,"selector":{"matchLabels":{"foo":"bar"}},"maxUnavailable":1}: minAvailable and maxUnavailable cannot be both set'
---
test: '[sig-apps] ReplicationController should test the lifecycle of a ReplicationController'
object:
  apiVersion: v1
  kind: ReplicationController
  spec: {template: {metadata: {labels: {app: web}}, spec: {containers: [{name: c, image: 'web:1'}]}}}
change: {spec: {replicas: 3}}
generation: 2
status: {replicas: 3, readyReplicas: 2}
columns: Name|Desired|Current|Ready|Age|+Containers|+Images|+Selector
cells: a|3|3|2|0s|c|web:1|app=web
refused: {spec: {selector: {app: other}}}
because: 'spec.template.metadata.labels: Invalid value: {"app":"web"}: `selector` does not match template `labels`'
---
test: '[sig-apps] StatefulSet Basic StatefulSet functionality [StatefulSetBasic] should validate Statefulset Status endpoints'
object:
  apiVersion: apps/v1
  kind: StatefulSet
  spec:
    serviceName: web
    selector: {matchLabels: {app: web}}
    template: {metadata: {labels: {app: web}}, spec: {containers: [{name: c, image: 'web:1'}]}}
change: {spec: {replicas: 2}}
generation: 2
status: {replicas: 1, readyReplicas: 1, availableReplicas: 1}
columns: Name|Ready|Age|+Containers|+Images
cells: a|1/2|0s|c|web:1
refused: {spec: {podManagementPolicy: Wild}}
because: "spec.podManagementPolicy: Invalid value: \"Wild\": must be 'OrderedReady' or 'Parallel'"
frozen: {spec: {serviceName: other}}
---
test: '[sig-apps] Daemon set [Serial] should verify changes to a daemon set status'
object: {apiVersion: apps/v1, kind: DaemonSet, spec: {selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: c, image: 'web:1'}], nodeSelector: {disk: ssd}}}}}
change: {spec: {minReadySeconds: 5}}
generation: 2
status: {currentNumberScheduled: 2, desiredNumberScheduled: 3, numberMisscheduled: 0, numberReady: 1}
columns: Name|Desired|Current|Ready|Up-to-date|Available|Node Selector|Age|+Containers|+Images|+Selector
cells: a|3|2|1|0|0|disk=ssd|0s|c|web:1|app=web
refused: {spec: {updateStrategy: {rollingUpdate: {maxUnavailable: 1, maxSurge: 1}}}}
because: 'spec.updateStrategy.rollingUpdate.maxSurge: Invalid value: 1: may not be set when maxUnavailable is non-zero'
frozen: {spec: {selector: {matchLabels: {app: web, x: y}}}}
---
test: '[sig-apps] ControllerRevision [Serial] should manage the lifecycle of a ControllerRevision'
object: {apiVersion: apps/v1, kind: ControllerRevision, data: {spec: {a: 1}}, revision: 3}
columns: Name|Controller|Revision|Age
cells: a|<none>|3|0s
refused: {revision: -1}
because: 'revision: Invalid value: -1: must be greater than or equal to 0'
frozen: {data: {spec: {a: 2}}}
---
test: '[sig-apps] Job should apply changes to a job status'
object:
  apiVersion: batch/v1
  kind: Job
  spec: {suspend: true, template: {spec: {restartPolicy: Never, containers: [{name: c, image: 'web:1'}]}}}
change: {spec: {parallelism: 2}}
generation: 2
status: {succeeded: 1, startTime: '2026-11-24T07:59:00Z', conditions: [{type: Complete, status: 'True'}]}
columns: Name|Status|Completions|Duration|Age|+Containers|+Images|+Selector
refused: {spec: {template: {spec: {restartPolicy: Always}}}}
because: 'spec.template.spec.restartPolicy: Required value: valid values: "OnFailure", "Never"'
frozen: {spec: {completions: 5}}
---
test: '[sig-apps] CronJob should support CronJob API operations'
object:
  apiVersion: batch/v1
  kind: CronJob
  spec:
    schedule: '*/1 * * * *'
    jobTemplate: {spec: {template: {spec: {restartPolicy: OnFailure, containers: [{name: c, image: 'web:1'}]}}}}
change: {spec: {suspend: true}}
generation: 2
status: {lastScheduleTime: '2026-11-24T07:59:00Z'}
columns: Name|Schedule|Timezone|Suspend|Active|Last Schedule|Age|+Containers|+Images|+Selector
cells: a|*/1 * * * *|<none>|True|0|60s|0s|c|web:1|<none>
refused: {spec: {schedule: '61 * * * *'}}
because: 'spec.schedule: Invalid value: "61 * * * *": end of range (61) above maximum (59): 61'
---
test: '[sig-autoscaling] autoscaling/v2 (no conformance test of its own)'
object:
  apiVersion: autoscaling/v2
  kind: HorizontalPodAutoscaler
  spec: {maxReplicas: 5, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}
change: {spec: {minReplicas: 2}}
status: {currentReplicas: 2, desiredReplicas: 2}
columns: Name|Reference|Targets|MinPods|MaxPods|Replicas|Age
cells: 'a|Deployment/web|cpu: <unknown>/80%|2|5|2|0s'
refused: {spec: {minReplicas: 6}}
because: 'spec.maxReplicas: Invalid value: 5: must be greater than or equal to `minReplicas`'
---
test: '[sig-network] Endpoints should test the lifecycle of an Endpoint'
object:
  apiVersion: v1
  kind: Endpoints
  subsets: [{addresses: [{ip: 10.0.0.24}], ports: [{name: http, port: 80}]}]
change: {subsets: [{addresses: [{ip: 10.0.0.25}], ports: [{name: http-test, port: 8080}]}]}
columns: Name|Endpoints|Age
cells: a|10.0.0.25:8080|0s
refused: {subsets: [{addresses: [{ip: 127.0.0.1}]}]}
because: 'subsets[0].addresses[0].ip: Invalid value: "127.0.0.1": may not be in the loopback range (127.0.0.0/8, ::1/128)'
---
test: '[sig-network] Ingress API should support creating Ingress API operations'
object:
  apiVersion: networking.k8s.io/v1
  kind: Ingress
  spec:
    defaultBackend: {service: {name: default-backend, port: {number: 8080}}}
    rules: [{host: foo.example.com, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: test-backend, port: {number: 8080}}}}]}}]
change: {spec: {ingressClassName: nginx}}
generation: 2
status: {loadBalancer: {ingress: [{ip: 169.1.1.1}]}}
columns: Name|Class|Hosts|Address|Ports|Age
cells: a|nginx|foo.example.com|169.1.1.1|80|0s
refused: {spec: {defaultBackend: null, rules: null}}
because: 'spec: Invalid value: []: either `defaultBackend` or `rules` must be specified'
---
test: '[sig-network] IngressClass API should support creating IngressClass API operations'
object: {apiVersion: networking.k8s.io/v1, kind: IngressClass, spec: {controller: example.com/controller}}
columns: Name|Controller|Parameters|Age
cells: a|example.com/controller|<none>|0s
refused: {spec: {controller: controller}}
because: 'spec.controller: Invalid value: "controller": must be a domain-prefixed path (such as "acme.io/foo")'
frozen: {spec: {controller: example.com/other}}
---
test: '[sig-network] Netpol API should support creating NetworkPolicy API operations'
object: {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, spec: {podSelector: {matchLabels: {pod-name: server}}, ingress: [{from: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}], ports: [{port: 80}]}]}}
change: {spec: {policyTypes: [Ingress, Egress]}}
generation: 2
columns: Name|Pod-Selector|Age
cells: a|pod-name=server|0s
refused: {spec: {ingress: [{from: [{ipBlock: {cidr: 10.0.0.0/8, except: [11.0.0.0/16]}}]}]}}
because: 'spec.ingress[0].from[0].ipBlock.except[0]: Invalid value: "11.0.0.0/16": must be a strict subset of `cidr`'
---
test: '[sig-network] ServiceCIDR and IPAddress API should support IPAddress API operations'
object: {apiVersion: networking.k8s.io/v1, kind: IPAddress, spec: {parentRef: {resource: services, name: foo, namespace: bar}}}
names: [192.168.0.1, 192.168.0.2, '2001:db8::1']
columns: Name|ParentRef
cells: 192.168.0.1|services/bar/foo
refused: {spec: {parentRef: null}}
because: 'spec.parentRef: Required value'
frozen: {spec: {parentRef: {name: other}}}
---
test: '[sig-network] ServiceCIDR and IPAddress API should support ServiceCIDR API operations'
object: {apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, spec: {cidrs: [10.196.196.0/24]}}
status: {conditions: [{type: Ready, status: 'True', reason: E2E, message: set, lastTransitionTime: '2026-11-24T08:00:00Z'}]}
columns: Name|CIDRs|Age
cells: a|10.196.196.0/24|0s
refused: {spec: {cidrs: [10.0.0.1/8]}}
because: 'spec.cidrs[0]: Invalid value: "10.0.0.1/8": must not have bits set beyond the prefix length'
frozen: {spec: {cidrs: [10.197.0.0/24]}}
---
test: '[sig-scheduling] SchedulerPreemption [Serial] PriorityClass endpoints verify PriorityClass endpoints can be operated with different HTTP methods'
object: {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, value: 100}
change: {description: updated}
columns: Name|Value|Global-Default|Age|PreemptionPolicy
cells: a|100|false|0s|PreemptLowerPriority
refused: {value: 1000000001}
because: 'value: Forbidden: maximum allowed value of a user defined priority is 1000000000'
frozen: {value: 101}
---
test: '[sig-instrumentation] Events should manage the lifecycle of an event'
object: {apiVersion: v1, kind: Event, involvedObject: {namespace: default, kind: Pod, name: p}, message: This is a test event, reason: Test, type: Normal}
change: {message: This is a test event - patched}
fields: [reason=Test, involvedObject.name=p]
refused: {involvedObject: {namespace: other}}
because: 'involvedObject.namespace: Invalid value: "other": does not match event.namespace'
---
test: '[sig-instrumentation] Events API should ensure that an event can be fetched, patched, deleted, and listed'
object: {apiVersion: events.k8s.io/v1, kind: Event, regarding: {namespace: default, kind: Pod, name: p}, note: this, reason: Test, type: Normal, eventTime: '2026-11-24T07:59:59.000000Z', action: Do, reportingController: test-controller, reportingInstance: test-node}
change: {series: {count: 100, lastObservedTime: '2026-11-24T07:59:59.000000Z'}}
fields: [reportingController=test-controller, regarding.kind=Pod]
columns: Last Seen|Type|Reason|Object|+Subobject|+Source|Message|+First Seen|+Count|+Name
cells: 1s|Normal|Test|pod/p||test-controller, test-node|this|1s|100|a
refused: {eventTime: null}
because: 'eventTime: Required value'
frozen: {reason: Other}
