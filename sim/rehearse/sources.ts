// The cluster to rehearse: a live one as it was read, or one that is first started from a scenario.

import { controllerOf } from '../../cluster/objects/objects.ts';
import { isActive } from '../../cluster/objects/pod-state.ts';
import type { Pod } from '../../cluster/objects/types.ts';
import { ofKind, readInventory } from '../../sdk/inventory.ts';
import type { Inventory } from '../../sdk/inventory.ts';
import type { SchedulerSpec } from '../policy/load.ts';
import { isWorkload, runsToCompletion } from '../runner/applications.ts';
import type { Workload } from '../runner/applications.ts';
import { applyManifests } from '../runner/apply.ts';
import { withCluster } from '../runner/cluster.ts';
import { displayName } from '../runner/result.ts';
import { imageWarnings, setupWarnings } from '../runner/run.ts';
import { prepareNodes, settle } from '../runner/setup.ts';
import type { Scenario } from '../scenario/load.ts';
import { seedElecting } from './restore.ts';
import { takeSnapshot } from './snapshot.ts';
import type { Snapshot } from './snapshot.ts';
import { recordStartups } from './startup.ts';

export interface Subject { readonly snapshot: Snapshot; readonly assumptions: readonly string[] }

export async function fromInventory(inventory: Inventory, scheduler: SchedulerSpec | undefined): Promise<Subject> {
  const snapshot = takeSnapshot(inventory, { seed: 1, scheduler, baseDir: '.' });
  const seed = await seedElecting(inventory.members?.find(({ leader }) => leader)?.name, snapshot);
  const rolling = ofKind<Workload>(inventory, 'Deployment')
    .filter(({ spec, status }) => (status?.updatedReplicas ?? 0) < (spec.replicas ?? 1));
  const assumptions = [
    ...inventory.members !== null ? [] : [
      `Assumed voters: ${snapshot.voters.join(', ')}. Only an administrator of a Shoal cluster can read the real ones.`,
    ],
    ...scheduler === undefined ? ['The peers use the default scheduling policy; if not, pass --scheduler-policy.'] : [],
    ...listing('These nodes are not Ready, and count as dead', snapshot.down),
    ...listing('Results may be off for unfinished rollouts', rolling.map(({ metadata }) => displayName(metadata))),
    ...unjudged(inventory),
  ];
  return { snapshot: { ...snapshot, seed }, assumptions };
}

export function fromScenario(scenario: Scenario): Promise<Subject> {
  return withCluster(scenario, async (cluster) => {
    const startups = recordStartups(cluster);
    await prepareNodes(cluster);
    // The first second of a cluster would count towards the start-up times.
    await settle(cluster);
    await applyManifests(cluster, scenario.manifests);
    await settle(cluster);
    const inventory = await readInventory(cluster.client);
    const unused = (['faults', 'changes', 'controllers', 'expect'] as const).filter((key) => scenario[key].length > 0);
    const assumptions = [
      `Pods are where the scheduler puts them in an empty cluster. Voters: ${scenario.voters.join(', ')}.`,
      ...listing('These sections apply only to `shoal sim run`', unused),
      ...setupWarnings(cluster, scenario),
      ...imageWarnings(cluster, scenario),
      ...unjudged(inventory),
    ];
    return { snapshot: takeSnapshot(inventory, scenario, startups), assumptions };
  });
}

function unjudged(inventory: Inventory): string[] {
  const owners = ofKind<Pod>(inventory, 'Pod').filter(isActive).flatMap((pod) => {
    const owner = controllerOf(pod) ?? { ...pod, name: pod.metadata.name };
    return runsToCompletion(pod) || !isWorkload(owner) ? `${owner.kind} ${owner.name}` : [];
  });
  return listing('These take up room, but are neither replaced nor judged', [...new Set(owners)]);
}

const listing = (statement: string, names: readonly string[]): string[] =>
  names.length === 0 ? [] : [`${statement}: ${names.join(', ')}.`];
