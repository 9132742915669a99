// Decides whether new volumes can be replicated.

import { replicatedLimits } from '../../../../cluster/limits/replicated-volumes.ts';
import { isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { textAt } from '../../../../cluster/objects/fields.ts';
import { singleCopyAnnotation } from '../../../../cluster/objects/kinds/local-data.ts';
import { refusesCopies, replicatedClassName } from '../../../../cluster/objects/kinds/replicated-class.ts';
import { isMarked } from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { isWitnessNode } from '../../../../cluster/objects/records/nodes/witness.ts';
import type { KubeObject, Node } from '../../../../cluster/objects/types.ts';
import { volumesPath } from '../../../../cluster/state/volumes/volume-listing.ts';
import type { Pair, VolumeList } from '../../../../cluster/state/volumes/volume-listing.ts';
import type { Client } from '../../../../sdk/client.ts';
import { within } from '../../../client/waiting.ts';
import { kinds } from '../live/installed.ts';
import { listIfAllowed, nodeKind } from './preflight.ts';
import { manager } from '../translate/context.ts';

export interface ClassChoice {
  readonly className?: string;
  /** Set if there is no class. */
  readonly whyNot?: string;
  /** It counts on nodes that haven't said yet whether they can hold copies. */
  readonly isTentative?: boolean;
  /** Set if the class is for two servers. */
  readonly pair?: Pair | undefined;
}

const reportWaitMs = 60_000;

/** Two servers get a copy each. Any other cluster needs a node for every copy, or its volumes would always be degraded. */
export async function chooseClass(client: Client): Promise<ClassChoice> {
  const [listing, nodes] = await Promise.all([
    client.request<VolumeList>('GET', volumesPath).catch((error: Error) => error.message),
    listIfAllowed<Node>(client, nodeKind),
  ]);
  if (typeof listing === 'string') return { whyNot: listing };
  const witnesses = new Set(nodes?.filter(isWitnessNode).map(({ metadata }) => metadata.name));
  const excluded = new Set([...witnesses, ...(nodes ?? []).filter(refusesCopies).map(({ metadata }) => metadata.name)]);
  const reports = listing.nodes.filter(({ name }) => !excluded.has(name));
  const able = reports.filter(({ problem }) => problem === null).length;
  const silent = (nodes ?? []).filter(
    (node) =>
      isReadyNode(node) &&
      !excluded.has(node.metadata.name) &&
      !reports.some(({ name }) => name === node.metadata.name),
  ).length;
  const { pair } = listing;
  const needed = pair === undefined ? replicatedLimits.copiesDefault : 2;
  if (able + silent >= needed) return { className: replicatedClassName, isTentative: able < needed, pair };
  if (nodes?.length === witnesses.size + 1) return { whyNot: 'the cluster has only one server' };
  const unable = reports.find(({ problem }) => problem !== null);
  const example = unable === undefined ? '' : ` (${unable.name}: ${unable.problem})`;
  return { whyNot: `that takes ${needed} nodes that can hold copies, and the cluster has ${able + silent}${example}` };
}

/**
 * On two machines alone, a project whose data is local gets local volumes. A replicated one would make it depend on the
 * voter too.
 */
export function choiceForProject(choice: ClassChoice, installed: readonly KubeObject[]): ClassChoice {
  if (!choice.pair?.soleVoter) return choice;
  const claims = installed.filter(({ kind }) => kind === kinds.claim.kind);
  const classOf = (claim: KubeObject): string => textAt(claim, 'spec.storageClassName');
  const hasLocal = claims.some((claim) => classOf(claim) === 'local' && !isMarked(claim, singleCopyAnnotation));
  const hasReplicated = claims.some((claim) => classOf(claim) === replicatedClassName);
  return hasLocal && !hasReplicated ? { whyNot: "it stays with the project's other volumes, which are local" } : choice;
}

/** Nodes report once the cluster has a replicated claim. This one has no pod, so it never gets a volume. */
export async function settleClass(client: Client, namespace: string): Promise<ClassChoice> {
  const spec = {
    storageClassName: replicatedClassName,
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '16Mi' } },
  };
  const probe = { ...kinds.claim, metadata: { name: `${manager}.probe`, namespace }, spec };
  await client.apply(probe);
  try {
    const settled = await within({ pollMs: 500, timeoutMs: reportWaitMs }, async () => {
      const choice = await chooseClass(client);
      return choice.isTentative === true ? undefined : choice;
    });
    return settled ?? { whyNot: 'the nodes have not said whether they can hold copies; see `shoal status`' };
  } finally {
    await client.delete(probe);
  }
}
