// Oracles of Jobs. What a Job says of its pods' ends is what truly ended, each once, and it is complete with
// all of them; what it gives up itself, suspended or with fewer pods to run, is no failure. It makes no pod
// beyond those that it may have at a time, and where it replaces only what has ended, those on their way out
// count. Judged from the committed history, by the phases of pods: finalizers and conditions are the
// controller's own means, and prove nothing here.

import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';
import { isActive, isOver } from '../facts/phases.ts';
import { versionsSince } from '../facts/seen.ts';

export interface JobsOracle {
  /** `seen`: up to which revision the leader's actors had seen everything; null: no command of theirs. */
  applied(seen: number | null, changes: readonly Change[]): void;
}

/** The pods of one Job that ever were, by uid. */
interface Known {
  readonly active: Set<string>;
  /** The active ones, and those that are to go and have not ended. */
  readonly there: Set<string>;
  /** With the index that each worked on, if any. */
  readonly succeeded: Map<string, string>;
  /** Failed, or was to go before it had ended: it may count as failed. */
  readonly failed: Set<string>;
  /** The Job had them go while it went on. */
  readonly givenUp: Set<string>;
}

const indexKey = 'batch.kubernetes.io/job-completion-index';

export function createJobsOracle(report: Report, history: Pick<History, 'objectAt' | 'after'>): JobsOracle {
  const known = new Map<string, Known>();
  const of = (uid: string): Known => {
    const found = known.get(uid) ?? {
      active: new Set(), there: new Set(), succeeded: new Map(), failed: new Set(), givenUp: new Set(),
    };
    known.set(uid, found);
    return found;
  };

  /** `by`: the Jobs that this command is about, and that go on. */
  function note({ type, object, previous }: Change, by: ReadonlySet<string>): void {
    const pod = object as Pod, own = controllerOf(pod);
    const owner = own ?? (previous === null ? null : controllerOf(previous));
    if (owner?.kind !== 'Job') return;
    const { uid, annotations } = pod.metadata, { active, there, succeeded, failed, givenUp } = of(owner.uid);
    const goesOn = type !== 'DELETED' && isActive(pod);
    if (!goesOn && !isOver(pod) && by.has(owner.uid) && isActive(previous as Pod)) givenUp.add(uid);
    if (pod.status?.phase === 'Succeeded') succeeded.set(uid, annotations?.[indexKey] ?? '');
    else if (!goesOn && !givenUp.has(uid)) failed.add(uid);
    if (goesOn && own !== null) active.add(uid);
    else active.delete(uid);
    // Nobody waits for the end of one that never had a node.
    const isThere = goesOn || (type !== 'DELETED' && !isOver(pod) && (pod.spec.nodeName ?? '') !== '');
    if (isThere && own !== null) there.add(uid);
    else there.delete(uid);
  }

  function checkCounts({ key, object, revision }: Change): void {
    const { metadata: { uid }, spec, status = {} } = object as Job, { succeeded, failed } = of(uid);
    const isIndexed = spec.completionMode === 'Indexed';
    const ended = isIndexed ? new Set(succeeded.values()).size : succeeded.size;
    const say = (what: string): void => report('ends-are-counted', `${key} (${uid}) at revision ${revision} ${what}`);
    const { succeeded: counted = 0, failed: lost = 0 } = status;
    if (counted > ended) return say(`counts ${counted} succeeded pods, but only ${ended} have succeeded`);
    if (lost > failed.size) return say(`counts ${lost} failed pods, but only ${failed.size} have failed`);
    const isComplete = status.conditions?.some(({ type }) => type === 'Complete') === true;
    if (!isComplete || spec.completions === undefined || counted === spec.completions
      || spec.successPolicy !== undefined) {
      return;
    }
    say(`is complete with only ${counted} of ${spec.completions} completions`);
  }

  /** It was made upon some version of the Job that was there since: one of them must have had room. */
  function checkRoom(seen: number, key: ObjectKey, uid: string, revision: number): void {
    const { active, there } = of(uid);
    const specs = versionsSince(history, key, seen).flatMap((job) =>
      job === null || job.metadata.uid !== uid ? [] : [(job as Job).spec]);
    const most = specs.reduce((room, { parallelism = 1, completions = Infinity }) =>
      Math.max(room, Math.min(parallelism, completions)), 0);
    const waits = specs.every(({ podReplacementPolicy }) => podReplacementPolicy === 'Failed');
    const count = (waits ? there : active).size;
    if (count <= most) return;
    report('runs-as-many', `${key} (${uid}) has ${count} pods at revision ${revision}; expected at most ${most}`
      + (waits ? ', terminating pods included' : ''));
  }

  return {
    applied(seen, changes) {
      const grown = new Map<string, Change>();
      const jobs = seen === null ? [] : changes.filter(goesOn);
      const by = new Set(jobs.map(({ object }) => object.metadata.uid));
      for (const change of changes) {
        if (splitKey(change.key).resource !== resources.pods) continue;
        note(change, by);
        const owner = controllerOf(change.object);
        if (change.type === 'ADDED' && owner?.kind === 'Job') grown.set(owner.uid, change);
      }
      if (seen === null) return;
      for (const change of changes) {
        const isJob = splitKey(change.key).resource === resources.jobs;
        if (isJob && change.type === 'MODIFIED') checkCounts(change);
      }
      for (const [uid, { key, object, revision }] of grown) {
        const { namespace } = splitKey(key), name = controllerOf(object)?.name ?? '';
        checkRoom(seen, objectKey(resources.jobs, namespace, name), uid, revision);
      }
    },
  };
}

/** A Job that has not failed: what it ends then is no failure. */
const goesOn = ({ type, key, object }: Change): boolean =>
  splitKey(key).resource === resources.jobs && type === 'MODIFIED' && (object as Job).status?.conditions
    ?.some(({ type: what, status }) => status === 'True' && /^Fail/.test(what)) !== true;
