// What a check plays. Each plan is a scenario of its own, and acts on all workloads at once, so their number doesn't
// grow with the size of a chart.

import type { ObjectInput } from '../../sdk/client.ts';
import { spareNodeSteps, unlikeNodes } from '../scenario/explore/plans.ts';
import { zoneOf } from '../scenario/file/nodes.ts';
import type { ScenarioNode } from '../scenario/file/nodes.ts';
import type { ScenarioResult } from '../scenario/runner/result.ts';
import type { ScenarioInput } from '../scenario/file/schema.ts';
import type { Exercise } from '../scenario/file/steps.ts';
import { claimsOf, ofKind } from '../scenario/file/surroundings/objects.ts';

export interface Plan extends Pick<ScenarioInput, 'changes' | 'faults' | 'manifests'> {
  readonly kind: Exercise | 'install' | 'definitions' | 'upgrade' | 'rollback' | 'node' | 'zone';
  readonly title: string;
  /** A node fails in the middle of it. */
  readonly hasFault?: boolean;
}

export interface Versions {
  readonly objects: readonly ObjectInput[];
  readonly released?: readonly ObjectInput[] | undefined;
}

/** Long enough for Kubernetes to mark the node NotReady, and too short for it to evict the pods. */
const briefFault = '70s';

const listOf = (objects: readonly ObjectInput[]): NonNullable<ScenarioInput['manifests']> =>
  objects.map((each) => ({ ...each }));

export function installPlan({ objects }: Versions): Plan {
  // An autoscaler gets the time to show that it can't read its metric.
  const changes = ofKind(objects, 'HorizontalPodAutoscaler').length > 0 ? [{ wait: '30s' }] : [];
  return { kind: 'install', title: 'a fresh install', manifests: listOf(objects), changes };
}

export function plansFor(
  { objects, released }: Versions,
  nodes: readonly ScenarioNode[],
  installed: ScenarioResult,
): Plan[] {
  const manifests = listOf(objects);
  const has = (kind: string): boolean => ofKind(objects, kind).length > 0;
  const exercise = (kind: Exercise, title: string, before: Plan['changes'] = []): Plan => ({
    kind,
    title,
    manifests,
    changes: [...before, { exercise: kind }],
  });
  // A disk can move only within its zone, so its troubles show only where the zone has another node.
  const spares = nodes.length > 1 && objects.flatMap(claimsOf).length > 0 ? spareNodeSteps(nodes) : [];
  const restart = exercise('restart', 'a rollout of every workload');
  const drains = nodes.length > 1 ? [exercise('drain', 'a drain of every node in turn', spares)] : [];
  const coldStart = exercise('cold-start', 'a cold start');
  const [upgrade, rollback, later] = released === undefined ? [] : releasePlans(listOf(released), manifests);
  const victims = nodes.length > 1 ? unlikeNodes(nodes, installed).map(({ name }) => name) : [];
  const zones = Map.groupBy(nodes, zoneOf);
  const loss = (kind: 'node' | 'zone', name: string): Plan => ({
    kind,
    title: `the loss of ${kind} ${name}`,
    manifests,
    faults: [{ at: '1s', kill: `${kind} ${name}`, for: `${Math.ceil(installed.repairSeconds)}s` }],
  });
  return [
    ...definitionPlans({ objects, released }),
    ...[upgrade, restart, later, rollback].flatMap((plan) => plan ?? []),
    ...(has('PodDisruptionBudget') ? [exercise('evict', 'as many evictions at once as the budgets allow')] : []),
    ...drains,
    coldStart,
    ...(spares.length > 0 && has('PersistentVolumeClaim')
      ? [exercise('restart', 'a rollout after a node has joined each zone', spares)]
      : []),
    ...(has('HorizontalPodAutoscaler')
      ? [exercise('scale', 'a release while the autoscalers are at their maximum')]
      : []),
    ...victims.map((name) => loss('node', name)),
    ...[...zones].flatMap(([zone, own]) =>
      zone !== undefined && zones.size > 1 && own.length > 1 ? loss('zone', zone) : [],
    ),
    ...[upgrade ?? restart, rollback, ...drains, coldStart].flatMap((plan) =>
      plan ? victims.map((name) => withFault(plan, name)) : [],
    ),
  ];
}

/**
 * Plans separate test runs for CustomResourceDefinitions. The other runs leave CRDs out, because they are slow to
 * install.
 */
function definitionPlans({ objects, released = [] }: Versions): Plan[] {
  const [before = [], after = []] = [released, objects].map((each) => listOf(ofKind(each, 'CustomResourceDefinition')));
  if (after.length === 0) return [];
  const install: Plan = { kind: 'definitions', title: 'an install of the definitions', manifests: after };
  if (before.length === 0) return [install];
  return [
    install,
    { kind: 'definitions', title: 'an upgrade of the definitions', manifests: before, changes: [{ apply: after }] },
  ];
}

function releasePlans(manifests: NonNullable<Plan['manifests']>, upgrade: NonNullable<Plan['manifests']>): Plan[] {
  return [
    { kind: 'upgrade', title: 'the upgrade', manifests, changes: [{ upgrade }] },
    { kind: 'rollback', title: 'the rollback', manifests, changes: [{ upgrade }, { rollback: manifests }] },
    // Running pods outlive what an upgrade deletes or forbids.
    {
      kind: 'restart',
      title: 'the next rollout after the upgrade',
      manifests,
      changes: [{ upgrade }, { exercise: 'restart' }],
    },
  ];
}

/** The node fails as the last step begins, so the cluster still takes it for healthy and gives it pods. */
const withFault = ({ changes = [], ...plan }: Plan, node: string): Plan => ({
  ...plan,
  hasFault: true,
  title: `${plan.title}, while ${node} fails`,
  changes: changes.toSpliced(-1, 0, { fault: { kill: `node ${node}`, for: briefFault } }),
});
