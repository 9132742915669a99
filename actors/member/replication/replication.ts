// The replication subsystem: keeps this peer's state in step with the cluster, and routes its writes and
// linearizable reads to the leader.

import { unreachable } from '../../../cluster/assert.ts';
import { index, term } from '../../../cluster/ids.ts';
import type { Standing } from '../../peer/status.ts';
import type { Index, PeerId, Term } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { healthLimits } from '../../../cluster/limits/health.ts';
import type { PeerMessage } from '../../../cluster/messages.ts';
import type { Family } from '../../../cluster/metrics.ts';
import type { DiskRecovery } from '../../../cluster/ports.ts';
import type { FeedBatch } from '../../../cluster/protocol/gossip.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';
import { difference } from '../../../cluster/state/snapshot.ts';
import { levelIndexOf } from '../../../cluster/state/level.ts';
import { contentsOf } from '../../../cluster/state/state.ts';
import type { Applied, Change, CommandId } from '../../../cluster/state/types.ts';
import { wasApplied } from '../../../cluster/state/windows.ts';
import type { Core } from '../../core/core.ts';
import { senderOf } from '../../core/send.ts';
import { createCommands } from './commands.ts';
import type { Commands } from './commands.ts';
import { committedFact, createConsensus, joinedFact } from './consensus.ts';
import type { Consensus, RoleView } from './consensus.ts';
import { createFlapTracker } from './flaps.ts';
import { createGate } from './gate.ts';
import { createLagTracker } from './lag.ts';
import { createProgress } from './progress.ts';
import type { Progress } from './progress.ts';
import { createReads } from './reads.ts';
import type { Reads } from './reads.ts';
import { createRetiring } from './retiring.ts';
import { createRoundTrips } from './round-trips.ts';
import { createSpread } from './spread.ts';
import type { Spread, SpreadHooks } from './spread.ts';
import { keepStateLimit } from './state-limit.ts';
import { withClockMismatches } from '../status/nodes/clock-problems.ts';
import { peerStatus, standingOf, unreachableVoters } from '../status/status.ts';
import type { PeerStatus } from '../status/status.ts';
import { createTimeline } from './timeline.ts';
import type { Timeline } from './timeline.ts';
import { createWitnessLinks } from './witness-links.ts';
import type { WitnessLinks } from './witness-links.ts';
import type { NoRoom } from '../../../cluster/protocol/not-appended.ts';

export type ReplicationMessage = Extract<
  PeerMessage,
  { kind: 'log' | 'gossip' | 'repair' | 'forward' | 'not-appended' | 'read' | 'read-reply' | 'missing-links' }
>;

export interface Replication {
  readonly log: Pick<
    Consensus,
    'feed' | 'disk' | 'describe' | 'durable' | 'isCaughtUp' | 'knownTo' | 'rolledBack' | 'slowWriteMs'
  >;
  readonly gossip: Pick<Spread, 'liveness' | 'live' | 'heldBy' | 'ask' | 'beatNow'>;
  readonly commands: Pick<Commands, 'submit'>;
  readonly reads: Pick<Reads, 'read' | 'waitFor' | 'alone'>;
  readonly progress: Pick<Progress, 'tick' | 'isLost' | 'finding'>;
  readonly timeline: Pick<Timeline, 'entries' | 'caughtUp'>;
  readonly witnessLinks: Pick<WitnessLinks, 'missing'>;
  start(): void;
  /** The cluster admitted this peer at or before this entry. */
  admitted(at: Index, inTerm: Term): void;
  /** The members to gossip with. */
  setMembers(members: readonly LogMember[]): void;
  /** Any message from a member counts as contact. */
  heardFrom(peer: PeerId): void;
  /** The leader has just confirmed that the state is current. */
  confirmed(): void;
  message(from: PeerId, message: ReplicationMessage): void;
  feed(batch: FeedBatch): void;
  disconnected(peer: PeerId): void;
  /** Transfers leadership if this peer has it, then calls `done`. */
  retire(done: () => void): void;
  term(): Term;
  /** Whether the state holds everything that was committed until a moment ago. */
  isCurrent(): boolean;
  /** How old the state may be; null if it hasn't been current since this peer started. */
  ageMs(): number | null;
  hasLeader(): boolean;
  isFlapping(peer: PeerId): boolean;
  unreachableVoters(): string[];
  standing(): Standing;
  status(phase: string): PeerStatus;
  families(): readonly Family[];
}

/** What the log and gossip tell the membership subsystem. */
export interface MembershipListener extends Pick<SpreadHooks, 'heard' | 'beat' | 'addresses' | 'departing'> {
  role(view: RoleView): void;
  liveness(peer: PeerId): void;
  /** The configuration in force changed. */
  changed(members: readonly LogMember[], committed: boolean): void;
  /** Called for each committed configuration, in order. */
  committed(members: readonly LogMember[], at: Index): void;
  /** A snapshot brought this configuration, and may have skipped others. */
  replaced(members: readonly LogMember[], at: Index): void;
}

/** None of these is called before `createReplication` returns. */
export interface ReplicationHooks {
  membership(): MembershipListener;
  /** At least one of these entries changed an object. */
  applied(applied: readonly Applied[]): void;
  /** A snapshot replaced the state; `changes` lead from the old state to the new one. */
  replaced(changes: readonly Change[]): void;
  /** The term in which this peer may act as leader, or null. Repeats the same value often. */
  leading(term: Term | null): void;
  liveness(peer: PeerId): void;
  heartbeat(peer: PeerId): void;
  /** This peer lost the log, or regained it. */
  progress?(): void;
  /** What this peer's heartbeat says about its node. */
  readonly node: SpreadHooks['self'];
  failed(message: string): void;
}

export function createReplication(core: Core, recovery: DiskRecovery, hooks: ReplicationHooks): Replication {
  const send = senderOf(core);
  let view: RoleView = { role: 'learner', term: term(0), leader: null, ready: false };
  /** Where commands and reads are sent. */
  let target: PeerId | null = null;
  let leaderHeardMs: number | null = null;

  const timeline = createTimeline(core);
  const lag = createLagTracker();
  const flaps = createFlapTracker();
  const roundTrips = createRoundTrips(core);
  const witnessLinks = createWitnessLinks(core, send);
  const consensus = createConsensus(core, recovery.log, {
    send,
    committed(entries, applied) {
      for (const each of applied) {
        commands.applied(each);
        timeline.changed(each.changes);
      }
      // An upgrade's new feature level changes no object, but the controllers must learn of it.
      const isUpgraded = entries.some((entry) => entry.index > 1 && entry.index === levelIndexOf(core.state));
      if (isUpgraded || applied.some(({ changes }) => changes.length > 0)) hooks.applied(applied);
      reads.applied(index(core.state.revision));
      spread.committed(entries);
      reportLeading();
    },
    installed(before, members) {
      hooks.membership().replaced(members, index(core.state.revision));
      commands.installed((id) => wasApplied(contentsOf(core.state).windows, id));
      const changes = difference(before, core.state);
      timeline.changed(changes);
      hooks.replaced(changes);
      reads.applied(index(core.state.revision));
      spread.committed([]);
    },
    role: roleChanged,
    members: (members, committed) => hooks.membership().changed(members, committed),
    membership: (members, at) => hooks.membership().committed(members, at),
    batchRefused: ({ from, ids }) => refuse(from, ids),
    failed: (message) => core.defer(() => hooks.failed(message)),
  });
  const spread = createSpread(core, consensus, {
    send(to, sent) {
      if (sent.kind !== 'gossip') return send(to, sent);
      witnessLinks.sending(sent.message);
      send(to, { ...sent, message: roundTrips.sending(to, sent.message) });
    },
    liveness(peer, status) {
      timeline.liveness(peer, status);
      flaps.liveness(peer, status, core.now());
      reviewTarget();
      hooks.membership().liveness(peer);
      hooks.liveness(peer);
    },
    beat(peer, first) {
      lag.heartbeat(
        peer,
        peer === core.self ? Math.min(core.state.revision, consensus.durable()) : spread.heldBy(peer),
        core.now(),
      );
      if (peer === core.self) witnessLinks.report(() => consensus.describe().members);
      hooks.membership().beat(peer, first);
      hooks.heartbeat(peer);
    },
    heard: (peer) => hooks.membership().heard(peer),
    addresses: (peer, addresses) => hooks.membership().addresses(peer, addresses),
    departing: () => hooks.membership().departing(),
    self: hooks.node,
    diverged: (from, at) => core.trace('repair', 'diverged', { from, index: at }),
  });
  const retiring = createRetiring(core, consensus);
  const propose = createGate(core, {
    append(batch) {
      consensus.propose(batch);
      return consensus.lastIndex();
    },
    isSettled: leads,
    refuse,
  });
  const commands = createCommands(core, {
    propose,
    forward: (to, ids, data) => send(to, { kind: 'forward', ids, data }),
    isFull: consensus.isFull,
    unreachable: unreachableNames,
  });
  const keepLimit = keepStateLimit(core, commands.submit, () =>
    consensus.describe().members.map(({ id, name }) => ({ name, isLive: spread.liveness(id).status !== 'dead' })),
  );
  const reads = createReads(core, {
    ask(leader, id) {
      if (leader === core.self) consensus.readIndex((at) => reads.answered(id, at));
      else send(leader, { kind: 'read', id });
    },
  });
  const progress = createProgress(core, reads, {
    intervalMs: probeIntervalMs,
    cause,
    changed: () => hooks.progress?.(),
  });

  function probeIntervalMs(): number {
    if (view.role !== 'learner') return healthLimits.logProbeMs;
    if (silenceMs() >= healthLimits.leaderSilentMs) return 0;
    return Math.max(healthLimits.logProbeMs, consensus.describe().members.length * healthLimits.logProbeMsPerMember);
  }

  function cause(): string {
    const leader = consensus.describe().members.find(({ id }) => id === target);
    if (leader !== undefined) return `it can't confirm its state with the leader, ${leader.name}`;
    const voters = unreachableNames().join(', ');
    return voters === '' ? 'it hears no leader' : `it hears no leader and can't reach the voters ${voters}`;
  }

  function roleChanged(next: RoleView): void {
    const leaderChanged = next.leader !== view.leader || next.term !== view.term;
    // A leader's state is current for as long as it has a quorum.
    if (view.ready && !next.ready) confirmed();
    view = next;
    if (leaderChanged) setTarget(reachableLeader());
    // After a partition, the log finds the leader before gossip does. Until then this node's pods get no traffic.
    if (leaderChanged && next.leader !== null && target === null) spread.ask(next.leader);
    spread.role(next);
    hooks.membership().role(next);
    retiring.role(next);
    reportLeading();
  }

  /** A leader acts only once it has applied everything that earlier terms committed. */
  function leads(): boolean {
    return view.role === 'leader' && view.ready && core.state.term >= view.term;
  }

  function reportLeading(): void {
    const leading = leads() ? view.term : null;
    keepLimit(leading);
    hooks.leading(leading);
  }

  /** Learners have no election timeout, so only gossip tells them that the leader is gone. */
  function reachableLeader(): PeerId | null {
    const { leader } = view;
    if (leader === null || leader === core.self) return leader;
    return spread.liveness(leader).status === 'dead' ? null : leader;
  }

  function reviewTarget(): void {
    const leader = reachableLeader();
    if (leader !== target) setTarget(leader);
  }

  function setTarget(leader: PeerId | null): void {
    target = leader;
    timeline.leader(leader, view.term);
    commands.leaderChanged(leader);
    reads.leaderChanged(leader);
    if (leader !== null) progress.leaderFound();
  }

  function confirmed(): void {
    leaderHeardMs = core.now();
  }

  function heardFrom(peer: PeerId): void {
    lag.heardFrom(peer);
    if (peer === view.leader) confirmed();
  }

  function silenceMs(): number {
    return leaderHeardMs === null ? Infinity : core.now() - leaderHeardMs;
  }

  function unreachableNames(): string[] {
    return unreachableVoters(core, consensus.describe(), spread.liveness);
  }

  /** `to` is null for this peer's own commands. With `why`, the refusal is final. */
  function refuse(to: PeerId | null, ids: readonly CommandId[], why?: NoRoom): void {
    if (to === null) return why === undefined ? commands.notAppended(ids) : commands.refused(ids, why);
    const code = why?.code ?? 'Retry';
    send(to, { kind: 'not-appended', ids, reason: why?.message ?? 'not the leader', leader: view.leader, code });
  }

  function receive(from: PeerId, message: ReplicationMessage): void {
    if (message.kind === 'gossip') {
      roundTrips.received(from, message.message);
      witnessLinks.received(from, message.message);
    }
    switch (message.kind) {
      case 'log':
        return consensus.feed({ type: 'message', from, message: message.message });
      case 'gossip':
      case 'repair':
        return spread.message(from, message.message, message.kind);
      case 'forward':
        if (view.leader !== core.self) return refuse(from, message.ids);
        propose({ from, ids: message.ids, data: message.data });
        // The sender answers its client only after applying, so tell it about the commit without delay.
        return consensus.feed({ type: 'hurry', peer: from });
      case 'not-appended': {
        const { code } = message;
        if (from === target && code !== 'Retry')
          return commands.refused(message.ids, { code, message: message.reason });
        // These commands are sent again when the leader changes, or at the next retry.
        return core.trace('commands', 'turned-away', { from, count: message.ids.length });
      }
      case 'read':
        consensus.feed({ type: 'hurry', peer: from });
        return consensus.readIndex((at) =>
          send(from, { kind: 'read-reply', id: message.id, index: at, leader: view.leader }),
        );
      case 'read-reply':
        return reads.answered(message.id, message.index);
      case 'missing-links':
        return witnessLinks.reported(from, message.voters);
      default:
        return unreachable(message);
    }
  }

  return {
    log: consensus,
    gossip: spread,
    commands,
    progress,
    timeline,
    witnessLinks,
    heardFrom,
    confirmed,
    reads: { ...reads, read: progress.read },
    ageMs: progress.ageMs,
    isFlapping: flaps.isFlapping,
    hasLeader: () => target !== null,
    start() {
      // The log must know when this peer joined before it reports any configuration.
      consensus.joined(recovery.facts[joinedFact]);
      consensus.feed({ type: 'start' });
      consensus.recall(recovery.facts[committedFact]);
      spread.start();
    },
    admitted(at, inTerm) {
      core.ports.disk.saveFact(joinedFact, `${at}/${inTerm}`);
      consensus.joined(`${at}/${inTerm}`);
    },
    setMembers(members) {
      lag.retain(members);
      flaps.retain(members);
      roundTrips.members(members);
      timeline.members(members);
      spread.members(members);
      reviewTarget();
    },
    message: receive,
    feed(batch) {
      heardFrom(batch.from);
      spread.feed(batch);
      if (batch.term >= view.term && core.state.revision >= batch.first - 1) progress.current();
    },
    disconnected(peer) {
      consensus.feed({ type: 'disconnected', peer });
      spread.disconnected(peer);
      lag.disconnected(peer);
      retiring.disconnected(peer);
    },
    retire: retiring.begin,
    term: () => view.term,
    isCurrent: () =>
      view.ready ? consensus.describe().lease : silenceMs() <= limits.leaderHeardMsMax && !progress.isInDoubt(),
    unreachableVoters: unreachableNames,
    standing: () => standingOf(core, { ...consensus.describe(), leader: reachableLeader() }, spread.liveness),
    status(phase) {
      const failing = new Set([...consensus.rolledBack(), ...consensus.silent()]);
      const keepsUp = (peer: PeerId): boolean => lag.keepsUp(peer) && !failing.has(peer);
      const log = { ...consensus.describe(), leader: reachableLeader() };
      const status = peerStatus(core, log, phase, leaderHeardMs, spread.liveness, keepsUp);
      return { ...status, problems: [...withClockMismatches(core, status), ...roundTrips.problems()] };
    },
    families: () => [...consensus.families(), ...roundTrips.families()],
  };
}
