// Renders the kubelet's statistics pages. Nothing is measured until someone asks for one.

import { kubeletPageLimits } from '../../../cluster/limits/kubelet-pages.ts';
import { metricsText } from '../../../cluster/metrics.ts';
import type { PressureReading } from '../../../cluster/ports/pressure.ts';
import type { NodeUsage, RuntimeUsage } from '../../../cluster/usage.ts';
import type { PeerServices } from '../../core/services.ts';
import type { ClaimUse } from '../agent.ts';
import type { PodContext } from '../pod/context.ts';
import { measureDisks, readPressure } from '../pressure/measure.ts';
import type { DiskMeterParts } from '../pressure/measure.ts';
import type { PodUse } from '../pressure/victims.ts';
import { cadvisorMetrics } from './cadvisor.ts';
import { configurationOf } from './configuration.ts';
import { gpuMetrics, measureGpus } from './gpus.ts';
import { probeMetrics } from './probes.ts';
import { resourceMetrics } from './resource.ts';
import { podStats } from './snapshot.ts';
import type { Snapshot } from './snapshot.ts';
import { summaryOf } from './summary.ts';
import { gpuUsePage } from '../../../cluster/protocol/gpu-use.ts';
import { historyPagePrefix } from '../../../cluster/protocol/usage-history.ts';
import { historyPage } from './history.ts';

/** Takes an HTTP status, and the page or an error message. */
export type PageDone = (status: number, text: string) => void;

export type StatsPages = (path: string, done: PageDone) => void;

export interface StatsParts extends DiskMeterParts {
  pods(): readonly PodContext[];
  claimUses?(): readonly ClaimUse[];
  rates(done: (rates: NodeUsage | null) => void): void;
}

export function createStatsPages(services: PeerServices, parts: StatsParts): StatsPages {
  const waiting: { readonly done: PageDone; readonly render: (snapshot: Snapshot) => string }[] = [];
  let latest: { readonly snapshot: Snapshot; readonly takenMs: number } | null = null;
  let disks: readonly PodUse[] = [],
    disksMeasuredMs = -Infinity;
  let logBytes: PressureReading['logBytes'];

  // A force-deleted pod can overlap with a new one of the same name, whose series would have the same labels.
  const pods = (): PodContext[] => parts.pods().filter(({ removed }) => !removed);

  function fromSnapshot(done: PageDone, render: (snapshot: Snapshot) => string): void {
    if (latest && services.nowMs() - latest.takenMs < kubeletPageLimits.freshMs)
      return done(200, render(latest.snapshot));
    if (waiting.length >= kubeletPageLimits.waitersMax) return done(429, 'too many requests; try again later');
    if (waiting.push({ done, render }) > 1) return;
    refreshDisks();
    readPressure(services, [], ({ signals }) =>
      services.runtime({ call: 'usage', detailed: true }, (result) => {
        const snapshot = result.ok && result.usage !== undefined ? snapshotOf(result.usage, signals) : null;
        latest = snapshot && { snapshot, takenMs: services.nowMs() };
        for (const each of waiting.splice(0)) {
          if (snapshot !== null) each.done(200, each.render(snapshot));
          else
            each.done(503, `the container runtime reported no usage${result.ok ? '' : `: ${result.failure.message}`}`);
        }
      }),
    );
  }

  function snapshotOf(usage: RuntimeUsage, signals: Snapshot['signals']): Snapshot {
    const {
      name,
      capacity: { cpuMilli, memoryBytes, reserved },
    } = services.self;
    const cores = (cpuMilli + (reserved?.cpuMilli ?? 0)) / 1000;
    const node = {
      ...usage.machine,
      ...usage.host,
      name,
      cores,
      totalMemoryBytes: memoryBytes + (reserved?.memoryBytes ?? 0),
    };
    return { atMs: Math.floor(services.wallMs()), node, signals, pods: podStats(pods(), usage, disks, logBytes) };
  }

  /** This can take longer than a scrape may, so later pages show the result. */
  function refreshDisks(): void {
    if (services.nowMs() - disksMeasuredMs < kubeletPageLimits.diskIntervalMs) return;
    disksMeasuredMs = Infinity;
    const running = pods().filter(({ containers }) => containers.some(({ fact }) => fact.state === 'running'));
    measureDisks(services, parts, running, (uses, reading) => {
      logBytes = reading.logBytes;
      disks = uses;
      disksMeasuredMs = services.nowMs();
    });
  }

  return (path, done) => {
    if (path.startsWith(historyPagePrefix)) return historyPage(services, path, done);
    switch (path) {
      case '/metrics/cadvisor':
        return measureGpus(services, pods, (use, cards) =>
          fromSnapshot(done, (snapshot) =>
            metricsText([...cadvisorMetrics(snapshot), ...gpuMetrics(use, cards, pods())]),
          ),
        );
      case gpuUsePage:
        return measureGpus(services, pods, (use) => done(200, JSON.stringify(use)));
      case '/metrics/resource':
        return fromSnapshot(done, (snapshot) => metricsText(resourceMetrics(snapshot)));
      case '/configz':
        return readPressure(services, [], ({ signals }) =>
          done(200, JSON.stringify(configurationOf(services, signals))),
        );
      case '/metrics/probes':
        return done(200, metricsText(probeMetrics(pods())));
      case '/stats/summary':
        return parts.rates((rates) =>
          fromSnapshot(done, (snapshot) => JSON.stringify(summaryOf(snapshot, rates, parts.claimUses?.()))),
        );
      default:
        return done(404, `this node has no page ${path}`);
    }
  };
}
