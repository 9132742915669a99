// A proposed change to a cluster, and how it is applied to a snapshot.

import { shellWord } from '../../cluster/shell-word.ts';
import { strategicPatch } from '../../cluster/api/patch/strategic.ts';
import { isPatchRefusal } from '../../cluster/api/patch/json.ts';
import { builtIn } from '../../cluster/api/routing/registry.ts';
import { assert, present } from '../../cluster/assert.ts';
import { numberAt, textAt } from '../../cluster/objects/fields.ts';
import type { Json } from '../../cluster/objects/values/json.ts';
import type { PersistentVolume } from '../../cluster/objects/kinds/storage.ts';
import type { KubeObject } from '../../cluster/objects/types.ts';
import type { ObjectInput } from '../../sdk/client.ts';
import { loadPolicy } from '../world/policy/load.ts';
import { applicationId } from '../scenario/runner/applications.ts';
import type { ScenarioNode } from '../scenario/file/nodes.ts';
import { playChange } from './change.ts';
import type { Played } from './change.ts';
import { controlPlaneOf, spreadVoters } from './copy/membership.ts';
import { populate } from './model/populate.ts';
import { rollsByItself } from './model/rollout.ts';
import { isWeakness, verdict } from './report.ts';
import type { Snapshot } from './snapshot.ts';
import { asReplicated } from './volume-fixes.ts';

export interface Fix {
  readonly description: string;
  /** The ids of the applications that it should help, or `quorumId`. */
  readonly helps: readonly string[];
  /** Nodes to add, or to replace those of the same name. */
  readonly nodes?: readonly ScenarioNode[];
  readonly patch?: Patch;
  /** A local claim that becomes a replicated one. */
  readonly move?: { readonly namespace: string; readonly claim: string; readonly volume: string };
}

/** A strategic merge patch of an object's spec. */
interface Patch {
  readonly target: ObjectInput;
  readonly spec: object;
}

export interface RolledOut {
  readonly snapshot: Snapshot;
  /** Why an application's rollout does harm or doesn't finish, by its id. */
  readonly troubles: ReadonlyMap<string, string>;
}

export const quorumId = 'quorum';

/** Adds the nodes, rolls out the changed templates, and places the pods that are missing then. */
export async function rehearseFixes(snapshot: Snapshot, fixes: readonly Fix[]): Promise<RolledOut> {
  const { objects, platform, down } = snapshot;
  const nodes = [
    ...new Map(
      [...snapshot.nodes, ...fixes.flatMap((fix) => fix.nodes ?? [])].map((node) => [node.name, node]),
    ).values(),
  ];
  const patches = Map.groupBy(
    fixes.flatMap(({ patch }) => patch ?? []),
    ({ target }) => applicationId(target as KubeObject),
  );
  const patched = <T extends KubeObject>(object: T): T =>
    (patches.get(applicationId(object)) ?? []).reduce(withPatch<T>, object);
  const rolled = new Set(
    [...patches].filter(([, own]) => own.some(({ spec }) => 'template' in spec)).map(([id]) => id),
  );
  const scales = new Map(
    fixes.flatMap(({ helps: [id = ''], patch }) => {
      const replicas = numberAt(patch?.spec, 'replicas') ?? numberAt(patch?.spec, 'minReplicas');
      return replicas === undefined ? [] : [[id, replicas]];
    }),
  );
  const moved = new Set(fixes.map(({ move }) => move?.volume));
  const daemons =
    nodes.length > snapshot.nodes.length ? objects.workloads.filter(({ kind }) => kind === 'DaemonSet') : [];
  // Live nodes take over the votes of dead ones.
  const isVoter = ({ name }: ScenarioNode): number => Number(snapshot.voters.includes(name));
  const voters =
    platform === 'kubernetes'
      ? [...new Set([...snapshot.voters, ...controlPlaneOf(nodes.slice(snapshot.nodes.length), [])])]
      : spreadVoters(nodes.filter(({ name }) => !down.includes(name)).sort((a, b) => isVoter(b) - isVoter(a)));
  const changed: Snapshot = {
    ...snapshot,
    nodes,
    voters: fixes.some((fix) => fix.nodes !== undefined) ? voters : snapshot.voters,
    applications: snapshot.applications.map((each) => ({ ...each, replicas: scales.get(each.id) ?? each.replicas })),
    objects: {
      ...objects,
      foundation: objects.foundation.map((object) =>
        object.kind === 'PersistentVolume' && moved.has(object.metadata.name)
          ? asReplicated(object as PersistentVolume)
          : object,
      ),
      workloads: objects.workloads.map(patched),
      limits: objects.limits.map(patched),
    },
  };
  const { policy, close } = await loadPolicy(snapshot.scheduler, snapshot.baseDir);
  try {
    const ids = new Set([...rolled, ...scales.keys()]);
    const played = ids.size === 0 ? null : playChange(changed, policy, { prefix: 'u', changed: ids, rolled });
    const fresh = new Set([...ids, ...daemons.map(applicationId)]);
    return {
      snapshot: populate(played?.snapshot ?? changed, policy, fresh).snapshot,
      troubles: played === null ? new Map() : troublesOf(played, rolled),
    };
  } finally {
    close();
  }
}

function troublesOf(
  { trial: { outcomes }, snapshot, culprits }: Played,
  rolled: ReadonlySet<string>,
): Map<string, string> {
  const troubles = new Map<string, string>();
  const workloads = new Map(snapshot.objects.workloads.map((each) => [applicationId(each), each]));
  for (const { id, name, ready, needs } of snapshot.applications) {
    const outcome = outcomes[id],
      culprit = culprits.get(id),
      workload = workloads.get(id);
    const isShort = outcome?.timeline.some((sample) => sample.ready < Math.min(ready, needs?.replicas ?? 1));
    // A preempted pod that finds no other node is a loss too, even if its application stays up.
    if (culprit !== undefined && (isShort || isWeakness(outcome) || outcome?.degradedSeconds === null))
      troubles.set(culprit, `would leave ${name} ${verdict(outcome)}: ${outcome?.why}`);
    else if (!rolled.has(id) || workload === undefined) continue;
    else if (!rollsByItself(workload)) troubles.set(id, "wouldn't reach the pods that run");
    else if (textAt(workload, 'spec.strategy.type') === 'Recreate') troubles.set(id, 'would stop all its pods at once');
    else if (isShort) troubles.set(id, 'would stop pods that it needs');
    else if (outcome?.blocksRollout) troubles.set(id, `would never finish: ${outcome.why}`);
  }
  return troubles;
}

function withPatch<T extends KubeObject>(object: T, { spec }: Patch): T {
  const { schema } = present(builtIn.byKind(object.apiVersion, object.kind), `the kind ${object.kind}`);
  const result = strategicPatch(object as unknown as Json, { spec } as Json, schema);
  assert(!isPatchRefusal(result), 'a fix is a valid patch');
  return result as unknown as T;
}

export function commandOf({ patch, move }: Fix): string | null {
  if (move !== undefined) return `shoal volume move -n ${move.namespace} ${move.claim}`;
  if (patch === undefined) return null;
  const {
    target: {
      kind,
      metadata: { namespace = '', name },
    },
    spec,
  } = patch;
  return ['kubectl', '-n', namespace, 'patch', `${kind.toLowerCase()}/${name}`, '-p', JSON.stringify({ spec })]
    .map(shellWord)
    .join(' ');
}
