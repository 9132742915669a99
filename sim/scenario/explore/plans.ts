// What a search tries: the changes that users make, and the faults that strike what each application rests on.

import { nvidiaCardsOf } from '../../../cluster/objects/records/nodes/gpus.ts';
import type { ApplicationResult, ScenarioResult } from '../runner/result.ts';
import { displayName } from '../runner/result.ts';
import { targetNodes } from '../file/faults.ts';
import type { Scenario } from '../file/load.ts';
import { hostnameLabel, zoneOf } from '../file/nodes.ts';
import type { ScenarioNode } from '../file/nodes.ts';
import type { ScenarioInput, WrittenFault } from '../file/schema.ts';
import type { ChaosTitle } from './chaos-plans.ts';

type WrittenStep = NonNullable<ScenarioInput['changes']>[number];

/** One thing that is added to the scenario. */
export interface Move {
  readonly kind:
    | ChaosTitle
    | 'suite twice'
    | 'rollout'
    | 'scale'
    | 'reapply'
    | 'load'
    | 'kill'
    | 'isolate'
    | 'drain'
    | 'zone'
    | 'pod'
    | 'new nodes and rollout'
    | 'drain in turn'
    | 'cold start';
  readonly atSeconds: number;
  readonly forSeconds: number;
  /** How long the run must go on after it. By default until the cluster has had the time to repair anything. */
  readonly aftermathSeconds?: number;
  addTo(scenario: ScenarioInput): ScenarioInput;
}

export type Plan = readonly Move[];

/** The applications have been at rest for a while by then. */
const firstSecond = 10;
/** Shorter than the time that pods need to move, so that a node returns in the middle of that. */
const blipSeconds = 15;
const spikeSeconds = 60;

/** Every fault ends, so that whatever stays broken afterwards has outlasted its cause. */
export function faultsAt(atSeconds: number, scenario: Scenario, calm: ScenarioResult): Move[] {
  const { nodes } = scenario;
  const spared = sparedNodes(scenario, calm);
  const longSeconds = Math.ceil(calm.repairSeconds) + blipSeconds;
  const fault = (kind: Move['kind'], what: object, forSeconds: number): Move => {
    const item = { at: `${atSeconds}s`, ...what, ...(forSeconds > 0 && { for: `${forSeconds}s` }) } as WrittenFault;
    return { kind, atSeconds, forSeconds, addTo: (given) => ({ ...given, faults: [...(given.faults ?? []), item] }) };
  };
  const podsOf = (app: ApplicationResult): Placement[] =>
    placementsOf(app, calm).filter(([pod]) => !calm.spared?.includes(pod));
  const unlike = unlikeNodes(
    nodes.filter((node) => !spared.includes(node)),
    calm,
  );
  const zones = new Set(nodes.flatMap((node) => zoneOf(node) ?? []));
  return [
    ...(nodes.length === 1 ? [] : unlike).flatMap(({ name }) => [
      fault('kill', { kill: `node ${name}` }, longSeconds),
      fault('drain', { drain: `node ${name}` }, longSeconds),
      fault('kill', { kill: `node ${name}` }, blipSeconds),
      fault('isolate', { isolate: `node ${name}` }, longSeconds),
    ]),
    ...(zones.size < 2 ? [] : [...zones])
      .filter((zone) => !spared.map(zoneOf).includes(zone))
      .map((zone) => fault('zone', { kill: `zone ${zone}` }, longSeconds)),
    ...calm.applications
      .flatMap((app) => podsOf(app).slice(0, 1))
      .flatMap(([pod]) => [fault('pod', { kill: `pod ${pod}` }, 0), fault('pod', { crash: `pod ${pod}` }, 0)]),
  ];
}

/** Those that `spare` names, and those of the pods that it names. */
function sparedNodes({ nodes, spare = [] }: Scenario, { spared = [], placements }: ScenarioResult): ScenarioNode[] {
  return [...spare, ...spared.map((pod) => `node ${placements[pod]}`)].flatMap((target) => targetNodes(target, nodes));
}

type Placement = readonly [pod: string, node: string];

const placementsOf = (app: ApplicationResult, { placements }: ScenarioResult): Placement[] =>
  Object.entries(placements).filter(([pod]) => `${pod}-`.startsWith(`${app.namespace}/${app.name}-`));

/** Nodes that run the same applications fail alike, so one stands for all of them. */
export function unlikeNodes(nodes: readonly ScenarioNode[], calm: ScenarioResult): ScenarioNode[] {
  const contents = (node: string): string =>
    calm.applications.map((app) => placementsOf(app, calm).filter(([, on]) => on === node).length).join();
  const used = nodes.filter(({ name }) => Object.values(calm.placements).includes(name));
  return [...Map.groupBy(used, ({ name }) => contents(name)).values()].flatMap(([first]) => first ?? []);
}

/** Adds an empty node of each sort to each zone, as the upgrade of a managed cluster does. */
export function spareNodeSteps(nodes: readonly ScenarioNode[]): WrittenStep[] {
  const groups = nodes.map(({ labels: { [hostnameLabel]: _, ...labels }, taints, capacity, gpus }) => ({
    ...(gpus && { gpus: { nvidia: nvidiaCardsOf(gpus).length, dri: gpus.files.length > 0 } }),
    labels,
    taints: [...taints],
    cpu: `${capacity.cpuMilli}m`,
    memory: capacity.memoryBytes,
    pods: capacity.pods,
    resources: { ...capacity.extended, 'ephemeral-storage': capacity.ephemeralStorageBytes ?? 0 },
  }));
  const distinct = new Map(groups.map((group) => [JSON.stringify(group), group]));
  return [...distinct.values()].map((group, i) => ({ addNodes: { ...group, name: `new-node-${i + 1}` } }));
}

export const firstFaults = (scenario: Scenario, calm: ScenarioResult): Move[] => faultsAt(firstSecond, scenario, calm);

/** A rollout of each application, each autoscaler's maximum, the same manifests again, and twice the load. */
export function changesFor(
  { manifests, traffic, platform, nodes, spare = [] }: Scenario,
  calm: ScenarioResult,
): Move[] {
  const change = (kind: Move['kind'], step: (given: ScenarioInput) => object, atSeconds = firstSecond): Move => ({
    kind,
    atSeconds,
    forSeconds: 0,
    addTo: (given) => ({
      ...given,
      changes: [...(given.changes ?? []), { at: `${atSeconds}s`, ...step(given) } as WrittenStep],
    }),
  });
  const rollouts = calm.applications
    .filter((app) => ['Deployment', 'StatefulSet', 'DaemonSet'].includes(app.kind) && app.timeline[0]?.at === 0)
    .filter((app) => !placementsOf(app, calm).some(([pod]) => calm.spared?.includes(pod)))
    .map(({ kind, namespace, name }) => {
      const template = { metadata: { annotations: { 'shoal.dev/rollout': displayName({ namespace, name }) } } };
      return change('rollout', () => ({
        patch: [{ apiVersion: 'apps/v1', kind, metadata: { namespace, name }, spec: { template } }],
      }));
    });
  const autoscalers = manifests.map(({ object }) => object).filter(({ kind }) => kind === 'HorizontalPodAutoscaler');
  const maxima = autoscalers.map(({ apiVersion, kind, metadata: { namespace = 'default', name }, ...rest }) => {
    const { maxReplicas } = (rest as { spec: { maxReplicas: number } }).spec;
    return change('scale', () => ({
      patch: [{ apiVersion, kind, metadata: { namespace, name }, spec: { minReplicas: maxReplicas } }],
    }));
  });
  // By then an autoscaler has changed what the manifests say.
  const again = change('reapply', (given) => ({ apply: given.manifests }), Math.ceil(calm.durationSeconds / 2));
  const spike: Move = { kind: 'load', atSeconds: firstSecond, forSeconds: spikeSeconds, addTo: withSpike };
  const inOrder = (kind: Move['kind'], steps: WrittenStep[]): Move => ({
    kind,
    atSeconds: firstSecond,
    forSeconds: nodes.length * spikeSeconds,
    addTo: (given) => ({
      ...given,
      changes: [...(given.changes ?? []), ...steps.with(0, { at: `${firstSecond}s`, ...steps[0] })],
    }),
  });
  const hasClaims = manifests.some(({ object }) => object.kind === 'PersistentVolumeClaim');
  const maintenance = [
    ...(hasClaims ? [inOrder('new nodes and rollout', [...spareNodeSteps(nodes), { exercise: 'restart' }])] : []),
    inOrder('drain in turn', [{ exercise: 'drain' }]),
    inOrder('cold start', [{ exercise: 'cold-start' }]),
  ];
  return [
    ...rollouts,
    ...(platform === 'kubernetes' && nodes.length > 1 && spare.length === 0 ? maintenance : []),
    ...maxima,
    ...(autoscalers.length > 0 ? [again] : []),
    ...(traffic === undefined ? [] : [spike]),
  ];
}

function withSpike(given: ScenarioInput): ScenarioInput {
  if (given.traffic === undefined) return given;
  const clients = given.traffic.clients.map(({ rate, ...client }) => {
    if (typeof rate !== 'number') return { ...client, rate };
    const at = (seconds: number, factor: number): { at: string; rate: number } => ({
      at: `${seconds}s`,
      rate: rate * factor,
    });
    return { ...client, rate: [at(0, 1), at(firstSecond, 2), at(firstSecond + spikeSeconds, 1)] };
  });
  return { ...given, traffic: { ...given.traffic, clients } };
}

/** Just after each moment at which an application's ready replicas changed. */
export function momentsOf({ applications }: ScenarioResult, afterSeconds: number): number[] {
  const all = applications.flatMap(({ timeline }) => timeline.slice(1).map(({ at }) => Math.floor(at) + 1));
  return [...new Set([...(afterSeconds > 0 ? [afterSeconds + 1] : []), ...all])]
    .filter((at) => at > afterSeconds)
    .sort((a, b) => a - b);
}

/** The run lasts until everything has had the time to recover. */
export function scenarioOf(
  base: ScenarioInput,
  plan: Plan,
  { durationSeconds, repairSeconds }: ScenarioResult,
): ScenarioInput {
  const ends = plan.map(({ atSeconds, forSeconds, aftermathSeconds = 1.5 * repairSeconds }) =>
    Math.ceil(atSeconds + forSeconds + aftermathSeconds),
  );
  const seconds = Math.min(86_400, Math.max(durationSeconds, ...ends));
  return { ...plan.reduce((scenario, { addTo }) => addTo(scenario), base), duration: `${seconds}s` };
}
