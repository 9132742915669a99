// What the cases start from. A subject has variants of one kind; a variant is a valid object of that kind, followed by
// the objects that put it to use. `ID` in them stands for the case's namespace, which keeps cluster-wide names apart.

import { resourceTable } from '../../cluster/api/routing/builtin.ts';
import { sampleNamespace, sampleOf } from '../../sim/swarm/users/samples.ts';
import { personRequest } from '../../sim/swarm/users/signer.ts';
import { collectionOf, pathOf } from './cluster.ts';
import {
  claimSpec,
  claimUser,
  configMap,
  env,
  expressions,
  labels,
  mounting,
  object,
  pod,
  podSpec,
  podVariants,
  readers,
  secret,
  selector,
} from './pods.ts';

/** Metadata and templates are alike in all kinds, so most subjects try only a part of them. */
const usualSkips = [
  /^(apiVersion|kind)$/,
  /(^|\.)metadata\.(?!(name|labels)$)/,
  /^spec\.source\.inlineVolumeSpec\./,
  /template\.spec\.(?!(\w+Seconds|nodeName|hostname|restartPolicy|containers\[\]\.name)$)/,
];
const mark = { metadata: { annotations: { updated: 'true' } } };

function subject(variants, { skips = [], annotations = [], settings = [], bystanders, ...options } = {}) {
  const withId = (objects) => (id) => JSON.parse(JSON.stringify(objects).replace(/\bID\b/g, id));
  const all = options.isWhole ? skips : [...usualSkips, ...skips];
  return {
    name: variants[0][0].kind,
    update: mark,
    ...options,
    variants: variants.map(withId),
    bystanders: bystanders && withId(bystanders),
    skips: new RegExp(all.map(({ source }) => source).join('|')),
    settings: [...settings, ...annotations.map((key) => ['metadata', 'annotations', key])],
  };
}

const v1 = (kind, name, fields) => object('v1', kind, name, fields);
const template = { metadata: { labels }, spec: podSpec() };
const deployment = (spec = {}) =>
  object('apps/v1', 'Deployment', 'app-set', { spec: { replicas: 1, selector, template, ...spec } });
/** Two billion replicas would be made one by one, as they should. */
const quota = v1('ResourceQuota', 'few-pods', { spec: { hard: { pods: '3', persistentvolumeclaims: '3' } } });
const rollOut = { spec: { template: mark } };
const scaled = ([one], id) => [{ path: `${pathOf(one, id)}/scale` }];
const workload = (variants, options) =>
  subject(
    variants.map((one) => [one, quota]),
    { update: rollOut, use: scaled, ...options },
  );
const rolling = (rollingUpdate) => ({ type: 'RollingUpdate', rollingUpdate });
const lastApplied = 'kubectl.kubernetes.io/last-applied-configuration';
const inTemplate = (...keys) => keys.map((key) => ['spec', 'template', 'metadata', 'annotations', key]);

const jobSpec = (exitCode, spec = {}) => ({
  template: {
    spec: podSpec({ env: env({ SIM_EXIT_AFTER_MS: '4000', SIM_EXIT_CODE: exitCode }) }, { restartPolicy: 'Never' }),
  },
  ...spec,
});
const job = (...given) => object('batch/v1', 'Job', 'subject', { spec: jobSpec(...given) });
const indexed = { completionMode: 'Indexed', completions: 2, parallelism: 2 };
const failureRules = [
  { action: 'Count', onExitCodes: { operator: 'In', values: [1] } },
  { action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] },
];

const target = { type: 'AverageValue', averageValue: '1' };
const metric = { name: 'queue', selector };
const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'app-set' };
const measured = deployment({ template: { ...template, spec: podSpec({ resources: { requests: { cpu: '1m' } } }) } });
const scalingRules = { policies: [{ type: 'Percent', value: 100, periodSeconds: 15 }] };
const autoscalers = [
  { type: 'Resource', resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization: 50 } } },
  { type: 'Resource', resource: { name: 'memory', target } },
  { type: 'ContainerResource', containerResource: { name: 'cpu', container: 'main', target } },
  { type: 'Pods', pods: { metric, target } },
  { type: 'Object', object: { metric, target, describedObject: scaleTargetRef } },
  { type: 'External', external: { metric, target } },
].map((one) =>
  object('autoscaling/v2', 'HorizontalPodAutoscaler', 'subject', {
    spec: {
      scaleTargetRef,
      maxReplicas: 2,
      metrics: [one],
      behavior: { scaleUp: scalingRules, scaleDown: scalingRules },
    },
  }),
);

function workloads() {
  return [
    subject(podVariants, {
      isWhole: true,
      skips: [
        usualSkips[0],
        /^spec\.ephemeralContainers\b/,
        /^spec\.initContainers\[\]\.(?!name|image|resources|restartPolicy$)/,
        /^status\.(init|ephemeral)ContainerStatuses\[\]\./,
      ],
      outageMs: 20_000,
      annotations: [
        lastApplied,
        'controller.kubernetes.io/pod-deletion-cost',
        'kubectl.kubernetes.io/default-container',
        'container.apparmor.security.beta.kubernetes.io/main',
        'kubernetes.io/config.mirror',
        ...['fenced-failover-seconds', 'always-fenced', 'halted-revision', 'rebalance'].map(own),
      ],
      use: ([one], id) => [
        {
          method: 'PATCH',
          path: `${pathOf(one, id)}/ephemeralcontainers`,
          body: { spec: { ephemeralContainers: [{ name: 'constructor', image: 'shoal/app:1' }] } },
        },
      ],
    }),
    workload([deployment({ strategy: rolling({ maxSurge: 1, maxUnavailable: 1 }) })], {
      isWhole: true,
      skips: [usualSkips[0], usualSkips[3]],
      outageMs: 20_000,
      annotations: [lastApplied, own('rebalance'), ...['revision', 'revision-history'].map(ofDeployments)],
    }),
    workload([{ ...deployment(), kind: 'ReplicaSet' }]),
    subject([[{ ...deployment(), kind: 'ReplicaSet', metadata: { name: 'orphan', labels } }, deployment(), quota]], {
      name: 'ReplicaSet of a Deployment',
      skips: [/^(spec|status\.conditions)/],
      annotations: ['revision', 'revision-history', 'desired-replicas', 'max-replicas'].map(ofDeployments),
      use: ([, owner], id) => [
        { method: 'PATCH', path: pathOf(owner, id), body: { spec: { replicas: 2, template: mark } } },
      ],
    }),
    workload([v1('ReplicationController', 'subject', { spec: { selector: labels, template } })]),
    workload(
      [
        object('apps/v1', 'StatefulSet', 'subject', {
          spec: { selector, template, serviceName: 'front', updateStrategy: rolling({}) },
        }),
        object('apps/v1', 'StatefulSet', 'subject', {
          spec: { selector, template, volumeClaimTemplates: [{ metadata: { name: 'files' }, spec: claimSpec }] },
        }),
      ],
      { settings: inTemplate(own('fenced-failover-seconds')), outageMs: 20_000 },
    ),
    workload(
      [
        object('apps/v1', 'DaemonSet', 'subject', {
          spec: { selector, template, updateStrategy: rolling({ maxUnavailable: 1 }) },
        }),
      ],
      { annotations: ['deprecated.daemonset.template.generation'] },
    ),
    subject([
      [
        object('apps/v1', 'ControllerRevision', 'subject', {
          metadata: { labels },
          data: { spec: { template } },
          revision: 1,
        }),
        object('apps/v1', 'StatefulSet', 'owner', { spec: { selector, template } }),
      ],
    ]),
    workload(
      [
        job('0'),
        job('1', { ...indexed, backoffLimitPerIndex: 1, podFailurePolicy: { rules: failureRules } }),
        job('0', { ...indexed, successPolicy: { rules: [{ succeededIndexes: '0' }] } }),
      ],
      { update: { spec: { suspend: true } } },
    ),
    workload([job('1', { ...indexed, backoffLimitPerIndex: 1 })], {
      name: 'indexed Job',
      skips: [/^(metadata|spec\.template|status\.conditions)/],
      update: mark,
      settings: inTemplate(
        ...['job-completion-index', 'job-index-failure-count', 'job-index-ignored-failure-count'].map(
          (key) => `batch.kubernetes.io/${key}`,
        ),
      ),
    }),
    workload(
      [
        object('batch/v1', 'CronJob', 'subject', {
          spec: { schedule: '* * * * *', jobTemplate: { spec: jobSpec('0') } },
        }),
      ],
      {
        skips: [/jobTemplate\.spec\.\w+\./],
        update: mark,
        runMs: 60_000,
        settings: [
          ['spec', 'schedule'],
          ['spec', 'timeZone'],
        ],
      },
    ),
    subject(
      autoscalers.map((one) => [one, measured, quota]),
      { runMs: 45_000, use: ([{ metadata }], id) => [{ path: pathOf({ ...autoscalerV1, metadata }, id) }] },
    ),
    subject([[autoscalerV1, measured, quota]], {
      name: 'HorizontalPodAutoscaler v1',
      runMs: 45_000,
      annotations: ['metrics', 'behavior', 'conditions', 'current-metrics'].map(
        (key) => `autoscaling.alpha.kubernetes.io/${key}`,
      ),
    }),
    subject(
      [{ minAvailable: 1 }, { maxUnavailable: 1 }].map((spec) => [
        object('policy/v1', 'PodDisruptionBudget', 'subject', { spec: { selector, ...spec } }),
        deployment(),
      ]),
    ),
    subject([
      [
        object('scheduling.k8s.io/v1', 'PriorityClass', 'class-ID', { value: 1 }),
        pod({}, { priorityClassName: 'class-ID' }),
      ],
    ]),
    subject([
      [
        object('node.k8s.io/v1', 'RuntimeClass', 'class-ID', {
          handler: 'runc',
          overhead: { podFixed: { cpu: '1m', memory: '1Mi' } },
        }),
        pod({}, { runtimeClassName: 'class-ID' }),
      ],
    ]),
  ];
}

const own = (key) => `shoal.dev/${key}`;
const ofDeployments = (key) => `deployment.kubernetes.io/${key}`;
const autoscalerV1 = object('autoscaling/v1', 'HorizontalPodAutoscaler', 'subject', {
  spec: { scaleTargetRef, maxReplicas: 2 },
});

const claim = (spec = {}) => v1('PersistentVolumeClaim', 'data-claim', { spec: { ...claimSpec, ...spec } });
const volume = (source) =>
  v1('PersistentVolume', 'volume-ID', {
    spec: { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'], storageClassName: 'class-ID', ...source },
  });
const storageClass = (fields) => object('storage.k8s.io/v1', 'StorageClass', 'class-ID', fields);
const classUsers = [claim({ storageClassName: 'class-ID' }), claimUser];
const onFirstNode = {
  required: {
    nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: ['peer-1'] }] }],
  },
};
const csiVolume = volume({ csi: { driver: 'driver-ID', volumeHandle: 'handle' } });
const replicatedVolume = volume({ csi: { driver: 'replicated.shoal.dev', volumeHandle: 'volume-ID' } });
const grow = { spec: { resources: { requests: { storage: '2Gi' } } } };
const claimAnnotations = [
  'volume.kubernetes.io/selected-node',
  'volume.beta.kubernetes.io/storage-class',
  own('restored-at'),
];

function storage() {
  return [
    subject([[claim(), claimUser]], { update: grow, annotations: claimAnnotations }),
    subject([[claim({ storageClassName: 'replicated' }), claimUser]], {
      name: 'replicated claim',
      update: grow,
      annotations: claimAnnotations,
    }),
    subject(
      [
        volume({ hostPath: { path: '/host' } }),
        volume({ local: { path: '/disk' }, nodeAffinity: onFirstNode }),
        volume({ nfs: { server: 'nas', path: '/export' } }),
        csiVolume,
      ].map((one) => [one, ...classUsers]),
      { annotations: ['pv.kubernetes.io/provisioned-by', ...['data', 'used-bytes', 'deleting-data-since'].map(own)] },
    ),
    subject([[replicatedVolume, ...classUsers]], {
      name: 'replicated volume',
      skips: [/^spec\.(?!capacity|csi|access|node|volumeMode)/],
      annotations: ['copies', 'min-copies', 'used-bytes'].map(own),
    }),
    subject([[storageClass({ provisioner: 'replicated.shoal.dev', parameters: { copies: '2' } }), ...classUsers]], {
      settings: [
        ['parameters', 'copies'],
        ['parameters', 'minCopies'],
      ],
    }),
    subject([[object('storage.k8s.io/v1', 'CSIDriver', 'driver-ID', { spec: {} }), csiVolume, ...classUsers]]),
    subject([[configMap, secret, readers[0], { ...readers[1], metadata: { name: 'mounter' } }]], {
      isWhole: true,
      skips: [usualSkips[0]],
    }),
    subject([
      [
        secret,
        configMap,
        readers[0],
        { ...pod(), metadata: { name: 'mounter' }, spec: mounting({ secret: { secretName: 'source' } }) },
      ],
    ]),
    subject(
      [
        [
          v1('Secret', 'source', { type: 'kubernetes.io/dockerconfigjson', stringData: { '.dockerconfigjson': '{}' } }),
          pod({}, { imagePullSecrets: [{ name: 'source' }] }),
        ],
      ],
      { name: 'pull Secret', settings: [['stringData', '.dockerconfigjson']] },
    ),
  ];
}

const service = (spec = {}) =>
  v1('Service', 'front', { spec: { selector: labels, ports: [{ name: 'http', port: 80 }], ...spec } });
const peers = [
  { podSelector: selector },
  { namespaceSelector: expressions },
  { ipBlock: { cidr: '192.0.2.0/24', except: ['192.0.2.0/25'] } },
];
const policyPorts = [{ port: 80 }];
const addresses = [{ ip: '192.0.2.1' }];

function network() {
  return [
    subject(
      [
        service(),
        service({ sessionAffinity: 'ClientIP', sessionAffinityConfig: { clientIP: {} } }),
        service({ type: 'ExternalName', externalName: 'example.com' }),
      ].map((one) => [one, pod()]),
    ),
    subject([[service({ type: 'LoadBalancer', externalTrafficPolicy: 'Local' }), pod()]], {
      name: 'LoadBalancer Service',
      annotations: ['service.beta.kubernetes.io/load-balancer-source-ranges'],
    }),
    subject([
      [
        v1('Endpoints', 'front', {
          subsets: [{ addresses, notReadyAddresses: addresses, ports: [{ name: 'http', port: 80 }] }],
        }),
        service({ selector: undefined }),
      ],
    ]),
    subject([
      [
        object('discovery.k8s.io/v1', 'EndpointSlice', 'subject', {
          metadata: { labels: { 'kubernetes.io/service-name': 'front' } },
          addressType: 'IPv4',
          endpoints: [{ addresses: ['192.0.2.1'] }],
          ports: [{ name: 'http', port: 80 }],
        }),
        service({ selector: undefined }),
      ],
    ]),
    subject([
      [
        object('networking.k8s.io/v1', 'NetworkPolicy', 'subject', {
          spec: {
            podSelector: selector,
            ingress: [{ from: peers, ports: policyPorts }],
            egress: [{ to: peers, ports: policyPorts }],
          },
        }),
        pod(),
      ],
    ]),
  ];
}

const amounts = { cpu: '1', memory: '1Gi' };
const rule = { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] };
const inOwnNamespace = { matchLabels: { 'kubernetes.io/metadata.name': 'ID' } };
const admission = (kind, fields) => object('admissionregistration.k8s.io/v1', kind, 'policy-ID', fields);
const matchConditions = [{ name: 'always', expression: 'true' }];
const policy = {
  matchConstraints: { namespaceSelector: inOwnNamespace, resourceRules: [rule] },
  matchConditions,
  variables: [{ name: 'one', expression: '1' }],
};
const admitted = (_, id) => [{ method: 'POST', path: collectionOf(configMap, id), body: configMap }];
const policies = [
  [
    admission('ValidatingAdmissionPolicy', {
      spec: {
        ...policy,
        validations: [{ expression: 'true' }],
        auditAnnotations: [{ key: 'note', valueExpression: '"a"' }],
      },
    }),
    admission('ValidatingAdmissionPolicyBinding', { spec: { policyName: 'policy-ID', validationActions: ['Warn'] } }),
  ],
  [
    admission('MutatingAdmissionPolicy', {
      spec: {
        ...policy,
        reinvocationPolicy: 'Never',
        mutations: [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression: 'Object{}' } }],
      },
    }),
    admission('MutatingAdmissionPolicyBinding', { spec: { policyName: 'policy-ID' } }),
  ],
];
const webhook = {
  name: 'hook.example.com',
  clientConfig: { service: { namespace: 'ID', name: 'front' } },
  rules: [rule],
  namespaceSelector: inOwnNamespace,
  matchConditions,
  sideEffects: 'None',
  admissionReviewVersions: ['v1'],
  failurePolicy: 'Ignore',
};
const properties = { spec: { type: 'object', properties: { size: { type: 'integer' } } } };
const definition = object('apiextensions.k8s.io/v1', 'CustomResourceDefinition', 'things.ID.example.com', {
  spec: {
    group: 'ID.example.com',
    scope: 'Namespaced',
    names: { plural: 'things', kind: 'Thing' },
    versions: [
      {
        name: 'v1',
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: 'object', properties } },
        additionalPrinterColumns: [{ name: 'Size', type: 'integer', jsonPath: '.spec.size' }],
      },
    ],
  },
});
function useDefinition(_, id) {
  const path = `/apis/${id}.example.com/v1/namespaces/${id}/things`;
  const body = object(`${id}.example.com/v1`, 'Thing', 'thing', { spec: { size: 1 } });
  return [
    { method: 'POST', path, body },
    { path, accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' },
    { path: `/openapi/v3/apis/${id}.example.com/v1` },
  ];
}

function control() {
  const approval = { status: { conditions: [{ type: 'Approved', status: 'True' }] } };
  return [
    subject([[v1('Namespace', 'space-ID')]], {
      settings: ['enforce', 'enforce-version'].map((key) => [
        'metadata',
        'labels',
        `pod-security.kubernetes.io/${key}`,
      ]),
    }),
    subject([
      [v1('ServiceAccount', 'robot'), pod({}, { serviceAccountName: 'robot', automountServiceAccountToken: true })],
    ]),
    subject([
      [
        v1('ResourceQuota', 'subject', {
          spec: {
            hard: { pods: '3', ...amounts },
            scopeSelector: { matchExpressions: [{ scopeName: 'NotTerminating', operator: 'Exists' }] },
          },
        }),
        pod({ resources: { limits: amounts } }),
      ],
    ]),
    subject(
      ['default', 'defaultRequest', 'max', 'min', 'maxLimitRequestRatio'].map((field) => [
        v1('LimitRange', 'subject', { spec: { limits: [{ type: 'Container', [field]: amounts }] } }),
        pod(field === 'maxLimitRequestRatio' ? { resources: { limits: amounts } } : {}),
      ]),
    ),
    subject(
      [
        [
          object('certificates.k8s.io/v1', 'CertificateSigningRequest', 'request-ID', {
            spec: {
              request: btoa(personRequest),
              signerName: 'kubernetes.io/kube-apiserver-client',
              usages: ['client auth'],
            },
          }),
        ],
      ],
      { use: ([one]) => [{ method: 'PATCH', path: `${pathOf(one)}/approval`, body: approval }] },
    ),
    ...policies.flatMap((pair) => [pair, pair.toReversed()]).map((pair) => subject([pair], { use: admitted })),
    ...['Mutating', 'Validating'].map((kind) =>
      subject([[admission(`${kind}WebhookConfiguration`, { webhooks: [webhook] })]], { use: admitted }),
    ),
    subject([[definition]], { use: useDefinition }),
    subject([[v1('Node', 'node-ID'), pod({}, { nodeName: 'node-ID' })]], { name: 'Node without a peer' }),
  ];
}

const nodeAnnotations = [
  ...[
    'api-port',
    'behind-nat',
    'floating-ip-support',
    'ingress-load',
    'lans',
    'listening-ports',
    'peer-id',
    'restarting',
    'runtime-features',
    'upgraded-from',
    'wireguard',
  ].map(own),
  'csi.volume.kubernetes.io/nodeid',
];
const networkSettings = [
  'clusterCIDR',
  'backend',
  'loadBalancer',
  'mtu',
  'virtualIP',
  'loadBalancerRange',
  'externalSourceRanges',
  'routedSourceRanges',
  'serviceAddressRanges',
  'takeoverPorts',
  'sourceChecks',
  'dnsEgressChecks',
];
const timings = ['nodeGrace', 'toleration', 'restartGrace', 'evictionInterval', 'rebalanceInterval'].map(
  (name) => `${name}Seconds`,
);

/** Objects that a cluster has only once. They are patched while the bystanders run. */
function singletons() {
  const bystanders = [deployment({ replicas: 2 }), service({ type: 'LoadBalancer' })];
  const settings = (name, keys) =>
    subject([[v1('ConfigMap', name, { metadata: { namespace: 'kube-system' } })]], {
      name,
      bystanders,
      skips: [/./],
      settings: keys.map((key) => ['data', key]),
    });
  const amounts = { cpu: '1', memory: '1Gi', pods: '10' };
  const node = v1('Node', 'peer-1', {
    status: { capacity: amounts, allocatable: amounts, conditions: [{ type: 'Ready', status: 'True' }] },
  });
  return [
    subject([[{ ...node, status: undefined }], [node]], {
      bystanders,
      annotations: nodeAnnotations,
      skips: [
        /^metadata(\.name)?$/,
        /^spec\.configSource/,
        /^status\.(config|images|volumes|runtimeH|features|declared|nodeInfo\.(?!kube))/,
      ],
    }),
    settings('shoal-network', networkSettings),
    settings('shoal-timings', timings),
  ];
}

/** Every other kind, so that a new one is tried without an entry here. */
function others(known) {
  const has = ({ group, kind }) =>
    known.some(({ variants: [variant] }) => variant('id')[0].kind === kind && group !== 'events.k8s.io');
  return resourceTable
    .filter((resource) => resource.verbs.includes('delete') && !has(resource))
    .map((resource) =>
      subject(
        [
          [
            JSON.parse(
              JSON.stringify(sampleOf(resource, 0))
                .replaceAll('sample-0', 'sample-ID')
                .replaceAll(`"${sampleNamespace}"`, '"ID"'),
            ),
          ],
        ],
        { name: `${resource.kind}${resource.group === 'events.k8s.io' ? ' (events.k8s.io)' : ''}` },
      ),
    );
}

const known = [...workloads(), ...storage(), ...network(), ...control(), ...singletons()];
export const subjects = [...known, ...others(known)];
