// The checks `crashes`, `memory` and `exits`, which each judge one event of a container.

import { at } from '../../../../cluster/objects/fields.ts';
import { isMarked } from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { mayExitAnnotation } from '../../../../cluster/objects/records/projects/test-template.ts';
import { wholeMebibytes } from '../../../../cluster/objects/values/amounts.ts';
import type { AnyCluster } from '../any-cluster.ts';
import type { History, Life } from './history.ts';
import type { CheckRecord } from './record.ts';

/** Databases abort on purpose when their disk fails, and a store to a mapped file gets SIGBUS. */
const signalsOfBadDisks = ['SIGABRT', 'SIGBUS'];
/** The fault may have ended by the time that a program has logged the error and aborts. */
const abortDelayMsMax = 5_000;

export function watchProcesses(cluster: AnyCluster, history: History, record: CheckRecord): void {
  const { pods, notes, spec } = cluster;
  /** By the pod's uid. */
  const diskErrorsMs = new Map<string, number>();

  cluster.events.on('activity', (activity) => {
    if (activity.kind === 'refusal') diskErrorsMs.set(activity.failure.pod.uid, cluster.nowMs());
    if (activity.kind === 'sync' && activity.sync.error !== null)
      diskErrorsMs.set(activity.sync.pod.uid, cluster.nowMs());
  });

  function hasBadDisk({ program: { pod, mounts } }: Life): boolean {
    if (history.firstFaultMs === Infinity) return false;
    const { isFull, failedSyncs } = pods.disk(pod.metadata.uid);
    if (isFull || failedSyncs > 0) return true;
    // A replicated volume fails on a node that has been cut off from its copies.
    if (mounts.some(({ disk }) => disk.flush !== undefined && !disk.works())) return true;
    return cluster.nowMs() <= (diskErrorsMs.get(pod.metadata.uid) ?? -Infinity) + abortDelayMsMax;
  }

  history.events.on('start', ({ program: { pod, container } }) => {
    const own = [...(pod.spec.initContainers ?? []), ...pod.spec.containers].find(({ name }) => name === container);
    if (spec.linux?.images.has(own?.image ?? '') !== true) return;
    record.apply('crashes');
    if (at(own, 'resources.limits.memory') !== undefined) record.apply('memory');
    if (spec.testTemplate !== undefined) record.apply('exits');
  });

  pods.events.on('crash', (source, process, signal, wasToldTo) => {
    const life = history.lifeAt(source);
    if (life === undefined) return;
    const subject = record.subjectOf(life.program.pod);
    const death = `${process || 'a process'} died of ${signal}${wasToldTo ? ' from another process' : ''}`;
    // A watchdog rightly aborts a worker that a pause or a partition has held up.
    if (wasToldTo && history.firstFaultMs < Infinity) notes.add(`in ${subject.title}, ${death} after a fault`);
    else if (signalsOfBadDisks.includes(signal) && hasBadDisk(life))
      notes.add(`in ${subject.title}, ${death} while a fault made its disk fail`);
    else record.violate('crashes', subject, 'does not crash', `${death} in pod ${source.pod.name}`);
  });

  pods.events.on('excess', (source, bytes, limitBytes) => {
    const life = history.lifeAt(source);
    if (life === undefined) return;
    const [used, limit] = [bytes, limitBytes].map((amount) => wholeMebibytes(amount, Math.round));
    const use = `pod ${source.pod.name} used ${used}, and its limit is ${limit}`;
    record.violate('memory', record.subjectOf(life.program.pod), 'stays within its memory limit', use);
  });

  // Ordinary programs exit when their database is away, and rely on being restarted.
  history.events.on('failure', ({ program: { pod }, exitCode }) => {
    const subject = record.subjectOf(pod);
    notes.add(`${subject.title} exited with code ${exitCode}`);
    if (spec.testTemplate === undefined || !cluster.isSetUp || isMarked(pod, mayExitAnnotation)) return;
    const why = `it exited with code ${exitCode}, and has no restart policy`;
    record.violate('exits', subject, 'does not exit with an error', why);
  });
}
