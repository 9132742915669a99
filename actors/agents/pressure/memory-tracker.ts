// Follows the memory of this node's pods, without page cache: their sizes, peaks and growth. It keeps nothing on disk,
// so a restarted peer begins again with the present sizes.

import { limits } from '../../../cluster/limits.ts';
import { pressureLimits } from '../../../cluster/limits/pressure.ts';
import { isOverloadedProxy } from '../../../cluster/objects/network/ingress-load.ts';
import { memoryBytes } from '../../../cluster/objects/quantity.ts';
import type { PressureReading, RunningContainer } from '../../../cluster/ports/pressure.ts';
import type { ContainerFact } from '../../../cluster/ports.ts';
import type { NodeMemory, PodMemory, RuntimeUsage } from '../../../cluster/usage.ts';
import { sum } from '../../../cluster/sum.ts';
import type { PeerServices } from '../../core/services.ts';
import { ownNode } from '../own-node.ts';
import { containersOf, identityOf } from '../pod/context.ts';
import type { PodContext } from '../pod/context.ts';
import { oomScoreAdj } from '../pod/oom-score.ts';
import { grownWithin, keepsGrowing, recordSize, settledBytes } from './growth.ts';
import type { SizeHistory } from './growth.ts';

export interface MemoryTracker {
  /** The running containers to pass to `PressurePort.measure`, with the values from which it sets their OOM scores. */
  running(): RunningContainer[];
  observe(reading: PressureReading): void;
  /**
   * Records the memory usage that the container engine reports, for containers whose cgroups can't be read directly.
   */
  observeEngine(usage: RuntimeUsage): void;
  /** Whether the container engine must be asked for memory usage, because two readings in a row missed a container. */
  needsEngine(): boolean;
  bytesOf(container: string): number | undefined;
  growthOf(pod: PodContext): Growth;
  /** The bytes by which the pod has grown in the last `spanMs`. */
  grownWithin(pod: PodContext, spanMs: number): number;
  /** The memory usage of the node and its pods. Undefined if the pressure port doesn't measure containers. */
  figures(): NodeMemory | undefined;
}

export interface Growth {
  /** The pod's recent memory growth. For a pod that has just started, this is all of its memory. */
  readonly bytes: number;
  readonly isGrowing: boolean;
}

interface Tracked extends SizeHistory {
  bytes: number;
  isFromCgroup: boolean;
}

interface Peaks {
  readonly sinceMs: number;
  startupBytes: number;
  /** The peak of each hour, keyed by hours since `sinceMs`. */
  readonly hourly: Map<number, number>;
}

const hourMs = 3_600_000;
/** Usage outside pods is the median of this many readings, because a starting or stopping container briefly inflates it. */
const outsideReadings = 9;

export function createMemoryTracker(services: PeerServices, pods: () => readonly PodContext[]): MemoryTracker {
  const containers = new Map<string, Tracked>();
  /** Keyed by pod UID, so that peaks survive container restarts. */
  const peaks = new Map<string, Peaks>();
  let node: Pick<NodeMemory, 'totalBytes' | 'thresholdBytes'> | undefined;
  /** The containers that the last reading missed. `needsEngine` is set if one was missed twice in a row. */
  let missed = new Set<string>();
  let needsEngine = false;
  let outside: number[] = [];

  const trackedIn = (pod: PodContext): Tracked[] => runningIn(pod).flatMap(({ id }) => containers.get(id) ?? []);
  const sizeOf = (pod: PodContext): number => sum(trackedIn(pod).map(({ bytes }) => bytes));

  function track({ id, startedAtMs }: ContainerFact, bytes: number, isFromCgroup: boolean): void {
    const nowMs = services.nowMs();
    const tracked = containers.get(id) ?? {
      startedAtMs: nowMs - Math.max(0, services.wallMs() - startedAtMs),
      watchedSinceMs: nowMs,
      samples: [],
      bytes,
      isFromCgroup,
    };
    if (tracked.isFromCgroup && !isFromCgroup) return;
    tracked.bytes = bytes;
    tracked.isFromCgroup = isFromCgroup;
    recordSize(tracked, nowMs, bytes);
    containers.set(id, tracked);
  }

  function recordPeak(uid: string, bytes: number): void {
    const own: Peaks = peaks.get(uid) ?? { sinceMs: services.nowMs(), startupBytes: 0, hourly: new Map() };
    const ageMs = services.nowMs() - own.sinceMs;
    const hour = Math.floor(ageMs / hourMs);
    if (ageMs < pressureLimits.startupMs) own.startupBytes = Math.max(own.startupBytes, bytes);
    own.hourly.set(hour, Math.max(own.hourly.get(hour) ?? 0, bytes));
    for (const past of own.hourly.keys()) {
      if ((hour - past) * hourMs > pressureLimits.memoryHistoryMs) own.hourly.delete(past);
    }
    peaks.set(uid, own);
  }

  function observe({ signals, heldBytes }: PressureReading): void {
    const supply = signals['memory.available'];
    if (heldBytes === undefined || supply?.capacity === undefined) return;
    const all = pods();
    const facts = all.flatMap(runningIn);
    keepOnly(containers, new Set(facts.map(({ id }) => id)));
    keepOnly(peaks, new Set(all.map(({ pod }) => pod.metadata.uid)));
    for (const fact of facts) {
      const bytes = heldBytes[fact.id];
      if (bytes !== undefined) track(fact, bytes, true);
    }
    // Ask the engine only after a second miss, because one miss is normal for a container that has just started.
    const unread = facts.filter(({ id }) => heldBytes[id] === undefined).map(({ id }) => id);
    needsEngine = unread.some((id) => missed.has(id));
    missed = new Set(unread);
    let outsideBytes = supply.capacity - supply.available;
    const own = ownNode(services);
    for (const each of all) {
      const bytes = sizeOf(each);
      if (isOverloadedProxy(each.pod, own)) peaks.delete(each.pod.metadata.uid);
      if (bytes > 0) recordPeak(each.pod.metadata.uid, bytes);
      outsideBytes -= bytes;
    }
    node = { totalBytes: supply.capacity, thresholdBytes: Math.ceil(supply.threshold) };
    outside = [...outside, Math.max(0, outsideBytes)].slice(-outsideReadings);
  }

  function observeEngine(usage: RuntimeUsage): void {
    if (node === undefined) return;
    const sizes = new Map(usage.containers.map((each) => [each.id, each.heldBytes ?? each.memoryBytes]));
    for (const fact of pods().flatMap(runningIn)) {
      const bytes = sizes.get(fact.id);
      if (bytes) track(fact, bytes, false);
    }
  }

  function rankOf({ pod }: PodContext, { id, name }: ContainerFact): RunningContainer {
    const tracked = containers.get(id);
    const container = tracked && containersOf(pod).find((each) => each.name === name);
    if (tracked === undefined || container === undefined) return { id };
    const creditBytes = settledBytes(tracked, services.nowMs()) - memoryBytes(container.resources?.requests);
    const score = oomScoreAdj(pod, container, services.self.capacity.memoryBytes);
    return { id, rank: { oomScoreAdj: score, creditBytes: Math.max(0, creditBytes) } };
  }

  function growthOf(pod: PodContext): Growth {
    const nowMs = services.nowMs();
    const own = trackedIn(pod);
    const bytes = sum(own.map((each) => each.bytes - settledBytes(each, nowMs)));
    if (bytes < pressureLimits.growthBytesMin) return { bytes: 0, isGrowing: false };
    return { bytes, isGrowing: own.some((each) => keepsGrowing(each, nowMs)) };
  }

  function figuresOf(facts: PodContext): PodMemory[] {
    const own = peaks.get(facts.pod.metadata.uid);
    if (own === undefined) return [];
    const bytes = sizeOf(facts);
    const peakBytes = Math.max(bytes, own.startupBytes, ...own.hourly.values());
    return [{ ...identityOf(facts.pod), bytes, peakBytes, isGrowing: growthOf(facts).isGrowing }];
  }

  return {
    running: () => pods().flatMap((pod) => runningIn(pod).map((fact) => rankOf(pod, fact))),
    observe,
    observeEngine,
    needsEngine: () => needsEngine,
    bytesOf: (id) => containers.get(id)?.bytes,
    growthOf,
    grownWithin: (pod, spanMs) => sum(trackedIn(pod).map((each) => grownWithin(each, services.nowMs(), spanMs))),
    figures() {
      if (node === undefined) return undefined;
      const outsideBytes = outside.toSorted((a, b) => a - b)[Math.floor((outside.length - 1) / 2)] ?? 0;
      const largestFirst = pods()
        .flatMap(figuresOf)
        .sort((a, b) => b.bytes - a.bytes || (a.uid < b.uid ? -1 : 1));
      return { ...node, outsideBytes, pods: largestFirst.slice(0, limits.usagePodsMax) };
    },
  };
}

export const runningIn = ({ containers }: PodContext): ContainerFact[] =>
  containers.filter(({ fact, gone }) => !gone && fact.state === 'running').map(({ fact }) => fact);

function keepOnly(map: Map<string, unknown>, keys: ReadonlySet<string>): void {
  for (const key of map.keys()) if (!keys.has(key)) map.delete(key);
}
