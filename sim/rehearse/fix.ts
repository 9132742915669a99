// A proposed change to a cluster, and how it is applied to a snapshot.

import { votersFor } from '../../cluster/log/voters.ts';
import type { ObjectInput } from '../../sdk/client.ts';
import { readInventory } from '../../sdk/inventory.ts';
import type { Cluster } from '../runner/cluster.ts';
import { settle } from '../runner/setup.ts';
import type { ScenarioNode } from '../scenario/nodes.ts';
import { withRestored } from './restore.ts';
import { takeSnapshot } from './snapshot.ts';
import type { Snapshot } from './snapshot.ts';

export interface Fix {
  readonly description: string;
  /** The ids of the applications that it should help, or `quorumId`. */
  readonly helps: readonly string[];
  /** Nodes to add, or to replace those of the same name. */
  readonly nodes?: readonly ScenarioNode[];
  readonly patch?: Patch;
}

/** A strategic merge patch of an object's spec. */
interface Patch { readonly target: ObjectInput; readonly spec: object }

export const quorumId = 'quorum';

/** Patches go through the API and roll out as they would on the real cluster. */
export function applyFixes(snapshot: Snapshot, fixes: readonly Fix[]): Promise<Snapshot> {
  const nodes = new Map([...snapshot.nodes, ...fixes.flatMap((fix) => fix.nodes ?? [])].map((node) => [node.name, node]));
  const isUp = (name: string): boolean => !snapshot.down.includes(name);
  // Live nodes take over the votes of dead ones.
  const candidates = new Set([...[...snapshot.voters, ...nodes.keys()].filter(isUp), ...snapshot.down]);
  const changed = { ...snapshot, nodes: [...nodes.values()], voters: [...candidates].slice(0, votersFor(nodes.size)) };
  return withRestored(changed, async (cluster) => {
    for (const { patch } of fixes) if (patch !== undefined) await send(cluster, patch);
    await settle(cluster);
    const startups = new Map(snapshot.applications.map(({ id, startup }) => [id, startup]));
    return takeSnapshot(await readInventory(cluster.client), snapshot, startups);
  });
}

async function send({ client }: Cluster, { target, spec }: Patch): Promise<void> {
  const path = `${await client.pathOf(target, target.metadata.namespace)}/${target.metadata.name}`;
  // A stand-in has its rollouts switched off.
  const needsRollout = target.kind === 'StatefulSet' && 'template' in spec;
  const rollout = needsRollout ? { updateStrategy: { type: 'RollingUpdate' } } : {};
  await client.request('PATCH', path, { spec: { ...spec, ...rollout } }, 'application/strategic-merge-patch+json');
}

export function commandOf({ patch }: Fix): string | null {
  if (patch === undefined) return null;
  const { target: { kind, metadata: { namespace = '', name } }, spec } = patch;
  return ['kubectl', '-n', namespace, 'patch', `${kind.toLowerCase()}/${name}`, '-p', JSON.stringify({ spec })]
    .map((word) => /^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`).join(' ');
}
