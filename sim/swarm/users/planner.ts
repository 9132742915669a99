// A user who places pods with every kind of constraint and preference, one at a time, so that each decision can be
// judged exactly. In some runs it adds nodes without peers, enough for the scheduler to use its cached search.

import type { Pod } from '../../../cluster/objects/types.ts';
import type { Random } from '../../../cluster/random.ts';
import { deviceResource, placementNamespace, spotLabel } from '../../world/check/audits/placement.ts';
import { lifetimeLabel } from '../../world/check/audits/scratch.ts';
import { clearAll } from './client.ts';
import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { inProject, maybe, patch, post, remove } from './project.ts';
import type { Project } from './project.ts';

const nodes = '/api/v1/nodes',
  leases = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
const zone = 'topology.kubernetes.io/zone',
  hostname = 'kubernetes.io/hostname';
const fleetTaint = { key: 'example.com/fleet', effect: 'NoSchedule' };
const fleetSize = 30,
  podsMax = 8;

/** Its audit counts only its own pods, so it asks for GPUs only if no other user does. */
export function startPlanner(client: UserClient, options: UserOptions, hasGpusToItself = true): void {
  const { random } = client;
  inProject(client, options, placementNamespace, 'scratch', (project) => {
    const { attempt, path } = project,
      names: string[] = [];
    let count = 0;
    const discard = (name: string | undefined): void => attempt(remove(path(`pods/${name}`)), next);
    const next = (): void =>
      client.later(random.between(300, 1_500), () => {
        if (names.length >= podsMax) return discard(names.splice(random.below(names.length), 1)[0]);
        const name = `planned-${(count += 1)}`;
        attempt(post(path('pods'), pod(random, name, hasGpusToItself)), () =>
          client.later(1_000, () =>
            attempt({ method: 'GET', path: path(`pods/${name}`) }, ({ object }) => {
              if ((object as Pod).spec?.nodeName === undefined) return discard(name);
              names.push(name);
              next();
            }),
          ),
        );
      });
    next();
    if (random.chance(1, 2)) runFleet(client, project, options);
  });
}

function runFleet(client: UserClient, { attempt }: Project, { untilMs, nowMs }: UserOptions): void {
  const { random } = client;
  // Its nodes are gone well before the faults end, because silent nodes in such numbers stop all evictions.
  const endMs = Math.min(untilMs, nowMs() + 70_000);
  function add(n: number): void {
    if (n === fleetSize || nowMs() > endMs - 30_000) return;
    const name = `fleet-${n}`,
      capacity = { cpu: '2', memory: '4Gi', pods: '40', 'ephemeral-storage': '10Gi', [deviceResource]: String(n % 2) };
    const labels = {
      [lifetimeLabel]: 'scratch',
      [hostname]: name,
      ...(n % 7 !== 0 && { [zone]: `zone-${n % 4}` }),
      ...(n % 5 === 0 && { [spotLabel]: 'true' }),
    };
    const taints = [fleetTaint, ...(n % 3 === 0 ? [{ key: 'example.com/old', effect: 'PreferNoSchedule' }] : [])];
    const status = {
      capacity,
      allocatable: capacity,
      ...(n > 0 && { conditions: [{ type: 'Ready', status: 'True' }] }),
    };
    attempt(post(nodes, { metadata: { name, labels }, spec: { taints }, status }), () => add(n + 1));
  }
  add(0);
  const renewal = (): object => ({ spec: { renewTime: new Date(nowMs()).toISOString().replace('Z', '000Z') } });
  attempt(post(leases, { metadata: { name: 'fleet-1' }, ...renewal() }), () => {
    client.later(random.between(10_000, 30_000), () => attempt(patch(`${leases}/fleet-1`, renewal()), () => {}));
  });
  for (const atMs of new Set([endMs, endMs + 45_000, untilMs, untilMs + 45_000])) {
    client.later(Math.max(0, atMs - nowMs()), () => clearAll(client, nodes, `${lifetimeLabel}%3Dscratch`));
  }
}

function pod(random: Random, name: string, mayAskForGpus: boolean): object {
  const group = (): string => pick(random, ['a', 'b']);
  const selection = (): object => ({
    topologyKey: pick(random, [zone, hostname]),
    labelSelector: pick(random, [
      { matchLabels: { group: group() } },
      { matchExpressions: [{ key: 'group', operator: 'In', values: [group()] }] },
      { matchExpressions: [{ key: 'group', operator: 'Exists' }] },
    ]),
  });
  const term = (): object => ({
    ...selection(),
    ...pick(random, [
      {},
      {},
      { matchLabelKeys: ['track'] },
      { mismatchLabelKeys: ['track'] },
      { namespaces: ['default'] },
      { namespaceSelector: {} },
    ]),
  });
  const nodeTerm = (): object => ({
    matchExpressions: [
      pick(random, [
        { key: zone, operator: pick(random, ['In', 'NotIn']), values: [`zone-${random.below(3)}`] },
        { key: 'example.com/number', operator: pick(random, ['Gt', 'Lt']), values: ['3'] },
        { key: spotLabel, operator: 'DoesNotExist' },
      ]),
    ],
  });
  const hard = (rule: unknown): object => ({ requiredDuringSchedulingIgnoredDuringExecution: rule });
  const soft = (rule: object): object => ({
    preferredDuringSchedulingIgnoredDuringExecution: [{ weight: random.between(1, 100), ...rule }],
  });
  const spread = (whenUnsatisfiable: string, more: object): object => ({
    topologySpreadConstraints: [
      { ...selection(), maxSkew: 1, whenUnsatisfiable, ...maybe(random, { matchLabelKeys: ['track'] }, 4), ...more },
    ],
  });
  const policies = {
    nodeTaintsPolicy: pick(random, ['Honor', 'Ignore']),
    nodeAffinityPolicy: pick(random, ['Honor', 'Ignore']),
  };
  const preference = { affinity: { nodeAffinity: soft({ preference: nodeTerm() }) } };
  const placement = pick(random, [
    {},
    { affinity: { nodeAffinity: hard({ nodeSelectorTerms: [nodeTerm(), nodeTerm()] }) } },
    preference,
    preference,
    ...['podAffinity', 'podAntiAffinity'].flatMap((kind) => [
      { affinity: { [kind]: hard([term()]) } },
      { affinity: { [kind]: soft({ podAffinityTerm: term() }) } },
    ]),
    spread('DoNotSchedule', policies),
    spread('DoNotSchedule', { ...policies, minDomains: random.between(1, 4) }),
    spread('ScheduleAnyway', {}),
  ]);
  const needs = pick(random, [
    {},
    {},
    {},
    mayAskForGpus ? { resources: { limits: { [deviceResource]: '1' } } } : {},
    { resources: { requests: { 'ephemeral-storage': '6Gi' } } },
    { ports: [{ containerPort: 80, hostPort: 7_000, protocol: pick(random, ['TCP', 'UDP']) }] },
  ]);
  // Without a group, no other pod attracts it, so its own preference decides.
  return {
    metadata: {
      name,
      labels: { ...(placement !== preference && { group: group() }), track: pick(random, ['stable', 'canary']) },
    },
    spec: {
      ...placement,
      ...maybe(random, { nodeSelector: { [zone]: `zone-${random.below(3)}` } }, 6),
      terminationGracePeriodSeconds: 0,
      tolerations: random.chance(3, 4) ? [{ ...fleetTaint, operator: 'Exists' }] : [],
      containers: [{ name: 'main', image: 'shoal/planned:1', ...needs }],
    },
  };
}
