// Finds the workloads that may take long to stop. All pods of a volume run on one node, so such a workload keeps
// the others from starting elsewhere until it has stopped.

import { handoverLimits } from '../../../cluster/limits/handover.ts';
import { listAt } from '../../../cluster/objects/fields.ts';
import { claimNamesOf } from '../../../cluster/objects/kinds/storage.ts';
import { composeServiceOf } from '../../../cluster/objects/records/projects/project-runs.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { readReleases } from '../deploy/releases/release-store.ts';
import { deployedUnits } from '../deploy/releases/releases.ts';
import { containerIn, notesOf } from '../deploy/translate/deployed.ts';
import type { Unit } from '../deploy/translate/workload.ts';
import type { ChoreContext } from './site.ts';

/**
 * New connections wait for `holdMs` while a service moves. Stopping may take half of that, and starting elsewhere needs
 * the rest. Compose's default grace period of 10 s counts as quick.
 */
const quickStopSecondsMax = handoverLimits.holdMs / 2 / 1000;

/**
 * The pods that can finish a long job while the rest of their project serves, such as those that work off a queue.
 * Such a service has a long grace period and no ports, and nothing depends on it. It also shares a volume with another
 * service, or has `depends_on`.
 */
export async function jobRunnersAmong({ api }: ChoreContext, pods: readonly Pod[]): Promise<Pod[]> {
  const candidates = pods.filter((pod) => isOfCompose(pod) && mayStopSlowly(pod) && !hasPorts(pod));
  const runners: Pod[] = [];
  for (const [namespace, ofProject] of Map.groupBy(candidates, ({ metadata }) => metadata.namespace ?? '')) {
    const units = deployedUnits(await readReleases(api, namespace));
    for (const pod of ofProject) {
      const unit = units.find(({ name }) => name === composeServiceOf(pod));
      if (unit === undefined || mayServeOthers(unit, units)) continue;
      const holdsVolume = pods.some((other) => serviceOf(other) !== serviceOf(pod) && sharesClaim(other, pod));
      if (holdsVolume || unit.after.length > 0) runners.push(pod);
    }
  }
  return runners;
}

/**
 * Many files name neither a database's port nor who depends on it, but its image exposes the port. So may a worker's,
 * if it is made like that of a service with a domain or a published port.
 */
function mayServeOthers(unit: Unit, units: readonly Unit[]): boolean {
  if (units.some(({ after }) => after.some(({ name }) => name === unit.name))) return true;
  const exposedBy = ({ workload }: Unit): readonly string[] => notesOf(workload)?.config?.ports ?? [];
  const ofFronts = units.filter(({ workload }) => listAt(containerIn(workload), 'ports').length > 0).flatMap(exposedBy);
  return exposedBy(unit).some((port) => !ofFronts.includes(port));
}

/** For a plan: which of the moving pods stop first, and which may cause an outage because they can't. */
export async function slowStopNotes(site: ChoreContext, pods: readonly Pod[]): Promise<string[]> {
  const runners = await jobRunnersAmong(site, pods);
  const notes = pods.filter(mayStopSlowly).flatMap((slow) => {
    const time = `up to ${graceSecondsOf(slow)} s`;
    if (runners.includes(slow))
      return (
        `stop ${serviceOf(slow)} first, and wait ${time} for it to finish its work. ` +
        'A service that needs it has an outage meanwhile, unless you name it in `depends_on`.'
      );
    const held = pods.filter((pod) => !runners.includes(pod) && sharesClaim(pod, slow)).map(serviceOf);
    const others = [...new Set(held)].filter((name) => name !== serviceOf(slow));
    if (others.length === 0) return [];
    const advice = isOfCompose(slow)
      ? 'Only a service without ports, on which no other depends, is stopped first.'
      : 'To avoid that, scale its workload down first.';
    return (
      `warning: an outage of ${others.join(', ')} lasts until ${serviceOf(slow)} has stopped, which may take ${time}, ` +
      `because they share a volume. ${advice}`
    );
  });
  return [...new Set(notes)];
}

export const graceSecondsOf = ({ spec }: Pod): number => spec.terminationGracePeriodSeconds ?? 0;

const mayStopSlowly = (pod: Pod): boolean => graceSecondsOf(pod) > quickStopSecondsMax;

const isOfCompose = (pod: Pod): boolean => composeServiceOf(pod) !== undefined;

/** A port in the file's `expose` shows only as a readiness probe, which a health check replaces. */
const hasPorts = ({ spec }: Pod): boolean =>
  spec.containers.some(({ ports = [], readinessProbe }) => ports.length > 0 || readinessProbe?.tcpSocket !== undefined);

const sharesClaim = (a: Pod, b: Pod): boolean =>
  a.metadata.namespace === b.metadata.namespace && claimNamesOf(a).some((name) => claimNamesOf(b).includes(name));

const serviceOf = (pod: Pod): string => `${pod.metadata.namespace}/${composeServiceOf(pod) ?? pod.metadata.name}`;
