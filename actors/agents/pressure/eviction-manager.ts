// Watches the node's memory, disk and process IDs, reports pressure, and evicts pods before the peer itself
// runs short. It needs no quorum. Pods' disk use is slow to measure, so it has a loop of its own.

import { pressureLimits } from '../../../cluster/limits/pressure.ts';
import { conditionOf } from '../../../cluster/objects/conditions.ts';
import type { Condition, Node } from '../../../cluster/objects/types.ts';
import type { Recorder } from '../../recorder.ts';
import { startRoot } from '../../root.ts';
import type { RootActor } from '../../root.ts';
import type { PeerServices } from '../../services.ts';
import type { PodContext, Verdict } from '../pod/context.ts';
import type { VolumeManager } from '../pod/volumes/volume-manager.ts';
import { pressureConditions, pressures, shortagesIn } from './conditions.ts';
import type { Pressure } from './conditions.ts';
import { evictionMachine } from './machine.ts';
import { hasStorageLimit, overStorageLimits, victimOf } from './victims.ts';
import type { Victim } from './victims.ts';
import { measureDisks, readPressure, useOf } from './measure.ts';
import { createImageCollector } from './image-collector.ts';
import { get } from '../../../cluster/state/query.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { resources } from '../../../cluster/objects/objects.ts';

export interface EvictionManager {
  /** `node`: the stored Node. Its conditions carry over a restart of the peer. */
  start(node: Node | null): void;
  active(): readonly Pressure[];
  /** For the Node's status. Empty where pressure isn't measured. */
  conditions(): readonly Condition[];
  stop(): void;
}

interface EvictablePod {
  context(): PodContext;
  holdsResources(): boolean;
  evict(verdict: Verdict, graceMs: number): void;
}

export interface EvictionParts {
  /** By UID. */
  readonly pods: ReadonlyMap<string, EvictablePod>;
  readonly volumes: Pick<VolumeManager, 'measure'>;
  readonly recorder: Recorder;
  readonly conditionsChanged: () => void;
}

type Done<Value> = (value: Value) => void;

export function createEvictionManager(services: PeerServices, parts: EvictionParts): EvictionManager {
  const port = services.host?.ports.pressure;
  const lastSeenMs = new Map<Pressure, number>();
  const loops: RootActor<typeof evictionMachine>[] = [];
  let active: readonly Pressure[] = [], diskIsShort = false, storageCheckedMs = -Infinity;

  const candidates = (): PodContext[] =>
    [...parts.pods.values()].filter((actor) => actor.holdsResources()).map((actor) => actor.context());

  const allPods = (): PodContext[] => [...parts.pods.values()].map((actor) => actor.context());
  const images = createImageCollector(services, allPods, (reason, message) => {
    const node = get(services.state(), objectKey(resources.nodes, '', services.self.name));
    if (node !== null) parts.recorder.event(node, 'Warning', reason, message);
  });

  function observe(seen: readonly Pressure[]): void {
    const nowMs = services.nowMs(), before = active;
    for (const pressure of seen) lastSeenMs.set(pressure, nowMs);
    active = pressures.filter((each) => nowMs - (lastSeenMs.get(each) ?? -Infinity) < pressureLimits.transitionMs);
    if (active.join() !== before.join()) parts.conditionsChanged();
  }

  function checkNode(done: Done<Victim[]>): void {
    readPressure(services, [], (reading) => {
      const shortages = shortagesIn(reading);
      observe(shortages.map(({ pressure }) => pressure));
      const diskWasShort = diskIsShort;
      diskIsShort = shortages.some(({ pressure }) => pressure === 'DiskPressure');
      if (diskIsShort && !diskWasShort) storageCheckedMs = -Infinity;
      if (!diskIsShort) images.observe(reading.signals['imagefs.available']);
      const shortage = shortages.find(({ pressure }) => pressure !== 'DiskPressure');
      if (shortage === undefined) return done([]);
      services.runtime({ call: 'usage' }, (result) => {
        // Without figures, the choice of a victim would be arbitrary.
        if (!result.ok || result.usage === undefined) return done([]);
        const bytes = Object.fromEntries(result.usage.containers.map(({ id, memoryBytes }) => [id, memoryBytes]));
        const victim = victimOf(shortage, candidates().map((facts) => useOf(facts, bytes, {})));
        done(victim === null ? [] : [victim]);
      });
    });
  }

  function checkStorage(done: Done<Victim[]>): void {
    if (services.nowMs() - storageCheckedMs < pressureLimits.storageIntervalMs) return done([]);
    if (!diskIsShort) return measurePods(false, done);
    storageCheckedMs = services.nowMs();
    images.removeAll(() => measurePods(true, done));
  }

  function measurePods(measuresAll: boolean, done: Done<Victim[]>): void {
    const pods = candidates().filter(({ pod }) => measuresAll || hasStorageLimit(pod));
    if (pods.length === 0) return done([]);
    storageCheckedMs = services.nowMs();
    measureDisks(services, parts, pods, (uses, reading) => {
      const over = overStorageLimits(uses);
      const shortage = shortagesIn(reading).find(({ pressure }) => pressure === 'DiskPressure');
      const victim = over.length === 0 && measuresAll && shortage !== undefined ? victimOf(shortage, uses) : null;
      done(victim === null ? over : [victim]);
    });
  }

  function evict({ pod, verdict }: Victim): void {
    const actor = parts.pods.get(pod.metadata.uid);
    if (actor?.holdsResources() !== true) return;
    parts.recorder.event(pod, 'Warning', verdict.reason, verdict.message);
    actor.evict(verdict, pressureLimits.evictionGraceMs);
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
    active: () => active,
    conditions: () => port === undefined ? [] : pressureConditions(active),
    stop: () => loops.forEach((loop) => loop.stop()),
  };
}
