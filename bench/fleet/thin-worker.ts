// A worker that costs the members what a real one does, and this process very little. It has Shoal's own link to a
// member, and writes what a kubelet would: two statuses and three Events for each pod, and its reports on spare images.
// It answers for its pods' use of CPU and memory. It acknowledges updates without reading their objects, and looks at its member's state instead.

import { createCore } from '../../actors/core/core.ts';
import type { PeerConfig } from '../../actors/core/core.ts';
import { createRecorder } from '../../actors/core/recorder.ts';
import type { PeerServices, SubmitOutcome } from '../../actors/core/services.ts';
import { createLink } from '../../actors/worker/link.ts';
import type { Store } from '../../actors/worker/store.ts';
import { revision } from '../../cluster/ids.ts';
import type { PeerId } from '../../cluster/ids.ts';
import { isReady, withCondition } from '../../cluster/objects/conditions.ts';
import { deleteOp, keyOf, resources, updateOp } from '../../cluster/objects/objects.ts';
import { spareImages } from '../../cluster/objects/records/images/spare-images.ts';
import type { Pod } from '../../cluster/objects/types.ts';
import { rfc3339 } from '../../cluster/objects/values/time.ts';
import { alone } from '../../cluster/ports.ts';
import type { PeerEvent, Ports } from '../../cluster/ports.ts';
import type { LogMember } from '../../cluster/protocol/log.ts';
import { createRandom } from '../../cluster/random.ts';
import { thisRelease } from '../../cluster/release.ts';
import { sparesOnNode } from '../../cluster/state/images/spare-images.ts';
import { podsOnNode } from '../../cluster/state/query.ts';
import { createState } from '../../cluster/state/state.ts';
import type { State } from '../../cluster/state/state.ts';
import type { Op } from '../../cluster/state/types.ts';
import { decodeMessage, encodeCommand, encodeMessage, isRefusal } from '../../cluster/wire.ts';
import { decodeWorkerMessage } from '../../cluster/wire/workers.ts';
import { headIn } from '../../cluster/workers/lines.ts';
import { withoutManagers } from '../../cluster/workers/own-set.ts';
import { createClock } from '../../sim/world/ports/clock.ts';
import type { World } from '../../sim/world/world.ts';
import type { ThinNode } from './population.ts';
import { usageOf } from './usage.ts';

export interface ThinWorker {
  readonly node: ThinNode;
  isUp(): boolean;
  isServed(): boolean;
  powerOff(): void;
}

type PodStatus = NonNullable<Pod['status']>;

/** Starting a container, passing its first probe, stopping it and fetching a spare each take this long. */
const stepMs = 1_000;
const ignore = (): void => {};
const nothing = createState();

export function startThinWorker(
  world: World,
  members: readonly LogMember[],
  node: ThinNode,
  running: PodStatus,
): ThinWorker {
  let isUp = true;
  const clock = createClock(world.heap, deliver);
  const random = createRandom(node.number);
  const network = world.network.attach(node.peer, [], deliver);
  const ports = { clock, random, network, trace: { event: ignore }, disk: {}, once: alone } as unknown as Ports;
  const { core, timers, deferrals } = createCore(
    ports,
    { name: node.name, release: thisRelease } as PeerConfig,
    nothing,
    1,
  );
  const link = createLink(
    core,
    createThinStore(members, () => core.defer(review)),
    {
      readiness: () => ({ ready: true, reason: '' }),
      isDown: () => false,
      served: () => core.defer(review),
      updated: ignore,
      relayed: answerUsage,
      detached: ignore,
      cutOff: ignore,
      removed: ignore,
    },
  );
  const stateAt = (member: PeerId | null): State =>
    world.machines.find(({ id }) => id === member)?.life?.peer.state() ?? nothing;
  const state = (): State => stateAt(link.member());
  let uids = 0;
  const services = {
    // A worker holds no Events, so its recorder never finds one to update.
    state: () => nothing,
    submit: (ops: readonly Op[], _: null, done: (outcome: SubmitOutcome) => void) =>
      write(ops, (ok) =>
        done(ok ? ({ ok } as SubmitOutcome) : { ok, refusal: { reason: 'Unavailable', message: '' } }),
      ),
    self: { name: node.name },
    clock: core.actorClock,
    nowMs: clock.nowMs,
    wallMs: clock.wallMs,
    newUid: () => `${node.name}-${uids++}`,
    trace: ignore,
  };
  const recorder = createRecorder(services as unknown as PeerServices, 'kubelet', node.name);
  const underWay = new Set<string>();

  function deliver(event: PeerEvent): void {
    if (!isUp) return;
    if (event.type === 'timer') timers.fire(event.key);
    if (event.type === 'worker-message') link.frame(event.from, event.frame);
    if (event.type === 'dialled') link.dialled(event.address, event.peer, event.error);
    if (event.type === 'disconnected') link.disconnected(event.peer);
    if (event.type === 'join-message') link.doorMessage(event.from, decodeWorkerMessage(event.frame) as never);
    deferrals.drain();
  }

  function answerUsage(from: PeerId, frame: Uint8Array): void {
    const asked = decodeMessage(frame);
    if (isRefusal(asked) || asked.kind !== 'usage-ask') return;
    const usage = usageOf(podsOnNode(state(), node.name).filter(isReady), asked.pods, clock.wallMs());
    link.relay(from, encodeMessage({ kind: 'usage-reply', id: asked.id, usage }));
  }

  function write(ops: readonly Op[], done: (ok: boolean) => void): void {
    const command = encodeCommand({ id: { origin: node.peer, incarnation: 0, sequence: 0 }, ops });
    link.ask({ what: 'write', command }, false, (answer) => done(typeof answer === 'object' && answer.ok));
  }

  /** By key, a function for each write that is due. */
  function duties(): Map<string, () => Op> {
    const due = new Map<string, () => Op>();
    for (const pod of podsOnNode(state(), node.name)) {
      if (!isReady(pod) || pod.metadata.deletionTimestamp !== undefined)
        due.set(keyOf(resources.pods, pod), () => advance(pod));
    }
    for (const record of sparesOnNode(state(), node.name)) {
      if (record.holders.some((holder) => holder.node === node.name && holder.isReady)) continue;
      const holders = record.holders.map((holder) =>
        holder.node === node.name ? { ...holder, isReady: true } : holder,
      );
      due.set(keyOf(spareImages, record), () => updateOp(spareImages, record, { ...record, holders }));
    }
    return due;
  }

  function review(): void {
    for (const key of duties().keys()) {
      if (underWay.has(key)) continue;
      underWay.add(key);
      core.arm(key, stepMs, () => {
        const op = duties().get(key)?.();
        if (op === undefined) return void underWay.delete(key);
        write([op], () => {
          underWay.delete(key);
          review();
        });
      });
    }
  }

  function advance(pod: Pod): Op {
    if (pod.metadata.deletionTimestamp !== undefined) return deleteOp(resources.pods, pod);
    const hasStarted = pod.status?.phase === 'Running';
    for (const reason of hasStarted ? [] : ['Pulled', 'Created', 'Started'])
      recorder.event(pod, 'Normal', reason, `${reason} main`);
    const status = statusOf(pod, hasStarted, rfc3339(clock.wallMs()));
    return updateOp(resources.pods, pod, { ...(withoutManagers(pod) as Pod), status });
  }

  function statusOf({ spec, status }: Pod, ready: boolean, now: string): PodStatus {
    let conditions = status?.conditions ?? [];
    for (const { type } of running.conditions ?? []) {
      conditions = withCondition(
        conditions,
        { type, status: ready || !type.endsWith('Ready') ? 'True' : 'False' },
        now,
      );
    }
    const podIP = status?.podIP ?? node.nextPodIP();
    const image = spec.containers[0]?.image ?? '';
    const containerStatuses = (running.containerStatuses ?? []).map((container) => ({ ...container, image, ready }));
    const addresses = { hostIP: node.hostIP, hostIPs: [{ ip: node.hostIP }], podIP, podIPs: [{ ip: podIP }] };
    return { ...running, ...addresses, conditions, containerStatuses };
  }

  link.start();
  deferrals.drain();
  return {
    node,
    isUp: () => isUp,
    isServed: () => link.member() !== null,
    powerOff() {
      isUp = false;
      clock.stop();
    },
  };
}

function createThinStore(members: readonly LogMember[], ownChanged: () => void): Store {
  let cursor = { epoch: 0, revision: revision(0) };
  const store: Pick<Store, 'members' | 'cursor' | 'isLoaded' | 'apply'> = {
    members: () => members,
    cursor: () => cursor,
    isLoaded: () => cursor.revision > 0,
    apply(frames) {
      const pieces = frames.flatMap((frame) => frame.pieces);
      // Between the head's first and last piece are the lost addresses, which would take long to read.
      const heads = pieces.filter(({ section }) => section === 'head');
      const hasLosses = Buffer.from(heads[0]?.data ?? []).toString() === '{"losses":';
      const head = headIn(hasLosses ? [...heads.slice(0, 1), noLosses, ...heads.slice(-1)] : heads);
      if (head.epoch === cursor.epoch && head.revision < cursor.revision) return null;
      cursor = { epoch: head.epoch, revision: head.revision };
      if (pieces.some(({ section }) => section === 'own')) ownChanged();
      return { head, changed: [] };
    },
  };
  return store as Store;
}

const noLosses = { section: 'head', data: new TextEncoder().encode('[]') } as const;
