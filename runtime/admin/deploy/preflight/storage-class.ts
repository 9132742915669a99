// Decides whether new volumes can be replicated.

import { isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { textAt } from '../../../../cluster/objects/fields.ts';
import { singleCopyAnnotation } from '../../../../cluster/objects/kinds/local-data.ts';
import {
  autoGrowAnnotation,
  copySize,
  refusesCopies,
  replicatedClassName,
} from '../../../../cluster/objects/kinds/replicated-class.ts';
import { isMarked } from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { isWitnessNode } from '../../../../cluster/objects/records/nodes/witness.ts';
import type { KubeObject, Node } from '../../../../cluster/objects/types.ts';
import { copiesNeeded, hindranceAmong } from '../../../../cluster/state/volumes/default-replication.ts';
import { volumesPath } from '../../../../cluster/state/volumes/volume-listing.ts';
import type { Pair, VolumeList } from '../../../../cluster/state/volumes/volume-listing.ts';
import type { Client } from '../../../../sdk/client.ts';
import { within } from '../../../client/waiting.ts';
import { kinds } from '../live/installed.ts';
import { listIfAllowed, nodeKind } from './preflight.ts';
import { manager } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';

export interface ClassChoice {
  readonly className?: string;
  /** Set if there is no class. */
  readonly whyNot?: string;
  /** There is no class because the cluster has no second server. */
  readonly hasOneServer?: boolean;
  /** It counts on nodes that haven't said yet whether they can hold copies. */
  readonly isTentative?: boolean;
  /** Set if the class is for two servers. */
  readonly pair?: Pair | undefined;
}

const reportWaitMs = 60_000;

/** `sizesBytes` are those of the new volumes that should rather stay local than wait for room. */
export async function chooseClass(client: Client, sizesBytes: readonly number[] = []): Promise<ClassChoice> {
  const [listing, nodes] = await Promise.all([
    client.request<VolumeList>('GET', volumesPath).catch((error: Error) => error.message),
    listIfAllowed<Node>(client, nodeKind),
  ]);
  if (typeof listing === 'string') return { whyNot: listing };
  const witnesses = new Set(nodes?.filter(isWitnessNode).map(({ metadata }) => metadata.name));
  const excluded = new Set([...witnesses, ...(nodes ?? []).filter(refusesCopies).map(({ metadata }) => metadata.name)]);
  const reports = listing.nodes
    .filter(({ name }) => !excluded.has(name))
    .map(({ name, problem, freeBytes = Infinity }) => ({ name, problem, freeBytes }));
  const silent = (nodes ?? [])
    .filter(isReadyNode)
    .map(({ metadata: { name } }) => ({ name, problem: null, freeBytes: Infinity }))
    .filter((node) => !excluded.has(node.name) && !reports.some(({ name }) => name === node.name));
  const { pair } = listing;
  const needed = copiesNeeded(pair !== undefined);
  const hindrance = hindranceAmong([...reports, ...silent], needed, sizesBytes);
  if (hindrance === null)
    return { className: replicatedClassName, isTentative: hindranceAmong(reports, needed, sizesBytes) !== null, pair };
  if (nodes?.length === witnesses.size + 1) return { whyNot: 'the cluster has only one server', hasOneServer: true };
  const fitsOne = sizesBytes.some((sizeBytes) => hindranceAmong(reports, needed, [sizeBytes]) === null);
  return { whyNot: fitsOne ? `${hindrance.why}, though the cluster may replicate those that fit` : hindrance.why };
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

/** Narrows the choice to what the disks have room for. A claim whose size its owner has stated is not left local for that. */
export async function choiceForClaims(
  client: Client,
  choice: ClassChoice,
  newClaims: readonly Manifest[],
  { isPlanOnly }: { readonly isPlanOnly: boolean },
): Promise<ClassChoice> {
  const [first] = newClaims;
  if (first === undefined || choice.className === undefined) return choice;
  const sizesBytes = newClaims
    .filter(
      (claim) =>
        textAt(claim, 'spec.storageClassName') === choice.className &&
        claim.metadata.annotations?.[autoGrowAnnotation] === 'true',
    )
    .map((claim) => copySize(textAt(claim, 'spec.resources.requests.storage')));
  if (choice.isTentative === true && !isPlanOnly)
    return settleClass(client, first.metadata.namespace ?? '', sizesBytes);
  return sizesBytes.length === 0 ? choice : chooseClass(client, sizesBytes);
}

/** Nodes report once the cluster has a replicated claim. This one has no pod, so it never gets a volume. */
export async function settleClass(
  client: Client,
  namespace: string,
  sizesBytes: readonly number[] = [],
): Promise<ClassChoice> {
  const spec = {
    storageClassName: replicatedClassName,
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '16Mi' } },
  };
  const probe = { ...kinds.claim, metadata: { name: `${manager}.probe`, namespace }, spec };
  await client.apply(probe);
  try {
    const settled = await within({ pollMs: 500, timeoutMs: reportWaitMs }, async () => {
      const choice = await chooseClass(client, sizesBytes);
      return choice.isTentative === true ? undefined : choice;
    });
    return settled ?? { whyNot: 'the nodes have not said whether they can hold copies; see `shoal status`' };
  } finally {
    await client.delete(probe);
  }
}
