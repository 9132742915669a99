// What a node knows about one replicated volume: its record, what the engine runs, and what the agent remembers.

import {
  copyOn,
  hashRun,
  isOpen,
  needsBallots,
  voteId,
  voters,
} from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type {
  Attachment,
  AttachmentReport,
  Copy,
  CopyReport,
  Finding,
  Scan,
  Transfer,
  VolumeRecord,
} from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { SaveReport } from '../../../cluster/objects/records/volumes/volume-doubt.ts';
import type {
  StorageReply,
  StorageStatus,
  StoreTarget,
  VolumeCommand,
} from '../../../cluster/ports/replicated-storage.ts';

export interface View {
  readonly node: string;
  readonly record: VolumeRecord | null;
  readonly status: StorageStatus;
  readonly memory: Memory;
  readonly nowMs: number;
  /** Whether a backup's files are being written to the volume. */
  readonly isRestoring?: boolean;
}

/** Lost when the peer restarts, and after a throw. Every entry names the session, epoch or attachment that it is about. */
export interface Memory {
  /** The id of the retired copy that has been deleted. */
  readonly deleted: string | null;
  /**
   * The last failure of the store that serves this node's copy. If the store couldn't start, `export` is null and
   * `copy` is the copy's id.
   */
  readonly problem: {
    readonly export: string | null;
    readonly copy?: string;
    readonly missing: boolean;
    readonly message: string;
  } | null;
  readonly published: string | null;
  readonly hashed: string | null;
  readonly transfers: readonly Transfer[];
  readonly compared: CopyReport['compared'];
  readonly finding: Finding | null;
  /** How many attempts at the `SaveOrder` with this name have missed blocks. */
  readonly failedSaves?: { readonly name: string; readonly count: number } | undefined;
  /** The last scan, unless it has failed. */
  readonly scan?: (Scan & { readonly copy: string }) | undefined;
  readonly scanAgainMs?: number;
  readonly saved?: SaveReport;
  /** The size to which the copy with this id has the space to grow. */
  readonly reserved?: { readonly copy: string; readonly bytes: number } | undefined;
  /** When the table of hashes is refreshed next, and the id of the comparison before its last refresh. */
  readonly refreshAtMs?: number | undefined;
  readonly refreshedAfter?: string | undefined;
  /** The checkpoint at the last refresh, if it read blocks, and the store's run if its disk failed that as a whole. */
  readonly refreshed?: { readonly checkpoint: number; readonly failedRun: string | null } | undefined;
  /** By node, how its store has answered flushes during the writer's present stall. */
  readonly flushSpeeds?: Readonly<Record<string, 'quick' | 'slow'>>;
  /** The latest epoch for which a writer may have been started. An epoch never gets a second one. */
  readonly writerEpoch: number;
  readonly writer: Pick<AttachmentReport, 'epoch' | 'faults' | 'flushed'> & { readonly failedFlushes: number };
  /** The count of writes at which the last tick was sent, and how many more must follow those writes. */
  readonly ticks: { readonly writes: number; readonly owed: number };
  /** The latest epoch whose writer has got a tick through to every copy. */
  readonly provenEpoch: number;
  readonly waitingSinceMs: number | null;
  /** By the run of a store: whether its port has answered. */
  readonly greeted: Readonly<Record<string, boolean>>;
  readonly device: DeviceMemory;
}

export interface DeviceMemory extends Pick<
  AttachmentReport,
  'state' | 'message' | 'isDamaged' | 'grownBytes' | 'growthRefusal'
> {
  readonly attachment: string;
  /** The pods that had this attachment last, even if they are gone. */
  readonly pods: readonly string[];
  /** Their containers have been killed, and nothing has been mounted since. */
  readonly isCleared: boolean;
  /** Their containers have ended since the attachment lost its last pod. */
  readonly isVacated: boolean;
  /** When an abandoned attachment is ended by force. */
  readonly deadlineMs?: number;
  readonly cleanEpoch?: number | undefined;
  readonly roundTripUs?: number;
  /** The last reading of the file system, which had `sizeBytes` then. */
  readonly fill?: {
    readonly sizeBytes: number;
    readonly usedBytes: number;
    readonly atMs: number;
    readonly fillingUntilMs: number;
    readonly isRestoring: boolean;
  };
}

/** Tasks with different keys run side by side. */
export interface Task {
  readonly key: string;
  readonly command: VolumeCommand | ContainersCommand;
  /** How the outcome changes the memory. */
  readonly done?: (memory: Memory, reply: StorageReply) => Memory;
  /** The pause after a success, for a task that stays due. */
  readonly intervalMs?: number;
  /** A failure is followed by the same pause, without back-off. */
  readonly isSteady?: boolean;
}

/** Waits until no container of these pods runs, and kills them if `kill` is set. */
export interface ContainersCommand {
  readonly call: 'vacate';
  readonly pods: readonly string[];
  readonly kill: boolean;
}

export const involves = (record: VolumeRecord | null, node: string): boolean =>
  record !== null && [...record.copies, ...record.retired, record.attachment].some((each) => each?.node === node);

export const attachmentHere = ({ record, node }: Pick<View, 'record' | 'node'>): Attachment | null =>
  record?.attachment?.node === node ? record.attachment : null;

export const copyHere = ({ record, node }: Pick<View, 'record' | 'node'>): Copy | undefined =>
  record === null ? undefined : copyOn(record, node);

export function targetOf({ node, session, report }: Copy): StoreTarget | null {
  return session === null || !report?.store ? null : { node, address: report.store.address, export: session.export };
}

/** Whether each of these members has published the hashes that are asked of it, if any are. */
export const haveHashed = (record: VolumeRecord, members: readonly Copy[]): boolean =>
  members.every((copy) => [null, copy.report?.hashed].includes(hashRun(record, copy)));

export const emptyMemory: Memory = {
  deleted: null,
  problem: null,
  published: null,
  hashed: null,
  transfers: [],
  compared: [],
  finding: null,
  ticks: { writes: -1, owed: 0 },
  writerEpoch: 0,
  provenEpoch: 0,
  waitingSinceMs: null,
  greeted: {},
  writer: { epoch: 0, faults: [], flushed: 0, failedFlushes: 0 },
  device: { attachment: '', state: 'attaching', message: '', pods: [], isCleared: false, isVacated: false },
};

/**
 * The memory of an agent that has just started. Its last run may have begun a writer, a vote or a resync that it never
 * reported. Their writes may still be on their way, so none is begun again under the same name.
 */
export function inheritedMemory(record: VolumeRecord, node: string): Memory {
  const copy = copyOn(record, node);
  const own = copy?.report,
    attachment = attachmentHere({ record, node }),
    seen = attachment?.report;
  const transfers =
    record.primary !== node
      ? []
      : record.copies.flatMap(({ node: target, session }): Transfer | readonly Transfer[] => {
          if (session === null || session.resync === 'none') return [];
          return (
            own?.transfers.find((each) => each.node === target && each.export === session.export) ??
            (isOpen(record) && copyOn(record, target)?.role === 'member'
              ? []
              : { node: target, export: session.export, outcome: 'failed', blame: null, message: 'the peer restarted' })
          );
        });
  return {
    ...emptyMemory,
    transfers,
    ...(copy && own?.reservedBytes && { reserved: { copy: copy.id, bytes: own.reservedBytes } }),
    published: own?.serving ?? null,
    hashed: own?.hashed ?? null,
    compared: own?.compared ?? [],
    finding: inheritedFinding(record, node),
    writerEpoch: attachment !== null && isOpen(record) ? record.epoch : 0,
    waitingSinceMs: seen?.isStalled === true ? -Infinity : null,
    ...(attachment &&
      seen && {
        writer: { epoch: seen.epoch, faults: seen.faults, flushed: seen.flushed, failedFlushes: 0 },
        device: {
          ...emptyMemory.device,
          attachment: attachment.id,
          state: seen.state,
          message: seen.message,
          isDamaged: seen.isDamaged === true,
          pods: attachment.pods,
        },
      }),
  };
}

function inheritedFinding(record: VolumeRecord, node: string): Finding | null {
  const id = voteId(record),
    reported = copyOn(record, node)?.report?.finding ?? null;
  if (id === null || record.primary !== node || reported?.id === id) return reported;
  const mayHaveBegun = needsBallots(record) && haveHashed(record, voters(record));
  return mayHaveBegun ? { id, verdict: null, failure: { node: null, message: 'the peer restarted' } } : null;
}
