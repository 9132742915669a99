// Generates small clusters with one failure each. A case has its own namespace, nodes and zones, so that several can
// share one Kubernetes.

import { createRandom } from '../../../cluster/random.ts';

const zoneLabel = 'topology.kubernetes.io/zone',
  hostLabel = 'kubernetes.io/hostname';

const pick = (random, choices) => choices[random.below(choices.length)];

function createCase(name, size, zones) {
  const nodes = Array.from({ length: size }, (_, i) => ({ name: `${name}-n${i}`, zone: `${name}-z${i % zones}` }));
  const resources = { cpu: '4', memory: '8Gi', pods: '110' };
  const objects = [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name } },
    ...nodes.map((node, i) => ({
      apiVersion: 'v1',
      kind: 'Node',
      status: { capacity: resources, allocatable: resources },
      metadata: {
        name: node.name,
        labels: { case: name, [hostLabel]: node.name, [zoneLabel]: node.zone, pool: i < 2 ? 'a' : 'b' },
      },
    })),
  ];
  /** `late` objects are created and `drifts` are carried out once the pods run. `apps` has what the verdict needs to know of each application. */
  return { name, nodes, objects, late: [], drifts: [], apps: [] };
}

function addApp(
  subject,
  name,
  replicas,
  {
    kind = 'Deployment',
    cpu = 100,
    startSeconds = 1,
    stopSeconds = 0,
    pod = {},
    spec = {},
    container = {},
    annotations,
  } = {},
) {
  const labels = { app: name },
    lifecycle = stopSeconds === 0 ? undefined : { preStop: { sleep: { seconds: stopSeconds } } };
  const template = {
    metadata: { labels, annotations: { 'start-seconds': `${startSeconds}` } },
    spec: {
      containers: [{ name, image: name, resources: { requests: { cpu: `${cpu}m` } }, lifecycle, ...container }],
      ...pod,
      nodeSelector: { case: subject.name, ...pod.nodeSelector },
    },
  };
  const metadata = { name, namespace: subject.name, annotations };
  subject.objects.push({
    apiVersion: 'apps/v1',
    kind,
    metadata,
    spec: { replicas, selector: { matchLabels: labels }, template, ...spec },
  });
  const app = { name, replicas, needs: 1, needsAtEnd: 1 };
  subject.apps.push(app);
  return app;
}

function addBudget(subject, app, spec) {
  const metadata = { name: app.name, namespace: subject.name };
  subject.objects.push({
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata,
    spec: { selector: { matchLabels: { app: app.name } }, ...spec },
  });
  app.needs = spec.minAvailable ?? 1;
  app.needsAtEnd = spec.minAvailable ?? app.replicas - spec.maxUnavailable;
}

/** Tied to a node by affinity, or to a zone by a label. */
function addVolume(subject, claim, node, isZonal) {
  const name = `${subject.name}-${claim}`,
    size = { storage: '1Gi' },
    shared = { accessModes: ['ReadWriteOnce'], storageClassName: '' };
  const nodeAffinity = {
    required: { nodeSelectorTerms: [{ matchExpressions: [{ key: hostLabel, operator: 'In', values: [node.name] }] }] },
  };
  subject.objects.push(
    {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name, labels: isZonal ? { [zoneLabel]: node.zone } : {} },
      spec: {
        ...shared,
        capacity: size,
        claimRef: { namespace: subject.name, name: claim },
        ...(isZonal ? { nfs: { server: 'localhost', path: '/' } } : { local: { path: '/data' }, nodeAffinity }),
      },
    },
    {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name: claim, namespace: subject.name },
      spec: { ...shared, resources: { requests: size }, volumeName: name },
    },
  );
}

const apart = (app, topologyKey) => ({
  affinity: {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey, labelSelector: { matchLabels: { app } } }],
    },
  },
});

const kinds = {
  plain: (subject, name, random) => addApp(subject, name, 1 + random.below(3), { cpu: 100 * (1 + random.below(5)) }),
  large: (subject, name, random) => addApp(subject, name, subject.nodes.length - random.below(3), { cpu: 2100 }),
  pooled: (subject, name, random) =>
    addApp(subject, name, 2, { cpu: pick(random, [300, 1200]), pod: { nodeSelector: { pool: 'a' } } }),
  apart: (subject, name, random) =>
    addApp(subject, name, 2, { pod: apart(name, pick(random, [hostLabel, zoneLabel])) }),
  spread(subject, name) {
    const constraint = {
      topologyKey: zoneLabel,
      maxSkew: 1,
      whenUnsatisfiable: 'DoNotSchedule',
      labelSelector: { matchLabels: { app: name } },
    };
    addBudget(subject, addApp(subject, name, 4, { pod: { topologySpreadConstraints: [constraint] } }), {
      maxUnavailable: 1,
    });
  },
  budgeted(subject, name, random) {
    const app = addApp(subject, name, 2 + random.below(3), { stopSeconds: pick(random, [0, 4]) });
    addBudget(
      subject,
      app,
      pick(random, [{ minAvailable: app.replicas }, { minAvailable: app.replicas - 1 }, { maxUnavailable: 1 }]),
    );
  },
  members(subject, name, random) {
    const isZonal = random.below(2) === 0,
      byBudget = random.below(2) === 0,
      first = random.below(subject.nodes.length);
    for (let i = 0; i < 3; i++)
      addVolume(subject, `data-${name}-${i}`, subject.nodes[(first + i) % subject.nodes.length], isZonal);
    const claim = {
      metadata: { name: 'data' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    };
    const annotations = byBudget ? {} : { 'shoal.dev/needs-replicas': 'majority' };
    const app = addApp(subject, name, 3, { kind: 'StatefulSet', spec: { volumeClaimTemplates: [claim] }, annotations });
    if (byBudget) addBudget(subject, app, { minAvailable: 2 });
    else Object.assign(app, { needs: 2, needsAtEnd: 2 });
  },
  zonal(subject, name, random) {
    addVolume(subject, name, pick(random, subject.nodes), true);
    addApp(subject, name, 2, { pod: { volumes: [{ name: 'files', persistentVolumeClaim: { claimName: name } }] } });
  },
  sandboxed(subject, name) {
    const runtimeClassName = `${subject.name}-${name}`;
    subject.objects.push({
      apiVersion: 'node.k8s.io/v1',
      kind: 'RuntimeClass',
      metadata: { name: runtimeClassName },
      handler: 'kata',
      overhead: { podFixed: { cpu: '1500m' } },
    });
    addApp(subject, name, subject.nodes.length - 1, { cpu: 600, pod: { runtimeClassName } });
  },
  urgent(subject, name) {
    const priorityClassName = `${subject.name}-${name}`;
    subject.objects.push({
      apiVersion: 'scheduling.k8s.io/v1',
      kind: 'PriorityClass',
      metadata: { name: priorityClassName },
      value: 1000,
    });
    addApp(subject, name, 2, { cpu: 2100, pod: { priorityClassName } });
  },
  operated(subject, name, random) {
    const app = { name, replicas: 2 + random.below(2) },
      first = random.below(subject.nodes.length);
    const ownerReferences = [
      { apiVersion: 'example.com/v1', kind: 'Cluster', name, uid: `${subject.name}-${name}`, controller: true },
    ];
    for (let i = 0; i < app.replicas; i++) {
      const nodeSelector = { [hostLabel]: subject.nodes[(first + i) % subject.nodes.length].name };
      const metadata = { name: `${name}-${i}`, namespace: subject.name, labels: { app: name }, ownerReferences };
      subject.objects.push({
        apiVersion: 'v1',
        kind: 'Pod',
        metadata,
        spec: { nodeSelector, containers: [{ name, image: name }] },
      });
    }
    subject.apps.push(app);
    addBudget(subject, app, { minAvailable: 1 + random.below(2) });
  },
  webhook(subject, name, random) {
    addApp(subject, name, 1 + random.below(2));
    // A headless Service makes each call fail at once, without any traffic.
    const metadata = { name, namespace: subject.name };
    subject.objects.push({
      apiVersion: 'v1',
      kind: 'Service',
      metadata,
      spec: { clusterIP: 'None', selector: { app: name }, ports: [{ port: 443 }] },
    });
    subject.webhookApp = name;
    subject.late.push({
      apiVersion: 'admissionregistration.k8s.io/v1',
      kind: 'ValidatingWebhookConfiguration',
      metadata: { name: subject.name },
      webhooks: [
        {
          name: 'policy.example.com',
          sideEffects: 'None',
          admissionReviewVersions: ['v1'],
          clientConfig: { service: metadata },
          namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': subject.name } },
          rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] }],
        },
      ],
    });
  },
};

const mounted = (volume) => ({
  container: { volumeMounts: [{ name: 'config', mountPath: '/config' }] },
  pod: { volumes: [{ name: 'config', ...volume }] },
});

/** What runs differs from what would be created, or the objects only hint at what the application needs. */
const subtleKinds = {
  pruned(subject, name, random) {
    const kind = pick(random, ['ConfigMap', 'ServiceAccount']);
    const needed = { apiVersion: 'v1', kind, metadata: { name, namespace: subject.name } };
    subject.objects.push(needed);
    const uses = kind === 'ConfigMap' ? mounted({ configMap: { name } }) : { pod: { serviceAccountName: name } };
    addApp(subject, name, 3, uses).needsAtEnd = 3;
    subject.drifts.push({ remove: needed });
  },
  resized(subject, name) {
    addApp(subject, name, subject.nodes.length, { cpu: 3600 });
    subject.drifts.push({ resize: name, cpu: '500m' });
  },
  primary(subject, name) {
    addApp(subject, name, 3, { kind: 'StatefulSet' });
    const selector = { 'statefulset.kubernetes.io/pod-name': `${name}-0` };
    const metadata = { name: 'open', namespace: subject.name };
    subject.objects.push({
      apiVersion: 'v1',
      kind: 'Service',
      metadata,
      spec: { type: 'NodePort', selector, ports: [{ port: 80 }] },
    });
    subject.apps.at(-1).vitalPod = `${name}-0`;
  },
  quorum(subject, name) {
    Object.assign(addApp(subject, name, 3, { kind: 'StatefulSet', container: { image: 'etcd:v3.5' } }), {
      needs: 2,
      needsAtEnd: 2,
    });
  },
  tied(subject, name, random, target) {
    const { container, pod } = mounted({ hostPath: { path: pick(random, ['/srv/home', '/dev/ttyUSB0']) } });
    addApp(subject, name, 1, { container, pod: { ...pod, nodeSelector: { [hostLabel]: target.name } } }).home =
      target.name;
  },
  writer(subject, name) {
    addApp(subject, name, 1, mounted({ nfs: { server: 'localhost', path: '/' } })).podsMax = 1;
  },
  pinned(subject, name, random, target) {
    const strategy = { type: pick(random, ['Recreate', 'RollingUpdate', 'RollingUpdate']) };
    addApp(subject, name, 1 + random.below(2), {
      pod: { nodeSelector: { [hostLabel]: target.name } },
      spec: { strategy },
    });
  },
};

/** All of its pods start on the node that will fail. */
function addCurable(subject, random, target) {
  const name = 'curable';
  const preference = { matchExpressions: [{ key: hostLabel, operator: 'In', values: [target.name] }] };
  const pod = pick(random, [
    { nodeSelector: { [hostLabel]: target.name } },
    { affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } } },
  ]);
  const spec = { strategy: { type: pick(random, ['Recreate', 'RollingUpdate', 'RollingUpdate']) } };
  const app = addApp(subject, name, pick(random, [1, 1, 2]), { pod, spec });
  if (random.below(3) === 0) addBudget(subject, app, { minAvailable: app.replicas });
}

/** Two of these could ask for more than a cluster has. */
const bulky = ['large', 'sandboxed', 'urgent', 'pooled'];

export function generateCase(seed) {
  const random = createRandom(seed),
    subject = createCase(`case-${seed}`, 4 + random.below(3), 2 + random.below(2));
  const kind = pick(random, ['node', 'zone', 'zone', 'drain']),
    target = pick(random, subject.nodes),
    chosen = new Set();
  // These get a weakness that a patch can cure, and room for the cure: no command can add nodes.
  const takesFixes = seed % 2 === 1;
  while (chosen.size < 2) {
    const next = pick(random, Object.keys(kinds));
    const isCrowded =
      bulky.includes(next) &&
      (takesFixes || [...chosen].some((other) => bulky.includes(other) && `${other}${next}` !== 'largeurgent'));
    // The stand-in for a webhook's server can't follow a drain fast enough.
    if (!isCrowded && !(next === 'webhook' && kind === 'drain')) chosen.add(next);
  }
  if (chosen.has('large') && chosen.has('urgent')) {
    chosen.delete('large');
    addApp(subject, 'filler', subject.nodes.length - 2, { cpu: 2100 });
  }
  // Resized pods need empty nodes at first.
  const subtle = pick(
    random,
    Object.keys(subtleKinds).filter((name) => !takesFixes || name !== 'resized'),
  );
  if (subtle !== 'resized' || subject.apps.length === 0) subtleKinds[subtle](subject, subtle, random, target);
  for (const name of subject.apps.some((app) => app.name === 'resized') ? [] : chosen)
    kinds[name](subject, name, random);
  if (takesFixes) addCurable(subject, random, target);
  return { ...withFailure(subject, kind, target), takesFixes };
}

function withFailure(subject, kind, target) {
  const nodes = subject.nodes
    .filter((node) => (kind === 'zone' ? node.zone === target.zone : node === target))
    .map(({ name }) => name);
  return { ...subject, failure: { kind, nodes, flag: `${kind}=${kind === 'zone' ? target.zone : target.name}` } };
}

/** One replica each, whose time without it is compared. */
export function timedCases() {
  const tolerations = [
    { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 60 },
  ];
  return [
    ['node', { startSeconds: 2 }],
    ['zone', { startSeconds: 20, pod: { tolerations } }],
    ['drain', { kind: 'StatefulSet', startSeconds: 5, stopSeconds: 120, pod: { terminationGracePeriodSeconds: 180 } }],
  ].map(([kind, options]) => {
    const subject = createCase(`time-${kind}`, 3, 3),
      [target] = subject.nodes;
    const preference = { matchExpressions: [{ key: hostLabel, operator: 'In', values: [target.name] }] };
    const affinity = {
      nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] },
    };
    addApp(subject, 'single', 1, { ...options, pod: { ...options.pod, affinity } });
    return withFailure(subject, kind, target);
  });
}
