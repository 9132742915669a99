// A cluster with one replicated volume. The leader's `reviewVolume`, the agents' `review` and the simulated engines are
// the product's own. The rest are stand-ins: the log is one record with late and lost messages, liveness is a timer,
// and the pod is a flag.

import { inheritedMemory } from '../../actors/agents/replicated/view.ts';
import type { Task } from '../../actors/agents/replicated/view.ts';
import type { NodeFacts, VolumeFacts } from '../../actors/leader/controllers/volume/replicated/facts.ts';
import { reviewVolume } from '../../actors/leader/controllers/volume/replicated/machine.ts';
import { reviewSalvage } from '../../actors/leader/controllers/volume/replicated/salvage.ts';
import { sameContent } from '../../cluster/canonical.ts';
import { newRecord } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Copy, VolumeRecord } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageReply } from '../../cluster/ports/replicated-storage.ts';
import type { Random } from '../../cluster/random.ts';
import { createHeap } from '../../sim/world/ports/heap.ts';
import type { SimTask } from '../../sim/world/ports/heap.ts';
import { createSimEngine } from '../../sim/world/ports/replicated/engine.ts';
import type { SimEngine } from '../../sim/world/ports/replicated/engine.ts';
import type { DiskWitness } from '../../sim/world/ports/replicated/file-system.ts';
import type { StorageFabric } from '../../sim/world/ports/replicated/network.ts';
import type { CopyFile } from '../../sim/world/ports/replicated/store.ts';
import { startAgent } from './agent.ts';
import type { Agent } from './agent.ts';

export const shapes = {
  three: { servers: 3, witnesses: 0, copies: 3, minCopies: 2 },
  witness: { servers: 2, witnesses: 1, copies: 2, minCopies: 1 },
  five: { servers: 5, witnesses: 0, copies: 3, minCopies: 2 },
} as const;

export type Shape = (typeof shapes)[keyof typeof shapes];

export interface Settings {
  readonly shape: Shape;
  readonly random: Random;
  readonly hashMs: number;
  /** The longest pause between the pod's writes. */
  readonly pauseMsMax: number;
  /** The share of the log's messages that take up to three seconds. */
  readonly latePercent: number;
}

export interface Observer {
  witness(): DiskWitness;
  overwrites(file: CopyFile, block: number, value: number, isSaved: boolean): void;
  deletes(file: CopyFile, copy: string): void;
  called(node: string, command: Task['command']): void;
  committed(record: VolumeRecord, before: VolumeRecord): void;
}

export interface Host {
  readonly name: string;
  readonly engine: SimEngine;
  /** The faults in force, by how many there are of each. `cuts` are by the other host's name. */
  readonly faults: { off: number; crashed: number; cordoned: number; readonly cuts: Record<string, number> };
  presence: NodeFacts['presence'];
  heardMs: number;
  /** The uid of the pod that runs here. */
  container: string | null;
  peer: Peer | null;
}

interface Peer {
  /** The record as this peer knows it, and the last one that is on its way. */
  record: VolumeRecord | null;
  sent: VolumeRecord | null;
  arrivalMs: number;
  agent: Agent | null;
}

export type Cluster = ReturnType<typeof createCluster>;

export const volume = 'v';
export const firstSizeBytes = 2 ** 30;
/** As in the product: a silent node is down, its pod is fenced, and then that is replaced. */
const silence = { downMs: 4_000, fencedMs: 7_000, replacedMs: 11_000, restartMs: 60_000 };
const lookMs = 250;

export function createCluster({ shape, random, hashMs, pauseMsMax, latePercent }: Settings, observer: Observer) {
  const clock = createHeap();
  const { nowMs } = clock;
  const later = (ms: number, work: () => void): SimTask => clock.at(nowMs() + ms, work);
  const delayMs = (): number => (random.chance(latePercent, 100) ? random.between(50, 3_000) : random.between(1, 15));
  const word = (): string => random.u32().toString(36);
  const hostOf = (name: string): Host => hosts[name.charCodeAt(0) - 'a'.charCodeAt(0)];
  const isLinked = (a: Host, b: Host): boolean =>
    a.faults.off + b.faults.off === 0 && !a.faults.cuts[b.name] && !b.faults.cuts[a.name];
  const follows = (host: Host): boolean =>
    host.peer !== null && cluster.leader !== null && isLinked(host, cluster.leader);
  const fabric: StorageFabric = {
    random,
    nowMs,
    later,
    damaged: new Map(),
    host: (name) => hostOf(name).engine,
    passes: (a, b) => isLinked(hostOf(a), hostOf(b)),
    overwrites: (_, file, block, value, isSaved = false) => observer.overwrites(file, block, value, isSaved),
  };
  const hosts = ['a', 'b', 'c', 'd', 'e'].slice(0, shape.servers + shape.witnesses).map(newHost);
  const servers = hosts.slice(0, shape.servers);
  const wanted = { sizeBytes: firstSizeBytes, wantedCopies: shape.copies, requiredCopies: shape.minCopies };
  const cluster = {
    clock,
    later,
    shape,
    hosts,
    servers,
    hostOf,
    isLinked,
    follows,
    commit,
    reconcile,
    applyFaults,
    fileOf: ({ node, id }: Copy): CopyFile | undefined => hostOf(node).engine.files.get(`${volume}/${id}`),
    record: newRecord(volume, wanted, { uid: 'uid', nowWallMs: 0 }),
    leader: null as Host | null,
    pod: null as { uid: string; node: string; isTerminating: boolean } | null,
    /** No pod is started while this is above zero. */
    scaledDown: 0,
    requestedBytes: firstSizeBytes,
    copyingPoints: 0,
    recoveries: 0,
  };
  let waits = new Map<string, number>();
  let requeue: SimTask | null = null;
  let isWriting = false;
  let electedMs = 0;

  function newHost(name: string): Host {
    const engine = createSimEngine({
      name,
      fabric,
      hostIP: () => name,
      runs: (uid) => hostOf(name).container === uid,
      pauseMs: () => (random.chance(1, 2) ? random.between(5, 100) : random.between(100, pauseMsMax)),
      hasUnsyncedFiles: () => false,
      witness: observer.witness,
      deletes: (_volume, copy, file) => observer.deletes(file, copy),
    });
    engine.hashMs = hashMs;
    const faults = { off: 0, crashed: 0, cordoned: 0, cuts: {} };
    return { name, engine, faults, presence: 'up', heardMs: 0, container: null, peer: null };
  }

  /** Starts or stops the host's peer, and cuts its power, as its faults say. */
  function applyFaults(host: Host): void {
    const { off, crashed } = host.faults;
    if (off + crashed === 0) host.peer ??= { record: null, sent: null, arrivalMs: 0, agent: null };
    else {
      host.peer?.agent?.stop();
      host.peer = null;
      if (cluster.leader === host) cluster.leader = null;
    }
    if (off === 0) return;
    host.engine.powerOff();
    host.container = null;
  }

  function commit(seen: VolumeRecord, next: VolumeRecord): void {
    if (cluster.record !== seen) return;
    cluster.record = next;
    observer.committed(next, seen);
    servers.forEach(feed);
    reconcile();
  }

  /** A peer hears of the records in order, but late. */
  function feed(host: Host): void {
    const { peer } = host;
    const { record } = cluster;
    if (peer === null || peer.sent === record || !follows(host)) return;
    peer.sent = record;
    peer.arrivalMs = Math.max(peer.arrivalMs, nowMs() + delayMs());
    clock.at(peer.arrivalMs, () => {
      if (host.peer !== peer) return;
      peer.record = record;
      if (peer.agent === null) peer.agent = newAgent(host, peer, record);
      else peer.agent.wake();
    });
  }

  function newAgent(host: Host, peer: Peer, first: VolumeRecord): Agent {
    const calls = new Map<string, (reply: StorageReply) => void>();
    let lastOp = 0;
    const port = host.engine.open(({ op, event }) => {
      if (host.peer !== peer) return;
      if (op === undefined) return peer.agent?.wake();
      const done = calls.get(op);
      calls.delete(op);
      done?.(event as StorageReply);
    });
    function run(command: Task['command'], done: (reply: StorageReply) => void): void {
      observer.called(host.name, command);
      if (command.call === 'vacate') {
        const isVacant = !command.pods.includes(host.container ?? '');
        if (!isVacant && command.kill) host.container = null;
        return void later(5, () => done(isVacant ? { ok: true } : { ok: false, message: 'a container runs' }));
      }
      lastOp += 1;
      calls.set(String(lastOp), done);
      port.call(String(lastOp), { ...command, volume });
    }
    function report(seen: VolumeRecord, next: VolumeRecord, done: () => void): void {
      later(delayMs(), () => {
        if (cluster.leader === null || !isLinked(host, cluster.leader)) return void later(5_000, done);
        commit(seen, next);
        feed(host);
        clock.at(peer.arrivalMs, done);
      });
    }
    const surroundings = { node: host.name, clock, record: () => peer.record ?? first, run, report };
    return startAgent(surroundings, inheritedMemory(first, host.name));
  }

  function nodeFacts({ name, presence, engine, faults }: Host): NodeFacts {
    const freeBytes = (): number => (engine.hasRoomToSave() ? 2 ** 40 : 0);
    const { flushUs } = engine;
    const isHandingOver = faults.cordoned > 0;
    return { name, presence, flushUs, freeBytes, isHandingOver, zone: '', engine: 'present', cutFrom: [] };
  }

  const factsWith = (timers: Pick<VolumeFacts, 'hasWaited' | 'reviewAfter'>): VolumeFacts => ({
    hasWaited: timers.hasWaited,
    reviewAfter: timers.reviewAfter,
    redundancy: shape,
    writeThrough: 'auto',
    isCopyingPoint: () => cluster.copyingPoints > 0,
    wallMs: nowMs(),
    requestedBytes: cluster.requestedBytes,
    growsMounted: true,
    isDeleted: false,
    users: cluster.pod === null ? [] : [cluster.pod],
    selectedNode: 'a',
    recoveries: cluster.recoveries,
    node: (name) => nodeFacts(hostOf(name)),
    candidates: () => servers.filter(isMember).map(nodeFacts),
    membership: (name) => (isMember(hostOf(name)) ? 'member' : 'none'),
    canMovePodsTo: () => true,
    isLeased: () => false,
    rebuildsOn: () => 0,
    isScrubbing: () => false,
    newKey: word,
    suffix: word,
  });

  function reconcile(): void {
    if (cluster.leader === null || isWriting) return;
    const { record } = cluster;
    const asked = new Map<string, number>();
    let afterMs = Infinity;
    const reviewAfter = (ms: number): void => void (afterMs = Math.min(afterMs, ms));
    function hasWaited(label: string, ms: number): boolean {
      const sinceMs = waits.get(label) ?? nowMs();
      asked.set(label, sinceMs);
      if (nowMs() < sinceMs + ms) reviewAfter(sinceMs + ms - nowMs());
      return nowMs() >= sinceMs + ms;
    }
    const facts = factsWith({ hasWaited, reviewAfter });
    const next = reviewSalvage(record, facts) ?? reviewVolume(record, facts);
    waits = asked;
    if (requeue !== null) clock.cancel(requeue);
    if (sameContent(next, record)) {
      if (afterMs < Infinity) requeue = later(afterMs, reconcile);
      return;
    }
    isWriting = true;
    later(delayMs(), () => {
      isWriting = false;
      if (cluster.leader !== null && cluster.record === record) commit(record, next);
      else reconcile();
    });
  }

  function hasQuorum(host: Host): boolean {
    const members = hosts.filter(isMember);
    const reached = members.filter((other) => other.peer !== null && isLinked(host, other));
    return reached.includes(host) && 2 * reached.length > members.length;
  }

  /** These three return whether they have changed something that the leader reads. */
  function elect(): boolean {
    if (cluster.leader !== null && hasQuorum(cluster.leader)) return false;
    const able = servers.filter(hasQuorum);
    cluster.leader = able.length > 0 && random.chance(1, 4) ? able[random.below(able.length)] : null;
    waits = new Map();
    electedMs = nowMs();
    return true;
  }

  const silentMs = (host: Host): number => nowMs() - Math.max(host.heardMs, electedMs);

  function watch(host: Host): boolean {
    const { presence } = host;
    const graceMs = presence === 'restarting' ? silence.restartMs : 0;
    if (follows(host)) host.heardMs = nowMs();
    if (nowMs() - host.heardMs > graceMs + silence.fencedMs) host.container = null;
    feed(host);
    if (!isMember(host) || random.chance(1, 2)) return false;
    if (follows(host)) host.presence = 'up';
    else if (silentMs(host) > graceMs + silence.downMs) host.presence = 'down';
    return host.presence !== presence;
  }

  function tendPod(): boolean {
    const { pod, record } = cluster;
    if (pod === null) {
      const able = servers.filter(({ name, presence }) => presence === 'up' && !record.cutOff?.includes(name));
      if (cluster.leader === null || cluster.scaledDown > 0 || able.length === 0) return false;
      cluster.pod = { uid: word(), node: able[random.below(able.length)].name, isTerminating: false };
      return true;
    }
    const home = hostOf(pod.node);
    if (record.attachment?.isAbandoned === true && record.attachment.pods.includes(pod.uid)) pod.isTerminating = true;
    const isLost = ['down', 'gone'].includes(home.presence) && silentMs(home) > silence.replacedMs;
    if (follows(home) ? pod.isTerminating : isLost) {
      home.container = null;
      cluster.pod = null;
      return true;
    }
    if (home.container === null && follows(home)) startContainer(home, pod.uid);
    return false;
  }

  function startContainer(home: Host, uid: string): void {
    const attachment = home.peer?.record?.attachment;
    if (!attachment?.pods.includes(uid) || attachment.report?.state !== 'mounted') return;
    const { front } = home.engine.statusOf(volume);
    if (front?.attachment !== attachment.id || front.path === null || front.failure !== null) return;
    home.container = uid;
    home.engine.given(front.path, uid);
  }

  function look(): void {
    later(lookMs, look);
    if ([elect(), ...servers.map(watch), tendPod()].includes(true)) reconcile();
  }

  hosts.forEach(applyFaults);
  later(0, look);
  return cluster;
}

export const isMember = ({ presence }: Host): boolean => presence !== 'gone';
