// Takes a reading of this node, its projects' services and their volumes once a minute, for the dashboard's graphs.

import { usageHistoryLimits } from '../../../cluster/limits/usage-history.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import { ingressNames, proxyBackendName, proxyCountersFlag } from '../../../cluster/objects/network/ingress.ts';
import { webPortName } from '../../../cluster/objects/network/site.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { composeServiceOf } from '../../../cluster/objects/records/projects/project-runs.ts';
import { scheduleOf } from '../../../cluster/objects/records/projects/schedules.ts';
import type { ContainerStatus, Pod, Service } from '../../../cluster/objects/types.ts';
import type { PressureReading } from '../../../cluster/ports/pressure.ts';
import type { UsageReading } from '../../../cluster/ports/usage-history.ts';
import { addSample, historyPagePrefix, isPeriod, nodeScope } from '../../../cluster/protocol/usage-history.ts';
import type { Sample } from '../../../cluster/protocol/usage-history.ts';
import { namespaceUidOf } from '../../../cluster/state/projects/project-runs.ts';
import { list, podsOnNode } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { RuntimeUsage } from '../../../cluster/usage.ts';
import type { PeerServices } from '../../core/services.ts';
import type { ClaimUse } from '../agent.ts';
import { currentSandbox } from '../pod/context.ts';
import type { PodContext } from '../pod/context.ts';
import { readPressure } from '../pressure/measure.ts';
import { fencedReason } from '../../../cluster/objects/records/nodes/fencing.ts';

export interface UsageSampler {
  start(): void;
  stop(): void;
}

/** What the counters showed at one time. */
interface Counts {
  readonly nowMs: number;
  readonly wallMs: number;
  readonly usage: RuntimeUsage;
  /** By pod uid and container. */
  readonly ends: ReadonlyMap<string, number>;
}

type Add = (namespace: string | undefined, series: string, sample: Sample) => void;

const { readingMs, readMs, causeCharsMax } = usageHistoryLimits;

export function createUsageSampler(
  services: PeerServices,
  parts: { pods(): readonly PodContext[]; claimUses(): readonly ClaimUse[]; afterReading?(): void },
): UsageSampler {
  const port = services.host?.ports.usageHistory;
  let last: Counts | null = null;
  let timer: unknown = null;
  let isStopped = false;

  function read(): void {
    readPressure(services, [], ({ signals }) =>
      services.runtime({ call: 'usage' }, (result) => {
        if (isStopped) return;
        timer = services.clock.setTimeout(read, readingMs);
        if (result.ok && result.usage !== undefined) record(result.usage, signals);
        parts.afterReading?.();
      }),
    );
  }

  function record(usage: RuntimeUsage, signals: PressureReading['signals']): void {
    const state = services.state();
    const pods = podsOnNode(state, services.self.name);
    const before = last;
    const now = { nowMs: services.nowMs(), wallMs: services.wallMs(), usage, ends: endCountsOf(pods) };
    last = now;
    // What happened during a longer silence can't be placed in time.
    if (before === null || now.nowMs - before.nowMs > usageHistoryLimits.sampleMs) return;
    const scopes = new Map<string, Record<string, Sample>>([[nodeScope, { node: nodeSample(before, now, signals) }]]);
    const add: Add = (namespace, series, sample) => {
      const scope = namespaceUidOf(state, namespace ?? '');
      if (scope !== undefined) addSample(scopes, scope, series, sample);
    };
    addContainers(add, parts.pods(), before, now);
    addEnds(add, pods, before);
    for (const { namespace, name, usedBytes, capacityBytes } of parts.claimUses())
      add(namespace, `volume/${name}`, { diskBytes: usedBytes, diskLimitBytes: capacityBytes });
    const observedMs = Math.round(now.nowMs - before.nowMs);
    port?.record({
      atMs: Math.floor(now.wallMs),
      observedMs,
      scopes,
      proxies: proxiesAmong(parts.pods()),
      sites: sitesIn(state),
    });
  }

  return {
    start() {
      if (port !== undefined) timer ??= services.clock.setTimeout(read, readingMs / 6);
    },
    stop() {
      isStopped = true;
      if (timer !== null) services.clock.clearTimeout(timer);
    },
  };
}

export function historyPage(
  { host, wallMs }: PeerServices,
  path: string,
  done: (status: number, text: string) => void,
): void {
  const [scope = '', period = ''] = path.slice(historyPagePrefix.length).split('/');
  const port = host?.ports.usageHistory;
  if (host === undefined || port === undefined || !isPeriod(period))
    return done(404, 'this node keeps no such samples');
  const op = host.expect('usageHistory', readMs, (text) =>
    typeof text === 'string' ? done(200, text) : done(503, "this node's samples can't be read now"),
  );
  port.read(op, scope, period, wallMs());
}

const msBetween = (beforeUs: number, nowUs: number): number => Math.round(Math.max(0, nowUs - beforeUs) / 1000);

function nodeSample(before: Counts, now: Counts, signals: PressureReading['signals']): Sample {
  const disk = signals['nodefs.available'];
  return {
    cpuMs: msBetween(before.usage.machine.cpuUs, now.usage.machine.cpuUs),
    memoryBytes: now.usage.machine.memoryBytes,
    memoryLimitBytes: signals['memory.available']?.capacity,
    diskBytes: disk?.capacity && disk.capacity - disk.available,
    diskLimitBytes: disk?.capacity,
  };
}

/** A schedule's runs are a series of their own. Undefined for a pod that belongs to no project's service. */
function seriesOf(pod: Pod, container: string): string | undefined {
  const name = scheduleOf(pod) ?? (composeServiceOf(pod) && container);
  return name && `service/${name}`;
}

function addContainers(add: Add, pods: readonly PodContext[], before: Counts, now: Counts): void {
  const earlier = new Map(before.usage.containers.map(({ id, cpuUs }) => [id, cpuUs]));
  const counters = new Map(now.usage.containers.map((each) => [each.id, each]));
  for (const { pod, containers } of pods)
    for (const { fact } of containers) {
      const series = seriesOf(pod, fact.name);
      const counted = counters.get(fact.id);
      if (series === undefined || counted === undefined || fact.state !== 'running') continue;
      const beforeUs = earlier.get(fact.id) ?? (fact.startedAtMs >= before.wallMs ? 0 : counted.cpuUs);
      add(pod.metadata.namespace, series, {
        cpuMs: msBetween(beforeUs, counted.cpuUs),
        // Without page cache, like the peak that the status and the project's table give.
        memoryBytes: counted.heldBytes ?? counted.memoryBytes,
        memoryLimitBytes: fact.resources?.memoryLimitBytes || undefined,
        restarts: 0,
      });
    }
}

/** A container that has failed for good counts too, such as a scheduled run's or an evicted one. */
const endsOf = ({ status }: Pod, { restartCount = 0 }: ContainerStatus): number =>
  restartCount + Number(status?.phase === 'Failed' && (status.reason === 'Evicted' || hasFailedRun(status)));

const hasFailedRun = (status: NonNullable<Pod['status']>): boolean =>
  status.containerStatuses?.some(({ state }) => state?.terminated?.exitCode) === true;

const statusesOf = (pods: readonly Pod[]): { pod: Pod; status: ContainerStatus; key: string }[] =>
  pods
    // A pod that is being replaced may exit with any code.
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
    .flatMap((pod) =>
      (pod.status?.containerStatuses ?? []).map((status) => ({
        pod,
        status,
        key: `${pod.metadata.uid}/${status.name}`,
      })),
    );

const endCountsOf = (pods: readonly Pod[]): Map<string, number> =>
  new Map(statusesOf(pods).map(({ pod, status, key }) => [key, endsOf(pod, status)]));

function addEnds(add: Add, pods: readonly Pod[], before: Counts): void {
  for (const { pod, status, key } of statusesOf(pods)) {
    const series = seriesOf(pod, status.name);
    const restarts = endsOf(pod, status) - (before.ends.get(key) ?? 0);
    if (series !== undefined && restarts > 0)
      add(pod.metadata.namespace, series, {
        restarts,
        cause: causeOf(pod, status).slice(0, causeCharsMax).toWellFormed(),
      });
  }
}

function causeOf({ status }: Pod, { state, lastState }: ContainerStatus): string {
  if (status?.reason === 'Evicted') return `evicted: ${status.message ?? ''}`;
  const end = state?.terminated ?? lastState?.terminated;
  if (end === undefined) return 'unknown cause';
  if (end.reason === fencedReason) return 'stopped, because its node had lost touch with the cluster';
  return end.reason === 'OOMKilled' ? 'out of memory' : `exit code ${end.exitCode}`;
}

function proxiesAmong(pods: readonly PodContext[]): string[] {
  return pods.flatMap((facts) => {
    const { metadata, spec } = facts.pod;
    const counts =
      metadata.namespace === ingressNames.namespace && spec.containers[0]?.args?.includes(proxyCountersFlag);
    const isRunning = facts.containers.some(({ fact }) => fact.state === 'running');
    return counts && isRunning ? (currentSandbox(facts)?.fact.id ?? []) : [];
  });
}

function sitesIn(state: State): UsageReading['sites'] {
  const services = list<Service>(state, resources.services);
  const names = services.flatMap((service) =>
    (service.spec.ports ?? []).map((port) => proxyServiceName(service, textAt(port, 'name'))),
  );
  const claimants = Map.groupBy(names, (name) => name);
  const sites = services.flatMap((service) => {
    const name = composeServiceOf(service);
    const [port] = service.spec.ports ?? [];
    const scope = name && namespaceUidOf(state, service.metadata.namespace ?? '');
    if (!scope || textAt(port, 'targetPort') !== webPortName) return [];
    return [[proxyServiceName(service, textAt(port, 'name')), { scope, series: `service/${name}` }] as const];
  });
  // A name that two Services share would show one project another's requests.
  return new Map(sites.filter(([name]) => claimants.get(name)?.length === 1));
}

const proxyServiceName = ({ metadata }: Service, port: string): string =>
  proxyBackendName(metadata.namespace ?? '', metadata.name, port);
