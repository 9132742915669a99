// Plays a change to a running cluster as a trial: new pods may preempt others, and old ones are in the way until they stop.

import type { SchedulingPolicy } from '../../cluster/objects/records/applications/scheduling-policy.ts';
import type { Node, Pod } from '../../cluster/objects/types.ts';
import type { Workload } from '../scenario/runner/applications.ts';
import { ownersAmong } from './copy/owners.ts';
import type { Snapshot } from './copy/types.ts';
import { createModel } from './model/model.ts';
import { Provisioner, withStorageOf } from './model/provisioning.ts';
import { rolloutOf } from './model/rollout.ts';
import { Run } from './model/run.ts';
import type { Order } from './model/run.ts';
import { severity } from './report.ts';
import type { Trial } from './report.ts';
import { trialFrom } from './trial.ts';

export interface Change {
  /** Begins the names of the pods that it creates, which must differ from those of an earlier change. */
  readonly prefix: string;
  /** The ids of the applications that are new, scaled or rolled. */
  readonly changed: ReadonlySet<string>;
  /** Those of them whose running pods come from an earlier template. */
  readonly rolled: ReadonlySet<string>;
  /** New bare pods, and those of new Jobs. */
  readonly pods?: readonly Pod[];
}

export interface Played {
  readonly trial: Trial;
  /** Pods that found no node are left out, or are as they were given. */
  readonly snapshot: Snapshot;
  /** For each application that lost pods to preemption, the changed one that set that off. */
  readonly culprits: ReadonlyMap<string, string>;
  readonly assumptions: readonly string[];
}

/** The snapshot has the new workloads and the old pods. Of two orders of placement, the more harmful counts. */
export function playChange(snapshot: Snapshot, policy: SchedulingPolicy, change: Change): Played {
  const first = play(snapshot, policy, change, 'largest');
  if (!first.hadChoice) return first;
  const second = play(snapshot, policy, change, 'smallest');
  const harm = ({ trial }: Played): number =>
    Object.values(trial.outcomes).reduce((sum, each) => sum + severity(each), 0);
  return harm(second) > harm(first) ? second : first;
}

function play(
  snapshot: Snapshot,
  policy: SchedulingPolicy,
  { prefix, changed, rolled, pods = [] }: Change,
  order: Order,
): Played & { readonly hadChoice: boolean } {
  const { objects } = snapshot,
    model = createModel(snapshot, policy);
  const { placer } = model,
    provisioner = new Provisioner(placer, snapshot.platform);
  const sets: Workload[] = [];
  const run = new Run(model, { kind: 'change', title: 'the change is applied', nodes: [] }, order, {
    prefix,
    reconcile: () => rollouts.forEach((step) => step()),
    creating: ({ pod, app }) => provisioner.prepare(pod, app.workload),
    binding: ({ pod }, node) => provisioner.provide(pod, placer.view.nodes.get(node)?.node as Node),
  });
  const rollouts = model.apps
    .filter(({ id, workload }) => changed.has(id) && workload !== undefined)
    .map((app) => rolloutOf(run, app, rolled.has(app.id), sets));
  const ownerOf = ownersAmong(objects.workloads),
    apps = new Map(model.apps.map((app) => [app.id, app]));
  for (const pod of pods) {
    const app = apps.get(ownerOf(pod).id);
    if (app !== undefined) run.add(app, pod);
  }
  run.play();

  const replicas = [...run.replicas.values()].flat();
  const placed = replicas.filter(({ phase }) => ['bound', 'starting', 'running'].includes(phase)).map(({ pod }) => pod);
  const started = new Set(
    replicas.filter(({ phase }) => phase !== 'wanted' && phase !== 'pending').map(({ pod }) => pod.metadata.uid),
  );
  const others = [
    ...objects.pods.filter((pod) => !apps.has(ownerOf(pod).id)),
    ...pods.filter(({ metadata }) => !started.has(metadata.uid)),
  ];
  return {
    trial: trialFrom(run),
    hadChoice: run.hadChoice,
    assumptions: [...provisioner.assumptions],
    culprits: new Map(replicas.flatMap(({ app, preemptor }) => (preemptor ? [[app.id, preemptor.cause.id]] : []))),
    snapshot: {
      ...snapshot,
      objects: {
        ...objects,
        foundation: withStorageOf(placer, objects.foundation),
        pods: [...placed, ...others],
        workloads: [...objects.workloads, ...sets],
      },
    },
  };
}
