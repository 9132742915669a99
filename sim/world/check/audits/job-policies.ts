// Jobs: back-off limits, failure and success policies, indexes and deadlines (docs/guides/workloads.md).

import type { FailureRule, Job } from '../../../../cluster/objects/kinds/job.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { isActive } from '../facts/phases.ts';
import type { Audit, AuditContext, Commit } from './audit.ts';
import { conditionOf, isDeleting, nameOf, ownerOf, podsOwnedBy, sum, timeOf } from '../facts/objects.ts';
import { judgePods } from './owned-pods.ts';
import type { View } from '../facts/view.ts';
import { scheduleOf } from '../../../../cluster/objects/records/projects/schedules.ts';

const oracle = 'job-policies-hold';

export function auditJobPolicies({ report }: AuditContext): Audit {
  /**
   * By Job uid and pod uid: the first version of each pod that had failed or was being deleted, and each later failed
   * one.
   */
  const casualties = new Map<string, Map<string, Pod>>();
  const casualtiesOf = (job: Job): readonly Pod[] => [...(casualties.get(job.metadata.uid)?.values() ?? [])];

  function judgeStatus(commit: Commit, job: Job, before: Job): void {
    const ending = ['FailureTarget', 'SuccessCriteriaMet'].find(
      (type) => conditionOf(job, type) && !conditionOf(before, type),
    );
    const reason = ending === undefined ? '' : (conditionOf(job, ending)?.reason ?? '');
    if (reason !== '') {
      commit.justify(oracle, `Job ${nameOf(job)} ended with the reason ${reason}`, (view) =>
        isReason(reason, job, podsOwnedBy(view, job), casualtiesOf(job), commit.wallMs)
          ? null
          : 'its pods and limits do not support that reason',
      );
    }
    const early = indexesIn(job.status?.failedIndexes).find((index) => !mayFailIndex(job, casualtiesOf(job), index));
    if (early !== undefined) {
      report(oracle, `Job ${nameOf(job)} marked index ${early} as failed, although it has retries left`);
    }
    const counted = casualtiesOf(job).filter((pod) => actionOn(job, pod) !== 'Ignore').length;
    if ((job.status?.failed ?? 0) > counted) {
      report(oracle, `Job ${nameOf(job)} counted a failure that its pod failure policy ignores`);
    }
    const running = podsOwnedBy(commit.view, job).find(isActive);
    const hasEnded = ['Complete', 'Failed'].some((type) => conditionOf(job, type) && !conditionOf(before, type));
    if (hasEnded && running !== undefined) {
      report(oracle, `Job ${nameOf(job)} was marked finished while its pod ${nameOf(running)} may still run`);
    }
  }

  return {
    committed(commit) {
      for (const { type, object: pod } of commit.of<Pod>(resources.pods)) {
        const owner = ownerOf(pod),
          { uid } = pod.metadata,
          hasFailed = pod.status?.phase === 'Failed';
        if (owner?.kind !== 'Job' || !(hasFailed || isDeleting(pod) || type === 'DELETED')) continue;
        const known = casualties.get(owner.uid) ?? new Map<string, Pod>();
        casualties.set(owner.uid, known);
        // Once a pod is counted, later changes to it don't matter.
        if (!known.has(uid) || (hasFailed && isTracked(pod))) known.set(uid, pod);
      }
      judgePods(commit, { oracle, kind: 'Job', resource: resources.jobs, creation });
      if (!commit.byLeader) return;
      for (const { object, before } of commit.of<Job>(resources.jobs)) {
        if (before !== null) judgeStatus(commit, object, before);
      }
    },
  };
}

const isTracked = ({ metadata }: Pod): boolean =>
  metadata.finalizers?.includes('batch.kubernetes.io/job-tracking') === true;
const indexOf = ({ metadata }: Pod): number =>
  Number(metadata.annotations?.['batch.kubernetes.io/job-completion-index']);
const earlierFailuresOf = ({ metadata }: Pod): number =>
  Number(metadata.annotations?.['batch.kubernetes.io/job-index-failure-count']);

function indexesIn(text = ''): readonly number[] {
  return text
    .split(',')
    .filter((part) => part !== '')
    .flatMap((part) => {
      const [first = 0, last = first] = part.split('-').map(Number);
      return Array.from({ length: last - first + 1 }, (_, n) => first + n);
    });
}

/** The action of the first rule that matches. */
function actionOn({ spec }: Job, { status }: Pod): FailureRule['action'] {
  const containers = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const matches = ({ onExitCodes: codes, onPodConditions = [] }: FailureRule): boolean =>
    codes === undefined
      ? onPodConditions.some(({ type }) =>
          status?.conditions?.some((each) => each.type === type && each.status === 'True'),
        )
      : containers.some(({ name, state }) => {
          const code = state?.terminated?.exitCode ?? 0;
          return (
            code !== 0 &&
            (codes.containerName ?? name) === name &&
            (codes.values ?? []).includes(code) === (codes.operator === 'In')
          );
        });
  return spec.podFailurePolicy?.rules.find(matches)?.action ?? 'Count';
}

function mayFailIndex(job: Job, casualties: readonly Pod[], index: number): boolean {
  const actions = casualties.filter((pod) => indexOf(pod) === index).map((pod) => actionOn(job, pod));
  return (
    actions.includes('FailIndex') ||
    actions.filter((each) => each !== 'Ignore').length > (job.spec.backoffLimitPerIndex ?? 0)
  );
}

const meetsSuccessPolicy = ({ spec }: Job, completed: readonly number[]): boolean =>
  spec.successPolicy?.rules.some(({ succeededIndexes, succeededCount }) => {
    const wanted = succeededIndexes === undefined ? completed : indexesIn(succeededIndexes);
    return wanted.filter((index) => completed.includes(index)).length >= (succeededCount ?? wanted.length);
  }) === true;

/** `job` has the status that gives this reason. */
function isReason(reason: string, job: Job, pods: readonly Pod[], casualties: readonly Pod[], wallMs: number): boolean {
  const { spec, status = {} } = job,
    { backoffLimit = 6 } = spec;
  const failedIndexes = indexesIn(status.failedIndexes).length;
  switch (reason) {
    case 'PodFailurePolicy':
      return casualties.some((pod) => actionOn(job, pod) === 'FailJob');
    case 'BackoffLimitExceeded': {
      const statuses = pods.flatMap((pod) => [
        ...(pod.status?.initContainerStatuses ?? []),
        ...(pod.status?.containerStatuses ?? []),
      ]);
      // Pods that the failure itself ends are no cause of it.
      const causes = casualties.filter(
        (casualty) => !pods.some((pod) => isActive(pod) && nameOf(pod) === nameOf(casualty)),
      );
      return (
        causes.filter((pod) => actionOn(job, pod) !== 'Ignore').length > backoffLimit ||
        (spec.template.spec.restartPolicy === 'OnFailure' &&
          sum(statuses.map((each) => each.restartCount)) >= Math.max(1, backoffLimit))
      );
    }
    case 'DataRestored':
      return scheduleOf(job) !== undefined;
    case 'DeadlineExceeded':
      return wallMs >= timeOf(status.startTime) + (spec.activeDeadlineSeconds ?? Infinity) * 1_000;
    case 'MaxFailedIndexesExceeded':
      return failedIndexes > (spec.maxFailedIndexes ?? Infinity);
    case 'FailedIndexes':
      return failedIndexes > 0 && failedIndexes + (status.succeeded ?? 0) >= (spec.completions ?? 0);
    case 'SuccessPolicy':
      return meetsSuccessPolicy(job, indexesIn(status.completedIndexes));
    default:
      return failedIndexes === 0 && (status.succeeded ?? 0) >= (spec.completions ?? 1);
  }
}

function creation(view: View, job: Job, pod: Pod, wallMs: number): string | null {
  const { spec, status = {} } = job,
    pods = podsOwnedBy(view, job),
    index = indexOf(pod);
  const failed = pods.filter((each) => each.status?.phase === 'Failed' && !isDeleting(each));
  const counted = failed.filter((each) => actionOn(job, each) !== 'Ignore');
  const succeeded = pods.filter((each) => each.status?.phase === 'Succeeded' && isTracked(each));
  if (spec.suspend === true) return 'it is suspended';
  if (counted.length > (spec.backoffLimit ?? 6)) {
    return `${counted.length} pods have failed, which is beyond its backoffLimit`;
  }
  if (failed.some((each) => actionOn(job, each) === 'FailJob')) return 'a failure matches a FailJob rule';
  if (wallMs - 1_000 > timeOf(status.startTime) + (spec.activeDeadlineSeconds ?? Infinity) * 1_000) {
    return 'its deadline has passed';
  }
  if (spec.completions === undefined && (status.succeeded ?? 0) + succeeded.length > 0) {
    return 'a Job without completions starts no pod once one has succeeded';
  }
  if (spec.completionMode !== 'Indexed') return tooSoon(failed, pods, wallMs);
  const completed = [...indexesIn(status.completedIndexes), ...succeeded.map(indexOf)];
  if (meetsSuccessPolicy(job, completed)) return 'it meets its success policy';
  if (indexesIn(status.failedIndexes).length > (spec.maxFailedIndexes ?? Infinity)) {
    return 'too many indexes have failed';
  }
  if (!(index < (spec.completions ?? 0)) || completed.includes(index)) {
    return `index ${index} is complete or out of range`;
  }
  if (pods.some((each) => isActive(each) && indexOf(each) === index)) return `index ${index} already has a pod`;
  if (spec.backoffLimitPerIndex === undefined) return tooSoon(failed, pods, wallMs);
  // A pod that is deleted by a change of the Job takes its index's count with it.
  if (job.metadata.generation !== 1) return null;
  const own = counted.filter((each) => indexOf(each) === index);
  if (own.length > spec.backoffLimitPerIndex || own.some((each) => actionOn(job, each) === 'FailIndex')) {
    return `index ${index} has failed`;
  }
  return earlierFailuresOf(pod) < own.length
    ? `the pod's annotation counts too few earlier failures of index ${index}`
    : null;
}

/** Until a pod succeeds, a replacement waits 10 s after a failure, and twice as long after each further one. */
function tooSoon(failed: readonly Pod[], pods: readonly Pod[], wallMs: number): string | null {
  if (pods.some(({ status }) => status?.phase === 'Succeeded')) return null;
  const ends = failed.flatMap(({ status }) => {
    const times = (status?.containerStatuses ?? []).map(({ state }) => timeOf(state?.terminated?.finishedAt));
    return times.length > 0 && times.every((ms) => ms <= wallMs) ? [Math.max(...times)] : [];
  });
  const waitedMs = wallMs - Math.max(...ends),
    dueMs = Math.min(600_000, 10_000 * 2 ** (ends.length - 1));
  return ends.length === 0 || waitedMs >= dueMs
    ? null
    : `failure ${ends.length} was only ${waitedMs} ms ago; expected a back-off of ${dueMs} ms`;
}
