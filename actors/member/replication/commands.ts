// Commands of this peer on their way into the log: numbered, sent to whoever leads, sent again when nothing
// is heard, answered once this peer's own state has applied them.
//
// What always holds: a command is answered exactly once; the state recognises repeats by their id, so sending
// one again is always safe; what is under way is bounded in number and in bytes.

import { splitKey } from '../../../cluster/ids.ts';
import type { PeerId, Term } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { budgetLimits, shareOf } from '../../../cluster/limits/budget.ts';
import type { ProjectFence } from '../../../cluster/objects/commands.ts';
import { keysOf } from '../../../cluster/objects/values/key-origins.ts';
import { heldBytes } from '../../../cluster/objects/values/weight.ts';
import type { Applied, Command, CommandId, Op } from '../../../cluster/state/types.ts';
import { withDeltas } from '../../../cluster/state/deltas.ts';
import { contentsOf } from '../../../cluster/state/state.ts';
import { lastIncarnation } from '../../../cluster/state/windows.ts';
import { encodeCommand } from '../../../cluster/wire.ts';
import type { SubmitOutcome } from '../../core/services.ts';
import type { Core } from '../../core/core.ts';
import { contain } from '../../core/supervisor.ts';
import { isOpening } from '../../../cluster/state/level.ts';
import type { NoRoom } from '../../../cluster/protocol/not-appended.ts';

interface Pending {
  readonly id: CommandId;
  readonly data: Uint8Array;
  /** What it counts for among the writes under way. */
  readonly bytes: number;
  readonly done: (outcome: SubmitOutcome) => void;
  readonly deadlineMs: number;
  /** Of the leader's own actors, which stop when it leads no more. */
  readonly fenced: boolean;
  /** When it was last handed to a leader; null: never, or in vain. */
  sentMs: number | null;
  /** It is in this peer's own log, which it leads, and stays there as long as it leads. */
  appended: boolean;
  /** Hand-overs whose fate is not known; 0: it can't have been appended. */
  uncertain: number;
}

/** A batch of commands for the log, and whom to tell if it can't be appended (null: they are our own). */
export interface Batch {
  readonly from: PeerId | null;
  readonly ids: readonly CommandId[];
  readonly data: readonly Uint8Array[];
}

export interface Commands {
  /** `account`: the client that asks. Without one, the write is Shoal's own and may use its reserves. */
  submit(ops: readonly Op[], fence: Term | null, done: (outcome: SubmitOutcome) => void, account?: string,
    projectFence?: ProjectFence): void;
  /** The leader changed (null: unknown): what is under way goes to the new one at once. */
  leaderChanged(leader: PeerId | null): void;
  /** This peer's own log did not take them, so they were never appended by this hand-over. */
  notAppended(ids: readonly CommandId[]): void;
  /** The current leader will never append them. */
  refused(ids: readonly CommandId[], why: NoRoom): void;
  applied(applied: Applied): void;
  /** A snapshot replaced the state: outcomes of what it covers can't be known any more. */
  installed(wasApplied: (id: CommandId) => boolean): void;
  inFlight(): number;
}

export interface CommandHooks {
  /** Append here: this peer leads. */
  propose(batch: Batch): void;
  forward(to: PeerId, ids: readonly CommandId[], data: readonly Uint8Array[]): void;
  /** The state takes no new objects. */
  isFull(): boolean;
  /** For messages: which voters can't be reached. */
  unreachable(): readonly string[];
}

const opening: SubmitOutcome = { ok: false, refusal: { reason: 'Unavailable',
  message: 'the cluster is opening the data of an old release; it takes writes once most voters run this one' } };

export function createCommands(core: Core, hooks: CommandHooks): Commands {
  const pending = new Map<number, Pending>();
  /** The run that commands are numbered in: the latest that the state knows of this peer, or a later one. */
  let run = core.incarnation;
  let sequence = 0;
  let leader: PeerId | null = null;
  /** Since when there is no leader. */
  let leaderlessMs = core.now();
  let outbox: Pending[] = [];
  let pendingBytes = 0;
  const pendingBytesMax = shareOf('writes', core.config.heapBytesMax);

  const isHopeless = (): boolean => leader === null && core.now() - leaderlessMs >= limits.noLeaderPatienceMs;
  const noLeader = (): SubmitOutcome => {
    const message = `no leader: cannot reach voters ${hooks.unreachable().join(', ') || '(all seem alive)'}`;
    return { ok: false, refusal: { reason: 'Unavailable', message, namesVoters: true } };
  };

  function submit(ops: readonly Op[], fence: Term | null, done: (outcome: SubmitOutcome) => void, account?: string,
    projectFence?: ProjectFence): void {
    const share = account === undefined ? 1 : budgetLimits.clientWritesShare;
    if (pending.size >= limits.commandsInFlightMax * share) {
      core.defer(() => done(overloaded));
      return;
    }
    if (isHopeless()) {
      core.defer(() => done(noLeader()));
      return;
    }
    if (isOpening(core.state)) {
      core.defer(() => done(opening));
      return;
    }
    if (hooks.isFull() && ops.some(({ op }) => op === 'create')) {
      core.defer(() => done(full));
      return;
    }
    const id = nextId();
    const command: Command = fence !== null ? { id, fence, ops }
      : account === undefined ? { id, ops }
        : { id, account: account.slice(0, budgetLimits.accountLengthMax), ops };
    const data = encode(projectFence === undefined ? command : { ...command, projectFence });
    if (data === null) {
      core.defer(() => done(unencodable));
      return;
    }
    if (data.length > limits.entryBytesMax) {
      core.defer(() => done(tooLarge(data.length)));
      return;
    }
    // Large writes leave the last quarter to small ones, such as statuses and Leases.
    const bytes = Math.max(data.length, data.length < budgetLimits.weighedWriteBytesMin ? 0 : parsedBytesOf(ops));
    if (pending.size > 0 && pendingBytes + bytes > pendingBytesMax * (bytes < limits.largeBodyBytesMin ? share : 0.75)) {
      core.defer(() => done(overloaded));
      return;
    }
    sequence += 1;
    pendingBytes += bytes;
    const entry: Pending = { id, data, bytes, done, deadlineMs: core.now() + limits.commandTimeoutMs,
      fenced: fence !== null, sentMs: null, appended: false, uncertain: 0 };
    if (pending.size === 0) core.arm('commands/retry', limits.commandRetryMs, retry);
    pending.set(sequence, entry);
    enqueue(entry);
  }

  function encode(command: Command): Uint8Array | null {
    try {
      const compact = encodeCommand({ ...command, ops: withDeltas(core.state, command.ops) });
      // A delta that rewrites most of an object can be the longer of the two.
      return compact.length <= limits.entryBytesMax ? compact : encodeCommand(command);
    } catch (error) {
      contain(core, { name: 'writes', key: command.ops[0]?.key ?? '' }, error);
      return null;
    }
  }

  /**
   * A peer that lost its disk has forgotten its runs, and its clock may have been ahead when the last one
   * began: the state has not. What that run has under way is not to be taken for a command of this one.
   */
  function nextId(): CommandId {
    const known = lastRun();
    // Its first command: what is known of this very run is of one that began at the same time of day.
    if (known > run || (known === run && sequence === 0)) {
      run = known + 1 + core.random.below(limits.runsSkippedMax);
      core.runs.keep(run, () => {});
    }
    return { origin: core.self, incarnation: run, sequence: sequence + 1 };
  }

  const lastRun = (): number => lastIncarnation(contentsOf(core.state).windows, core.self);

  function enqueue(entry: Pending): void {
    if (outbox.length === 0) core.arm('commands/flush', 0, flush);
    outbox.push(entry);
  }

  /** Everything that was submitted since the last flush shares one append, or one message to the leader. */
  function flush(): void {
    const batch = outbox.filter((entry) => pending.has(entry.id.sequence));
    outbox = [];
    if (leader === null) return;
    for (const part of splitBySize(batch)) {
      for (const entry of part) {
        entry.sentMs = core.now();
        entry.appended = leader === core.self;
        entry.uncertain += 1;
      }
      const ids = part.map((entry) => entry.id), data = part.map((entry) => entry.data);
      if (leader === core.self) hooks.propose({ from: null, ids, data });
      else hooks.forward(leader, ids, data);
    }
  }

  function retry(): void {
    const now = core.now();
    const queued = new Set(outbox.map((entry) => entry.id.sequence));
    for (const entry of [...pending.values()]) {
      // A leader that gave up on what is in its log would write it anew, beside what may still be applied.
      if (entry.fenced && entry.appended) continue;
      if (now >= entry.deadlineMs) finish(entry, expired(entry));
      else if (entry.uncertain === 0 && isHopeless()) finish(entry, noLeader());
      else if (!entry.appended && !queued.has(entry.id.sequence)
        && now - (entry.sentMs ?? 0) >= limits.commandRetryMs) enqueue(entry);
    }
    if (pending.size > 0) core.arm('commands/retry', limits.commandRetryMs, retry);
  }

  function finish(entry: Pending, outcome: SubmitOutcome): void {
    if (pending.delete(entry.id.sequence)) pendingBytes -= entry.bytes;
    core.defer(() => entry.done(outcome));
  }

  return {
    submit,
    leaderChanged(next) {
      if (next === null && leader !== null) leaderlessMs = core.now();
      leader = next;
      for (const entry of pending.values()) entry.appended = false;
      if (next === null) return;
      const queued = new Set(outbox);
      for (const entry of pending.values()) if (!queued.has(entry)) enqueue(entry);
    },
    notAppended(ids) {
      for (const id of ids) {
        const entry = pending.get(id.sequence);
        if (entry === undefined) continue;
        entry.uncertain -= 1;
        entry.appended = false;
        entry.sentMs = null;
      }
      core.trace('commands', 'not-appended', { count: ids.length });
    },
    refused(ids, why) {
      for (const { sequence: number, incarnation } of ids) {
        const entry = pending.get(number);
        if (entry?.id.incarnation === incarnation) finish(entry, { ok: false, refusal: { reason: 'Unavailable', ...why } });
      }
    },
    applied(applied) {
      const { id } = applied;
      if (id === null || id.origin !== core.self) return;
      const entry = pending.get(id.sequence);
      if (entry === undefined || entry.id.incarnation !== id.incarnation) return;
      const tooOld = !applied.outcome.ok && applied.outcome.refusal.reason === 'TooOld';
      if (tooOld && !applied.duplicate && id.incarnation < lastRun()) {
        return finish(entry,
          unavailable('the write reused an ID from before a restart; nothing was changed, try again'));
      }
      finish(entry, applied.duplicate ? uncertain('the write was applied, but its result is unknown')
        : applied.outcome);
    },
    installed(wasApplied) {
      for (const entry of [...pending.values()]) {
        if (wasApplied(entry.id)) finish(entry, uncertain('the write was applied, but its result is unknown'));
      }
    },
    inFlight: () => pending.size,
  };
}

/** A write's objects stay parsed until it is answered. They count like stored objects that can't be packed. */
function parsedBytesOf(ops: readonly Op[]): number {
  const heldBy = (op: Op): number => (op.op === 'delete' ? 0 : heldBytes(op.object, keysOf(splitKey(op.key).resource)));
  return Math.ceil(ops.reduce((sum, op) => sum + heldBy(op), 0) / budgetLimits.heapPerByteMax);
}

function expired(entry: Pending): SubmitOutcome {
  return entry.uncertain === 0
    ? unavailable('the leader did not accept the write; nothing was changed')
    : uncertain('no quorum confirmed the write in time; it may still be applied');
}

export function unavailable(message: string): SubmitOutcome {
  return { ok: false, refusal: { reason: 'Unavailable', message } };
}

function uncertain(message: string): SubmitOutcome {
  return { ok: false, refusal: { reason: 'Unavailable', message, uncertain: true } };
}

const full: SubmitOutcome = {
  ok: false,
  refusal: {
    reason: 'Unavailable', code: 'StateFull',
    message: 'the cluster\'s state is full: delete some objects to make room for new ones '
      + `(${limits.stateBytesMax >> 20} MiB, or up to ${limits.largeStateBytesMax >> 20} MiB if every member has a larger heap)`,
  },
};

const overloaded: SubmitOutcome = {
  ok: false,
  refusal: {
    reason: 'Unavailable', message: 'too many writes are under way on this peer; please try again later',
    overloaded: true,
  },
};

const unencodable: SubmitOutcome = {
  ok: false, refusal: { reason: 'Invalid', message: 'the write could not be encoded; see this peer\'s log' },
};

function tooLarge(bytes: number): SubmitOutcome {
  const message = `the object is too large: ${bytes} bytes, at most ${limits.entryBytesMax}`;
  return { ok: false, refusal: { reason: 'Invalid', message } };
}

function splitBySize(batch: readonly Pending[]): Pending[][] {
  const parts: Pending[][] = [];
  let part: Pending[] = [], bytes = 0;
  for (const entry of batch) {
    if (part.length > 0 && bytes + entry.data.length > limits.appendBytesMax) {
      parts.push(part);
      part = [];
      bytes = 0;
    }
    part.push(entry);
    bytes += entry.data.length;
  }
  if (part.length > 0) parts.push(part);
  return parts;
}
