// The oracle of what is kept after its end: the containers of a pod that is over stay on their machine, for
// their logs, until the pod is to go; a Job that is over stays as long as it was to stay.
// What always holds: that a pod is over is known from its containers, and not from its status; times are told
// by the clocks of the leaders that wrote them down.
// Source: Kubernetes, "Pod garbage collection", "Automatic Cleanup for Finished Jobs".

import { endOf } from '../../../../cluster/objects/kinds/job.ts';
import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { parseTime } from '../../../../cluster/objects/values/time.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ContainerFact, RuntimeCall } from '../../../../cluster/ports.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { Observed } from '../../ports/containers.ts';
import { isNamespaceLeaving } from '../controllers/cleanup.ts';
import type { Report } from '../oracle.ts';

export interface KeptOracle {
  happened(what: Observed, container: ContainerFact): void;
  /** The kubelet on `machine` calls its runtime; `state`: as this very kubelet knows it. */
  called(machine: string, call: RuntimeCall, state: State, diskWasShort?: boolean): void;
  /** What the leader's actors did; `state`: after it. */
  applied(state: State, changes: readonly Change[]): void;
}

/** Times are written in whole seconds. */
const roundingMs = 1_000;

export function createKeptOracle(report: Report): KeptOracle {
  /** Containers that have ended and are still there, by their own id and by that of their sandbox. */
  const there = new Map<string, ContainerFact>();
  /** The same, by pod and name. */
  const ended = new Set<string>();
  /** Uids of pods that their node has stopped. It may have evicted them, which removes their logs too. */
  const stopped = new Set<string>(), podOfRunning = new Map<string, string>();

  /** Nothing of it runs, and nothing will. */
  const isDone = ({ metadata, spec }: Pod): boolean => spec.restartPolicy === 'Never' && !stopped.has(metadata.uid)
    && spec.containers.every(({ name }) => ended.has(`${metadata.uid}/${name}`));

  function checkJob(state: State, { type, key, object, previous, revision }: Change): void {
    const { deletionTimestamp, ownerReferences = [] } = object.metadata, job = previous as Job | null;
    if (type !== 'MODIFIED' || job === null || job.metadata.deletionTimestamp !== undefined) return;
    const { ttlSecondsAfterFinished: seconds } = job.spec, end = parseTime(endOf(job)?.lastTransitionTime);
    const at = parseTime(deletionTimestamp);
    if (at === null || end === null || seconds === undefined || ownerReferences.length > 0) return;
    const isDue = at - end >= seconds * 1_000 - roundingMs;
    if (isDue || isNamespaceLeaving(state, splitKey(key).namespace)) return;
    report('kept-as-told', `${key} was deleted at revision ${revision}, ${(at - end) / 1_000} s after it finished; `
      + `expected it to be kept for ${seconds} s`);
  }

  return {
    happened(what, container) {
      const { id, sandbox, pod, name } = container, key = `${pod.uid}/${name}`;
      if (what === 'started') podOfRunning.set(id, pod.uid);
      else podOfRunning.delete(id);
      if (what === 'ended' && container.state === 'exited') {
        there.set(id, container);
        there.set(sandbox, container);
        ended.add(key);
      } else {
        there.delete(id);
        ended.delete(key);
      }
    },
    called(machine, call, state, diskWasShort) {
      if (call.call === 'stop-container') stopped.add(podOfRunning.get(call.id) ?? '');
      if (call.call !== 'remove-container' && call.call !== 'remove-sandbox') return;
      const container = there.get(call.id);
      if (container === undefined) return;
      there.delete(call.id);
      const { namespace, name, uid } = container.pod;
      const pod = get<Pod>(state, objectKey(resources.pods, namespace, name));
      if (pod?.metadata.uid !== uid || pod.metadata.deletionTimestamp !== undefined || !isDone(pod)) return;
      // A short disk costs a pod its logs, but not before its end is on record.
      if (diskWasShort && ['Succeeded', 'Failed'].includes(pod.status?.phase ?? '')) return;
      report('kept-as-told', `${machine} removed container ${call.id} of the finished pod ${namespace}/${name}, whose `
        + 'logs should have been kept');
    },
    applied(state, changes) {
      for (const change of changes) {
        if (splitKey(change.key).resource === resources.jobs) checkJob(state, change);
      }
    },
  };
}
