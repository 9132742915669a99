// Follows a release's new pods while it is deployed, and remembers which of them have served or crashed since.

import { conditionOf, isReady } from '../../../../cluster/objects/conditions.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { fencedReason } from '../../../../cluster/objects/records/nodes/fencing.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import type { Client } from '../../../../sdk/client.ts';
import { computer } from '../../../client/computer.ts';
import { isPublic, sitesOf, takesRequests } from './entrances.ts';
import { podsWithImagesOf, restartsOf } from './failure-policy.ts';
import { serviceOf } from '../live/installed.ts';
import { isChecked, isWorking, visit } from './site-checks.ts';
import type { CheckedSite, SiteVerdict } from './site-checks.ts';
import { isWorthAwaiting, podsOf } from '../live/stop.ts';
import type { Unit } from '../translate/workload.ts';
import { exitOf, terminationOf } from '../live/verdict.ts';
import type { Verdict } from '../live/verdict.ts';
import { isServer } from '../../../../cluster/objects/records/projects/servers.ts';

export interface ReleaseWatch {
  /** Takes note of the project's pods. Returns the public services whose first new pod has just become ready. */
  observe(pods: readonly Pod[]): Promise<string[]>;
  /** Takes note of the sites that answered once the release was ready. */
  noteVerdicts(verdicts: readonly SiteVerdict[]): void;
  newPodsOf(unit: Unit, pods: readonly Pod[]): Pod[];
  /** Whether the unit's site has answered under this release, or one of its new pods was ready and has failed since. */
  hasServed(unit: Unit, pods: readonly Pod[]): boolean;
  /** What has gone wrong with a new pod of the unit since it was first ready. */
  lateFailureOf(unit: Unit, pods: readonly Pod[]): Verdict | undefined;
}

export interface WatchOptions {
  readonly units: readonly Unit[];
  /** The pods that don't belong to this release. */
  readonly oldPods: readonly Pod[];
  /** The sites to request while other services are still rolling out. */
  readonly sites: readonly CheckedSite[];
}

/** Few enough requests not to push the cause of an error out of the tail of a site's log. */
const visitPauseMs = 6_000;

export function createReleaseWatch(client: Client, { units, oldPods, sites }: WatchOptions): ReleaseWatch {
  const oldUids = new Set(oldPods.map(({ metadata }) => metadata.uid));
  const servers = units.filter(({ workload }) => isServer(workload));
  /** By pod uid. Earlier restarts may only have waited for a dependency. */
  const restartsWhenReady = new Map<string, number>();
  const announced = new Set<string>();
  const answered = new Set<string>();
  const nextVisitMs = new Map<string, number>();

  const newPodsOf = (unit: Unit, pods: readonly Pod[]): Pod[] =>
    podsWithImagesOf(unit, pods).filter(({ metadata }) => !oldUids.has(metadata.uid));

  async function visitSites(unit: Unit, pods: readonly Pod[]): Promise<void> {
    if (answered.has(unit.name) || computer().nowMs() < (nextVisitMs.get(unit.name) ?? -Infinity)) return;
    // Until the old pods have stopped, an answer may be theirs.
    const all = servers.filter(({ name }) => name === unit.name).flatMap(({ workload }) => podsOf(workload, pods));
    if (all.some((pod) => oldUids.has(pod.metadata.uid) && isWorthAwaiting(pod))) return;
    for (const site of sitesOf(unit, sites)) if (isWorking(await visit(client, site))) answered.add(unit.name);
    nextVisitMs.set(unit.name, computer().nowMs() + visitPauseMs);
  }

  async function observe(pods: readonly Pod[]): Promise<string[]> {
    const known = announced.size;
    for (const unit of servers) {
      const ready = newPodsOf(unit, pods).filter(takesRequests);
      for (const pod of ready)
        if (!restartsWhenReady.has(pod.metadata.uid)) restartsWhenReady.set(pod.metadata.uid, restartsOf(pod));
      if (ready.length === 0 || !isPublic(unit)) continue;
      announced.add(unit.name);
      await visitSites(unit, pods);
    }
    return [...announced].slice(known);
  }

  const hasRestarted = (pod: Pod): boolean => restartsOf(pod) > (restartsWhenReady.get(pod.metadata.uid) ?? Infinity);

  function hasFailedLate(pod: Pod): boolean {
    if (isReady(pod)) return hasRestarted(pod);
    return restartsWhenReady.has(pod.metadata.uid) || hasReadinessChanged(pod);
  }

  function verdictOn(pod: Pod): Verdict | undefined {
    const containers = pod.status?.containerStatuses ?? [];
    const hasExited = hasRestarted(pod) || containers.some(({ state }) => state?.running === undefined);
    // Neither fencing nor a lost node, whose containers still count as ready, is the release's fault.
    if (hasExited && terminationOf(pod)?.reason === fencedReason) return undefined;
    if (hasExited) return { state: 'failed', text: `${exitOf(pod) ?? 'it exited'} after it had become ready`, pod };
    if (containers.every(({ ready }) => ready)) return undefined;
    return { state: 'unready', text: 'it was ready, but no longer is', pod };
  }

  return {
    observe,
    noteVerdicts(verdicts) {
      for (const { site, state, hasAnswered } of verdicts)
        if ((state === 'answers' || hasAnswered === true) && isChecked(site.ingress))
          answered.add(serviceOf(site.ingress) ?? '');
    },
    newPodsOf,
    hasServed: (unit, pods) => answered.has(unit.name) || newPodsOf(unit, pods).some(hasFailedLate),
    lateFailureOf: (unit, pods) =>
      newPodsOf(unit, pods).filter(isActive).filter(hasFailedLate).map(verdictOn).find(Boolean),
  };
}

/** Catches a pod that was ready only between two polls. A node's first report gives both conditions the same time. */
function hasReadinessChanged({ status }: Pod): boolean {
  const changedMs = (type: string): number =>
    Date.parse(conditionOf(status?.conditions, type)?.lastTransitionTime ?? '');
  return changedMs('Ready') > changedMs('Initialized');
}
