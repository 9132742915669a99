// What the leader's decisions about one replicated volume rest on, besides its record.

import type { Redundancy, WriteThroughSetting } from '../../../../../cluster/objects/kinds/replicated-class.ts';
import type { Copy, VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { JournalChoice } from '../../../../../cluster/state/volumes/data-journal.ts';
import type { NodeDomains } from '../../../../../cluster/objects/kinds/failure-domains.ts';

export interface VolumeFacts {
  readonly redundancy: Redundancy;
  readonly writeThrough: WriteThroughSetting;
  /** Unset without a claim. It reads all workloads of the claim's namespace. */
  chooseJournal?(): JournalChoice;
  /** Whether a restore point's snapshot of it is still being copied. Growing would lose that for good. */
  isCopyingPoint?(): boolean;
  readonly wallMs: number;
  readonly requestedBytes: number;
  /** Every node can grow a mounted volume, or say that its kernel refuses. */
  readonly growsMounted?: boolean;
  /** The largest size that its namespace allows. Unset unless it may grow by itself. */
  autoGrowBytesMax?(): number;
  /** Whether Shoal may restart its pods to grow it, and they would all be replaced. */
  mayRestartPods?(): boolean;
  /** Whether one of its pods is in CrashLoopBackOff. */
  hasCrashingPod?(): boolean;
  /** Its claim is gone, and its reclaim policy is Delete. */
  readonly isDeleted: boolean;
  /** The scheduled pods that use its claim and have not ended, oldest first. */
  readonly users: readonly VolumeUser[];
  /** The node for which the volume was provisioned. */
  readonly selectedNode: string | null;
  node(name: string): NodeFacts;
  /** How often the cluster has been recovered. */
  readonly recoveries: number;
  membership(node: string): 'member' | 'worker' | 'none';
  /** Whether its pods would be replaced after an eviction, and may run on that node. */
  canMovePodsTo(node: string): boolean;
  /** The nodes that the volume's topology allows, sorted by name. */
  candidates(): readonly NodeFacts[];
  /** One entry for each rack, or wider domain, that has a ready node with trusted labels (see `isVouchedFor`). */
  domains?(): readonly NodeDomains[];
  /** Whether a pod on the node may still run under a lease, even though its object is gone. */
  isLeased(node: string): boolean;
  /** The background resyncs of other volumes that the node sends or receives. */
  rebuildsOn(node: string): number;
  /** Whether a scrub reads a copy on the node. */
  isScrubbing(node: string): boolean;
  /** Whether every review has asked for this label for so long. If not, there is another review when that is due. */
  hasWaited(label: string, ms: number): boolean;
  reviewAfter(ms: number): void;
  newKey(): string;
  /** Random text that is valid in a file name. */
  suffix(): string;
}

export interface VolumeUser {
  readonly uid: string;
  readonly node: string;
  readonly isTerminating: boolean;
  /** The uids of the running pods that must stop before its node starts it. */
  readonly waitsFor?: readonly string[];
}

export interface NodeFacts {
  readonly name: string;
  /**
   * `restarting`: its stores still run, but its peer has stopped in good order or can't follow the log. `gone`: it has
   * left the cluster.
   */
  readonly presence: 'up' | 'restarting' | 'down' | 'gone';
  /** It is still stopping its pods and unmounting their volumes. It is `down` unless they need its copy. */
  readonly isShuttingDown?: boolean;
  readonly isHandingOver: boolean;
  readonly zone: string;
  readonly domains?: NodeDomains;
  /** The node's labels are trusted: it is a member, or a worker that an administrator vouches for. */
  readonly isVouchedFor?: boolean;
  /** `unknown` until the node has reported. */
  readonly engine: 'present' | 'absent' | 'unknown';
  /** What is left once the copies that it has yet to create are there. */
  freeBytes(): number;
  readonly flushUs: number | null;
  /** The nodes that it says it can't reach. */
  readonly cutFrom: readonly string[];
}

/** Whether a new session on this copy can be expected to work. */
export const isUsable = ({ node, run, report, fault }: Copy, facts: VolumeFacts): boolean =>
  facts.node(node).presence === 'up' &&
  report?.store?.run === run &&
  report.problem === null &&
  fault?.waiting !== true;

/** Whether a copy with fewer failures than these is being resynced. Retrying a worse one would interrupt that. */
export const hasSounderLearner = ({ copies }: VolumeRecord, failures: number): boolean =>
  copies.some((copy) => copy.role === 'learner' && copy.session !== null && failuresOf(copy) < failures);

export const failuresOf = ({ fault }: Copy): number => fault?.count ?? 0;

export const withCopies = (record: VolumeRecord, change: (copy: Copy) => Copy): VolumeRecord => ({
  ...record,
  copies: record.copies.map(change),
});

/** Sorts by the first number that differs, lowest first. Ties keep their order. */
export function rankedBy<T>(items: readonly T[], rank: (item: T) => readonly (number | boolean)[]): readonly T[] {
  const ranked = items.map((item) => ({ item, rank: rank(item).map(Number) }));
  ranked.sort(
    (a, b) => a.rank.map((value, at) => value - (b.rank[at] ?? 0)).find((difference) => difference !== 0) ?? 0,
  );
  return ranked.map(({ item }) => item);
}
