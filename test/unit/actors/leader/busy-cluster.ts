// A leader's world of any size that uses every feature, and the ordinary events whose cost `work.test.ts` counts.
// Each node runs about two replicas at any size, so that an event affects equally much in a small and a large cluster.

import { isReady } from '../../../../cluster/objects/conditions.ts';
import { networkConfigObject, defaultNetworkConfig } from '../../../../cluster/objects/network/network-config.ts';
import { deleteOp, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { thisRelease } from '../../../../cluster/release.ts';
import { get, list, podsOnNode } from '../../../../cluster/state/query.ts';
import { contentsOf, createState, stateOf } from '../../../../cluster/state/state.ts';
import { createAll, createWorld, patch, remove } from './leader-world.ts';
import { ingressNames } from '../../../../cluster/objects/network/ingress.ts';
import { floatingIps } from '../../../../cluster/objects/network/floating-ip.ts';
import { workerLabel } from '../../../../cluster/objects/records/nodes/workers.ts';
import { zoneLabel } from '../../../../cluster/objects/network/node-network.ts';

const subnetOf = (number) => `100.${64 + (number >> 8)}.${number & 255}`;
const memberCount = 5;
const labelsOf = (app) => ({ app });

function template(app, more = {}) {
  const container = {
    name: 'main',
    image: `example/${app}:1`,
    ports: [{ name: 'http', containerPort: 8080 }],
    resources: { requests: { cpu: '100m', memory: '128Mi' }, limits: { memory: '256Mi' } },
  };
  return { metadata: { labels: labelsOf(app) }, spec: { containers: [container], ...more } };
}

function workload(kind, name, spec, podSpec) {
  const whole = { selector: { matchLabels: labelsOf(name) }, template: template(name, podSpec), ...spec };
  return { apiVersion: 'apps/v1', kind, metadata: { name }, spec: whole };
}

function service(name, spec = {}) {
  const ports = [{ port: 80, targetPort: 'http' }];
  return { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec: { selector: labelsOf(name), ports, ...spec } };
}

function ingress(name, namespace = 'default') {
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name, port: { number: 80 } } } }];
  const spec = { ingressClassName: ingressNames.proxy, rules: [{ host: `${name}.example.com`, http: { paths } }] };
  return { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { name, namespace }, spec };
}

/** A Deployment whose replicas avoid each other, with a Service, a budget and a policy. */
function application(name) {
  const selector = { matchLabels: labelsOf(name) };
  const apart = [{ topologyKey: 'kubernetes.io/hostname', labelSelector: selector }];
  const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: apart } };
  const networking = { apiVersion: 'networking.k8s.io/v1', metadata: { name } };
  return [
    workload('Deployment', name, { replicas: 2 }, { affinity }),
    service(name),
    { apiVersion: 'policy/v1', kind: 'PodDisruptionBudget', metadata: { name }, spec: { selector, maxUnavailable: 1 } },
    { ...networking, kind: 'NetworkPolicy', spec: { podSelector: selector, ingress: [{}] } },
  ];
}

/**
 * Anti-affinities that no single label tells apart from those of other workloads: the same labels in each namespace, a
 * label that all have beside one of their own, a label without a value, and a search through all namespaces.
 */
function repelling(number) {
  const own = `role-${number}`;
  const kinds = [
    ['web', `team-${number}`, { labelSelector: { matchLabels: labelsOf('web') } }],
    [own, 'default', { labelSelector: { matchLabels: { tier: 'back', role: own } } }],
    [own, 'default', { labelSelector: { matchExpressions: [{ key: own, operator: 'Exists' }] } }],
    [own, 'default', { labelSelector: { matchLabels: { role: own } }, namespaceSelector: {} }],
  ];
  const [name, namespace, term] = kinds[number % kinds.length];
  const apart = [{ topologyKey: 'kubernetes.io/hostname', ...term }];
  const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: apart } };
  const deployment = workload('Deployment', name, { replicas: 1 }, { affinity });
  Object.assign(deployment.spec.template.metadata.labels, { tier: 'back', role: own, [own]: '' });
  const home = namespace === 'default' ? [] : [{ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } }];
  return [...home, { ...deployment, metadata: { name, namespace } }];
}

function job(name) {
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { name },
    spec: { template: template(name, { restartPolicy: 'Never' }) },
  };
}

/** What a cluster has a few of, whatever its size. */
function singletons() {
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'app-9' };
  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: claim }];
  return [
    ...['shop', ingressNames.namespace].map((name) => ({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } })),
    workload('DaemonSet', 'agent', {}),
    workload('StatefulSet', 'database', { replicas: 2, serviceName: 'database', volumeClaimTemplates }),
    workload('Deployment', 'pooled', { replicas: 1 }, { nodeSelector: { pool: 'small' } }),
    workload('Deployment', 'door', { replicas: 2 }),
    service('door', { type: 'LoadBalancer' }),
    service('local-door', { type: 'LoadBalancer', externalTrafficPolicy: 'Local', selector: labelsOf('door') }),
    {
      ...service('proxy', { type: 'LoadBalancer' }),
      metadata: { name: ingressNames.proxy, namespace: ingressNames.namespace },
    },
    ...['front', 'back'].map((name) => ingress(name, 'shop')),
    job('report'),
    {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'IngressClass',
      metadata: { name: ingressNames.proxy, labels: { 'app.kubernetes.io/managed-by': 'shoal' } },
      spec: { controller: 'traefik.io/ingress-controller' },
    },
    { ...job('nightly'), kind: 'CronJob', spec: { schedule: '0 0 * * *', jobTemplate: { spec: job('nightly').spec } } },
    {
      apiVersion: 'autoscaling/v2',
      kind: 'HorizontalPodAutoscaler',
      metadata: { name: 'app-9' },
      spec: { scaleTargetRef, maxReplicas: 4 },
    },
    {
      apiVersion: 'v1',
      kind: 'ResourceQuota',
      metadata: { name: 'all' },
      spec: { hard: { pods: '100000', services: '10000', 'requests.cpu': '10000' } },
    },
    { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'settings' }, data: { mode: 'old' } },
  ];
}

function node(number) {
  const name = `node-${number}`;
  const capacity = { cpu: '16', memory: '64Gi', pods: '110' };
  const isMember = number < memberCount;
  const labels = {
    'kubernetes.io/hostname': name,
    [zoneLabel]: `zone-${number % 3}`,
    [workerLabel]: String(!isMember),
  };
  const address = `10.1.${number >> 8}.${number & 255}`;
  const annotations = {
    'shoal.dev/peer-id': `id-${number}`,
    'shoal.dev/lans': `10.0.0.0/8=${address}`,
    'shoal.dev/floating-ip-support': '{}',
    ...(isMember && { 'shoal.dev/api-port': '6443' }),
  };
  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name, annotations, labels: number < 4 ? { ...labels, pool: 'small' } : labels },
    status: {
      capacity,
      allocatable: capacity,
      addresses: [{ type: 'InternalIP', address }],
      nodeInfo: { architecture: 'amd64', operatingSystem: 'linux', containerRuntimeVersion: 'containerd://2.1.0' },
      conditions: [
        { type: 'Ready', status: 'True', reason: 'KubeletReady', message: 'kubelet is posting ready status' },
      ],
    },
  };
}

/** `size` nodes and as many applications, all in one namespace. */
export function createBusyCluster(size) {
  const world = createWorld(stateOf({ ...contentsOf(createState()), level: thisRelease.maxLevel }));
  const dead = new Set();
  const addresses = new Map();
  const add = (objects) => accept(createAll(world, objects));
  const change = (plural, name, fields) => accept(patch(world, plural, name, JSON.stringify(fields)));

  function join(number) {
    world.setLiveness(`id-${number}`, 'alive');
    add([node(number)]);
  }

  function fail(name) {
    dead.add(name);
    world.setLiveness(`id-${name.slice(5)}`, 'dead');
  }

  function report(pod, ready) {
    const { nodeName } = pod.spec;
    addresses.set(nodeName, (addresses.get(nodeName) ?? 1) + 1);
    const podIP = pod.status.podIP ?? `${subnetOf(Number(nodeName.slice(5)))}.${addresses.get(nodeName)}`;
    const others = (pod.status.conditions ?? []).filter(({ type }) => type !== 'Ready');
    const conditions = [...others, { type: 'Ready', status: ready ? 'True' : 'False' }];
    const status = { ...pod.status, phase: 'Running', podIP, podIPs: [{ ip: podIP }], conditions };
    world.write([updateOp(resources.pods, pod, { ...pod, status })]);
  }

  /**
   * A new leader. All periodic reviews begin anew with it, so none of them falls into the next half minute. It places one
   * pod, because the scheduler numbers the nodes on its first use, which is no cost of an event.
   */
  function lead() {
    const leader = world.lead();
    world.run(1_000);
    const pod = list(world.state, resources.pods).find(({ metadata }) => metadata.name.startsWith('app-0-'));
    if (pod !== undefined) accept(remove(world, 'pods', pod.metadata.name));
    world.run(1_500);
    return leader;
  }

  /** Its first holder finds the address free on the LAN. */
  function activate(key) {
    const record = get(world.state, key);
    if (record?.phase === 'checking') world.write([updateOp(floatingIps, record, { ...record, phase: 'active' })]);
  }

  function kubelet(key) {
    const pod = get(world.state, key);
    if (!pod?.spec.nodeName || dead.has(pod.spec.nodeName)) return;
    if (pod.metadata.deletionTimestamp !== undefined) world.write([deleteOp(resources.pods, pod)]);
    else if (pod.status.phase === 'Pending') report(pod, true);
  }

  world.listen((changes) => {
    for (const { key, object } of changes) {
      if (object.kind === 'Pod') world.services.clock.setTimeout(() => kubelet(key), 5);
      if (object.kind === 'FloatingIP') world.services.clock.setTimeout(() => activate(key), 5);
    }
  });
  world.services.schedulingPolicy = { percentageOfNodesToScore: 1 };
  lead();
  const network = { ...defaultNetworkConfig, clusterCIDR: '100.64.0.0/10' };
  add([networkConfigObject(network).object]);
  for (let number = 0; number < size; number++) join(number);
  world.run(500);
  add(singletons());
  world.run(100);
  // The ingress controller's Service has the nodes' addresses by now, and keeps them beside a floating one.
  const data = { virtualIP: '10.2.0.1', loadBalancerRange: '10.2.0.10-10.2.0.20' };
  accept(patch(world, 'configmaps', 'shoal-network', JSON.stringify({ data }), 'kube-system'));
  for (let number = 0; number < size; number++) add([...application(`app-${number}`), ingress(`app-${number}`)]);
  for (let number = 0; number < size; number++) add(repelling(number));
  world.run(2_000);
  // Indexes are built on their first use, which is no cost of an event.
  for (const unschedulable of [true, null]) change('nodes', 'node-5', { spec: { unschedulable } });
  fail('node-6');
  add([service('late-door', { type: 'LoadBalancer' })]);
  world.run(11_000);

  const podOf = (app) => list(world.state, resources.pods).find(({ metadata }) => metadata.labels.app === app);
  const runsApplication = (name) =>
    podsOnNode(world.state, name).some(({ metadata }) => metadata.name.startsWith('app-'));
  const [cordoned, moved, failing] = Array.from({ length: size - 20 }, (_, at) => `node-${size - 1 - at}`).filter(
    runsApplication,
  );
  const flapping = podOf('app-1');
  const balanced = podOf('door');
  const doomed = podOf('app-2').metadata.name;
  const holder = () => list(world.state, floatingIps).find(({ owner }) => owner.endsWith('/door')).holders[0];
  const again = { template: { metadata: { annotations: { again: '1' } } } };
  const events = [
    ['a ConfigMap changes', () => change('configmaps', 'settings', { data: { mode: 'new' } })],
    ['a node is annotated', () => change('nodes', cordoned, { metadata: { annotations: { note: 'old disks' } } })],
    ['a node is cordoned', () => change('nodes', cordoned, { spec: { unschedulable: true } })],
    ['a node is uncordoned', () => change('nodes', cordoned, { spec: { unschedulable: null } })],
    ['a pod fails its probe', () => report(flapping, false)],
    ['a pod behind a load balancer fails its probe', () => report(balanced, false)],
    ['a Service changes', () => change('services', 'app-6', { metadata: { labels: { tier: 'front' } } })],
    ['a Deployment grows', () => change('deployments', 'app-3', { spec: { replicas: 3 } })],
    ...[0, 1, 2, 3].map((number) => {
      const { name, namespace } = repelling(number).at(-1).metadata;
      const grow = () => accept(patch(world, 'deployments', name, '{"spec": {"replicas": 2}}', namespace));
      return [`a Deployment with anti-affinity ${number} grows`, grow];
    }),
    ['an application is created', () => add(application('fresh'))],
    ['a Job is created', () => add([job('once')])],
    ['a pod is deleted', () => accept(remove(world, 'pods', doomed))],
    ['a Deployment is rolled out', () => change('deployments', 'app-4', { spec: again })],
    ['a Deployment is deleted', () => accept(remove(world, 'deployments', 'app-5'))],
    ['an Ingress is created', () => add([ingress('fresh', 'shop')])],
    [
      'an Ingress changes',
      () => accept(patch(world, 'ingresses', 'front', JSON.stringify({ spec: ingress('other').spec }), 'shop')),
    ],
    ['an Ingress is deleted', () => accept(remove(world, 'ingresses', 'back', {}, 'shop'))],
    ['a load balancer is created', () => add([service('new-door', { type: 'LoadBalancer' })])],
    ["an address's holder is cordoned", () => change('nodes', holder(), { spec: { unschedulable: true } })],
    ['a node fails', () => fail(failing), 11_000],
    ['a member fails', () => fail('node-4'), 11_000],
    ['a node changes its zone', () => change('nodes', moved, { metadata: { labels: { [zoneLabel]: 'new' } } })],
    ['a node joins', () => join(size)],
  ].map(([name, perform, forMs = 1_100]) => ({ name, perform, forMs }));
  const readyPods = () => list(world.state, resources.pods).filter(isReady).length;
  return { world, lead, events, readyPods };
}

function accept(refusal) {
  if (refusal !== '') throw new Error(refusal);
}
