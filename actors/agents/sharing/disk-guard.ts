// Keeps one namespace from filling a disk that another writes to. It stops the pod whose growth is filling the disk,
// and lets it restart when there is room. A pod that fills its own writable layer or emptyDir is evicted instead, as
// under disk pressure. None of this needs a quorum.

import { sharingLimits } from '../../../cluster/limits/sharing.ts';
import type { ReachedLimit } from '../../../cluster/objects/records/nodes/reached-limits.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import type { DiskSpace, DiskSpacePort, SpaceUnit } from '../../../cluster/ports/disk-space.ts';
import type { HostServices, PeerServices } from '../../core/services.ts';
import type { Hold, PodContext } from '../pod/context.ts';
import { isCritical } from '../pressure/conditions.ts';
import { runningIn } from '../pressure/memory-tracker.ts';
import { culpritOf, resumeLine, stopLine, withSample } from './disk-growth.ts';
import type { Culprit, Sample, Series } from './disk-growth.ts';
import { wantedReserve } from './disk-reserve.ts';
import type { Release } from './disk-reserve.ts';
import { createWriterMeter, localClaimsOf } from './disk-writers.ts';
import type { WriterMeter } from './disk-writers.ts';
import { isHeld } from './reports.ts';
import type { LimitReports } from './reports.ts';
import type { SharingParts } from './parts.ts';

export interface DiskGuard {
  /** Reads the disk and acts. `done` gets the time until the next check. */
  check(done: (pauseMs: number) => void): void;
  holdOf(uid: string): Hold | undefined;
}

/** What is known of the disk's bytes, or of its inodes. */
interface Gauge {
  readonly unit: SpaceUnit;
  readonly meter: WriterMeter;
  /** The free space, with the reserve, each time that the writers were measured. */
  history: Series;
  latest: Sample | null;
  fallPerMs: number;
  /** The same, but zero unless the last reading and an earlier one both fell. A single step says nothing of the next. */
  lastingFallPerMs: number;
  releasedAtMs: number;
}

export function createDiskGuard(
  services: PeerServices,
  host: HostServices,
  port: DiskSpacePort,
  parts: SharingParts,
  reports: LimitReports,
): DiskGuard {
  const gauges = { bytes: newGauge('bytes'), inodes: newGauge('inodes') };
  let space: DiskSpace | null = null;
  let freeBytesAtWatch = Infinity;

  const holds = (): ReachedLimit[] => reports.all().filter(isHeld);
  const isStopped = (uid: string): boolean => holds().some((hold) => hold.uid === uid);

  function newGauge(unit: SpaceUnit): Gauge {
    const meter = createWriterMeter(services, host, port, unit, () => judge(gauges[unit]));
    return { unit, meter, history: [], latest: null, fallPerMs: 0, lastingFallPerMs: 0, releasedAtMs: -Infinity };
  }

  /** Shoal's own pods, such as the ingress, are neither stopped nor anybody's neighbour. */
  function tenants(): PodContext[] {
    return [...parts.pods.values()]
      .filter((actor) => actor.holdsResources())
      .map((actor) => actor.context())
      .filter(({ pod }) => !isCritical(pod) && !isStopped(pod.metadata.uid));
  }

  function hasNeighbour({ pod: { metadata } }: PodContext): boolean {
    return tenants().some(
      ({ pod }) =>
        pod.metadata.namespace !== metadata.namespace &&
        (space?.holdsLayers === true || localClaimsOf(services.state(), pod).length > 0),
    );
  }

  function observe(gauge: Gauge, { free, reserve, capacity, threshold }: DiskSpace): void {
    const { unit, latest } = gauge;
    if (capacity[unit] === 0 || threshold[unit] === 0) return;
    const now = { atMs: services.nowMs(), amount: free[unit] + reserve[unit] };
    const rate = latest === null ? 0 : (latest.amount - now.amount) / Math.max(1, now.atMs - latest.atMs);
    gauge.lastingFallPerMs = Math.max(0, Math.min(rate, gauge.fallPerMs));
    // Writers work in bursts, so the rate rises at once and decays slowly.
    gauge.fallPerMs = Math.max(rate, (gauge.fallPerMs + rate) / 2, 0);
    gauge.latest = now;

    const last = gauge.history.at(-1);
    const step = Math.max(now.amount * sharingLimits.sampleShare, sharingLimits.growthMin[unit] / 4);
    const isLow = free[unit] < stopLine(threshold[unit], gauge.fallPerMs);
    const isOutdated = isLow && now.atMs - (last?.atMs ?? 0) > sharingLimits.growthWindowMs / 4;
    if (last === undefined || Math.abs(last.amount - now.amount) >= step || isOutdated) {
      gauge.history = withSample(gauge.history, now);
      gauge.meter.sample(tenants(), isLow);
      if (unit === 'bytes') freeBytesAtWatch = Infinity;
    }
    if (unit === 'bytes' && now.amount < sharingLimits.watchThresholds * threshold.bytes) watchWriters(now.amount);
    judge(gauge);
  }

  function watchWriters(freeBytes: number): void {
    if (freeBytesAtWatch - freeBytes < sharingLimits.watchStepBytes) return;
    freeBytesAtWatch = freeBytes;
    gauges.bytes.meter.watch(tenants());
  }

  function judge(gauge: Gauge): void {
    const { unit, latest, history, fallPerMs, lastingFallPerMs } = gauge;
    if (space === null || latest === null) return;
    const threshold = space.threshold[unit];
    const free = space.free[unit];
    if (free >= stopLine(threshold, lastingFallPerMs)) return;
    const running = tenants().filter((facts) => runningIn(facts).length > 0);
    const culprit = culpritOf(unit, history, latest, gauge.meter.writers(running));
    const suspects = running.filter((facts) => culprit?.uids.includes(facts.pod.metadata.uid) && hasNeighbour(facts));
    if (culprit === null || suspects.length === 0) return;
    for (const facts of suspects) stop(facts, culprit, unit, resumeLine(threshold));
    // The engine is too slow for a disk that won't outlast the grace period by far.
    if (free < fallPerMs * 5 * sharingLimits.stopGraceMs)
      for (const { id } of suspects.flatMap(runningIn)) host.ports.pressure?.kill?.(id);
    // Another writer is stopped only for what it takes from now on.
    gauge.history = [];
  }

  function stop({ pod }: PodContext, { growth, isEphemeral }: Culprit, unit: SpaceUnit, resumeAt: number): void {
    const { namespace = '', name, uid } = pod.metadata;
    const report = { resource: unit, namespace, pod: name, uid, amount: growth };
    services.trace('eviction', 'writer-stopped', { pod: `${namespace}/${name}`, unit, growth });
    if (isEphemeral) {
      const message = `The node was low on resource: ephemeral-storage. The pod had just taken ${mebibytes(growth)}.`;
      reports.add(report);
      parts.recorder.event(pod, 'Warning', 'Evicted', message);
      parts.pods.get(uid)?.evict({ reason: 'Evicted', message, disruption: true }, sharingLimits.stopGraceMs);
    } else {
      reports.add({ ...report, resumeAt });
      parts.recorder.event(pod, 'Warning', 'FillingDisk', holdOf(uid)?.message ?? '');
      parts.pods.get(uid)?.hold(holdOf(uid));
    }
  }

  function holdOf(uid: string): Hold | undefined {
    const hold = holds().find((each) => each.uid === uid);
    if (hold?.resumeAt === undefined) return undefined;
    const room = hold.resource === 'inodes' ? `${hold.resumeAt} inodes` : mebibytes(hold.resumeAt);
    const message = `The pod was filling a disk that other namespaces write to. It restarts once ${room} are free.`;
    return { reason: 'WaitingForDiskSpace', message, graceMs: sharingLimits.stopGraceMs };
  }

  function releaseHolds({ free, reserve, capacity }: DiskSpace): void {
    for (const hold of holds()) {
      const unit = hold.resource === 'inodes' ? 'inodes' : 'bytes';
      const hasRoom = capacity[unit] === 0 || free[unit] + reserve[unit] >= (hold.resumeAt ?? 0);
      const isRecent = Math.abs(services.wallMs() - hold.atMs) < sharingLimits.holdMsMin;
      if ((isRecent || !hasRoom) && parts.mayRun(hold.uid)) continue;
      reports.add({ ...hold, resumeAt: undefined });
      parts.pods.get(hold.uid)?.hold(undefined);
    }
  }

  /** The engine is slow to report an exit on a full disk, but a stopped writer is killed after its grace period. */
  const hasEnded = ({ atMs }: ReachedLimit): boolean => Math.abs(services.wallMs() - atMs) > sharingLimits.stopGraceMs;

  function releaseOf({ unit, releasedAtMs }: Gauge): Release {
    if (holds().some((hold) => hold.resource === unit && hasEnded(hold))) return 'all';
    return services.nowMs() - releasedAtMs >= sharingLimits.reserveReleaseMs ? 'part' : 'nothing';
  }

  function reserveOf(gauge: Gauge, reading: DiskSpace): number {
    const wanted = wantedReserve(gauge.unit, reading, releaseOf(gauge));
    if (wanted < reading.reserve[gauge.unit]) gauge.releasedAtMs = services.nowMs();
    return wanted;
  }

  function act(reading: DiskSpace): void {
    space = reading;
    releaseHolds(reading);
    observe(gauges.bytes, reading);
    observe(gauges.inodes, reading);
    port.setReserve({ bytes: reserveOf(gauges.bytes, reading), inodes: reserveOf(gauges.inodes, reading) });
  }

  /** A node with one namespace is not watched, and gives up no room. */
  function rest(): void {
    if (space === null) return;
    space = null;
    gauges.bytes = newGauge('bytes');
    gauges.inodes = newGauge('inodes');
    port.setReserve({ bytes: 0, inodes: 0 });
  }

  return {
    holdOf,
    check(done) {
      const namespaces = new Set(tenants().map(({ pod }) => pod.metadata.namespace));
      if (namespaces.size < 2 && holds().length === 0) {
        rest();
        return done(sharingLimits.cgroupIntervalMs);
      }
      const op = host.expect('diskSpace', sharingLimits.callTimeoutMs, (reply) => {
        if (reply?.space === undefined) return done(sharingLimits.diskIntervalMsMax);
        act(reply.space);
        done(pauseMs(reply.space));
      });
      port.read(op);
    },
  };
}

function pauseMs({ free, capacity }: DiskSpace): number {
  const { fastestPerSecond, diskIntervalMsMin, diskIntervalMsMax } = sharingLimits;
  const inodeSeconds = capacity.inodes === 0 ? Infinity : free.inodes / fastestPerSecond.inodes;
  const seconds = Math.min(free.bytes / fastestPerSecond.bytes, inodeSeconds);
  return Math.min(diskIntervalMsMax, Math.max(diskIntervalMsMin, Math.floor(seconds * 1000)));
}
