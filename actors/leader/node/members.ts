// The leader's watch over all nodes: a machine for each, and the controllers that write what follows from
// them. What always holds: there is one machine per Node object, it ends with the object, and all end with
// the term.

import type { Beat, Liveness } from '../../../cluster/protocol/gossip.ts';
import { limits } from '../../../cluster/limits.ts';
import { failoverLimits } from '../../../cluster/limits/failover.ts';
import { checksIn, failedChecksOf } from '../../../cluster/objects/records/nodes/node-checks.ts';
import { deleteOp, keyOf, resources, updateOp } from '../../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import { objectKey, peerId, splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey, PeerId, Term } from '../../../cluster/ids.ts';
import { get, list, podsOnNode } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { timingsOf } from '../../../cluster/state/nodes/timings.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { createController, nothing } from '../controllers/controller.ts';
import type { Controller, ControllerDefinition } from '../controllers/controller.ts';
import { createRecorder } from '../../core/recorder.ts';
import { startRoot } from '../../core/root.ts';
import type { RootActor } from '../../core/root.ts';
import type { PeerServices } from '../../core/services.ts';
import { contain, supervise } from '../../core/supervisor.ts';
import type { Supervised } from '../../core/supervisor.ts';
import { podsInDoubt } from './failed-checks.ts';
import { logFailure } from './failure-log.ts';
import { isServedElsewhere, trustedForMs } from './last-replicas.ts';
import { lifecycleSteps, peerIdAnnotation, readyStatus } from './lifecycle.ts';
import { nodeMachine } from './machine.ts';
import type { NodePhase } from './machine.ts';
import { revealDueLosses, withoutReadiness } from './operator-delays.ts';
import { isRenewal } from './renewals.ts';
import { withWitnessLabel } from '../../../cluster/objects/records/nodes/witness.ts';
import { isWitness } from '../../../cluster/state/nodes/servers.ts';

export interface NodeActors {
  changes(changes: readonly Change[]): void;
  liveness(peer: PeerId): void;
  stop(): void;
}

type Machine = ReturnType<typeof nodeMachine>;
interface Watched {
  /** One that is rebuilt starts its waits again, as under a new leader. */
  readonly actor: Supervised<RootActor<Machine>>;
  peer: PeerId | null;
  /** What gossip last said of it. */
  word: string;
}

export function createNodeActors(services: PeerServices, term: Term): NodeActors {
  const watched = new Map<string, Watched>();
  const byPeer = new Map<PeerId, Set<string>>();
  const recorder = createRecorder(services, 'node-controller');
  const phaseOf = (name: string): NodePhase | null =>
    watched.get(name)?.actor.call((actor) => actor.snapshot().value as NodePhase) ?? null;
  // Machines start before the controller: what they find at once, it looks at in its first round.
  let lifecycle: Controller | null = null;
  const machine = nodeMachine((name) => lifecycle?.wake([objectKey(resources.nodes, '', name)]),
    () => timingsOf(services.state()).nodeGraceSeconds * 1000);
  const initial = list<Node>(services.state(), resources.nodes).map((node) => keyOf(resources.nodes, node));
  let startTimer: unknown = null;
  startSlice();
  lifecycle = createController(services, term, recorder, lifecycleController(services, phaseOf), 'nodes');

  /** Thousands of machines start over several events, so that a new leader keeps sending heartbeats. */
  function startSlice(): void {
    const keys = initial.splice(0, limits.nodeActorsPerEvent);
    for (const node of keys.flatMap((key) => get<Node>(services.state(), key) ?? [])) watch(node);
    lifecycle?.wake(keys);
    startTimer = initial.length === 0 ? null : services.clock.setTimeout(startSlice, 0);
  }

  function startActor(name: string): Watched['actor'] {
    const key = objectKey(resources.nodes, '', name), object = (): Node | null => get<Node>(services.state(), key);
    return supervise(services, { name: 'nodes', key, object }, {
      create({ clock }) {
        const node = object(), alreadyUnreachable = node !== null && readyStatus(node) === 'Unknown';
        return startRoot(machine, { id: `nodes/${name}`, clock, input: { name, alreadyUnreachable } });
      },
      restarted() {
        const one = watched.get(name);
        if (one !== undefined) see(Object.assign(one, { word: '' }));
        lifecycle?.wake([key]);
      },
    });
  }

  function watch(node: Node): void {
    const { name } = node.metadata;
    const known = watched.get(name);
    const one = known ?? { actor: startActor(name), peer: null, word: '' };
    watched.set(name, one);
    const peer = peerOf(node);
    if (known !== undefined && peer === known.peer) return;
    forgetPeer(name, one.peer);
    one.peer = peer;
    if (peer !== null) byPeer.set(peer, (byPeer.get(peer) ?? new Set()).add(name));
    see(one);
  }

  /** Of a thousand members' beats, hundreds a second, hardly one says what the last did not. */
  function see(one: Watched): void {
    const { peer } = one, known = peer === null ? null : services.liveness(peer);
    const status: Liveness | 'silent' = known?.status ?? 'silent';
    const word = `${status} ${known?.beat?.ready} ${known?.beat?.reason}`;
    if (word === one.word) return;
    one.word = word;
    one.actor.call((actor) => {
      const before = String(actor.snapshot().value);
      actor.send({ type: 'seen', status });
      const phase = String(actor.snapshot().value);
      if (phase === before) return;
      services.trace('node', 'phase', { node: actor.snapshot().context.name, status, phase });
    });
  }

  function notice(change: Change): void {
    const { key, object } = change;
    try {
      const one = watched.get(object.metadata.name);
      if (one?.peer === null && isRenewal(change)) one.actor.call((actor) => actor.send({ type: 'renewed' }));
      logFailure(services, change);
    } catch (error) {
      contain(services, { name: 'nodes', key, object: () => object }, error);
    }
  }

  function forgetPeer(name: string, peer: PeerId | null): void {
    if (peer === null) return;
    const names = byPeer.get(peer);
    names?.delete(name);
    if (names?.size === 0) byPeer.delete(peer);
  }

  function unwatch(name: string): void {
    const one = watched.get(name);
    if (one === undefined) return;
    one.actor.stop();
    forgetPeer(name, one.peer);
    watched.delete(name);
  }

  return {
    changes(changes) {
      for (const { type, key, object } of changes) {
        if (splitKey(key).resource !== resources.nodes) continue;
        if (type === 'DELETED') unwatch(object.metadata.name);
        else watch(object as Node);
      }
      changes.forEach(notice);
      lifecycle.changes(changes);
    },
    liveness(peer) {
      const names = [...byPeer.get(peer) ?? []].sort();
      for (const name of names) {
        const one = watched.get(name);
        if (one !== undefined) see(one);
      }
      // Whoever is no member any more has no Node.
      const hasNewRole = names.some((name) => isWitness(services.state(), name) !== (services.isWitness?.(peer) === true));
      if (services.liveness(peer).stranger !== true && !hasNewRole) return;
      lifecycle.wake(names.map((name) => objectKey(resources.nodes, '', name)));
    },
    stop() {
      if (startTimer !== null) services.clock.clearTimeout(startTimer);
      for (const { actor } of watched.values()) actor.stop();
      lifecycle.stop();
      recorder.stop();
    },
  };
}

function peerOf(node: Node): PeerId | null {
  const text = node.metadata.annotations?.[peerIdAnnotation];
  return text === undefined ? null : peerId(text);
}

interface Assessment {
  /** The node's pods that should get no more traffic. */
  readonly pods: readonly Pod[];
  /** Null if the node's last heartbeat doesn't count. */
  readonly beat: Beat | null;
  readonly validForMs: number;
}

function lifecycleController(
  services: PeerServices,
  phaseOf: (name: string) => NodePhase | null,
): ControllerDefinition {
  const electedMs = services.nowMs();
  const settledMs = electedMs + failoverLimits.electionSettleMs;

  function assess(state: State, node: Node, phase: NodePhase, beat: Beat | null, nowWallMs: number): Assessment {
    if (phase === 'ready' && beat !== null) {
      const isOldNews = services.nowMs() < settledMs && checksIn(beat.reason).join() === 'log';
      if (isOldNews) return { pods: [], beat: null, validForMs: settledMs - services.nowMs() };
      // A pod can be spared once its replacement elsewhere is ready.
      const validForMs = failedChecksOf(node).length === 0 ? Infinity : limits.evictionRetryMs;
      return { pods: podsInDoubt(state, node), beat, validForMs };
    }
    const pods = phase === 'unreachable' || phase === 'lost' ? podsOnNode(state, node.metadata.name) : [];
    const trustedMs = pods.length === 0 ? 0 : trustedForMs(node, nowWallMs);
    if (trustedMs === 0) return { pods, beat, validForMs: Infinity };
    return { pods: pods.filter((pod) => isServedElsewhere(state, pod)), beat, validForMs: trustedMs };
  }

  return {
    name: 'node-lifecycle',
    component: 'node-controller',
    keysOf: (_, { type, key }) =>
      splitKey(key).resource === resources.nodes && type !== 'DELETED' ? [key] : [],
    allKeys: (state: State) => list<Node>(state, resources.nodes).map((node) => keyOf(resources.nodes, node)),
    reconcile: (state, key, { nowWallMs }) => {
      const node = get<Node>(state, key as ObjectKey);
      const phase = node === null ? null : phaseOf(node.metadata.name);
      if (node === null || phase === null) return nothing;
      const peer = peerOf(node), known = peer === null ? null : services.liveness(peer);
      if (known?.stranger === true) return { steps: [{ ops: [deleteOp(resources.nodes, node)] }] };
      const labelled = peer === null ? node : withWitnessLabel(node, services.isWitness?.(peer) === true);
      if (labelled !== node) return { steps: [{ ops: [updateOp(resources.nodes, node, labelled)] }] };
      const revealed = revealDueLosses(state, node, nowWallMs, services.nowMs() - electedMs);
      if (revealed.steps.length > 0) return revealed;
      const { pods, beat, validForMs } = assess(state, node, phase, known?.beat ?? null, nowWallMs);
      const steps = lifecycleSteps(node, pods, phase, beat, nowWallMs, (pod) => withoutReadiness(state, pod, nowWallMs));
      const requeueAfterMs = Math.min(validForMs, revealed.requeueAfterMs ?? Infinity);
      return requeueAfterMs === Infinity ? { steps } : { steps, requeueAfterMs };
    },
  };
}
