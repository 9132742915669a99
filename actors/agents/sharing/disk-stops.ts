// Stops the pods that fill a disk, and lets them restart after a pause.
//
// A pod gets its stop signal and its grace period, so that a database can delete its temporary files. It is suspended
// while the signal is on its way, and killed early only if it then goes on to use up the room.

import { sharingLimits } from '../../../cluster/limits/sharing.ts';
import type { ReachedLimit } from '../../../cluster/objects/records/nodes/reached-limits.ts';
import { durationText, mebibytes } from '../../../cluster/objects/values/amounts.ts';
import type { DiskSpace, SpaceUnit } from '../../../cluster/ports/disk-space.ts';
import type { HostServices, PeerServices } from '../../core/services.ts';
import type { PodContext, Trouble } from '../pod/context.ts';
import { graceMs } from '../pod/facts.ts';
import { isCritical } from '../pressure/conditions.ts';
import { runningIn } from '../pressure/memory-tracker.ts';
import type { Culprit } from './disk-growth.ts';
import { createPauses, unitOf } from './disk-pauses.ts';
import { isFull } from './disk-reserve.ts';
import type { SharingParts } from './parts.ts';
import { isHeld } from './reports.ts';
import type { LimitReports } from './reports.ts';

export interface WriterStops {
  stop(pods: readonly PodContext[], culprit: Culprit, unit: SpaceUnit): void;
  /** Takes the steps that are due, and returns the units for which a pod has been allowed to restart. */
  advance(space: DiskSpace): ReadonlySet<SpaceUnit>;
  holdOf(uid: string): Trouble | undefined;
  /** Whether a pod that was stopped for this unit is still ending, or waits for its restart. */
  stageOf(unit: SpaceUnit): 'ending' | 'waiting' | null;
  isStopped(uid: string): boolean;
  /** Whether the pod has been stopped lately, even if it runs again. */
  wasStopped(uid: string): boolean;
}

/** A pod that has been asked to stop, and still runs. */
interface Ending {
  readonly unit: SpaceUnit;
  readonly containers: readonly string[];
  readonly suspendedUntilMs: number;
  /** Once it has resumed, it is killed if less than this is free. */
  killLine: number;
}

export function createWriterStops(
  services: PeerServices,
  host: HostServices,
  parts: SharingParts,
  reports: LimitReports,
): WriterStops {
  const { pressure } = host.ports;
  const endings = new Map<string, Ending>();
  const pauses = createPauses(reports.all);
  let neighbourSeenAtMs = services.nowMs();
  const holds = (): ReachedLimit[] => reports.all().filter(isHeld);

  function stop(pods: readonly PodContext[], { growth, isEphemeral }: Culprit, unit: SpaceUnit): void {
    neighbourSeenAtMs = services.nowMs();
    const earlier = reports.all().filter(({ resource }) => resource === unit);
    for (const facts of pods) {
      const { pod } = facts;
      const { namespace = '', name, uid } = pod.metadata;
      const own = earlier.filter((limit) => limit.namespace === namespace);
      const amount = Math.max(growth, own.find((limit) => limit.uid === uid)?.amount ?? 0);
      const report = { resource: unit, namespace, pod: name, uid, amount };
      services.trace('eviction', 'writer-stopped', { pod: `${namespace}/${name}`, unit, growth });
      suspend(facts, unit);
      // A pod that never restarts must not count as succeeded if its program exits with 0 at the signal.
      if (isEphemeral || pod.spec.restartPolicy === 'Never') {
        reports.add(report);
        evict(facts, growth, unit);
      } else {
        reports.add({ ...report, pauseMs: pauses.next(report, unit, own), isHeld: true });
        parts.recorder.event(pod, 'Warning', 'FillingDisk', holdOf(uid)?.message ?? '');
        parts.pods.get(uid)?.hold(holdOf(uid));
      }
    }
  }

  function suspend(facts: PodContext, unit: SpaceUnit): void {
    const containers = runningIn(facts).map(({ id }) => id);
    const forMs = Math.min(sharingLimits.suspendMs, graceMs(facts.pod) / 2);
    for (const id of containers) pressure?.suspend?.(id, forMs);
    const suspendedUntilMs = services.nowMs() + forMs;
    endings.set(facts.pod.metadata.uid, { unit, containers, suspendedUntilMs, killLine: 0 });
  }

  function evict({ pod }: PodContext, growth: number, unit: SpaceUnit): void {
    const taken = unit === 'inodes' ? `${growth} inodes` : mebibytes(growth);
    const message = `The node was low on resource: ephemeral-storage. The pod had just taken ${taken}.`;
    const actor = parts.pods.get(pod.metadata.uid);
    parts.recorder.event(pod, 'Warning', 'Evicted', message);
    // The hold sends the signal without a preStop sleep.
    actor?.hold({ reason: waitingForDiskSpace, message });
    actor?.evict({ reason: 'Evicted', message, disruption: true, isCulprit: true }, graceMs(pod));
  }

  function advanceEnding(uid: string, ending: Ending, space: DiskSpace): void {
    const { unit, containers } = ending;
    const facts = parts.pods.get(uid)?.context();
    const free = space.free[unit];
    // On a full disk it can take no more, but the neighbours get the last of the reserve only once it has ended.
    const isOverdue =
      isFull(unit, space) && services.nowMs() >= ending.suspendedUntilMs + sharingLimits.reserveReleaseMs;
    if (facts === undefined || runningIn(facts).length === 0) {
      finishEnding(uid, space);
    } else if (services.nowMs() < ending.suspendedUntilMs) {
      const { endingShare, runawayEndingShare } = sharingLimits;
      const isRunaway = pauses.isRunaway(facts.pod.metadata.namespace ?? '', unit);
      ending.killLine = free * (1 - (isRunaway ? runawayEndingShare : endingShare));
    } else if (free < ending.killLine || isOverdue) {
      for (const id of containers) pressure?.kill?.(id);
      // The engine is slow to report an exit on a full disk.
      finishEnding(uid, space);
    }
  }

  function finishEnding(uid: string, space: DiskSpace): void {
    endings.delete(uid);
    const hold = holds().find((each) => each.uid === uid);
    if (hold === undefined) return;
    const pauseMs = pauses.final(hold, space);
    if (pauseMs === hold.pauseMs) return;
    reports.add({ ...hold, pauseMs });
    parts.pods.get(uid)?.hold(holdOf(uid));
  }

  /** A pause protects nobody once the other namespaces have left. The wait outlasts their restarts and updates. */
  function isDeserted({ namespace }: ReachedLimit): boolean {
    const hasNeighbour = parts.pods
      .values()
      .filter((actor) => actor.holdsResources())
      .map((actor) => actor.context().pod)
      .some((pod) => pod.metadata.namespace !== namespace && !isCritical(pod));
    if (hasNeighbour) neighbourSeenAtMs = services.nowMs();
    return services.nowMs() - neighbourSeenAtMs >= sharingLimits.holdMsMax;
  }

  function advance(space: DiskSpace): ReadonlySet<SpaceUnit> {
    for (const [uid, ending] of endings) advanceEnding(uid, ending, space);
    const restarted = new Set<SpaceUnit>();
    for (const hold of holds()) {
      const isOver = isDeserted(hold) || pauses.isOver(hold, space, services.wallMs());
      const isDue = isOver && !endings.has(hold.uid);
      if (!isDue && parts.mayRun(hold.uid)) continue;
      reports.add({ ...hold, isHeld: undefined });
      parts.pods.get(hold.uid)?.hold(undefined);
      if (isDue) restarted.add(unitOf(hold));
    }
    pauses.observe(space);
    return restarted;
  }

  function holdOf(uid: string): Trouble | undefined {
    const hold = holds().find((each) => each.uid === uid);
    if (hold === undefined) return undefined;
    const message =
      'The pod was filling a disk that other namespaces write to. ' +
      `It restarts after ${durationText(hold.pauseMs ?? 0)}, or once room is made.`;
    return { reason: waitingForDiskSpace, message };
  }

  return {
    stop,
    advance,
    holdOf,
    stageOf(unit) {
      if (endings.values().some((ending) => ending.unit === unit)) return 'ending';
      return holds().some(({ resource }) => resource === unit) ? 'waiting' : null;
    },
    isStopped: (uid) => endings.has(uid) || holdOf(uid) !== undefined,
    wasStopped: (uid) => reports.all().some((limit) => limit.uid === uid && limit.pauseMs !== undefined),
  };
}

const waitingForDiskSpace = 'WaitingForDiskSpace';
