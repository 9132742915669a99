// Watches the node's memory, disk and process IDs, reports pressure, and evicts pods before the peer itself
// runs short. It needs no quorum. Pods' disk use is slow to measure, so it has a loop of its own.

import { pressureLimits } from '../../../cluster/limits/pressure.ts';
import { conditionOf } from '../../../cluster/objects/conditions.ts';
import type { Condition, Node } from '../../../cluster/objects/types.ts';
import type { PressureReading } from '../../../cluster/ports/pressure.ts';
import type { Recorder } from '../../core/recorder.ts';
import { startRoot } from '../../core/root.ts';
import type { RootActor } from '../../core/root.ts';
import type { PeerServices } from '../../core/services.ts';
import type { PodContext, Verdict } from '../pod/context.ts';
import type { VolumeManager } from '../pod/volumes/volume-manager.ts';
import { isClearOf, pressureConditions, pressures, shortagesIn } from './conditions.ts';
import type { Pressure, Shortage } from './conditions.ts';
import { removeDeadContainers } from './dead-containers.ts';
import type { StoppedPod } from './dead-containers.ts';
import { killedByKernel } from './kernel-kills.ts';
import { createMemoryTracker, runningIn } from './memory-tracker.ts';
import type { MemoryTracker } from './memory-tracker.ts';
import { evictionMachine } from './machine.ts';
import { hasStorageLimit, overStorageLimits, victimOf } from './victims.ts';
import type { Victim } from './victims.ts';
import { measureDisks, readPressure } from './measure.ts';
import { diskShares, runtimeShares } from './shares.ts';
import type { RuntimeShares } from './shares.ts';
import { createImageCollector } from './image-collector.ts';
import { swollenProxy } from './swollen-proxy.ts';
import { get } from '../../../cluster/state/query.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { resources } from '../../../cluster/objects/objects.ts';

export interface EvictionManager {
  /** `node`: the stored Node. Its conditions carry over a restart of the peer. */
  start(node: Node | null): void;
  active(): readonly Pressure[];
  /** For the Node's status. Empty where pressure isn't measured. */
  conditions(): readonly Condition[];
  readonly memory: Pick<MemoryTracker, 'figures' | 'observeEngine' | 'needsEngine'>;
  stop(): void;
}

interface EvictablePod extends StoppedPod {
  holdsResources(): boolean;
  evict(verdict: Verdict, graceMs: number): void;
}

export interface EvictionParts {
  /** By UID. */
  readonly pods: ReadonlyMap<string, EvictablePod>;
  readonly volumes: Pick<VolumeManager, 'measure'> & Partial<Pick<VolumeManager, 'footprint' | 'memoryBytes'>>;
  readonly recorder: Recorder;
  readonly conditionsChanged: () => void;
  readonly ingressReport?: { restarted(): void };
}

type Done<Value> = (value: Value) => void;

export function createEvictionManager(services: PeerServices, parts: EvictionParts): EvictionManager {
  const port = services.host?.ports.pressure;
  const lastSeenMs = new Map<Pressure, number>();
  const loops: RootActor<typeof evictionMachine>[] = [];
  let active: readonly Pressure[] = [],
    diskIsShort = false,
    imagesCanHelp = false,
    storageCheckedMs = -Infinity;
  const clearSinceMs = new Map<Pressure, number>();
  let figuresMissingMs = Infinity;
  let blamelessSinceMs = Infinity;
  let lastAvailableBytes = 0;
  /** Whether memory falls so fast that the node would thrash before a grace period ends. */
  let isMemoryRunningOut = false;
  /** The shortages that have been reported as beyond the help of an eviction. */
  const reported = new Set<Pressure>();

  const candidates = (): PodContext[] =>
    [...parts.pods.values()].filter((actor) => actor.holdsResources()).map((actor) => actor.context());

  const allPods = (): PodContext[] => [...parts.pods.values()].map((actor) => actor.context());
  const images = createImageCollector(services, allPods, warn);
  const memory = createMemoryTracker(services, allPods);

  function warn(reason: string, message: string): void {
    const node = get(services.state(), objectKey(resources.nodes, '', services.self.name));
    if (node !== null) parts.recorder.event(node, 'Warning', reason, message);
  }

  function reportNoVictim({ pressure, resource, disk }: Shortage, why: string): void {
    if (reported.has(pressure)) return;
    reported.add(pressure);
    const message = `The node is low on ${resource}${disk === undefined ? '' : ` (${disk})`}, but no pod is evicted: ${why}`;
    warn('EvictionSkipped', message);
    services.trace('eviction', 'skipped', { message });
  }

  function observe(seen: readonly Pressure[]): void {
    const nowMs = services.nowMs(),
      before = active;
    for (const pressure of seen) lastSeenMs.set(pressure, nowMs);
    for (const [pressure, sinceMs] of clearSinceMs) {
      if (nowMs - sinceMs >= pressureLimits.recoveryMs) lastSeenMs.delete(pressure);
    }
    active = pressures.filter((each) => nowMs - (lastSeenMs.get(each) ?? -Infinity) < pressureLimits.transitionMs);
    for (const each of reported) if (!active.includes(each)) reported.delete(each);
    if (active.join() !== before.join()) parts.conditionsChanged();
  }

  function checkNode(done: Done<Victim[]>): void {
    readPressure(services, [], (reading) => judgeNode(reading, done), memory.running());
  }

  function judgeNode(reading: PressureReading, done: Done<Victim[]>): void {
    memory.observe(reading);
    observeFall(reading);
    const shortages = shortagesIn(reading);
    const killed = reading.heldBytes === undefined ? [] : killedByKernel(candidates(), services.wallMs());
    const seen = shortages.map(({ pressure }) => pressure);
    // Report pressure after an OOM kill, so that the node's taint sends the replacement pods elsewhere.
    if (killed.length > 0) seen.push('MemoryPressure');
    for (const pressure of pressures) {
      if (seen.includes(pressure) || !isClearOf(pressure, reading)) clearSinceMs.delete(pressure);
      else if (!clearSinceMs.has(pressure)) clearSinceMs.set(pressure, services.nowMs());
    }
    observe(seen);
    const diskWasShort = diskIsShort;
    diskIsShort = shortages.some(({ pressure }) => pressure === 'DiskPressure');
    imagesCanHelp = shortages.some(({ disk }) => disk !== undefined && reading.disks?.[disk]?.holdsImages !== false);
    if (diskIsShort && !diskWasShort) storageCheckedMs = -Infinity;
    images.reviewSpares(reading);
    if (!imagesCanHelp) images.observe(reading.signals['imagefs.available']);
    const shortage = shortages.find(({ pressure }) => pressure !== 'DiskPressure');
    if (shortage?.resource !== 'memory') blamelessSinceMs = Infinity;
    if (shortage?.resource === 'memory' && restartProxy(shortage)) return done(killed);
    if (shortage !== undefined && killed.length === 0) return chooseByUsage(shortage, reading, done);
    figuresMissingMs = Infinity;
    done(killed);
  }

  /** Restarts Traefik if it has caused the shortage, and returns whether it did. */
  function restartProxy({ threshold, available }: Shortage): boolean {
    const proxy = swollenProxy(candidates(), threshold - available, memory, services.wallMs());
    if (proxy === null || port?.kill === undefined) return false;
    proxy.killedForMemory = runningIn(proxy).map(({ id }) => id);
    for (const id of proxy.killedForMemory) port.kill(id);
    parts.recorder.event(proxy.pod, 'Warning', 'IngressRestarted', "Its open requests had filled the node's memory.");
    parts.ingressReport?.restarted();
    return true;
  }

  function observeFall({ signals }: PressureReading): void {
    const availableBytes = signals['memory.available']?.available ?? 0;
    const fallBytes = lastAvailableBytes - availableBytes;
    isMemoryRunningOut = availableBytes < fallBytes * pressureLimits.graceReadingsMin;
    lastAvailableBytes = availableBytes;
  }

  function chooseByUsage(shortage: Shortage, { heldBytes }: PressureReading, done: Done<Victim[]>): void {
    const fileBytes = (uid: string): number => parts.volumes.memoryBytes?.(uid) ?? 0;
    if (shortage.resource === 'memory' && heldBytes !== undefined) {
      // Use the reading's container sizes if they are complete, because the container engine answers slowly while
      // memory is short.
      const sizes = Object.entries(heldBytes).map(([id, memoryBytes]) => ({ id, memoryBytes }));
      const shares = runtimeShares(shortage, candidates(), sizes, fileBytes, memory);
      if (!shares.isIncomplete) return done(choose(shortage, shares));
      // A leak would fill the node while it waits for the missing sizes.
      const isLeak = victimOf(shortage, shares.measured)?.verdict.memoryCause === 'KeepsGrowing';
      if (isLeak) return done(choose(shortage, { ...shares, isIncomplete: false }));
    }
    services.runtime({ call: 'usage', ...(shortage.resource === 'pids' && { detailed: true }) }, (result) => {
      if (!result.ok || result.usage === undefined) return done([]);
      memory.observeEngine(result.usage);
      done(choose(shortage, runtimeShares(shortage, candidates(), result.usage.containers, fileBytes, memory)));
    });
  }

  // Chooses the pod to evict. If the usage of some pods is unknown, it chooses none for up to `figuresWaitMs`, because
  // the choice would be arbitrary.
  function choose(shortage: Shortage, { measured, isIncomplete }: RuntimeShares): Victim[] {
    figuresMissingMs = isIncomplete ? Math.min(figuresMissingMs, services.nowMs()) : Infinity;
    if (isIncomplete && services.nowMs() - figuresMissingMs < pressureLimits.figuresWaitMs) return [];
    // If the usage of some pods is unknown, consider only pods with a measured usage above zero. A pod whose containers
    // are all waiting counts as measured, but can't have caused the shortage.
    const running = measured.filter(({ containers }) => Object.values(containers).some((amount) => amount > 0));
    const victim = victimOf(shortage, isIncomplete ? running : measured);
    if (victim === null && isIncomplete)
      reportNoVictim(shortage, "the container runtime doesn't report what pods use; see `shoal doctor`");
    return victim === null || isTooEarly(shortage, victim) ? [] : [{ ...victim, isUrgent: true }];
  }

  /**
   * Whether to wait one more reading before evicting a pod whose memory is steady. The pod that caused the shortage may
   * have just been killed, or may not be listed as running yet.
   */
  function isTooEarly({ resource }: Shortage, { verdict }: Victim): boolean {
    if (resource !== 'memory' || verdict.memoryCause !== undefined || memory.figures() === undefined) return false;
    blamelessSinceMs = Math.min(blamelessSinceMs, services.nowMs());
    return services.nowMs() - blamelessSinceMs < pressureLimits.intervalMs;
  }

  function checkStorage(done: Done<Victim[]>): void {
    if (services.nowMs() - storageCheckedMs < pressureLimits.storageIntervalMs) return done([]);
    if (!diskIsShort) return measurePods(false, done);
    storageCheckedMs = services.nowMs();
    removeDeadContainers(
      services,
      [...parts.pods.values()].filter((actor) => !actor.holdsResources()),
      warn,
      () => {
        if (imagesCanHelp) images.removeAll(() => measurePods(true, done));
        else measurePods(true, done);
      },
    );
  }

  function measurePods(measuresAll: boolean, done: Done<Victim[]>): void {
    const pods = candidates().filter(({ pod }) => measuresAll || hasStorageLimit(pod));
    if (pods.length === 0) return done([]);
    storageCheckedMs = services.nowMs();
    measureDisks(
      services,
      parts,
      pods,
      (uses, reading) => {
        const over = overStorageLimits(uses);
        if (over.length > 0 || !measuresAll) return done(over);
        const shortages = shortagesIn(reading).filter(({ pressure }) => pressure === 'DiskPressure');
        const [victim] = shortages.flatMap(
          (shortage) => victimOf(shortage, diskShares(shortage, pods, uses, reading)) ?? [],
        );
        if (victim === undefined && shortages[0] !== undefined) {
          reportNoVictim(
            shortages[0],
            "that would free too little. Claims, host paths or the host's own files take the space; see `shoal status`",
          );
        }
        done(victim === undefined ? [] : [victim]);
      },
      measuresAll,
    );
  }

  function evict({ pod, verdict, isUrgent }: Victim): void {
    const actor = parts.pods.get(pod.metadata.uid);
    if (actor?.holdsResources() !== true) return;
    // Kill first. Once the node thrashes, the peer itself stalls, and with it the timer below and the pods' leases.
    if (isUrgent === true && isMemoryRunningOut && verdict.memoryCause !== undefined) killContainers(actor);
    parts.recorder.event(pod, 'Warning', verdict.reason, verdict.message);
    actor.evict(verdict, pressureLimits.evictionGraceMs);
    if (isUrgent === true && port?.kill !== undefined)
      services.clock.setTimeout(() => killContainers(actor), pressureLimits.evictionGraceMs);
  }

  function killContainers(actor: EvictablePod): void {
    for (const { id } of runningIn(actor.context())) port?.kill?.(id);
  }

  function isCleanedUp({ pod }: Victim): boolean {
    const facts = parts.pods.get(pod.metadata.uid)?.context();
    return facts === undefined || (facts.sandboxes.length === 0 && facts.volumes === 'unmounted');
  }

  function startLoop(id: string, check: (done: Done<Victim[]>) => void): void {
    const measure = (): void => check((victims) => loop.send({ type: 'measured', victims }));
    const loop = startRoot(evictionMachine, { id, clock: services.clock, input: { measure, evict, isCleanedUp } });
    loops.push(loop);
    loop.send({ type: 'start' });
  }

  return {
    start(node) {
      if (port === undefined || loops.length > 0) return;
      observe(pressures.filter((type) => conditionOf(node?.status?.conditions, type)?.status === 'True'));
      startLoop('eviction/node', checkNode);
      startLoop('eviction/storage', checkStorage);
    },
    memory,
    active: () => active,
    conditions: () => (port === undefined ? [] : pressureConditions(active)),
    stop: () => loops.forEach((loop) => loop.stop()),
  };
}
