// Seeded nodes and pods with mixed scheduling constraints. Labels come from small sets, so that constraints often meet.

import { createRandom } from '../../../cluster/random.ts';

const zone = 'topology.kubernetes.io/zone',
  host = 'kubernetes.io/hostname',
  gpu = 'example.com/gpu';
const hard = 'requiredDuringSchedulingIgnoredDuringExecution',
  soft = 'preferredDuringSchedulingIgnoredDuringExecution';
const nodeLabels = { [zone]: ['a', 'b', 'c'], rack: ['1', '2', '3', '4'], disk: ['ssd', 'hdd', ''] };
const podLabels = { app: ['web', 'db', 'cache'], version: ['1', '2'] };
const effects = ['NoSchedule', 'NoExecute', 'PreferNoSchedule'];

/** `namespaces` are two names. Namespace selectors expect each to have the label `team: red` or `team: blue`. */
export function createGenerator(seed, nodeNames, namespaces) {
  const random = createRandom(seed);
  const pick = (items) => items[random.below(items.length)];
  const maybe = (percent, make) => (random.chance(percent, 100) ? make() : undefined);
  const some = (make) => Array.from({ length: pick([1, 1, 2]) }, make);
  const labelsFrom = (choices, percent) =>
    Object.fromEntries(Object.entries(choices).map(([key, values]) => [key, maybe(percent, () => pick(values))]));
  const namespace = () => pick([namespaces[0], namespaces[0], ...namespaces]);
  const distinct = (items, keyOf) => [...new Map(items.map((item) => [keyOf(item), item])).values()];
  const withoutUndefined = (object) => JSON.parse(JSON.stringify(object));

  function requirement(choices, key = pick(Object.keys(choices))) {
    const operator = pick(['In', 'In', 'NotIn', 'Exists', 'DoesNotExist', ...(key === 'rack' ? ['Gt', 'Lt'] : [])]);
    if (operator.includes('Exist')) return { key, operator };
    return { key, operator, values: operator.endsWith('In') ? some(() => pick(choices[key])) : [pick(choices[key])] };
  }

  const nodeTerm = () => ({
    matchExpressions: maybe(90, () => some(() => requirement(nodeLabels))),
    matchFields: maybe(15, () => [
      { key: 'metadata.name', operator: pick(['In', 'NotIn']), values: [pick(nodeNames)] },
    ]),
  });

  function selection(keyLists) {
    const labelSelector = maybe(95, () => ({
      matchLabels: maybe(65, () => ({ app: pick(podLabels.app) })),
      matchExpressions: maybe(35, () => [requirement(podLabels, 'app')]),
    }));
    const keys = labelSelector && maybe(20, () => ['version']);
    return { topologyKey: pick([zone, zone, host, host, 'rack', 'disk']), labelSelector, [pick(keyLists)]: keys };
  }

  const podTerm = () => ({
    ...selection(['matchLabelKeys', 'mismatchLabelKeys']),
    namespaces: maybe(15, () => [namespace()]),
    namespaceSelector: maybe(15, () => pick([{}, { matchLabels: { team: pick(['red', 'blue']) } }])),
  });

  const podTerms = () => ({
    [hard]: maybe(80, () => some(podTerm)),
    [soft]: maybe(30, () => some(() => ({ weight: random.between(1, 100), podAffinityTerm: podTerm() }))),
  });

  function spread() {
    const isHard = random.chance(4, 5),
      policy = () => maybe(50, () => pick(['Honor', 'Ignore']));
    return {
      ...selection(['matchLabelKeys']),
      maxSkew: pick([1, 1, 2]),
      whenUnsatisfiable: isHard ? 'DoNotSchedule' : 'ScheduleAnyway',
      minDomains: maybe(isHard ? 25 : 0, () => random.between(2, 5)),
      nodeAffinityPolicy: policy(),
      nodeTaintsPolicy: policy(),
    };
  }

  const taint = () => ({ key: pick(['spot', 'team']), value: pick(['x', 'y', undefined]), effect: pick(effects) });

  function toleration() {
    const { key, value, effect } = taint();
    return pick([
      { key, value, effect },
      { key, value, operator: 'Equal' },
      { key, operator: 'Exists' },
      { operator: 'Exists' },
      { effect, operator: 'Exists' },
      { key: 'node.kubernetes.io/unschedulable', operator: 'Exists' },
    ]);
  }

  function container(name, portPercent) {
    const amounts = {
      cpu: maybe(70, () => pick(['0', '100m', '250m', '0.5', '1'])),
      memory: maybe(60, () => pick(['128Mi', '500M', '1Gi'])),
      'ephemeral-storage': maybe(10, () => pick(['1Gi', '6Gi'])),
    };
    const limits = { [gpu]: maybe(7, () => '1') };
    const ports = maybe(portPercent, () => [
      {
        containerPort: 80,
        hostPort: pick([8080, 8080, 8081]),
        protocol: pick(['TCP', 'TCP', 'UDP']),
        hostIP: pick([undefined, '0.0.0.0', '127.0.0.1', '127.0.0.2']),
      },
    ]);
    const resources = pick([{ requests: amounts, limits }, { limits: { ...amounts, ...limits } }]);
    return { name, image: 'shoal.dev/none:1', ports, resources };
  }

  const initContainer = (_, n) => ({ ...container(`init-${n}`, 20), restartPolicy: maybe(50, () => 'Always') });

  return {
    random,
    pick,
    node(name) {
      const capacity = {
        cpu: pick(['2', '3500m', '8']),
        memory: pick(['2Gi', '4G', '8Gi']),
        pods: pick(['3', '110', '110']),
        'ephemeral-storage': '10Gi',
        [gpu]: maybe(50, () => pick(['1', '2'])),
      };
      return withoutUndefined({
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name, labels: { [host]: name, ...labelsFrom(nodeLabels, 90) } },
        spec: {
          unschedulable: maybe(8, () => true),
          taints: maybe(25, () => distinct(some(taint), ({ key, effect }) => key + effect)),
        },
        status: { capacity, allocatable: capacity, conditions: [{ type: 'Ready', status: 'True' }] },
      });
    },
    pod: (name) =>
      withoutUndefined({
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name, uid: name, namespace: namespace(), labels: labelsFrom(podLabels, 90) },
        spec: {
          containers: some((_, n) => container(`main-${n}`, n === 0 ? 25 : 0)),
          initContainers: maybe(20, () => some(initContainer)),
          nodeSelector: maybe(15, () => labelsFrom(nodeLabels, 30)),
          tolerations: maybe(40, () => some(toleration)),
          affinity: {
            nodeAffinity: maybe(30, () => ({
              [hard]: maybe(80, () => ({ nodeSelectorTerms: some(nodeTerm) })),
              [soft]: maybe(30, () => [{ weight: random.between(1, 100), preference: nodeTerm() }]),
            })),
            podAffinity: maybe(25, podTerms),
            podAntiAffinity: maybe(25, podTerms),
          },
          topologySpreadConstraints: maybe(40, () => distinct(some(spread), ({ topologyKey }) => topologyKey)),
        },
      }),
  };
}
