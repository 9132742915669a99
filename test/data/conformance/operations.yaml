# The objects of test/conformance/stand-ins/operations.ts. `change` is a patch, and NODE stands for a node's name.
tests: ['[sig-api-machinery] API priority and fairness should support FlowSchema API operations']
resource: flowschemas
object:
  spec:
    matchingPrecedence: 10000
    priorityLevelConfiguration: {name: global-default}
    distinguisherMethod: {type: ByUser}
    rules:
    - subjects: [{kind: User, user: {name: nobody}}]
      nonResourceRules: [{verbs: ['*'], nonResourceURLs: ['*']}]
change: {spec: {matchingPrecedence: 9999}}
status:
  patch: {conditions: [{type: Patched, status: 'False', reason: test}]}
  update: {conditions: [{type: Updated, status: 'False', reason: Test, message: by a test}]}
---
tests: ['[sig-api-machinery] API priority and fairness should support PriorityLevelConfiguration API operations']
resource: prioritylevelconfigurations
object: {spec: {type: Limited, limited: {nominalConcurrencyShares: 2, limitResponse: {type: Reject}}}}
change: {spec: {limited: {nominalConcurrencyShares: 4}}}
status:
  patch: {conditions: [{type: Patched, status: 'False', reason: test}]}
  update: {conditions: [{type: Updated, status: 'False', reason: Test, message: by a test}]}
---
tests: ['[sig-api-machinery] ValidatingAdmissionPolicy should support ValidatingAdmissionPolicy API operations']
resource: validatingadmissionpolicies
object:
  spec:
    validations: [{expression: object.spec.replicas <= 100}]
    matchConstraints: {resourceRules: [{operations: [CREATE], apiGroups: [apps], apiVersions: [v1], resources: [deployments]}]}
change: {spec: {failurePolicy: Ignore}}
status:
  patch: {conditions: [{type: Patched, status: 'False', reason: test, message: m, lastTransitionTime: '2024-01-01T00:00:00Z'}]}
  update: {conditions: [{type: Updated, status: 'False', reason: Test, message: m, lastTransitionTime: '2025-01-01T00:00:00Z'}]}
---
tests: ['[sig-api-machinery] ValidatingAdmissionPolicy should support ValidatingAdmissionPolicyBinding API operations']
resource: validatingadmissionpolicybindings
object: {spec: {policyName: absent.example.com, validationActions: [Deny]}}
change: {spec: {validationActions: [Warn]}}
---
tests: ['[sig-api-machinery] MutatingAdmissionPolicy should support MutatingAdmissionPolicy API operations']
resource: mutatingadmissionpolicies
object:
  spec:
    reinvocationPolicy: Never
    mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: 'Object{spec: Object.spec{replicas: 5}}'}}]
    matchConstraints: {resourceRules: [{operations: [CREATE], apiGroups: [apps], apiVersions: [v1], resources: [deployments]}]}
change: {spec: {reinvocationPolicy: IfNeeded, failurePolicy: Ignore}}
---
tests: ['[sig-api-machinery] MutatingAdmissionPolicy should support MutatingAdmissionPolicyBinding API operations']
resource: mutatingadmissionpolicybindings
object: {spec: {policyName: absent.example.com}}
change: {spec: {policyName: other.example.com}}
---
tests: ['[sig-api-machinery] ResourceQuota should manage the lifecycle of a ResourceQuota']
resource: resourcequotas
object: {spec: {hard: {cpu: '1', memory: 500Mi}}}
change: {spec: {hard: {memory: 750Mi}}}
---
tests: ['[sig-apps] CronJob should support CronJob API operations']
resource: cronjobs
object:
  spec:
    schedule: '* */1 * * ?'
    successfulJobsHistoryLimit: 1
    failedJobsHistoryLimit: 0
    jobTemplate:
      spec: {parallelism: 0, template: {spec: {restartPolicy: OnFailure, containers: [{name: main, image: unused}]}}}
status:
  annotates: true
  patch: {lastScheduleTime: '2040-01-01T00:00:00Z'}
  update: {lastScheduleTime: '2040-01-01T00:00:01Z'}
---
tests:
- '[sig-apps] DisruptionController Listing PodDisruptionBudgets for all namespaces should list and delete a collection of PodDisruptionBudgets'
resource: poddisruptionbudgets
object: {spec: {minAvailable: 2, selector: {matchLabels: {app: web}}}}
change: {spec: {minAvailable: 1%}}
---
tests: ['[sig-auth] ServiceAccounts should update a ServiceAccount']
resource: serviceaccounts
object: {automountServiceAccountToken: true}
change: {automountServiceAccountToken: false}
---
tests: ['[sig-network] EndpointSlice should support creating EndpointSlice API operations']
resource: endpointslices
object: {addressType: IPv4, endpoints: [{addresses: [192.0.2.1, 192.0.2.2]}, {addresses: [192.0.2.3, 192.0.2.4]}]}
---
tests: ['[sig-network] ServiceCIDR and IPAddress API should support IPAddress API operations']
resource: ipaddresses
names: ['fe80::1:2:3:4', 255.255.255.255, 192.0.2.1]
object: {spec: {parentRef: {group: things, resource: things, namespace: one, name: two}}}
---
tests: ['[sig-node] PodTemplates should replace a pod template']
resource: podtemplates
object: {template: {spec: {containers: [{name: main, image: unused}]}}}
---
tests: ['[sig-node] [DRA] CRUD Tests resource.k8s.io/v1 DeviceClass']
resource: deviceclasses
object: {spec: {selectors: [{cel: {expression: 'false'}}]}}
change: {spec: {selectors: [{cel: {expression: 1 == 0}}]}}
---
tests: ['[sig-node] [DRA] CRUD Tests resource.k8s.io/v1 ResourceClaim']
resource: resourceclaims
object: {spec: {devices: {requests: [{name: first, exactly: {deviceClassName: gpu.example.com}}]}}}
status:
  types: [apply, strategic, merge, json]
  patch: {allocation: {}}
  update: {allocation: {}}
---
tests: ['[sig-node] [DRA] CRUD Tests resource.k8s.io/v1 ResourceClaimTemplate']
resource: resourceclaimtemplates
object: {spec: {spec: {devices: {requests: [{name: first, exactly: {deviceClassName: gpu.example.com}}]}}}}
---
tests: ['[sig-node] [DRA] CRUD Tests resource.k8s.io/v1 ResourceSlice']
resource: resourceslices
object: {spec: {driver: gpu.example.com, nodeName: absent, pool: {name: all, generation: 1, resourceSliceCount: 1}}}
change: {spec: {devices: [{name: first}]}}
---
tests: ['[sig-scheduling] LimitRange should list, patch and delete a LimitRange by collection']
resource: limitranges
object:
  spec:
    limits:
    - type: Container
      min: {cpu: 50m, memory: 100Mi, ephemeral-storage: 100Gi}
      max: {cpu: 500m, memory: 500Mi, ephemeral-storage: 500Gi}
      default: {cpu: 500m, memory: 500Mi, ephemeral-storage: 500Gi}
      defaultRequest: {cpu: 100m, memory: 200Mi, ephemeral-storage: 200Gi}
change: {spec: {limits: [{type: Container, min: {cpu: 9m, memory: 49Mi, ephemeral-storage: 49Gi}}]}}
---
tests: ['[sig-storage] CSIInlineVolumes should run through the lifecycle of a CSIDriver']
resource: csidrivers
object: {spec: {volumeLifecycleModes: [Persistent, Ephemeral], fsGroupPolicy: ReadWriteOnceWithFSType}}
---
tests: ['[sig-storage] CSINodes CSI Conformance should run through the lifecycle of a csinode']
resource: csinodes
object: {spec: {}}
---
tests: ['[sig-storage] CSIStorageCapacity should support CSIStorageCapacities API operations']
resource: csistoragecapacities
object: {storageClassName: absent.example.com}
---
tests: ['[sig-storage] StorageClasses CSI Conformance should run through the lifecycle of a StorageClass']
resource: storageclasses
object: {provisioner: absent}
---
tests:
- '[sig-storage] VolumeAttachment Conformance should run through the lifecycle of a VolumeAttachment'
- '[sig-storage] VolumeAttachment Conformance should apply changes to a volumeattachment status'
resource: volumeattachments
object: {spec: {attacher: absent.example.com, nodeName: NODE, source: {persistentVolumeName: absent}}}
status: {initial: {attached: false}, patch: {attached: true}, update: {attached: false}}
---
tests: ['[sig-storage] VolumeAttributesClass should run through the lifecycle of a VolumeAttributesClass']
resource: volumeattributesclasses
object: {driverName: absent, parameters: {speed: high}}
