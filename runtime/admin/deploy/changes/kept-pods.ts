// Avoids restarting a service whose definition in the compose file hasn't changed, even if its newly generated pod
// template differs slightly. `incidentals.ts` decides which differences to ignore, and the cluster then confirms that
// the adjusted template equals the running one.

import { sameContent } from '../../../../cluster/canonical.ts';
import { withAt } from '../../../../cluster/objects/fields.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { ApiError } from '../../../../sdk/client.ts';
import type { Client } from '../../../../sdk/client.ts';
import { withIncidentalsOf } from './incidentals.ts';
import { findIn, wouldRestart, workloadsIn } from '../live/installed.ts';
import type { ClusterFacts } from '../surroundings.ts';
import type { Manifest, Surroundings } from '../translate/context.ts';
import { notesOf } from '../translate/deployed.ts';
import type { Project } from '../translate/project.ts';
import { translate } from '../translate/translate.ts';
import type { Plan } from '../translate/translate.ts';
import type { Unit } from '../translate/workload.ts';

/**
 * Returns the planned services. Each keeps its running pod template if the planned changes to it aren't worth a
 * restart.
 */
export async function keepingPods(
  client: Client,
  project: Project,
  surroundings: Surroundings,
  plan: Plan,
  facts: ClusterFacts,
): Promise<readonly Unit[]> {
  const oldWorkloads = workloadsAsOfRelease04(project, surroundings);
  const candidates = plan.units.flatMap((unit) => {
    if (unit.workload.kind !== 'Deployment') return [];
    const live = findIn(workloadsIn(facts.installed), unit.workload);
    if (live === undefined) return [];
    const isOfRelease04 = notesOf(live) === undefined;
    const wanted = isOfRelease04 ? findIn(oldWorkloads, unit.workload) : unit.workload;
    if (wanted === undefined) return [];
    const workload = withIncidentalsOf(live, wanted, plan, facts);
    return sameContent(workload, unit.workload) ? [] : { unit, workload, live, isOfRelease04 };
  });
  const keeps = await Promise.all(candidates.map(({ workload, live }) => keepsItsPods(client, workload, live)));

  let { units } = plan;
  for (const { unit, workload, isOfRelease04 } of candidates.filter((_each, index) => keeps[index])) {
    if (isOfRelease04) units = withOldWorkload(units, unit, workload);
    else units = units.map((each) => (each === unit ? { ...unit, workload } : each));
  }
  return units;
}

/**
 * The workloads as release 0.4.0 would have generated them. Running workloads are compared with these to avoid a
 * restart, because containers that 0.4.0 created may keep data outside any volume.
 */
function workloadsAsOfRelease04(project: Project, surroundings: Surroundings): Manifest[] {
  const asBefore = { ...surroundings, configOf: () => undefined, isOfRelease04: true };
  return translate(project, asBefore).plan.units.map(({ workload }) => withAt(workload, 'metadata.annotations', {}));
}

/**
 * Replaces a service's planned workloads with the single one that release 0.4.0 ran, which has no volumes to fill from
 * the image.
 */
function withOldWorkload(units: readonly Unit[], unit: Unit, workload: Manifest): Unit[] {
  return units
    .filter((each) => each === unit || each.name !== unit.name)
    .map((each) => (each === unit ? { ...unit, workload, seed: undefined } : each));
}

async function keepsItsPods(client: Client, workload: Manifest, live: KubeObject): Promise<boolean> {
  try {
    return !(await wouldRestart(client, workload, live));
  } catch (error) {
    // A template that the API rejects as invalid can't be the running one. Other errors prove nothing, so rethrow them.
    if (error instanceof ApiError && [400, 422].includes(error.code)) return false;
    throw error;
  }
}
