// What a Job's own rules say: of a pod that failed, and of the indexes that suffice.
// Source: Kubernetes, "Jobs: Pod failure policy", "Success policy".
// What always holds: of the rules, the first that matches counts; a pod that none matches is a failure.

import type { ExitCodes, FailureRule, Job } from '../../../../cluster/objects/kinds/job.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { countOf, parseIndexes, sharedCount } from './indexes.ts';
import type { Indexes } from './indexes.ts';

export interface Ruling {
  readonly action: FailureRule['action'];
  /** Which rule it was, for the Job's condition. */
  readonly message: string;
}

export function rulingOn(job: Job, pod: Pod): Ruling {
  for (const [at, rule] of (job.spec.podFailurePolicy?.rules ?? []).entries()) {
    const what = matched(rule, pod);
    if (what !== null) {
      return { action: rule.action, message: `${what} matching ${rule.action} rule at index ${at}` };
    }
  }
  return { action: 'Count', message: '' };
}

function matched({ onExitCodes, onPodConditions = [] }: FailureRule, pod: Pod): string | null {
  const name = `${pod.metadata.namespace}/${pod.metadata.name}`;
  if (onExitCodes !== undefined) {
    const { containerStatuses = [], initContainerStatuses = [] } = pod.status ?? {};
    for (const { name: container, state } of [...containerStatuses, ...initContainerStatuses]) {
      const code = state?.terminated?.exitCode ?? 0;
      if (!isMeant(onExitCodes, container, code)) continue;
      return `Container ${container} for pod ${name} failed with exit code ${code}`;
    }
    return null;
  }
  const condition = pod.status?.conditions?.find(({ type, status }) =>
    onPodConditions.some((wanted) => wanted.type === type && (wanted.status ?? 'True') === status));
  return condition === undefined ? null : `Pod ${name} has condition ${condition.type}`;
}

/** Success is never meant, also not by `NotIn`. */
function isMeant({ containerName, operator, values = [] }: ExitCodes, container: string, code: number): boolean {
  if (code === 0 || (containerName !== undefined && containerName !== container)) return false;
  return operator === (values.includes(code) ? 'In' : 'NotIn');
}

/** Which rule of the success policy the succeeded indexes meet; null: none does. */
export function successRule({ spec }: Job, succeeded: Indexes): string | null {
  for (const [at, rule] of (spec.successPolicy?.rules ?? []).entries()) {
    const { succeededIndexes, succeededCount } = rule;
    const wanted = parseIndexes(succeededIndexes, spec.completions ?? 0);
    const have = succeededIndexes === undefined ? countOf(succeeded) : sharedCount(succeeded, wanted);
    const needed = succeededCount ?? countOf(wanted);
    if (have >= needed) return `Matched rules at index ${at}`;
  }
  return null;
}
