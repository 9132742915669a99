// Behaviour that is a bug in most operators, but intended in some. It ends up in notes, and never fails a test.

import { numberAt } from '../../cluster/objects/fields.ts';
import { get } from '../../cluster/state/query.ts';
import { nameOf } from './records.ts';
import type { Run, Write } from './records.ts';

/** What the last write does to a workload's pods more often than any clean run has by then, even if it is undone later. */
export function disruptionNote(writes: readonly Write[], clean: readonly Run[]): string | null {
  const last = writes.at(-1);
  if (last?.verb !== 'update' || !['Deployment', 'StatefulSet', 'DaemonSet'].includes(last.object.kind)) return null;
  const countsIn = (all: readonly Write[]): Record<string, number> => {
    const own = all.filter(({ key, stage }) => key === last.key && stage <= last.stage);
    const replicasAt = (at: number): number => numberAt(own[at]?.object, 'spec.replicas') ?? 0;
    return {
      'scales down': own.filter(({ verb }, at) => verb === 'update' && replicasAt(at) < replicasAt(at - 1)).length,
      'rolls out': own.filter(({ fields }) => fields.some((field) => field.startsWith('spec.template'))).length,
    };
  };
  const [what] =
    Object.entries(countsIn(writes)).find(([each, count]) =>
      clean.every((run) => count > (countsIn(run.writes)[each] ?? 0)),
    ) ?? [];
  return what === undefined
    ? null
    : `Note: after a fault, the operator ${what} ${nameOf(last.object)} more often than without one. That stops pods.`;
}

/** The objects that the operator made for an object, and that are left at the end although the scenario has deleted that. */
export function leakNotes({ changes, writes, checkpoints }: Run): string[] {
  const end = checkpoints.at(-1)?.state;
  if (end === undefined) return [];
  // While one of the scenario's objects of that kind remains, whatever is left may be meant for it.
  const isLastOfKind = ({ object: { kind } }: Write): boolean =>
    changes.every(({ key, object }) => object.kind !== kind || get(end, key) === null);
  return changes
    .filter((change) => change.verb === 'delete' && isLastOfKind(change))
    .flatMap(({ key: owner, object }) => {
      const born = changes.find(({ key, verb }) => key === owner && verb === 'create')?.stage;
      const left = writes.filter(
        ({ stage, verb, key }) => stage === born && verb === 'create' && get(end, key) !== null,
      );
      const names = [...new Set(left.map((write) => nameOf(write.object)))].join(', ');
      return names === ''
        ? []
        : `Note: the deletion of ${nameOf(object)} leaves ${names} behind. That may be intended.`;
    });
}
