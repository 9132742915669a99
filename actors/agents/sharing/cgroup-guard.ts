// Keeps each namespace's cgroup at its weight and its limit of processes. A namespace that sits at that limit loses the
// pod with the most processes, since none of its other pods could start one.

import { pressureLimits } from '../../../cluster/limits/pressure.ts';
import { sharingLimits } from '../../../cluster/limits/sharing.ts';
import { requestOf } from '../../../cluster/objects/kinds/requests.ts';
import type { ReachedLimit } from '../../../cluster/objects/records/nodes/reached-limits.ts';
import { defaultCpuShares, processLimitsOf } from '../../../cluster/objects/records/projects/process-limits.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type {
  CgroupReading,
  CgroupSetting,
  NamespaceCgroupsPort,
  TenantCgroup,
} from '../../../cluster/ports/namespace-cgroups.ts';
import { sum } from '../../../cluster/sum.ts';
import type { HostServices, PeerServices } from '../../core/services.ts';
import { sidecarsOf } from '../pod/context.ts';
import { limitsOnNode } from '../pod/process-limits.ts';
import { isCritical } from '../pressure/conditions.ts';
import type { SharingParts } from './parts.ts';
import type { LimitReports } from './reports.ts';
import { taskLimit } from './task-limits.ts';
import { cpuSettings } from './weights.ts';
import type { PodDemand, Tenant } from './weights.ts';

export interface CgroupGuard {
  review(): void;
  starting(uid: string): void;
}

export function createCgroupGuard(
  services: PeerServices,
  host: HostServices,
  port: NamespaceCgroupsPort,
  parts: SharingParts,
  reports: LimitReports,
): CgroupGuard {
  let previous = { atMs: 0, groups: [] as readonly TenantCgroup[] };
  /** The cgroups whose weights the last review has set. */
  let weighed = new Set<string>();
  /** When each namespace last lost a pod. The next waits until that one has had time to end. */
  const evictedAtMs = new Map<string, number>();
  const demands = new WeakMap<Pod, PodDemand>();
  const podOf = (uid: string): Pod | undefined => parts.pods.get(uid)?.context().pod;

  function review(): void {
    const pods = [...parts.pods.values()]
      .filter((actor) => actor.holdsResources())
      .map((actor) => actor.context().pod.metadata)
      .map(({ namespace = '', uid }) => ({ namespace, uid }));
    const op = host.expect('namespaceCgroups', sharingLimits.callTimeoutMs, (reading) => {
      if (reading !== null) act(reading);
    });
    port.read(op, pods);
  }

  function act(reading: CgroupReading): void {
    const { groups } = reading;
    const { cpuMilli, reserved } = services.self.capacity;
    const settings = cpuSettings(groups.map(tenantOf), cpuMilli + (reserved?.cpuMilli ?? 0));
    port.apply(settings.map((setting) => withTaskLimit(setting, reading)));
    weighed = new Set(settings.map(({ path }) => path));
    previous = { atMs: services.nowMs(), groups };
    reports.publishIoCostError(reading.ioCostError);
    for (const [namespace, atMs] of evictedAtMs) {
      if (services.nowMs() - atMs >= pressureLimits.cleanupTimeoutMs) evictedAtMs.delete(namespace);
    }
    for (const group of groups) if (group.tasks?.hasHitLimit === true) relieve(group);
  }

  function tenantOf({ path, namespace, pods, cpuUs }: TenantCgroup): Tenant {
    const before = previous.groups.find((group) => group.path === path)?.cpuUs;
    const busyUs = (services.nowMs() - previous.atMs) * 1000 * sharingLimits.busyShareMin;
    return {
      path,
      namespace,
      isBusy: cpuUs === undefined || before === undefined || cpuUs - before >= busyUs,
      pods: pods.flatMap((cgroup) => {
        const pod = podOf(cgroup.uid);
        return pod === undefined
          ? []
          : { ...cachedDemandOf(pod), path: cgroup.path, wasScaled: weighed.has(cgroup.path) };
      }),
    };
  }

  function cachedDemandOf(pod: Pod): PodDemand {
    const demand = demands.get(pod) ?? demandOf(pod, parts.isConfined(pod.metadata.namespace ?? ''));
    demands.set(pod, demand);
    return demand;
  }

  const isLeaking = ({ namespace, tasks }: TenantCgroup): boolean =>
    tasks?.hasHitLimit === true || evictedAtMs.has(namespace);

  /** A namespace may sit at its limit for hours, and each report is a write. */
  function reportOnce(limit: Omit<ReachedLimit, 'atMs'>): void {
    const isRecent = ({ resource, namespace, atMs }: ReachedLimit): boolean =>
      resource === limit.resource &&
      namespace === limit.namespace &&
      Math.abs(services.wallMs() - atMs) < sharingLimits.reportMs / 2;
    if (!reports.all().some(isRecent)) reports.add(limit);
  }

  function relieve({ namespace, pods, tasks }: TenantCgroup): void {
    if (evictedAtMs.has(namespace)) return;
    const report = { resource: 'processes', namespace, amount: tasks?.limit ?? 0 } as const;
    const [largest] = pods
      .filter((cgroup) => cgroup.tasks !== undefined)
      .sort((a, b) => (b.tasks ?? 0) - (a.tasks ?? 0) || (a.uid < b.uid ? -1 : 1));
    const pod = largest && podOf(largest.uid);
    const larger = previous.groups.filter((other) => (other.tasks?.current ?? 0) > (tasks?.current ?? 0));
    // A namespace that another's leak has squeezed is not at fault.
    if (largest !== undefined && larger.some(isLeaking)) return;
    // Beside a larger and steady one it may only want its fair part, so it keeps its pods.
    if (pod === undefined || isCritical(pod) || larger.length > 0) return reportOnce({ ...report, pod: '', uid: '' });

    const { name, uid } = pod.metadata;
    const message =
      `The node was low on resource: pids. The pod had ${largest?.tasks} processes and threads, ` +
      `and its namespace had reached the ${report.amount} that the node can spare.`;
    evictedAtMs.set(namespace, services.nowMs());
    parts.recorder.event(pod, 'Warning', 'Evicted', message);
    parts.pods
      .get(uid)
      ?.evict({ reason: 'Evicted', message, disruption: true, isCulprit: true }, pressureLimits.evictionGraceMs);
    reports.add({ ...report, pod: name, uid });
  }

  return {
    review,
    starting(uid) {
      if (!previous.groups.some(({ pods }) => pods.some((pod) => pod.uid === uid))) review();
    },
  };
}

function withTaskLimit(setting: CgroupSetting, { groups, pids }: CgroupReading): CgroupSetting {
  const tasks = groups.find(({ path }) => path === setting.path)?.tasks;
  return tasks === undefined || pids === undefined ? setting : { ...setting, tasksMax: taskLimit(tasks, pids) };
}

export function demandOf(pod: Pod, isConfined: boolean): PodDemand {
  const containers = [...sidecarsOf(pod), ...pod.spec.containers];
  const weights = containers.map((container) => {
    const limits = limitsOnNode(pod, container, { pidsMax: undefined, isConfined });
    return 'error' in limits ? 0 : limits.cpuRequestMilli;
  });
  const claims = containers.map(({ name }) => {
    const limits = processLimitsOf(pod, name);
    return 'error' in limits ? 1 : (limits.cpuShares ?? defaultCpuShares) / defaultCpuShares;
  });
  return { requestMilli: requestOf(pod).cpuMilli, weightMilli: sum(weights), claim: Math.min(1, sum(claims)) };
}
