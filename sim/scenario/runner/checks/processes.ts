// The checks `crashes`, `memory` and `exits`, which each judge one event of a container.

import { at } from '../../../../cluster/objects/fields.ts';
import { isMarked } from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { mayExitAnnotation } from '../../../../cluster/objects/records/projects/test-template.ts';
import type { AnyCluster } from '../any-cluster.ts';
import type { History } from './history.ts';
import type { CheckRecord } from './record.ts';

/** Databases abort on purpose when their disk fails, and a store to a mapped file gets SIGBUS. */
const signalsOfBadDisks = ['SIGABRT', 'SIGBUS'];

export function watchProcesses(cluster: AnyCluster, history: History, record: CheckRecord): void {
  const { pods, notes, spec } = cluster;

  history.events.on('start', ({ program: { pod, container } }) => {
    const own = [...(pod.spec.initContainers ?? []), ...pod.spec.containers].find(({ name }) => name === container);
    if (spec.linux?.images.has(own?.image ?? '') !== true) return;
    record.apply('crashes');
    if (at(own, 'resources.limits.memory') !== undefined) record.apply('memory');
    if (spec.testTemplate !== undefined) record.apply('exits');
  });

  pods.events.on('crash', (source, process, signal) => {
    const life = history.lifeAt(source);
    if (life === undefined) return;
    const subject = record.subjectOf(life.program.pod);
    const { isFull, failedSyncs } = pods.disk(source.pod.uid);
    const death = `${process || 'a process'} died of ${signal}`;
    if ((isFull || failedSyncs > 0) && signalsOfBadDisks.includes(signal))
      notes.add(`in ${subject.title}, ${death} while a fault made its disk fail`);
    else record.violate('crashes', subject, 'does not crash', `${death} in pod ${source.pod.name}`);
  });

  pods.events.on('excess', (source, bytes, limitBytes) => {
    const life = history.lifeAt(source);
    if (life === undefined) return;
    const use = `pod ${source.pod.name} used ${mebibytes(bytes)}, and its limit is ${mebibytes(limitBytes)}`;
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

const mebibytes = (bytes: number): string => `${Math.round(bytes / 2 ** 20)} MiB`;
