// Admits workers that prove a worker's token, and lets admitted ones attach.

import { decodeMessage, encodeMessage, isRefusal } from '../../../cluster/wire.ts';
import { objectKey } from '../../../cluster/ids.ts';
import type { PeerId } from '../../../cluster/ids.ts';
import { createDoor, stepDoor, tokenFromSecret } from '../../../cluster/join.ts';
import type { DoorEffect, DoorEvent } from '../../../cluster/join.ts';
import { workerLimits } from '../../../cluster/limits/workers.ts';
import { epochOf } from '../../../cluster/log/recover.ts';
import type { JoinMessage } from '../../../cluster/messages.ts';
import { owningPeer } from '../../../cluster/objects/network/node-network.ts';
import { createOp, newborn, resources } from '../../../cluster/objects/objects.ts';
import type { Node, Secret } from '../../../cluster/objects/types.ts';
import { workerRecords } from '../../../cluster/objects/records/nodes/workers.ts';
import type { DoorMessage } from '../../../cluster/protocol/workers.ts';
import { levelMismatch, levelsInNonce } from '../../../cluster/release.ts';
import { levelOf } from '../../../cluster/state/level.ts';
import { get } from '../../../cluster/state/query.ts';
import { workerNamed } from '../../../cluster/state/nodes/workers.ts';
import { encodeWorkerMessage } from '../../../cluster/wire/workers.ts';
import { workerTokenIn } from '../../../cluster/workers/tokens.ts';
import { uuid } from '../../core/core.ts';
import type { Core } from '../../core/core.ts';
import { knownMembers } from './cluster.ts';
import type { Cluster } from './cluster.ts';

export type Attach = Extract<DoorMessage, { type: 'attach' }>;

export interface AdmissionHooks {
  /** The name under which this peer is a worker, if it is one. */
  nameOf(peer: PeerId): string | undefined;
  /** Returns false if that session is over already. */
  attach(worker: PeerId, request: Attach): boolean;
  /** A worker was turned away, or had to wait long, because of this member's load. */
  busy(): void;
}

export function createWorkerAdmission(
  core: Core,
  cluster: Cluster,
  hooks: AdmissionHooks,
): (from: PeerId, message: DoorMessage) => void {
  const secretOf = (id: string): Secret | null =>
    get<Secret>(core.state, objectKey(resources.secrets, 'kube-system', `bootstrap-token-${id}`));
  const handshakes = createDoor({
    self: core.self,
    findToken(id) {
      const secret = secretOf(id);
      return secret && workerTokenIn(secret);
    },
  });
  const send = (to: PeerId, message: DoorMessage): void =>
    core.ports.network.sendJoin(to, encodeWorkerMessage(message));
  const answer = (to: PeerId, message: JoinMessage): void =>
    send(to, { type: 'handshake', frame: encodeMessage({ kind: 'join', message }) });
  /** One place each, so that a stranger can't crowd the workers out. */
  const waiting = new Set<PeerId>();

  /** Calls `proceed` once this peer knows all that was committed when the worker spoke. */
  function whenFresh(peer: PeerId, proceed: () => void, decline: (reason: string) => void): void {
    const sinceMs = core.now();
    if (waiting.size >= workerLimits.attachingMax) hooks.busy();
    if (waiting.has(peer) || waiting.size >= workerLimits.attachingMax)
      return decline('too many workers are connecting to this member');
    waiting.add(peer);
    cluster.fresh((fresh) => {
      waiting.delete(peer);
      if (core.now() - sinceMs > workerLimits.dialPatienceMs) hooks.busy();
      if (fresh && cluster.isCurrent()) proceed();
      else decline(fresh ? 'the member has not caught up' : 'the cluster has no leader right now');
    });
  }

  function step(event: DoorEvent): void {
    for (const effect of stepDoor(handshakes, event, core.now(), core.ports.clock.wallMs(), core.random)) {
      if (effect.type === 'send') answer(effect.to, effect.message);
      else if (effect.type === 'admit')
        whenFresh(
          effect.peer,
          () => admit(effect),
          (reason) => refuse(effect.peer, reason, true),
        );
      else
        whenFresh(
          effect.from,
          () => greet(effect.from, effect.message),
          (reason) => answer(effect.from, { type: 'refused', reason, retry: true }),
        );
    }
  }

  const refuse = (peer: PeerId, reason: string, retry: boolean): void => step({ type: 'refuse', peer, reason, retry });

  function greet(from: PeerId, message: JoinMessage): void {
    const secret = message.type === 'hello' ? secretOf(message.tokenId) : null;
    if (secret === null || workerTokenIn(secret) !== null || tokenFromSecret(secret) === null)
      return step({ type: 'message', from, message, sure: true });
    answer(from, {
      type: 'refused',
      retry: false,
      reason: 'that token admits members; `shoal token create --worker` makes one for workers',
    });
  }

  function admit({ peer, name }: Extract<DoorEffect, { type: 'admit' }>): void {
    const nonce = handshakes.guests.get(peer)?.handshake.joinerNonce;
    if (nonce === undefined) return;
    const obstacle = levelMismatch(levelsInNonce(nonce), levelOf(core.state)) ?? obstacleTo(peer, name);
    if (obstacle !== null) return refuse(peer, obstacle, false);
    if (workerNamed(core.state, name) !== null) return admitted(peer);
    const node = get<Node>(core.state, objectKey(resources.nodes, '', name));
    // The newcomer would inherit that Node's pods, and their Secrets.
    if (node !== null)
      return refuse(
        peer,
        `a Node named "${name}" exists; delete it, or choose another name with --name`,
        owningPeer(node) !== null,
      );
    const birth = { uid: uuid(core.random), nowWallMs: core.ports.clock.wallMs() };
    const record = newborn({ apiVersion: 'shoal.dev/v1', kind: 'Worker', metadata: { name }, peer }, birth);
    cluster.submit([createOp(workerRecords, record)], (outcome) =>
      outcome.ok ? admitted(peer) : refuse(peer, outcome.refusal.message, true),
    );
  }

  function obstacleTo(peer: PeerId, name: string): string | null {
    const holder = workerNamed(core.state, name)?.peer ?? cluster.members().find((member) => member.name === name)?.id,
      known = hooks.nameOf(peer);
    if (cluster.isMember(peer))
      return 'this peer is a member; remove it with `shoal leave` before it joins as a worker';
    if (known !== undefined && known !== name) return `this peer is already the worker ${known}`;
    if (holder !== undefined && holder !== peer) {
      return `the node name "${name}" is taken; choose one with --name, or remove that node first: shoal leave ${name}`;
    }
    const isFull = known === undefined && core.state.objects.count(workerRecords) >= workerLimits.workersMax;
    return isFull ? `a cluster has at most ${workerLimits.workersMax} workers` : null;
  }

  function admitted(peer: PeerId): void {
    if (handshakes.guests.delete(peer)) send(peer, { type: 'admitted', members: knownMembers(cluster.members()) });
  }

  function attach(from: PeerId, request: Attach): void {
    const { session, name, cursor, levels } = request,
      epoch = epochOf(core.state.term);
    const isAhead = cursor.epoch > epoch || (cursor.epoch === epoch && cursor.revision > core.state.revision);
    const reason = isAhead
      ? "the member's state is older than the worker's"
      : cluster.isMember(from)
        ? 'this peer is a member now'
        : levelMismatch(levels, levelOf(core.state));
    if (reason !== null) return send(from, { type: 'declined', session, reason });
    if (workerNamed(core.state, name)?.peer !== from) {
      const known = hooks.nameOf(from);
      return send(
        from,
        known === undefined
          ? { type: 'removed', session, epoch }
          : { type: 'declined', session, reason: `this worker joined as ${known}` },
      );
    }
    if (hooks.attach(from, request)) send(from, { type: 'attached', session });
  }

  return (from, message) => {
    if (message.type === 'attach') {
      if (waiting.has(from)) return;
      return whenFresh(
        from,
        () => attach(from, message),
        (reason) => send(from, { type: 'declined', session: message.session, reason }),
      );
    }
    const inner = message.type === 'handshake' ? decodeMessage(message.frame) : null;
    if (inner === null || isRefusal(inner) || inner.kind !== 'join')
      return core.trace('wire', 'refused', { from, why: 'not a join' });
    step({ type: 'message', from, message: inner.message, sure: false });
  };
}
