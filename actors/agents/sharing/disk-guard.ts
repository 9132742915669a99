// Keeps one namespace from filling a disk that another writes to. When only the reserve is left, it stops the pod whose
// growth is using it up. It predicts nothing, because databases and compactions grow for a while and then clean up.
// None of this needs a quorum.

import { sharingLimits } from '../../../cluster/limits/sharing.ts';
import type { DiskSpace, DiskSpacePort, SpaceUnit } from '../../../cluster/ports/disk-space.ts';
import type { HostServices, PeerServices } from '../../core/services.ts';
import type { PodContext, Trouble } from '../pod/context.ts';
import { isCritical } from '../pressure/conditions.ts';
import { runningIn } from '../pressure/memory-tracker.ts';
import { culpritOf, withSample } from './disk-growth.ts';
import type { Sample, Series } from './disk-growth.ts';
import { isFull, reserveSize, roomOn, wantedReserve } from './disk-reserve.ts';
import type { LastPart } from './disk-reserve.ts';
import { createWriterStops } from './disk-stops.ts';
import { createWriterMeter, localClaimsOf } from './disk-writers.ts';
import type { WriterMeter } from './disk-writers.ts';
import type { LimitReports } from './reports.ts';
import type { SharingParts } from './parts.ts';

export interface DiskGuard {
  /** Reads the disk and acts. `done` gets the time until the next check. */
  check(done: (pauseMs: number) => void): void;
  holdOf(uid: string): Trouble | undefined;
}

/** What is known of the disk's bytes, or of its inodes. */
interface Gauge {
  readonly unit: SpaceUnit;
  readonly meter: WriterMeter;
  /** The free space, with the reserve, each time that the writers were measured. */
  history: Series;
  latest: Sample | null;
  /** Infinity while the disk isn't full. */
  fullSinceMs: number;
}

export function createDiskGuard(
  services: PeerServices,
  host: HostServices,
  port: DiskSpacePort,
  parts: SharingParts,
  reports: LimitReports,
): DiskGuard {
  const gauges = { bytes: newGauge('bytes'), inodes: newGauge('inodes') };
  const stops = createWriterStops(services, host, parts, reports);
  let space: DiskSpace | null = null;
  let freeBytesAtWatch = Infinity;

  function newGauge(unit: SpaceUnit): Gauge {
    const meter = createWriterMeter(services, host, port, unit, () => judge(gauges[unit]));
    return { unit, meter, history: [], latest: null, fullSinceMs: Infinity };
  }

  /** Shoal's own pods, such as the ingress, are neither stopped nor anybody's neighbour. */
  function tenants(): PodContext[] {
    return [...parts.pods.values()]
      .filter((actor) => actor.holdsResources())
      .map((actor) => actor.context())
      .filter(({ pod }) => !isCritical(pod) && !stops.isStopped(pod.metadata.uid));
  }

  /** The namespaces that have lately written to this disk. A full disk does no harm to the others. */
  function writingNamespaces(): Set<string | undefined> {
    const writing = tenants()
      .map(({ pod }) => pod)
      .filter(({ metadata }) => gauges.bytes.meter.hasWritten(metadata.uid))
      .filter((pod) => space?.holdsLayers === true || localClaimsOf(services.state(), pod).length > 0);
    return new Set(writing.map(({ metadata }) => metadata.namespace));
  }

  const hasNeighbour = ({ pod }: PodContext): boolean =>
    writingNamespaces()
      .values()
      .some((namespace) => namespace !== pod.metadata.namespace);

  function observe(gauge: Gauge, reading: DiskSpace): void {
    const { unit } = gauge;
    const { capacity, threshold } = reading;
    if (capacity[unit] === 0 || threshold[unit] === 0) return;
    const now = { atMs: services.nowMs(), amount: roomOn(unit, reading) };
    gauge.latest = now;
    gauge.fullSinceMs = isFull(unit, reading) ? Math.min(gauge.fullSinceMs, now.atMs) : Infinity;

    const last = gauge.history.at(-1);
    const step = Math.max(now.amount * sharingLimits.sampleShare, sharingLimits.growthMin[unit] / 4);
    const isLow = now.amount < threshold[unit] + 2 * reserveSize(unit, reading);
    const isOutdated = isLow && now.atMs - (last?.atMs ?? 0) > sharingLimits.growthWindowMs / 4;
    if (last === undefined || Math.abs(last.amount - now.amount) >= step || isOutdated) {
      gauge.history = withSample(gauge.history, now);
      gauge.meter.sample(tenants(), isLow);
      if (unit === 'bytes') freeBytesAtWatch = Infinity;
      else gauges.bytes.meter.list(tenants());
    }
    // A file's growth counts from its first listing, and a restarted writer may take the rest before the next sample.
    if (isLow && gauges.bytes.meter.hasNewContainer(tenants())) gauges.bytes.meter.list(tenants());
    if (unit === 'bytes' && now.amount < sharingLimits.watchThresholds * threshold.bytes) watchWriters(now.amount);
    judge(gauge);
  }

  function watchWriters(freeBytes: number): void {
    if (freeBytesAtWatch - freeBytes < sharingLimits.watchStepBytes) return;
    freeBytesAtWatch = freeBytes;
    gauges.bytes.meter.watch(tenants());
  }

  function judge(gauge: Gauge): void {
    const { unit, latest, history } = gauge;
    if (space === null || latest === null || latest.amount > reserveSize(unit, space)) return;
    const running = tenants().filter((facts) => runningIn(facts).length > 0);
    const writers = gauge.meter.writers(running);
    const restarted = writers.filter(({ uid }) => stops.wasStopped(uid));
    // A pod that has restarted may not take a share of the rest each time.
    const culprit = culpritOf(unit, history, latest, writers) ?? culpritOf(unit, history, latest, restarted, 0);
    const suspects = running.filter((facts) => culprit?.uids.includes(facts.pod.metadata.uid) && hasNeighbour(facts));
    if (culprit === null || suspects.length === 0) return;
    stops.stop(suspects, culprit, unit);
    // Another writer is stopped only for what it takes from now on.
    gauge.history = [];
  }

  function lastPartOf({ unit, fullSinceMs }: Gauge): LastPart {
    const stage = stops.stageOf(unit);
    if (stage !== null) return stage === 'ending' ? 'keep' : 'release';
    // The pause lets the node find a writer that has filled the disk in one step.
    if (fullSinceMs < Infinity)
      return services.nowMs() - fullSinceMs < sharingLimits.reserveReleaseMs ? 'keep' : 'release';
    // After a long pause, a restarted writer doesn't count as writing until it is too late.
    if (tenants().some(({ pod }) => stops.wasStopped(pod.metadata.uid))) return 'keep';
    return writingNamespaces().size > 1 ? 'keep' : 'release';
  }

  function act(reading: DiskSpace): void {
    space = reading;
    const restarted = stops.advance(reading);
    // A pod is stopped again only if it grows again.
    for (const unit of restarted) gauges[unit].history = [];
    observe(gauges.bytes, reading);
    observe(gauges.inodes, reading);
    const reserveOf = (unit: SpaceUnit): number =>
      wantedReserve(unit, reading, restarted.has(unit) ? 'take-back' : lastPartOf(gauges[unit]));
    port.setReserve({ bytes: reserveOf('bytes'), inodes: reserveOf('inodes') });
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
    holdOf: stops.holdOf,
    check(done) {
      const namespaces = new Set(tenants().map(({ pod }) => pod.metadata.namespace));
      const isStopping = stops.stageOf('bytes') !== null || stops.stageOf('inodes') !== null;
      if (namespaces.size < 2 && !isStopping) {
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
