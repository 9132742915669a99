// A user of Services of every type and of NetworkPolicies, in two namespaces. Its pods look up every kind of DNS
// record.

import { resources } from '../../../cluster/objects/objects.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { Random } from '../../../cluster/random.ts';
import { recordsOf, wrongAnswer } from '../../world/check/audits/dns-zone.ts';
import { deniesOutsideNames } from '../../world/check/audits/network-policies.ts';
import { isOver } from '../../world/check/facts/phases.ts';
import { viewOfState } from '../../world/check/facts/view.ts';
import type { World } from '../../world/world.ts';
import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { environment, inProject, maybe, patch, post, remove, someOf } from './project.ts';

const roles = ['web', 'db'],
  namespaces = ['front', 'back'];

export function startNetworker(client: UserClient, world: World, options: UserOptions): void {
  const { random } = client;
  for (const namespace of namespaces) {
    inProject(client, options, namespace, 'kept', ({ path, repeat }) => {
      const policies = path('networkpolicies', 'networking.k8s.io/v1');
      const podName = (): string => `pod-${random.below(3)}`,
        policyName = (): string => `policy-${random.below(2)}`;
      const serviceName = (): string => pick(random, ['one', 'two', 'names', 'manual']);
      repeat(500, 8_000, () => post(path('pods'), pod(random, podName())));
      repeat(500, 8_000, () => post(path('services'), service(random, serviceName())));
      repeat(2_000, 12_000, () => post(policies, { metadata: { name: policyName() }, spec: policy(random) }));
      repeat(2_000, 8_000, () =>
        pick(random, [
          remove(path(`pods/${podName()}`)),
          remove(path(`services/${serviceName()}`)),
          remove(`${policies}/${policyName()}`),
          patch(path(`pods/${podName()}`), { metadata: { labels: { role: pick(random, roles) } } }),
          patch(`/api/v1/namespaces/${namespace}`, { metadata: { labels: { team: pick(random, ['red', 'blue']) } } }),
          patch(path('services/one'), { spec: { type: 'NodePort', loadBalancerSourceRanges: null } }),
          post(path('endpoints'), { metadata: { name: 'manual' }, subsets: subsets(random) }),
          patch(path('endpoints/manual'), { subsets: subsets(random) }),
        ]),
      );
    });
  }

  function lookUp(): void {
    const { life, name: node } = world.machine(random.between(1, world.plan.peers)),
      namespace = pick(random, namespaces);
    if (options.nowMs() < options.untilMs) client.later(random.between(100, 1_000), lookUp);
    if (life === null || life.paused) return;
    const absent = [
      `none.${namespace}.svc.cluster.local`,
      `_none._tcp.one.${namespace}.svc.cluster.local`,
      `one.${namespace}.svc.cluster.local.example.com`,
    ];
    const known = recordsOf(viewOfState(life.peer.state()), namespace);
    const { name, type } = pick(random, [
      ...known,
      ...absent.map((each) => ({ name: each, type: 'A' })),
      { name: '250.250.96.10.in-addr.arpa', type: 'PTR' },
    ]);
    life.dns.query({ name, type }, (answer) => {
      const wrong = wrongAnswer(viewOfState(life.peer.state()), namespace, node, { name, type }, answer);
      if (wrong !== null) world.report('dns-matches-state', `${node} answered the query ${type} ${name} with ${wrong}`);
    });
    life.dns.query({ name: '192-0-2-1.default.pod.cluster.local', type: 'A' }, ({ records }) => {
      const isKnown = viewOfState(life.peer.state()).get(resources.namespaces, '', 'default') !== null;
      if (isKnown && records[0]?.data !== '192.0.2.1') {
        world.report(
          'dns-matches-state',
          `${node} resolved a pod's address name to ${records[0]?.data ?? 'nothing'}; expected 192.0.2.1`,
        );
      }
    });
  }

  /** A pod resolves outside names unless its policies allow no egress that could reach a DNS server. */
  function lookOutside(): void {
    const { life, name: node } = world.machine(random.between(1, world.plan.peers));
    if (options.nowMs() < options.untilMs) client.later(random.between(500, 3_000), lookOutside);
    if (life === null || life.paused) return;
    const view = viewOfState(life.peer.state());
    const own = view.list<Pod>(resources.pods).filter((each) => each.spec.nodeName === node && !isOver(each));
    const asker = pick<Pod | undefined>(
      random,
      own.filter(({ metadata }) => namespaces.includes(metadata.namespace ?? '')),
    );
    const ip = asker?.status?.podIP;
    if (asker === undefined || ip === undefined || own.filter(({ status }) => status?.podIP === ip).length > 1) return;
    const isRefused = deniesOutsideNames(view, asker);
    life.dns.query(
      { name: 'example.org', type: 'A' },
      ({ code }) => {
        if (isRefused === null || isRefused === (code === 'REFUSED')) return;
        world.report(
          'policies-hold',
          `${node} answered ${asker.metadata.name}'s query for an outside name with ${code}, ` +
            `but its policies ${isRefused ? 'deny' : 'allow'} that query`,
        );
      },
      ip,
    );
  }
  client.later(5_000, lookUp);
  client.later(5_000, lookOutside);
}

function pod(random: Random, name: string): object {
  const ports = [
    {
      name: 'http',
      containerPort: pick(random, [8080, 8081]),
      ...maybe(random, { hostPort: 6_000 + random.below(8) }, 4),
    },
    { name: 'dns', containerPort: 53, protocol: 'UDP' },
  ];
  const ends = random.chance(1, 4);
  const env = environment(ends ? { SIM_EXIT_AFTER_MS: random.between(1_000, 20_000) } : { SIM_IGNORE_TERM: 1 });
  return {
    metadata: { name, labels: { role: pick(random, roles) } },
    spec: {
      restartPolicy: ends ? 'Never' : 'Always',
      terminationGracePeriodSeconds: 5,
      containers: [{ name: 'main', image: 'shoal/networker:1', env, ports }],
      ...maybe(random, { hostname: name, subdomain: 'names' }),
    },
  };
}

function service(random: Random, name: string): object {
  const ports = [
    { name: 'http', port: pick(random, [22, 80, 80, 81, 82]), targetPort: 'http' },
    ...someOf(random, [{ name: 'dns', port: 5_353, targetPort: 53, protocol: 'UDP' }]),
  ];
  const selector = { role: pick(random, roles) };
  const common = {
    selector,
    ports,
    ...maybe(random, { sessionAffinity: 'ClientIP' }, 3),
    ...maybe(random, { internalTrafficPolicy: 'Local' }, 4),
    ...maybe(random, { trafficDistribution: pick(random, ['PreferSameNode', 'PreferSameZone', 'PreferClose']) }),
  };
  const external = { ...common, externalTrafficPolicy: pick(random, ['Cluster', 'Local']) };
  const balanced = {
    ...external,
    type: 'LoadBalancer',
    ...maybe(random, { loadBalancerSourceRanges: ['192.0.2.0/24'] }),
    ...(name === 'two' &&
      pick(random, [{}, { loadBalancerIP: '198.51.100.10' }, { loadBalancerClass: 'example.com/other' }])),
  };
  const spec =
    name === 'names'
      ? { clusterIP: 'None', selector, ports, publishNotReadyAddresses: random.chance(1, 3) }
      : name === 'manual'
        ? { ports, ...maybe(random, { clusterIP: 'None' }) }
        : pick(random, [
            { ...common, externalIPs: [pick(random, ['198.51.100.20', '10.0.0.1'])] },
            { ...external, type: 'NodePort' },
            balanced,
            balanced,
            balanced,
            ...(name === 'two'
              ? [{ type: 'ExternalName', externalName: pick(random, ['example.com', 'one.front.svc.cluster.local']) }]
              : []),
          ]);
  return { metadata: { name }, spec };
}

const subsets = (random: Random): readonly object[] => [
  {
    addresses: [
      { ip: '192.0.2.30', hostname: 'legacy' },
      ...someOf(random, [{ ip: '192.0.2.31' }, { ip: '2001:db8::1' }]),
    ],
    notReadyAddresses: someOf(random, [{ ip: '192.0.2.32' }]),
    ports: [{ name: 'http', port: pick(random, [8080, 8081]) }],
  },
];

function policy(random: Random): object {
  const podSelector = (): object =>
    pick(random, [
      {},
      { matchLabels: { role: pick(random, roles) } },
      { matchExpressions: [{ key: 'role', operator: 'NotIn', values: ['db'] }] },
    ]);
  const namespaceSelector = {
    matchLabels: pick(random, [
      { team: 'red' },
      { 'kubernetes.io/metadata.name': 'kube-system' },
      { 'kubernetes.io/metadata.name': 'front' },
    ]),
  };
  const rules = (side: string): readonly object[] =>
    Array.from({ length: random.below(3) }, () => ({
      [side]: someOf(random, [
        { podSelector: podSelector() },
        { namespaceSelector, ...maybe(random, { podSelector: podSelector() }) },
        {
          ipBlock: {
            cidr: pick(random, ['192.0.2.0/24', '0.0.0.0/0']),
            ...maybe(random, { except: ['192.0.2.128/25'] }),
          },
        },
      ]),
      ports: [
        { port: 80 },
        { port: 53, protocol: 'UDP' },
        { port: 8080, endPort: 8085 },
        { port: 'http' },
        { port: 'dns', protocol: 'UDP' },
        { protocol: 'UDP' },
      ].filter(() => random.chance(1, 3)),
    }));
  return {
    podSelector: podSelector(),
    policyTypes: pick(random, [['Ingress'], ['Egress'], ['Ingress', 'Egress']]),
    ingress: rules('from'),
    egress: rules('to'),
  };
}
