// A plan beside what is running, and the questions that its steps and its risks both ask.

import { levelSupports } from '../../../cluster/features.ts';
import { at, textAt } from '../../../cluster/objects/fields.ts';
import { endOf } from '../../../cluster/objects/kinds/job.ts';
import type { Job } from '../../../cluster/objects/kinds/job.ts';
import { compareQuantities } from '../../../cluster/objects/quantity.ts';
import { replicatedClassName } from '../../../cluster/objects/kinds/replicated-class.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import type { SizeLimits } from '../../../cluster/state/projects/size-limits.ts';
import type { ContainerPath } from './container-data.ts';
import { findIn, kinds, serviceOf, workloadsIn } from './live/installed.ts';
import type { Manifest } from './translate/context.ts';
import { claimsNamedBy, dataMountsOf, notesOf } from './translate/deployed.ts';
import type { DataMount } from './translate/deployed.ts';
import type { Original } from './translate/copies.ts';
import type { Plan } from './translate/translate.ts';
import type { Unit } from './translate/workload.ts';
import { runsIn } from './translate/workload.ts';
import { wantsNoPods } from '../../../cluster/objects/records/projects/servers.ts';

export type Workload = Manifest | KubeObject;

export interface Situation {
  readonly plan: Plan;
  /** Also the services of the file that are not deployed now. */
  readonly whole: Plan;
  /** The services that are still in the file, whatever their profile. */
  readonly inFile: readonly string[];
  readonly installed: readonly KubeObject[];
  readonly pods: readonly Pod[];
  /** The last deployment, which tells what a service had before `shoal compose down`. */
  readonly before: readonly Unit[];
  /** The names of the Deployments whose pods the plan replaces. */
  readonly restarting: ReadonlySet<string>;
  /** The plan's objects that need no write. */
  readonly unchanged?: readonly Manifest[] | undefined;
  readonly inContainers: readonly ContainerPath[];
  readonly prune: boolean;
  /** Set for a restored copy. */
  readonly original?: Original | undefined;
  /** The cluster's feature level. */
  readonly level: number;
  readonly sizeLimits?: SizeLimits | undefined;
}

export const workloadsOf = ({ units }: Plan): Manifest[] => units.map(({ workload }) => workload);
export const claimsIn = (workload: unknown): DataMount[] => dataMountsOf(workload).filter(({ claim }) => claim !== '');
export const writtenBy = (workload: unknown): string[] =>
  claimsIn(workload).flatMap((each) => (each.isWritten ? each.claim : []));
export const liveOf = ({ installed }: Situation, workload: Workload): KubeObject | undefined =>
  findIn(workloadsIn(installed), workload);
export const claimOf = (objects: readonly Workload[], name: string): Workload | undefined =>
  findIn(objects, { ...kinds.claim, metadata: { name } });
export const isNew = ({ installed }: Situation, claim: string): boolean => claimOf(installed, claim) === undefined;
export const isOrphan = ({ inFile }: Situation, workload: KubeObject): boolean =>
  !inFile.includes(serviceOf(workload) ?? '');
/** Whether a workload is in the file, but not among the services to deploy. */
export const isUntouched = (situation: Situation, workload: KubeObject): boolean =>
  !isOrphan(situation, workload) && !situation.plan.units.some((unit) => runsIn(unit, serviceOf(workload)));
export const isActive = (workload: KubeObject | undefined): boolean =>
  workload?.kind === 'Job' ? endOf(workload as Job) === null : workload !== undefined && !wantsNoPods(workload);

/** An interrupted deployment has left this very Job running. Replacing it would kill a migration halfway. */
export const isStillRunning = (job: Manifest, live: KubeObject | null | undefined): boolean =>
  isActive(live ?? undefined) &&
  at(live, 'spec.suspend') !== true &&
  live?.metadata.deletionTimestamp === undefined &&
  notesOf(job)?.hash === notesOf(live)?.hash;

/** Whether a replicated volume has yet to grow to the wanted size. */
export function isShort(wanted: Workload, existing: Workload | undefined): boolean {
  const capacity = textAt(existing, 'status.capacity.storage');
  if (capacity === '' || textAt(existing, 'spec.storageClassName') !== replicatedClassName) return false;
  return (compareQuantities(capacity, textAt(wanted, 'spec.resources.requests.storage')) ?? 0) < 0;
}

/** Otherwise a deployment must restart all users of a volume to grow it. */
export const growsMounted = ({ level }: Situation): boolean => levelSupports(level, 'mounted-growth');

/** The plan mounts it, and all that use it are in the plan or needn't restart. */
export function canGrow(situation: Situation, claim: Manifest): boolean {
  const { plan, installed } = situation,
    uses = (workload: Workload): boolean => claimsNamedBy(workload).includes(claim.metadata.name);
  return (
    isShort(claim, findIn(installed, claim)) &&
    workloadsOf(plan).some((each) => uses(each) && at(each, 'spec.replicas') !== 0) &&
    (growsMounted(situation) ||
      workloadsIn(installed).every((each) => !uses(each) || !isActive(each) || findIn(workloadsOf(plan), each)))
  );
}

/** The claims that a workload doesn't write to yet. */
export function takenBy(situation: Situation, workload: Manifest): string[] {
  const live = liveOf(situation, workload),
    before = live?.kind === 'Job' || isActive(live) ? writtenBy(live) : [];
  return writtenBy(workload).filter((claim) => !before.includes(claim));
}

/** The workloads that write to a claim which `workload` takes over, although the file no longer gives it to them. */
export function rivalsOf(situation: Situation, workload: Manifest): KubeObject[] {
  const taken = takenBy(situation, workload),
    { whole, installed } = situation;
  return workloadsIn(installed).filter((other) => {
    const isOfOtherProfile = !isOrphan(situation, other) && !whole.units.some((unit) => runsIn(unit, serviceOf(other)));
    const hasNoPods = other.kind === 'Job' ? !isActive(other) : notesOf(other)?.job !== undefined;
    if (isOfOtherProfile || findIn([workload], other) || hasNoPods) return false;
    const allowed = writtenBy(findIn(workloadsOf(whole), other));
    return writtenBy(other).some((claim) => taken.includes(claim) && !allowed.includes(claim));
  });
}
