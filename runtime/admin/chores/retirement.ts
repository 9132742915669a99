// Decides what the removal of some nodes means for their data, their pods and the volumes that remain.
// `retire.ts` gathers the facts and turns the decision into steps.

import type { PeerStatus } from '../../../actors/peer/status.ts';
import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { isReadyNode } from '../../../cluster/objects/conditions.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import { volumeText } from '../../../cluster/state/volumes/last-copies.ts';
import type { VolumeList, VolumeSummary } from '../../../cluster/state/volumes/volume-listing.ts';
import { claimsAmong, isOnlyCopy } from './site.ts';
import { isWitnessNode } from '../../../cluster/objects/records/nodes/witness.ts';
import { takesPods } from '../../../cluster/state/nodes/servers.ts';

export interface RetirementFacts {
  readonly leaving: readonly string[];
  readonly nodes: readonly Node[];
  readonly status: Pick<PeerStatus, 'members' | 'workers' | 'upgrade'>;
  readonly storage: Pick<VolumeList, 'volumes' | 'nodes'>;
  /** What depends on any of the leaving nodes. */
  readonly dependencies: readonly Dependency[];
}

export interface RetirementFlags {
  readonly force?: boolean | undefined;
  readonly moveClaims?: boolean | undefined;
  /** The nodes are emptied in the same way, but stay in the cluster. */
  readonly becomesWitness?: boolean | undefined;
}

export interface RetirementDecision {
  /** Why the removal is refused, or null if it may proceed. */
  readonly refusal: string | null;
  /** The local claims to replicate first, as `namespace/name`. */
  readonly claimsToMove: readonly string[];
  /** The data that leaves the cluster for good. */
  readonly lost: readonly Dependency[];
  /** What may stop working, although no data is lost. */
  readonly warnings: readonly Dependency[];
  /** The nodes that are drained before they leave. Pods on the other leaving nodes just stop. */
  readonly drained: readonly string[];
  /** Whether pods stop without having been moved, so that any application may be affected. */
  readonly stopsPods: boolean;
  readonly shrinking: Shrinking;
}

export interface Shrinking {
  /** How many copies of each replicated volume the remaining nodes can hold. */
  readonly copies: number;
  /** The claims that need more than `copies` copies to accept writes. */
  readonly claims: readonly string[];
  /** Whether the cluster would refuse the removal until the minimum copies of `claims` are lowered. */
  readonly isRequired: boolean;
}

type DataFate = 'moved' | 'handed-over' | 'lost';

const warningKinds: readonly Dependency['kind'][] = ['pod', 'address', 'image', 'grant'];

export function decideRetirement(facts: RetirementFacts, flags: RetirementFlags): RetirementDecision {
  const { leaving, nodes, storage, dependencies } = facts;
  const isForced = flags.force === true;
  const remaining = nodes.filter(
    (node) => isReadyNode(node) && !isWitnessNode(node) && !leaving.includes(node.metadata.name),
  );
  const up = leaving.filter((node) => isUp(facts, node));

  const onlyCopies = dependencies.filter(isOnlyCopy);
  // With --force, a volume is also lost if all its good copies are on leaving nodes. Without --force, the nodes leave
  // one at a time, and each hands its copies over first.
  if (isForced) onlyCopies.push(...storage.volumes.flatMap((volume) => lastCopiesAmong(leaving, volume)));
  const { moved = [], lost = [] } = Object.groupBy(onlyCopies, (data) => fateOf(data, facts, flags));
  const claimsToMove = claimsAmong(moved);

  const canDrain = !isForced && remaining.some(takesPods);
  return {
    refusal: refusalOf(facts, isForced ? [] : lost, flags) ?? shortageAmong(dependencies, canDrain ? up : []),
    claimsToMove,
    lost,
    warnings: dependencies.filter(({ kind }) => warningKinds.includes(kind)),
    drained: canDrain ? up : [],
    stopsPods: isForced || (up.length > 0 && !canDrain),
    shrinking: { ...shortOfCopies(storage, remaining, claimsToMove), isRequired: !isForced && up.length > 0 },
  };
}

function isUp({ status: { members, workers = [] }, nodes }: RetirementFacts, name: string): boolean {
  const isAlive = [...members, ...workers].some((peer) => peer.name === name && peer.liveness === 'alive');
  return isAlive && nodes.some((node) => node.metadata.name === name && isReadyNode(node));
}

/** What becomes of data whose only copy is on a leaving node. */
function fateOf(data: Dependency, facts: RetirementFacts, { force, moveClaims }: RetirementFlags): DataFate {
  if (!isUp(facts, data.node)) return 'lost';
  if (data.kind === 'last-copy') return force === true ? 'lost' : 'handed-over';
  // Only a claim's data can be moved. A pod's own files, and a volume without a claim, are lost.
  const hasClaim = facts.storage.volumes.some(({ name, claim }) => name === data.volume?.name && claim !== null);
  if (!hasClaim) return 'lost';
  return force === true && moveClaims !== true ? 'lost' : 'moved';
}

function refusalOf(
  facts: RetirementFacts,
  lostUnasked: readonly Dependency[],
  { becomesWitness }: RetirementFlags,
): string | null {
  if (facts.status.members.every(({ name }) => facts.leaving.includes(name)))
    return 'nothing was changed: the last member cannot leave; to end the cluster, run `shoal uninstall` there';
  if (facts.status.members.every(({ name, witness }) => witness || facts.leaving.includes(name)))
    return 'nothing was changed: the last server cannot leave, because a witness runs nothing; add another server first';
  if (lostUnasked.length === 0) return null;
  // Suggest a fix only if the node is up, because every fix needs the node.
  const sentences = lostUnasked.map(({ node, message, fix }) =>
    isUp(facts, node) ? `${message} ${fix}`.trim() : message,
  );
  const remedy = becomesWitness === true ? 'A witness keeps no data.' : 'To give that data up, pass --force.';
  return `nothing was changed. ${sentences.join(' ')} ${remedy}`;
}

/**
 * Returns the refusal message if the remaining nodes lack memory for the drained pods, or else null. `--yes` doesn't
 * override this refusal: it rests on measured memory use rather than on requests, so the user may not expect it.
 */
function shortageAmong(dependencies: readonly Dependency[], drained: readonly string[]): string | null {
  const short = dependencies.filter(({ node, missingBytes }) => missingBytes !== undefined && drained.includes(node));
  if (short.length === 0) return null;
  const sentences = short.map(({ message }) => message).join(' ');
  return `nothing was changed. ${sentences} Add a node with \`shoal add\`, or stop a service first. To go on without moving any pod, pass --force.`;
}

/**
 * Reports a volume whose in-sync copies are spread over several nodes that are all leaving. The cluster lists
 * dependencies for one node at a time, so it misses this case.
 */
function lastCopiesAmong(leaving: readonly string[], volume: VolumeSummary): Dependency[] {
  const nodes = volume.copies.filter(({ state }) => state === 'InSync').map(({ node }) => node);
  const [node, other] = nodes;
  if (node === undefined || other === undefined || !nodes.every((each) => leaving.includes(each))) return [];
  const subject = volumeText(volume).replace(' ', '/');
  const message = `The ${volumeText(volume)} has good copies only on ${nodes.join(', ')}.`;
  return [{ node, kind: 'last-copy', subject, message, fix: '', isChosen: false }];
}

function shortOfCopies(
  { volumes, nodes: reports = [] }: RetirementFacts['storage'],
  remaining: readonly Node[],
  claimsToMove: readonly string[],
): Omit<Shrinking, 'isRequired'> {
  const unable = new Set(reports.filter(({ problem }) => problem !== null).map(({ name }) => name));
  const copies = Math.max(1, remaining.filter(({ metadata }) => !unable.has(metadata.name)).length);
  const claims = volumes
    .filter(({ requiredCopies }) => requiredCopies > copies)
    .map(({ claim, name }) => claim ?? name);
  // Include the local claims that will be replicated: they get the default minimum of copies, which may also be more
  // than the remaining nodes can hold.
  if (replicatedLimits.minCopiesDefault > copies) claims.push(...claimsToMove);
  return { copies, claims };
}
