// Decides which `pre_start` hooks a deployment runs, and which services stop for them.

import { endOf } from '../../../../cluster/objects/kinds/job.ts';
import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { findIn, serviceOf, workloadsIn } from '../live/installed.ts';
import { isActive } from '../situation.ts';
import type { Manifest } from '../translate/context.ts';
import { notesOf } from '../translate/deployed.ts';
import type { Plan } from '../translate/translate.ts';

/**
 * The Jobs of the hooks that needn't run. As in Compose, that is when their service runs, and neither it nor they have
 * changed since they all succeeded.
 */
export function settledHooks({ units }: Plan, installed: readonly KubeObject[]): Manifest[] {
  const hooks = units.map(({ workload }) => workload).filter((each) => notesOf(each)?.hookOf !== undefined);
  function isSettled(hook: Manifest): boolean {
    const isCurrent = (workload: KubeObject): boolean => notesOf(workload)?.startHash === notesOf(hook)?.startHash;
    const live = findIn(installed, hook);
    if (live === undefined || !isCurrent(live) || endOf(live as Job)?.type !== 'Complete') return false;
    return ownersOf(hook, installed).some((each) => each.kind !== 'Job' && isActive(each) && isCurrent(each));
  }
  const byService = Map.groupBy(hooks, (hook) => notesOf(hook)?.hookOf);
  return [...byService.values()].filter((own) => own.every(isSettled)).flat();
}

/** The running workloads that must stop before this one starts, if it is a hook. */
export const stoppedForHook = (workload: Manifest, installed: readonly KubeObject[]): KubeObject[] =>
  notesOf(workload)?.stopsService === true ? ownersOf(workload, installed).filter(isActive) : [];

const ownersOf = (hook: Manifest, installed: readonly KubeObject[]): KubeObject[] =>
  workloadsIn(installed).filter((each) => serviceOf(each) === notesOf(hook)?.hookOf);
