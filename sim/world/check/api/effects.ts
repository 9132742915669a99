// The oracle of commands as a whole: one that is refused leaves nothing behind, and one that is accepted does
// all that it says. Whoever wrote counts on it: a pod that may not go must not be charged to its budget.
//
// What always holds: the story of what happened was told with the product's own code, so it is not asked
// what a command should have come to; what the state holds after it is held against the command itself.

import type { ObjectKey } from '../../../../cluster/ids.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { contentsOf } from '../../../../cluster/state/state.ts';
import type { Contents, State } from '../../../../cluster/state/state.ts';
import type { Applied, Command, Op } from '../../../../cluster/state/types.ts';
import type { Report } from '../oracle.ts';

export interface EffectsOracle {
  /** The command is judged: what the state held before, and what it is now. */
  applied(before: Contents, state: State, command: Command, applied: Applied): void;
}

/** What every entry moves on, whatever it comes to. */
const ofEveryEntry: readonly (keyof Contents)[] = ['revision', 'term', 'windows'];

export function createEffectsOracle(report: Report): EffectsOracle {
  function checkRefused(before: Contents, now: Contents, { index, changes }: Applied): void {
    const names = Object.keys(now) as (keyof Contents)[];
    // Contents are values: what is not the same one was changed.
    const other = names.find((name) => !ofEveryEntry.includes(name) && now[name] !== before[name]);
    if (changes.length === 0 && other === undefined) return;
    const what = changes.map(({ type, key }) => `${type} ${key}`).join(', ');
    report('all-or-nothing',
      `the command at index ${index} was rejected and should change nothing, but it changed ${what || other}`);
  }

  function checkAccepted(state: State, { ops }: Command, { index, changes }: Applied): void {
    // Later operations see what earlier ones did: of each object the last one counts.
    const last = new Map<ObjectKey, Op>(ops.map((op) => [op.key, op]));
    for (const [key, op] of last) {
      const found = state.objects.get(key);
      const isDone = op.op === 'delete' ? found === undefined
        : found === undefined ? isLeaving(op) : found.metadata.uid === op.object.metadata.uid;
      if (isDone) continue;
      report('all-or-nothing',
        `the command at index ${index} was accepted, but its ${op.op} of ${key} was not applied`);
    }
    // What a namespace uses is counted with whatever changes it.
    const more = changes
      .find(({ key }) => !last.has(key) && splitKey(key).resource !== resources.resourceQuotas);
    if (more === undefined) return;
    report('all-or-nothing', `the command at index ${index} changed ${more.key}, which none of its operations names`);
  }

  return {
    applied(before, state, command, applied) {
      if (applied.outcome.ok) checkAccepted(state, command, applied);
      else checkRefused(before, contentsOf(state), applied);
    },
  };
}

/** An update may be what a deletion waited for. */
const isLeaving = (op: Op): boolean =>
  op.op === 'update' && op.object.metadata.deletionTimestamp !== undefined;
