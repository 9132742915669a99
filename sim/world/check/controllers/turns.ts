// The oracle of CronJobs: one that forbids its Jobs to overlap begins none while another goes on, and one
// that replaces them has the others go as it begins the next. Judged from the committed history: a Job goes
// on until it says that it is complete or has failed, whether or not it has pods just now.
// Source: Kubernetes, "CronJob", "Concurrency policy".

import { endOf } from '../../../../cluster/objects/kinds/job.ts';
import type { CronJob, Job } from '../../../../cluster/objects/kinds/job.ts';
import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';
import { versionsSince } from '../facts/seen.ts';

export interface TurnsOracle {
  /** What the leader's actors did, or others; `seen`: up to where they had seen everything, or null. */
  applied(seen: number | null, changes: readonly Change[]): void;
}

export function createTurnsOracle(report: Report, history: Pick<History, 'objectAt' | 'after'>): TurnsOracle {
  /** By the CronJob's uid: its Jobs that go on, and whether they are to go. */
  const going = new Map<string, Map<ObjectKey, boolean>>();

  function note({ type, key, object, previous }: Change): void {
    const owner = controllerOf(object), before = previous === null ? null : controllerOf(previous);
    for (const one of [before, owner]) if (one?.kind === 'CronJob') going.get(one.uid)?.delete(key);
    if (owner?.kind !== 'CronJob' || type === 'DELETED' || endOf(object as Job) !== null) return;
    const all = going.get(owner.uid) ?? new Map<ObjectKey, boolean>();
    going.set(owner.uid, all.set(key, object.metadata.deletionTimestamp !== undefined));
  }

  function checkTurn(seen: number, { key, object, revision }: Change): void {
    const owner = controllerOf(object), { namespace } = splitKey(key);
    if (owner?.kind !== 'CronJob') return;
    const cron = objectKey(resources.cronJobs, namespace, owner.name);
    const policies = new Set(versionsSince(history, cron, seen)
      .map((each) => (each as CronJob | null)?.spec.concurrencyPolicy ?? 'Allow'));
    const [policy] = policies;
    if (policy === 'Allow' || policies.size > 1) return;
    for (const [other, leaves] of going.get(owner.uid) ?? []) {
      // It was there all the time: what is over never goes on again.
      const isOld = other !== key && history.objectAt(other, seen) !== null;
      if (!isOld || (policy === 'Replace' && leaves)) continue;
      report('one-job-at-a-time', `${cron} has the concurrency policy ${policy}, but created ${key} at revision `
        + `${revision} while ${other} was still active`);
    }
  }

  return {
    applied(seen, changes) {
      const jobs = changes.filter(({ key }) => splitKey(key).resource === resources.jobs);
      for (const change of jobs) note(change);
      if (seen === null) return;
      for (const change of jobs) if (change.type === 'ADDED') checkTurn(seen, change);
    },
  };
}
