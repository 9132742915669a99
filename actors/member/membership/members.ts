// Who is in the cluster: lets joiners in through the door, asks the leader to admit them, and, on the leader,
// keeps the voters as many and as alive as they should be.
//
// What always holds: membership changes only through the log, one at a time; what could not be proposed now
// is looked at again at the next change or within a second.

import { unreachable } from '../../../cluster/assert.ts';
import { index } from '../../../cluster/ids.ts';
import type { Index, PeerId } from '../../../cluster/ids.ts';
import { createDoor, stepDoor, tokenFromSecret } from '../../../cluster/join.ts';
import type { DoorEffect, DoorEvent, JoinToken } from '../../../cluster/join.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { hasServerVote, isQuorate, nextChange, shouldHandOver, votersAmong, withVoter } from '../../../cluster/log/voters.ts';
import type { CaughtUp } from '../../../cluster/log/voters.ts';
import { limits } from '../../../cluster/limits.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';
import type { JoinMessage, PeerMessage } from '../../../cluster/messages.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Secret } from '../../../cluster/objects/types.ts';
import { keptAddresses } from '../../../cluster/wire/log.ts';
import { get } from '../../../cluster/state/query.ts';
import { answersTo } from './asking.ts';
import type { RoleView } from '../replication/consensus.ts';
import type { Core } from '../../core/core.ts';
import type { Replication } from '../replication/replication.ts';
import { domainsOf, natSitesOf, nodeOf } from '../status/nodes/member-nodes.ts';
import { createWishlist } from './wishlist.ts';
import { granted, isGranted, wishOf } from './wishes.ts';
import type { Wish } from './wishes.ts';
import { tooSmallToJoin } from '../../../cluster/state/capacity.ts';
import { budgetInNonce, levelMismatch, levelsInNonce } from '../../../cluster/release.ts';
import { isOpening, levelOf } from '../../../cluster/state/level.ts';
import { workerNamed } from '../../../cluster/state/nodes/workers.ts';
import { createActivation } from './activation.ts';
import type { LevelMessage } from './activation.ts';
import { promotionToken, workerObstacle, workerTokenRefusal } from './worker-joins.ts';

export interface Members {
  /** The membership in force changed. */
  changed(members: readonly LogMember[], committed: boolean): void;
  /** Each membership that was committed, in order, with its index; `replaced`: there may have been others. */
  committed(members: readonly LogMember[], at: Index): void;
  replaced(members: readonly LogMember[], at: Index): void;
  role(view: RoleView): void;
  /** Gossip changed its mind about someone. */
  liveness(): void;
  /** A member has just spoken. */
  heard(peer: PeerId): void;
  /** A newer beat of a member was heard; `first`: none of its run had been. */
  beat(first: boolean): void;
  joinMessage(from: PeerId, message: JoinMessage): void;
  /** From other members. */
  message(from: PeerId, message: Extract<PeerMessage, { kind: 'admit' | 'remove' | 'role' }> | LevelMessage): void;
  /** Takes a member (perhaps this peer) out; tried until the log says it is gone. */
  remove(peer: PeerId): void;
  /** Makes a member a witness or a server; tried until the log says so. */
  setRole(peer: PeerId, isWitness: boolean): void;
  /** Members by the log, the newest known. */
  list(): readonly LogMember[];
}

export interface MemberHooks {
  readonly clusterId: () => string;
  send(to: PeerId, message: PeerMessage): void;
  sendJoin(to: PeerId, message: JoinMessage): void;
  /** False: no leader said in time how far the state must be applied. */
  fresh(done: (fresh: boolean) => void): void;
}

const reviewMs = 1_000;
/** A successor has this long to take over before the next one is asked. */
const transferMs = 2_000;
/** Beats of its former run are over by then: it has spoken for itself, or was found to be silent. */
const restMs = 5_000;

export function createMembers(core: Core, consensus: Replication['log'], spread: Replication['gossip'],
  before: readonly LogMember[], hooks: MemberHooks): Members {
  const door = createDoor({ self: core.self, findToken: (id) => findToken(core, id) });
  /** What is wished of the leader, until the log shows it. */
  const wishes = createWishlist(core, before);
  const activation = createActivation(core, hooks.send);
  /** Voters that came back without a log were made learners then: their beats may be of before. */
  const restedMs = new Map<PeerId, number>();
  let transferredMs = -Infinity, confirming = 0;
  /** The learners that are about to be promoted. */
  const asked = new Map<PeerId, { readonly sinceMs: number; answered: boolean }>();
  let members: readonly LogMember[] = [], own: LogMember | null = null;
  let committed = true;
  let view: RoleView | null = null;

  const now = (): Index => index(core.state.revision);
  const leads = (): boolean => view?.role === 'leader' && view.ready;

  /** On the leader: proposes the next step, if there is one and none is under way. */
  function review(): void {
    if (!leads() || !committed) return;
    if (isOpening(core.state)) {
      activation.tick(members);
      if (activation.agreed(members) !== null) return raiseLevel();
    }
    const live = new Set(spread.live());
    const caughtUp: CaughtUp = new Map(members.map(({ id }) => [id, fitFrom(id)] as const));
    for (const wish of wishes.current()) {
      const next = granted(members, wish, core.self, live, caughtUp);
      if (next === 'done') wishes.drop(wish);
      else if (next === 'transfer') return transfer();
      else if (next !== 'wait') {
        const known = members.find(({ id }) => id === wishOf(wish));
        if (wish.kind === 'admit' && known?.voter === true) restedMs.set(known.id, core.now());
        return consensus.feed({ type: 'propose-config', members: next });
      }
    }
    const sites = natSitesOf(core.state, members);
    if (shouldHandOver(members, live, core.self, sites)) return transfer();
    const hasNode = ({ name }: LogMember): boolean => nodeOf(core.state, name) !== null;
    const next = withoutRolledBack(live)
      ?? nextChange(members, live, caughtUp, core.self, domainsOf(core.state, members), sites, hasNode);
    if (next === null) return raiseLevel();
    const before = new Set(members.filter(({ voter }) => voter).map(({ id }) => id));
    const promoted = next.filter(({ id, voter }) => voter && !before.has(id)).map(({ id }) => id);
    for (const peer of asked.keys()) if (!promoted.includes(peer)) asked.delete(peer);
    if (promoted.filter((peer) => !speaks(peer)).length > 0) return;
    // One answer, one vote: if the log takes it back, the member has to speak again.
    asked.clear();
    consensus.feed({ type: 'propose-config', members: next });
  }

  /** The entry repeats the members that agreed. The log takes one such entry at a time, so no join can interleave. */
  function raiseLevel(): void {
    const level = activation.agreed(members);
    if (level !== null) consensus.feed({ type: 'propose-config', members, level });
  }

  /** Demotes a voter that has lost entries, so that it can't help elect a leader that lacks them too. */
  function withoutRolledBack(live: ReadonlySet<PeerId>): LogMember[] | null {
    const [peer] = consensus.rolledBack();
    const voter = members.find(({ id }) => id === peer);
    if (voter === undefined) return null;
    const next = withVoter(members, voter, false);
    if (!isQuorate(next, live) || !hasServerVote(next)) return null;
    restedMs.set(voter.id, core.now());
    return next;
  }

  /**
   * Whether the member has just answered; if not, it is asked, and the answer brings the next look. Gossip
   * takes a while to find out that a member is gone, and once a vote is given to it every commit may need it.
   */
  function speaks(peer: PeerId): boolean {
    const question = asked.get(peer);
    if (question !== undefined && core.now() - question.sinceMs < reviewMs) return question.answered;
    asked.set(peer, { sinceMs: core.now(), answered: false });
    spread.ask(peer);
    return false;
  }

  /**
   * Up to where it has the log, for who is fit to vote. Members hear nobody whom they don't know: whoever
   * gets a vote and has not learned of another voter yet could never elect it, nor be led by it.
   */
  function fitFrom(peer: PeerId): Index {
    const held = rests(peer) ? index(0) : spread.heldBy(peer);
    return held < wishes.knownAt() ? index(0) : held;
  }

  function rests(peer: PeerId): boolean {
    const since = restedMs.get(peer);
    if (since === undefined) return false;
    if (core.now() - since < restMs) return true;
    restedMs.delete(peer);
    return false;
  }

  /** Writes wait while it is under way: so not with every look. */
  function transfer(): void {
    if (core.now() - transferredMs < transferMs) return;
    transferredMs = core.now();
    consensus.feed({ type: 'transfer' });
  }

  function tick(): void {
    settle();
    renew();
    activation.tick(leads() ? members : null);
    if (leads()) review();
    else for (const wish of wishes.current()) tellLeader(wish);
    core.arm('members/review', reviewMs, tick, 'routine');
  }

  function tellLeader(wish: Wish): void {
    if (view === null || view.leader === null || view.leader === core.self) return;
    hooks.send(view.leader, wish.kind !== 'admit' ? wish
      : { kind: 'admit', member: wish.member, asOf: wish.asOf });
  }

  /**
   * The log does not name this peer's first address, which others dial first: beats tell only who is up now.
   * Further ones come and go with Docker's bridges.
   */
  function renew(): void {
    const addresses = keptAddresses(core.ports.network.addresses()), [first] = addresses;
    if (own === null || first === undefined || own.addresses.includes(first)) return;
    wishFor({ kind: 'admit', member: { ...own, addresses }, renews: true, asOf: now() });
  }

  function wishFor(wish: Wish): void {
    wishes.add(wish);
    settle();
    if (leads()) review();
    else if (wishes.current().includes(wish)) tellLeader(wish);
  }

  /**
   * Wishes that the log has granted are over; the door tells its guests. A member that says where it is now
   * is none, and may have lost its log since: then it is a guest too, and has another wish.
   */
  function settle(): void {
    if (!committed) return;
    for (const wish of wishes.current()) {
      if (!isGranted(members, wish)) continue;
      wishes.drop(wish);
      if (wish.kind !== 'admit' || wish.renews || view === null) continue;
      openDoor({ type: 'admitted', peer: wish.member.id, clusterId: hooks.clusterId(), term: view.term,
        index: index(core.state.revision), members });
    }
  }

  function openDoor(event: DoorEvent): void {
    for (const effect of stepDoor(door, event, core.now(), core.ports.clock.wallMs(),
      core.random)) carryOut(effect);
  }

  function carryOut(effect: DoorEffect): void {
    switch (effect.type) {
      case 'send': return hooks.sendJoin(effect.to, effect.message);
      // The token may have been made through another peer a moment ago.
      case 'confirm': {
        const { from, message } = effect;
        return whenFresh(from, () => {
          const reason = workerTokenRefusal(core.state, message);
          if (reason === null) openDoor({ type: 'message', from, message, sure: true });
          else hooks.sendJoin(from, { type: 'refused', reason, retry: false });
        });
      }
      // By an older membership the guest may be a member that was taken out since.
      case 'admit': return whenFresh(effect.peer, () => admit(effect));
      default: return unreachable(effect);
    }
  }

  /** Once this peer knows all that was committed when the guest spoke. */
  function whenFresh(guest: PeerId, proceed: () => void): void {
    const later = (reason: string): void => hooks.sendJoin(guest, { type: 'refused', reason, retry: true });
    if (confirming >= limits.doorHandshakesMax) return later('too many peers are joining through this member');
    confirming += 1;
    hooks.fresh((fresh) => {
      confirming -= 1;
      if (fresh) proceed();
      else later('the cluster has no leader right now');
    });
  }

  function admit({ peer, name, addresses, witness }: Extract<DoorEffect, { type: 'admit' }>): void {
    const nonce = door.guests.get(peer)?.handshake.joinerNonce;
    if (nonce === undefined) return;
    const mismatch = levelMismatch(levelsInNonce(nonce), levelOf(core.state))
      ?? workerObstacle(core.state, peer, name, door.guests.get(peer)?.tokenId ?? '');
    if (mismatch !== null) return openDoor({ type: 'refuse', peer, retry: false, reason: mismatch });
    if (members.some((member) => member.name === name && member.id !== peer)) {
      return openDoor({
        type: 'refuse', peer, retry: false,
        reason: `the node name "${name}" is taken by another member; choose one with --name, `
          + `or remove that member first: shoal leave ${name}`,
      });
    }
    if (members.length >= limits.membersMax && !members.some(({ id }) => id === peer)) {
      const reason = `a cluster has at most ${limits.membersMax} members; join as a worker, with a token from \`shoal token create --worker\``;
      return openDoor({ type: 'refuse', peer, retry: false, reason });
    }
    // A member may always return, and `shoal role NAME member` has judged a worker already.
    const isNew = !members.some(({ id }) => id === peer) && workerNamed(core.state, name) === null;
    const tooSmall = isNew ? tooSmallToJoin(core.state, budgetInNonce(nonce)) : null;
    if (tooSmall !== null) {
      const reason = witness ? `${tooSmall}; a witness holds the whole state too`
        : `${tooSmall}; join as a worker, with a token from \`shoal token create --worker\``;
      return openDoor({ type: 'refuse', peer, retry: false, reason });
    }
    const member = { id: peer, name, addresses, voter: false, ...witness && { witness } };
    wishFor({ kind: 'admit', member, renews: false, asOf: now() });
  }

  core.arm('members/review', reviewMs, tick, 'routine');
  return {
    changed(next, isCommitted) {
      members = next;
      own = next.find(({ id }) => id === core.self) ?? null;
      committed = isCommitted;
      settle();
      review();
    },
    role(next) {
      view = next;
      review();
    },
    liveness: review,
    beat(first) {
      // While there are too few voters each beat may tell of one that is fit by now. Else there is no hurry.
      if (!leads()) return;
      if (first || members.filter(({ voter }) => voter).length < votersAmong(members)) review();
    },
    heard(peer) {
      const question = asked.get(peer);
      if (question === undefined || question.answered) return;
      question.answered = true;
      review();
    },
    joinMessage(from, message) {
      if (message.type !== 'ask') return openDoor({ type: 'message', from, message, sure: false });
      if (committed) for (const answer of answersTo(core, members, from, message)) hooks.sendJoin(from, answer);
    },
    message(from, message) {
      if (message.kind === 'level-ask' || message.kind === 'level-reply') {
        activation.message(from, message);
        if (activation.agreed(members) !== null) review();
        return;
      }
      // Whoever asked asks again, and then whoever leads by then: it is not passed on.
      if (view?.leader !== core.self) return;
      if (message.kind !== 'admit') return wishFor(message);
      const { member, asOf } = message;
      wishFor({ kind: 'admit', member: { ...member, voter: false }, renews: member.id === from, asOf });
    },
    remove: (peer) => wishFor({ kind: 'remove', peer, asOf: now() }),
    setRole: (peer, isWitness) => wishFor({ kind: 'role', peer, isWitness, asOf: now() }),
    committed: wishes.committed, replaced: wishes.replaced,
    list: () => members,
  };
}

function findToken(core: Core, id: string): JoinToken | null {
  const secret = get<Secret>(core.state, objectKey(resources.secrets, 'kube-system',
    `bootstrap-token-${id}`));
  return secret === null ? promotionToken(core.state, id) : tokenFromSecret(secret);
}
