// The check `jobs`: each Job that runs programs must end as Complete, however many attempts that takes.

import { conditionOf } from '../../../../cluster/objects/conditions.ts';
import { at, listAt, numberAt } from '../../../../cluster/objects/fields.ts';
import { controllerOf } from '../../../../cluster/objects/objects.ts';
import type { Condition, KubeObject, Pod } from '../../../../cluster/objects/types.ts';
import type { AnyCluster } from '../any-cluster.ts';
import type { History } from './history.ts';
import type { CheckRecord, Subject } from './record.ts';

interface Attempts {
  readonly subject: Subject;
  /** Exits with an error that the programs chose themselves. */
  failures: number;
  lastCode?: number | undefined;
}

/** The returned function ends the watch. */
export function watchJobs(cluster: AnyCluster, history: History, record: CheckRecord): () => void {
  /** By the Job's uid. */
  const unfinished = new Map<string, Attempts>();

  history.events.on('start', ({ program: { pod } }) => {
    const uid = jobUidOf(pod);
    if (uid === '' || unfinished.has(uid)) return;
    const subject = record.subjectOf(pod);
    // A Job that is waived by its name must not show in the table, either as held or as not judged.
    if (record.isWaived('jobs') || !record.isWaived('jobs', subject)) unfinished.set(uid, { subject, failures: 0 });
  });

  history.events.on('failure', ({ program: { pod }, exitCode }) => {
    const attempts = unfinished.get(jobUidOf(pod));
    if (attempts === undefined) return;
    attempts.failures += 1;
    attempts.lastCode = exitCode;
  });

  function judgeFailure(job: KubeObject, attempts: Attempts, { reason, message }: Condition): void {
    const { subject, lastCode } = attempts;
    if (history.firstFaultMs < Infinity && !hasFailedByItself(job, attempts, reason))
      return record.leaveOpen('jobs', `a fault may have used up the attempts or the time of ${subject.title}`);
    const exit = lastCode === undefined ? '' : `; the last exit code was ${lastCode}`;
    record.violate('jobs', subject, 'succeeds', `${message ?? reason}${exit}`);
  }

  cluster.events.on('commit', (changes) => {
    for (const { type, object } of changes) {
      const attempts = unfinished.get(object.metadata.uid);
      if (attempts === undefined) continue;
      const failure = trueCondition(object, 'Failed');
      const isComplete = trueCondition(object, 'Complete') !== undefined;
      if (failure !== undefined) judgeFailure(object, attempts, failure);
      else if (isComplete) record.apply('jobs');
      if (failure !== undefined || isComplete || type === 'DELETED') unfinished.delete(object.metadata.uid);
    }
  });

  return () => {
    for (const { subject } of unfinished.values()) record.leaveOpen('jobs', `${subject.title} had not ended`);
  };
}

function jobUidOf(pod: Pod): string {
  const owner = controllerOf(pod);
  return owner?.kind === 'Job' ? owner.uid : '';
}

function trueCondition(job: KubeObject, type: string): Condition | undefined {
  const condition = conditionOf(listAt(job, 'status.conditions') as Condition[], type);
  return condition?.status === 'True' ? condition : undefined;
}

/** Whether it would have failed without the attempts that were killed or evicted. */
function hasFailedByItself(job: KubeObject, { failures }: Attempts, reason: string | undefined): boolean {
  if (failures === 0 || reason === 'DeadlineExceeded') return false;
  if (reason !== 'BackoffLimitExceeded') return true;
  const limit = numberAt(job, 'spec.backoffLimit') ?? 0;
  return at(job, 'spec.template.spec.restartPolicy') === 'OnFailure' ? failures >= limit : failures > limit;
}
