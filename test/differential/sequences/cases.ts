// Sequences of changes. Each runs in a namespace of its own, on clusters with one node and the image busybox:1.36.

import {
  apply,
  configMap,
  container,
  evict,
  job,
  ns,
  own,
  patch,
  pod,
  quota,
  remove,
  removeAll,
  slowly,
  version,
  workload,
} from './steps.ts';
import type { Manifest, Sequence, Step } from './steps.ts';

const limits = (memory: string): object => ({ resources: { limits: { memory } } });
const finalizers = ['example.com/hold'],
  release = { metadata: { finalizers: null } };
const selector = { matchLabels: { app: 'app' } };

const claimSpec = (storage = '1Gi'): object => ({
  accessModes: ['ReadWriteOnce'],
  storageClassName: ns,
  resources: { requests: { storage } },
});
const claim = (name: string, storage?: string): Manifest => ({
  kind: 'PersistentVolumeClaim',
  metadata: { name },
  spec: claimSpec(storage),
});
const volume = (name: string, storage = '1Gi'): Manifest => ({
  kind: 'PersistentVolume',
  metadata: { name: `${ns}-${name}` },
  spec: { accessModes: ['ReadWriteOnce'], storageClassName: ns, capacity: { storage }, hostPath: { path: '/tmp' } },
});
const withClaims = (spec: object): Manifest =>
  workload('StatefulSet', { volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claimSpec() }], ...spec });

/** A policy that refuses these operations in the sequence's namespace unless the expression holds. */
const policy = (operations: string[], resources: string[], expression: string): Step[] => [
  apply({
    kind: 'ValidatingAdmissionPolicy',
    metadata: { name: ns },
    spec: {
      matchConstraints: {
        namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': ns } },
        resourceRules: [{ apiGroups: ['*'], apiVersions: ['*'], operations, resources }],
      },
      validations: [{ expression }],
    },
  }),
  apply({
    kind: 'ValidatingAdmissionPolicyBinding',
    metadata: { name: ns },
    spec: { policyName: ns, validationActions: ['Deny'] },
  }),
];

const autoscaler: Manifest = {
  kind: 'HorizontalPodAutoscaler',
  metadata: { name: 'app' },
  spec: { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'app' }, minReplicas: 2, maxReplicas: 2 },
};

const service = (port: number, spec: object = {}): Manifest => ({
  kind: 'Service',
  metadata: { name: 'app' },
  spec: { selector: { app: 'app' }, ports: [{ name: 'web', port }], ...spec },
});

const cases: Record<string, Step[]> = {
  'Deployment: update, halt, roll back, scale': [
    apply(workload('Deployment', { replicas: 2 })),
    apply(workload('Deployment', { replicas: 2 }, version('2'))),
    apply(workload('Deployment', { replicas: 2 }, version('broken'))),
    apply(workload('Deployment', { replicas: 3 }, version('broken'))),
    apply(workload('Deployment', { replicas: 3 })),
    apply(workload('Deployment', { replicas: 0, revisionHistoryLimit: 1 })),
    remove('Deployment', 'app', 'Foreground'),
  ],
  'Deployment: pause, recreate, orphan, adopt': [
    apply(workload('Deployment', { strategy: { type: 'Recreate' } })),
    apply(workload('Deployment', { strategy: { type: 'Recreate' }, paused: true }, version('2'))),
    apply(workload('Deployment', { strategy: { type: 'Recreate' } }, version('2'))),
    remove('Deployment', 'app', 'Orphan'),
    apply(workload('Deployment', {}, version('2'))),
    removeAll('Pod', 'app=app'),
  ],
  'Deployment: an autoscaler and server-side apply': [
    apply(workload('Deployment', { replicas: 1 })),
    slowly(17, apply(autoscaler)),
    apply(workload('Deployment', { replicas: 1 })),
    apply(workload('Deployment')),
  ],
  'quantities in other spellings': [
    apply(workload('Deployment', {}, version('1', limits('64Mi')))),
    apply(workload('Deployment', {}, version('1', limits('67108864')))),
    apply(pod('bare', version('1', limits('64Mi')))),
    apply(pod('bare', version('1', limits('67108864')))),
    apply(claim('data', '1024Mi')),
    apply(claim('data', '1073741824')),
  ],
  'ReplicaSet: adopt and release': [
    apply(pod('bare', version('1'), { labels: { app: 'app' } })),
    apply(workload('ReplicaSet', { replicas: 1 })),
    patch('Pod', 'bare', { metadata: { labels: { app: 'other' } } }),
    remove('ReplicaSet', 'app'),
  ],
  'StatefulSet: partition, halt, recreate': [
    apply(workload('StatefulSet', { replicas: 3 })),
    apply(workload('StatefulSet', { replicas: 3, updateStrategy: { rollingUpdate: { partition: 2 } } }, version('2'))),
    remove('Pod', 'app-0'),
    apply(workload('StatefulSet', { replicas: 3 }, version('2'))),
    apply(workload('StatefulSet', { replicas: 1, ordinals: { start: 1 } }, version('2'))),
  ],
  'StatefulSet: a halted update without rollingUpdate settings': [
    apply(workload('StatefulSet', { replicas: 3, updateStrategy: { type: 'RollingUpdate' } })),
    apply(workload('StatefulSet', { replicas: 3, updateStrategy: { type: 'RollingUpdate' } }, version('broken'))),
    remove('Pod', 'app-0'),
  ],
  'StatefulSet: claim retention': [
    apply(volume('a')),
    apply(volume('b', '2Gi')),
    apply(withClaims({ replicas: 2 })),
    apply(withClaims({ replicas: 1 })),
    apply(withClaims({ replicas: 2, persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } })),
    apply(withClaims({ replicas: 1, persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } })),
    apply(withClaims({ replicas: 1, persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } })),
    remove('StatefulSet', 'app', 'Orphan'),
    apply(withClaims({ replicas: 1, persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } })),
    remove('StatefulSet', 'app'),
  ],
  'DaemonSet: update, halt, deselect': [
    apply(workload('DaemonSet')),
    apply(workload('DaemonSet', {}, version('2'))),
    apply(
      workload(
        'DaemonSet',
        { updateStrategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } },
        version('broken'),
      ),
    ),
    apply(workload('DaemonSet')),
    apply(workload('DaemonSet', {}, { ...version('1'), nodeSelector: { no: 'node' } })),
  ],
  'Job: indexed completions and a TTL': [
    apply(job('true', { completions: 3, parallelism: 2, completionMode: 'Indexed' })),
    patch('Job', 'app', { spec: { ttlSecondsAfterFinished: 0 } }),
  ],
  'Job: failure policy': [
    apply(
      job('exit 3', {
        podFailurePolicy: { rules: [{ action: 'FailJob', onExitCodes: { operator: 'In', values: [3] } }] },
      }),
    ),
    remove('Job', 'app', 'Orphan'),
  ],
  'CronJob: Replace within a quota of one Job': [
    apply(quota({ 'count/jobs.batch': '1' })),
    slowly(
      62,
      apply({
        kind: 'CronJob',
        metadata: { name: 'app' },
        spec: { schedule: '* * * * *', concurrencyPolicy: 'Replace', jobTemplate: { spec: job('').spec } },
      }),
    ),
    remove('CronJob', 'app'),
  ],
  'Job: suspend, resume, deadline': [
    apply(job('', { suspend: true })),
    patch('Job', 'app', { spec: { suspend: false } }),
    patch('Job', 'app', { spec: { suspend: true } }),
    patch('Job', 'app', { spec: { suspend: false } }),
    patch('Job', 'app', { spec: { activeDeadlineSeconds: 1 } }),
  ],
  'quota: pods of a Deployment': [
    apply(quota({ pods: '2', 'limits.memory': '200Mi' })),
    apply(pod('unlimited', version('1'))),
    apply(workload('Deployment', { replicas: 2 }, version('1', limits('64Mi')))),
    apply(workload('Deployment', { replicas: 2 }, version('2', limits('64Mi')))),
    apply(workload('Deployment', { replicas: 1 }, version('2', limits('64Mi')))),
    remove('Deployment', 'app'),
  ],
  'quota: finished pods, objects and defaults': [
    apply({
      kind: 'LimitRange',
      metadata: { name: 'range' },
      spec: { limits: [{ type: 'Container', default: { memory: '64Mi' } }] },
    }),
    apply(
      quota({
        pods: '1',
        'count/pods': '2',
        'requests.memory': '1Gi',
        services: '1',
        'services.nodeports': '0',
        'requests.storage': '1Gi',
      }),
    ),
    apply(pod('done', { restartPolicy: 'Never', containers: [container('true')] })),
    apply(pod('runs', version('1'))),
    apply(pod('third', version('1'))),
    apply(service(80)),
    apply(service(80, { type: 'NodePort' })),
    apply(claim('a')),
    apply(claim('b')),
    remove('Pod', 'done'),
  ],
  'volumes: bind, protect, release': [
    apply(claim('data')),
    slowly(17, apply(volume('a'))),
    apply(pod('user', { ...version('1'), volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] })),
    remove('PersistentVolumeClaim', 'data'),
    remove('Pod', 'user'),
    apply(claim('data')),
    slowly(17, patch('PersistentVolume', `${ns}-a`, { spec: { claimRef: null } })),
    remove('PersistentVolume', `${ns}-a`),
  ],
  'volumes: an ephemeral claim': [
    apply(volume('a')),
    apply(claim('unrelated', '5Gi')),
    apply(
      pod('user', {
        ...version('1'),
        volumes: [{ name: 'data', ephemeral: { volumeClaimTemplate: { spec: claimSpec() } } }],
      }),
    ),
    remove('Pod', 'user', 'Orphan'),
    remove('PersistentVolumeClaim', 'user-data'),
  ],
  'StatefulSet: claims of a replaced pod, and deletion in the foreground': [
    apply(volume('a')),
    apply(withClaims({ persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete', whenDeleted: 'Delete' } })),
    remove('Pod', 'app-0'),
    evict('app-0'),
    apply(withClaims({ persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete', whenDeleted: 'Retain' } })),
    remove('StatefulSet', 'app', 'Foreground'),
  ],
  'Job: a deleted pod, and no parallelism': [
    apply(job('', { backoffLimit: 1, podReplacementPolicy: 'Failed' })),
    slowly(12, removeAll('Pod', 'job-name=app')),
    patch('Job', 'app', { spec: { parallelism: 0 } }),
    remove('Job', 'app', 'Foreground'),
  ],
  'a namespace that is deleted': [
    apply(configMap('held', { finalizers })),
    apply(configMap('precious')),
    apply(configMap('spare')),
    apply(pod('bare', version('1'))),
    ...policy(['DELETE'], ['configmaps'], "oldObject.metadata.name != 'precious'"),
    slowly(8, remove('Namespace', ns)),
    apply(configMap('late')),
    patch('ConfigMap', 'held', release),
  ],
  'owners and finalizers': [
    apply(configMap('a')),
    apply(configMap('b')),
    apply(configMap('c', { finalizers, labels: { held: 'yes' } })),
    own('a', 'c'),
    own('b', 'c'),
    remove('ConfigMap', 'a'),
    remove('ConfigMap', 'b', 'Foreground'),
    removeAll('ConfigMap', 'held=yes'),
    patch('ConfigMap', 'c', release),
  ],
  'a policy against deletion': [
    apply(configMap('owner')),
    apply(configMap('precious')),
    apply(configMap('spare')),
    own('owner', 'precious'),
    ...policy(['DELETE'], ['configmaps', 'pods'], "!(oldObject.metadata.name in ['precious', 'app-1'])"),
    apply(workload('StatefulSet', { replicas: 2 })),
    remove('ConfigMap', 'owner'),
    apply(workload('StatefulSet', { replicas: 1 })),
  ],
  'a policy against ReplicaSets': [
    ...policy(['CREATE', 'UPDATE'], ['replicasets'], 'object.spec.replicas < 2'),
    apply(workload('Deployment', { replicas: 2 })),
    apply(workload('Deployment', { replicas: 1 })),
    apply(workload('Deployment', { replicas: 2 })),
  ],
  'Service: endpoints follow pods': [
    apply(service(80)),
    apply(pod('a', version('1'), { labels: { app: 'app' } })),
    apply(pod('b', version('broken'), { labels: { app: 'app' } })),
    apply(service(81, { publishNotReadyAddresses: true })),
    remove('Pod', 'a'),
    remove('Service', 'app'),
  ],
  'disruption budget': [
    apply(workload('StatefulSet', { replicas: 2 })),
    apply({ kind: 'PodDisruptionBudget', metadata: { name: 'app' }, spec: { selector, minAvailable: 2 } }),
    evict('app-1'),
    apply({ kind: 'PodDisruptionBudget', metadata: { name: 'app' }, spec: { selector, minAvailable: '50%' } }),
    evict('app-1'),
  ],
  'node: containers that end': [
    apply(pod('fails', { restartPolicy: 'Never', containers: [container('echo why >/dev/termination-log; exit 3')] })),
    apply(
      pod('init', { restartPolicy: 'Never', initContainers: [container('exit 1', { name: 'init' })], ...version('1') }),
    ),
    apply(
      pod('sidecar', {
        restartPolicy: 'Never',
        containers: [container('sleep 1')],
        initContainers: [container(undefined, { name: 'side', restartPolicy: 'Always' })],
      }),
    ),
    apply(pod('deadline', version('1'))),
    patch('Pod', 'deadline', { spec: { activeDeadlineSeconds: 1 } }),
    apply(pod('held', version('1'), { finalizers })),
    remove('Pod', 'held'),
    patch('Pod', 'held', release),
  ],
  'node: pods that wait': [
    apply(pod('config', version('1', { envFrom: [{ configMapRef: { name: 'late' } }] }))),
    apply(configMap('late')),
    apply(
      pod('gated', {
        ...version('1'),
        schedulingGates: [{ name: 'gate' }],
        readinessGates: [{ conditionType: 'example.com/ok' }],
      }),
    ),
    patch('Pod', 'gated', { spec: { schedulingGates: null } }),
    patch('Pod', 'gated/status', { status: { conditions: [{ type: 'example.com/ok', status: 'True' }] } }),
    apply(pod('resized', version('1', limits('64Mi')))),
    patch('Pod', 'resized/resize', { spec: { containers: [{ name: 'app', ...limits('96Mi') }] } }),
  ],
};

export const sequences: readonly Sequence[] = Object.entries(cases).map(([name, steps]) => ({ name, steps }));
