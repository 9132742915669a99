// All oracles of one run, and the looking after every event: what the peer that just handled an event is now,
// against what it was, against what is committed. When nothing changed this costs a few comparisons.

import { present } from '../../../cluster/assert.ts';
import type { PeerId } from '../../../cluster/ids.ts';
import type { LogDescription } from '../../../cluster/log/log.ts';
import type { Entry, LogMember, LogRecovery } from '../../../cluster/protocol/log.ts';
import { eachTime } from '../../../cluster/ports.ts';
import type { DiskWrite, OncePort } from '../../../cluster/ports.ts';
import { withoutDeltas } from '../../../cluster/state/deltas.ts';
import { contentsOf } from '../../../cluster/state/state.ts';
import type { Contents, State } from '../../../cluster/state/state.ts';
import type { Applied } from '../../../cluster/state/types.ts';
import { decodeCommand, decodeMembers, decodeMessage, isRefusal } from '../../../cluster/wire.ts';
import { createChangesOracle } from './log/changes.ts';
import { createCleanupOracle } from './controllers/cleanup.ts';
import type { KeptOracle } from './pods/kept.ts';
import { createClientsOracle } from './api/clients.ts';
import type { ClientsOracle } from './api/clients.ts';
import { createContainersOracle } from './pods/containers.ts';
import type { ContainersOracle } from './pods/containers.ts';
import { createCountsOracle } from './controllers/counts.ts';
import { createEffectsOracle } from './api/effects.ts';
import { createElectionOracle } from './log/election.ts';
import type { ElectionOracle } from './log/election.ts';
import { createEndingsOracle } from './pods/endings.ts';
import { createEvictionsOracle } from './controllers/evictions.ts';
import { createFieldsOracle } from './api/fields.ts';
import { frameKinds, kindOf, logNumbers, logTypes } from './facts/frames.ts';
import { createFollowingOracle } from './log/following.ts';
import { createGossipOracle } from './gossip/gossip.ts';
import type { GossipOracle } from './gossip/gossip.ts';
import { createHistory } from './facts/history.ts';
import type { History } from './facts/history.ts';
import { createJobsOracle } from './controllers/jobs.ts';
import { createLeaseOracle } from './log/lease.ts';
import { createLogOracle, entryOn, holds } from './log/log.ts';
import type { DiskView } from './log/log.ts';
import { createMatchingOracle } from './log/matching.ts';
import { createMembershipOracle } from './log/membership.ts';
import { createMarks } from './marks.ts';
import type { Marks } from './marks.ts';
import { isLarge } from '../ports/once.ts';
import type { Note } from '../ports/trace.ts';
import type { Report } from './oracle.ts';
import { createNewcomersOracle } from './log/newcomers.ts';
import { createOwnershipOracle } from './controllers/ownership.ts';
import { createConstraintsOracle } from './scheduling/constraints.ts';
import { createPlacementOracle } from './scheduling/placement.ts';
import { createPreemptionOracle } from './scheduling/preemption.ts';
import { createPromisesOracle } from './log/promises.ts';
import { createQuotasOracle } from './api/quotas.ts';
import { createReadsOracle } from './log/reads.ts';
import { createRecallOracle } from './api/recall.ts';
import { createReplicasOracle } from './controllers/replicas.ts';
import { createRepliesOracle } from './gossip/replies.ts';
import { createRolloutsOracle } from './controllers/rollouts.ts';
import { createSchedulingOracle } from './scheduling/scheduling.ts';
import { createSight } from './facts/seen.ts';
import { createServingOracle } from './log/serving.ts';
import { withIdentityCheck } from './pods/identities.ts';
import { createSnapshotTransfersOracle } from './log/snapshot-transfers.ts';
import { createTolerationsOracle } from './controllers/tolerations.ts';
import type { ReadMessage } from './gossip/words.ts';
import { createWatchOracle } from './api/watches.ts';
import type { WatchOracle } from './api/watches.ts';
import { createLifecycleOracle } from './pods/lifecycle.ts';
import type { LifecycleOracle } from './pods/lifecycle.ts';
import { createWorkloadsOracle } from './controllers/workloads.ts';
import { createWorkersOracle } from './workers.ts';
import type { WorkersOracle } from './workers.ts';

/** What the checker looks at in a running peer. */
export interface Observed {
  readonly id: PeerId;
  readonly name: string;
  log(): LogDescription;
  state(): State;
}

export interface Checker {
  readonly history: History;
  readonly election: ElectionOracle;
  readonly containers: ContainersOracle;
  readonly clients: ClientsOracle;
  readonly watches: WatchOracle;
  readonly gossip: GossipOracle;
  readonly lifecycle: LifecycleOracle;
  /** Absent in a checker that judges nothing. */
  readonly workers?: WorkersOracle;
  /** Rare states that were reached. */
  readonly marks: Marks;
  /** Adds a listener that hears of each committed command. */
  onCommit(listener: (committed: Committed) => void): void;
  /** A machine has come that was not there at the beginning. */
  added(disk: DiskView): void;
  /** A peer starts with what its disk gave back. */
  opened(peer: PeerId, recovery: LogRecovery): void;
  /** Its disk went back to an older copy, so it can't keep the promises it made since. */
  restored(peer: PeerId): void;
  wrote(peer: PeerId, write: DiskWrite): void;
  sent(peer: PeerId, to: PeerId, frame: Uint8Array): void;
  /** A message is about to be handled. */
  heard(peer: PeerId, from: PeerId, frame: Uint8Array): void;
  /** A kubelet calls its runtime. */
  readonly called: KeptOracle['called'];
  /** What a peer says of itself. */
  noted(note: Note): void;
  /** The peer has handled an event. */
  after(peer: Observed): void;
  /**
   * The peer died within an event. What it had committed by then it may have told clients of; all else that
   * it had come to would be known to itself alone.
   */
  died(peer: Observed): void;
}

export interface Committed {
  readonly entry: Entry;
  readonly changes: Applied['changes'];
  /** A revision that its author had seen. Null unless the leader's actors made it. */
  readonly seen: number | null;
}

interface Seen {
  role: string; term: number; commit: number; revision: number;
  voters: readonly PeerId[]; members: readonly LogMember[];
}

export function createChecker(
  report: Report, first: readonly DiskView[], nowMs: () => number = () => 0,
  once: OncePort = eachTime, restored?: State,
): Checker {
  const disks = [...first];
  const readMessage: ReadMessage = (frame) => once.frame(frame, () => decodeMessage(frame));
  const election = createElectionOracle(report);
  const log = createLogOracle(report);
  const history = createHistory(report, once.entry, restored);
  const scheduling = createSchedulingOracle(report, election.leaderOf);
  const containers = withIdentityCheck(createContainersOracle(report, nowMs), report, history);
  const transfers = createSnapshotTransfersOracle(report, nowMs);
  const clients = createClientsOracle(report, history, nowMs), watches = createWatchOracle(report, history);
  const seen = new Map<PeerId, Seen>();
  const diskOf = new Map(disks.map((disk) => [disk.id, disk]));
  const marks = createMarks(election.leaderOf), promises = createPromisesOracle(report, diskOf, marks.reach);
  const membership = createMembershipOracle(report);
  const newcomers = createNewcomersOracle(report, diskOf), quotas = createQuotasOracle(report);
  const lease = createLeaseOracle(report, nowMs, readMessage), changes = createChangesOracle(report, log);
  const matching = createMatchingOracle(report, log, diskOf);
  const gossip = createGossipOracle(report, nowMs, readMessage, isLarge(first.length));
  const nameOf = (peer: PeerId): string => diskOf.get(peer)?.name ?? peer;
  const listeners: ((committed: Committed) => void)[] = [];
  let committedMembers: readonly LogMember[] = [];
  const workers = createWorkersOracle(report, isLarge(first.length));
  const fields = createFieldsOracle(report, nameOf, workers.askedFor), ownership = createOwnershipOracle(report, history);
  const cleanup = createCleanupOracle(report), evictions = createEvictionsOracle(report);
  const endings = createEndingsOracle(report, containers, nowMs), counts = createCountsOracle(report);
  const constraints = createConstraintsOracle(report, history);
  const placement = createPlacementOracle(report, history), rollouts = createRolloutsOracle(report, history);
  const reads = createReadsOracle(report, history.applied), sight = createSight();
  const preemption = createPreemptionOracle(report), following = createFollowingOracle(report, nowMs, nameOf);
  const tolerations = createTolerationsOracle(report, history);
  const effects = createEffectsOracle(report), serving = createServingOracle(report, nowMs);
  const recall = createRecallOracle(report, history);
  // In a large world news take a while until they fit into a message.
  const replies = isLarge(first.length) ? null : createRepliesOracle(report, readMessage);
  const replicas = createReplicasOracle(report, history), jobs = createJobsOracle(report, history);
  const workloads = createWorkloadsOracle(report, history, nowMs);
  const lifecycle = createLifecycleOracle(report, history, containers, nameOf, workers.askedFor);
  /** What lost disks held and had acknowledged: it may be committed by that, though it is gone. */
  const lost = new Map<PeerId, DiskView>();
  /** By the term in which it was committed: the last entry. */
  const committedIn = new Map<number, { readonly index: number; readonly term: number }>();

  /** The peer is the first to have applied this far: what it applied is committed, so it must be durable. */
  function commit(
    peer: Observed, now: LogDescription, before: readonly PeerId[], through: number,
  ): void {
    const voterSets = [before, now.voters];
    for (let index = history.applied() + 1; index <= through; index += 1) {
      const term = log.termAt(peer.id, index);
      const entry = term === null ? null : find(peer.id, index, term);
      if (term === null || entry === null) {
        report('committed-is-durable',
          `${peer.name} committed entry ${index} of term ${term}, but no disk has it`);
        return;
      }
      voterSets.push(...votersIn(entry));
      if (index === through && !voterSets.some((voters) => isDurable(voters, index, term))) {
        const there = disks.filter((disk) => holds(disk, index, term)).map(({ id }) => id);
        report('committed-is-durable',
          `${peer.name} committed entry ${index} of term ${term}, which is on the disks of `
          + `${there.join(', ') || 'nobody'}; expected a majority of ${now.voters.join(', ')}`);
      }
      membership.committed(entry);
      const held = contentsOf(history.state), applied = history.take(entry);
      judge(entry, applied, held);
      marks.applied(applied, entry.term, now.term);
      committedIn.set(now.term, { index, term });
    }
  }

  /** `held`: by the state before it. */
  function judge(entry: Entry, applied: Applied, held: Contents): void {
    sight.took(entry);
    const logged = entry.kind === 'command' ? once.entry(entry, () => decodeCommand(entry.data)) : null;
    if (entry.kind === 'config') judgeMembers(entry);
    if (logged === null || isRefusal(logged)) return;
    const command = withoutDeltas(held, logged);
    effects.applied(held, history.state, command, applied);
    scheduling.applied(history.state, entry, command, applied);
    clients.committed(applied.changes);
    quotas.applied(history.state, applied.changes);
    fields.applied(command, applied.changes);
    ownership.applied(history.state, command, applied.changes);
    cleanup.applied(history.state, applied.changes, command.fence === undefined);
    evictions.applied(command, applied.changes);
    endings.applied(command, applied.changes);
    workloads.applied(sight.of(command), history.state, entry, command, applied);
    const seen = command.fence === undefined ? null : sight.of(command);
    for (const listener of listeners) listener({ entry, seen, changes: applied.changes });
    lifecycle.applied(history.state, command, seen, applied.changes);
    counts.applied(seen, applied.changes);
    jobs.applied(seen, applied.changes);
    constraints.applied(seen, applied.changes);
    preemption.applied(seen, applied.changes);
    if (seen === null || command.fence === undefined) return;
    replicas.applied(seen, command.fence, history.state, applied.changes);
    placement.applied(seen, applied.changes);
    tolerations.applied(seen, applied.changes);
    rollouts.applied(seen, history.state, applied.changes);
  }

  function judgeMembers({ data, index }: Entry): void {
    const members = decodeMembers(data, committedMembers);
    if (isRefusal(members)) return;
    marks.members(members, committedMembers);
    newcomers.committed(members, index);
    committedMembers = members;
  }

  function find(first: PeerId, index: number, term: number): Entry | null {
    const own = entryOn(present(diskOf.get(first), `disk of ${first}`), index, term);
    if (own !== null) return own;
    for (const disk of disks) {
      const entry = entryOn(disk, index, term);
      if (entry !== null) return entry;
    }
    return null;
  }

  function isDurable(voters: readonly PeerId[], index: number, term: number): boolean {
    const holding = voters.filter((id) => {
      const disk = diskOf.get(id), before = lost.get(id);
      return (disk !== undefined && holds(disk, index, term))
        || (before !== undefined && holds(before, index, term));
    });
    // Arithmetic of its own: what is judged must not judge itself.
    return voters.length > 0 && holding.length * 2 > voters.length;
  }

  /** Who leads in a term holds what was committed in earlier ones; of later ones it may know nothing. */
  function checkLeader(peer: Observed): void {
    const { term } = peer.log(), disk = present(diskOf.get(peer.id), `disk of ${peer.id}`);
    for (const [committed, last] of committedIn) {
      if (committed >= term || holds(disk, last.index, last.term)) continue;
      report('leader-completeness',
        `${peer.name} became leader of term ${term} without entry ${last.index} of term ${last.term}, which was `
        + `committed in term ${committed}`);
    }
  }

  /** Role, term or voters are not what they were. */
  function moved(peer: Observed, now: LogDescription, before: Seen): void {
    matching.looked(peer.id, now);
    if (now.term === before.term && now.role === before.role) return;
    if (now.term < before.term) {
      report('terms-grow', `${peer.name} went back from term ${before.term} to term ${now.term}`);
    }
    election.observe(peer.id, now.role, now.term);
    if (now.role === 'leader') checkLeader(peer);
  }

  /** By counting: what the others say that they have. */
  function checkCount(peer: Observed, now: LogDescription, before: Seen): void {
    if (before.role !== 'leader' || now.role !== 'leader' || now.term !== before.term) return;
    const term = log.termAt(peer.id, now.commit);
    if (term === null || term === now.term) return;
    report('commits-own-term', `${peer.name}, leader of term ${now.term}, committed entry ${now.commit} of the earlier `
      + `term ${term} by counting replicas; only an entry of its own term may commit that way`);
  }

  /** Commit index or applied index are not what they were. */
  function advanced(peer: Observed, now: LogDescription, state: State, before: Seen): void {
    const { revision } = state;
    if (now.commit < before.commit || revision < before.revision) {
      report('commit-grows',
        `${peer.name} went back from commit index ${before.commit} (applied ${before.revision}) to ${now.commit} `
        + `(applied ${revision})`);
    }
    if (now.commit > before.commit) checkCount(peer, now, before);
    if (revision > history.applied()) commit(peer, now, before.voters, revision);
    history.compare(peer.name, state);
    recall.moved(peer.name, state);
  }

  return {
    history, containers, clients, watches, gossip, marks, lifecycle, workers,
    onCommit(next) { listeners.push(next); },
    called(machine, call, state, diskWasShort) {
      cleanup.called(machine, call, state);
      endings.called(machine, call, state);
      lifecycle.called(machine, call, state, diskWasShort);
    },
    election: {
      ...election,
      wiped(peer) {
        const disk = diskOf.get(peer);
        if (disk !== undefined) lost.set(peer, uncommittedOn(disk, history.applied()));
        election.wiped(peer);
        promises.wiped(peer);
        newcomers.wiped(peer, history.applied());
        matching.wiped(peer);
        gossip.wiped(peer);
        marks.wiped(peer, seen.get(peer)?.voters.includes(peer) === true);
      },
    },
    added(disk) {
      disks.push(disk);
      diskOf.set(disk.id, disk);
    },
    opened(peer, recovery) {
      // An empty disk is another disk: that it knows of no term is for the oracle of terms.
      if (isEmpty(recovery)) {
        promises.wiped(peer);
        matching.wiped(peer);
      }
      matching.opened(peer, recovery);
      marks.opened(peer, recovery, (index) => log.termAt(peer, index));
      log.opened(peer, recovery);
      election.restarted(peer, recovery.hard);
      membership.opened(peer);
      newcomers.opened(peer);
      lease.opened(peer, recovery.hard.term);
      changes.opened(peer, recovery);
      gossip.opened(peer, nameOf(peer));
      replies?.forget(peer);
      serving.ended(nameOf(peer));
      recall.opened(nameOf(peer));
      reads.ended(peer);
      containers.booted(nameOf(peer));
      seen.set(peer, {
        role: '', term: recovery.hard.term, commit: 0, revision: 0, voters: [], members: [],
      });
    },
    restored(peer) {
      for (const oracle of [promises, matching, election, gossip]) oracle.wiped(peer);
    },
    wrote(peer, write) {
      matching.wrote(peer, write);
      log.wrote(peer, write);
      marks.wrote(write);
      promises.wrote(peer, write);
      membership.wrote(peer, write);
      for (const entry of write.entries) newcomers.wrote(entry);
      changes.wrote(peer, write);
      workloads.wrote(write.entries);
    },
    sent(peer, to, frame) {
      const kind = kindOf(frame);
      marks.sent(frame);
      if (kind === frameKinds.gossip) {
        replies?.sent(peer, to, frame);
        return gossip.sent(peer, frame, to);
      }
      reads.sent(peer, to, frame);
      if (kind !== frameKinds.log) return;
      matching.sent(peer, to, frame);
      following.sent(peer, frame, seen.get(peer)?.voters ?? []);
      const [type] = logNumbers(frame);
      // Entries are large, and no promises.
      if (type === logTypes.append) return;
      const message = readMessage(frame);
      if (isRefusal(message) || message.kind !== 'log') return;
      if (type === logTypes.snapshot) return transfers.sent(peer, to, message.message);
      promises.sent(peer, to, message.message);
      membership.sent(peer, to, message.message);
      lease.sent(peer, to, message.message);
      if (message.message.type !== 'vote-reply') return;
      if (message.message.granted) election.voted(peer, message.message.term, to);
    },
    heard(peer, from, frame) {
      marks.heard(nameOf(peer), frame);
      const kind = kindOf(frame);
      if (kind === frameKinds.gossip) replies?.heard(peer, from, frame);
      if (kind !== frameKinds.log) return;
      matching.heard(peer, from, frame);
      following.heard(peer, from, frame);
      lease.heard(peer, from, frame, seen.get(peer)?.term ?? 0);
      promises.asked(peer, from, frame);
      if (logNumbers(frame)[0] !== logTypes['snapshot-reply']) return;
      const message = readMessage(frame);
      if (!isRefusal(message) && message.kind === 'log') transfers.heard(peer, from, message.message);
    },
    noted(note) {
      if (note.area === 'wire' && note.what === 'stranger') {
        // The last of its name: a machine may have been replaced under it.
        const peer = disks.findLast(({ name }) => name === note.peer);
        if (peer !== undefined) lease.ignored(peer.id, String(note.fields['from']));
      }
      gossip.noted(note);
      serving.noted(note);
      lifecycle.noted(note);
      marks.noted(note);
    },
    after(peer) {
      const now = peer.log(), state = peer.state(), before = present(seen.get(peer.id), peer.name);
      if (now.term !== before.term || now.role !== before.role || now.voters !== before.voters) {
        moved(peer, now, before);
      }
      if (now.members !== before.members) {
        gossip.members(peer.id);
        replies?.forget(peer.id);
      }
      serving.after(peer.name, now);
      changes.after(peer.id, now, before);
      if (now.commit !== before.commit || state.revision !== before.revision) {
        advanced(peer, now, state, before);
      }
      marks.moved(peer.id, now, before);
      membership.after(peer.id, peer.name, now, (index) => log.termAt(peer.id, index));
      lease.after(peer.name, now);
      newcomers.after(peer.id, now);
      before.role = now.role;
      before.term = now.term;
      before.commit = now.commit;
      before.revision = state.revision;
      before.voters = now.voters;
      before.members = now.members;
    },
    died(peer) {
      const { revision } = peer.state(), { voters } = present(seen.get(peer.id), peer.name);
      if (revision > history.applied()) commit(peer, peer.log(), voters, revision);
    },
  };
}

const isEmpty = ({ hard, snapshot, entries }: LogRecovery): boolean =>
  hard.term === 0 && snapshot.index === 0 && entries.length === 0;

/** A disk as it is now, without what is known to be committed. */
function uncommittedOn({ id, name, synced }: DiskView, applied: number): DiskView {
  const entries = synced.entries.filter(({ index }) => index > applied);
  return { id, name, synced: { ...synced, entries } };
}

/** The voters that a config entry puts in force. One that lists only changes leaves them as they are. */
function votersIn({ kind, data }: Entry): readonly (readonly PeerId[])[] {
  if (kind !== 'config') return [];
  const members = decodeMembers(data);
  return isRefusal(members) ? [] : [members.filter(({ voter }) => voter).map(({ id }) => id)];
}
