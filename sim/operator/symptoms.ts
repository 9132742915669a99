// The ways in which a run can go wrong, each in words.

import { textAt } from '../../cluster/objects/fields.ts';
import { resources } from '../../cluster/objects/objects.ts';
import { list } from '../../cluster/state/query.ts';
import type { State } from '../../cluster/state/state.ts';
import { plural, printable } from '../scenario/output/table.ts';
import type { ExpectationResult } from '../scenario/runner/result.ts';
import { operatorLimits } from '../serve/limits.ts';
import type { Difference } from './baseline.ts';
import { nameOf } from './records.ts';
import type { Symptom, Write } from './records.ts';
import type { Stage } from './stages.ts';

export interface Place {
  readonly stage: number;
  readonly title: Stage['title'];
}

const seconds = (ms: number): string => `${Math.round(ms / 1000)} s`;

export function endState({ stage, title }: Place, differences: readonly Difference[], silentMs: number): Symptom {
  const names = [...new Set(differences.map(({ name }) => name))];
  const others = names.length > 1 ? ` and ${plural(names.length - 1, 'other object')}` : '';
  return {
    type: 'end-state',
    stage,
    headline: `${title} leaves ${names[0]}${others} in a different state`,
    details: [
      `After ${title} and ${seconds(silentMs)} without any change:`,
      ...differences.map(({ text }) => `- ${text}`),
    ],
    signature: `end-state ${stage} ${[...new Set(differences.map(({ id }) => id))].sort().join(' ')}`,
  };
}

export function wrongDeletion({ stage }: Place, { object }: Write, id: string): Symptom {
  return {
    type: 'wrong-deletion',
    stage,
    headline: `the operator wrongly deletes ${nameOf(object)}`,
    details: [`Without the fault, it leaves this ${object.kind} alone at that point.`],
    signature: `wrong-deletion ${stage} ${id}`,
  };
}

export function regenerated({ stage }: Place, { key, object }: Write, field: string): Symptom {
  return {
    type: 'regenerated',
    stage,
    headline: `the operator generates ${field} of ${nameOf(object)} anew`,
    details: ['Without the fault it keeps the first value, which a pod or a database may be using already.'],
    signature: `regenerated ${key}`,
  };
}

export function neverSettles(
  { stage, title }: Place,
  { verb, object, fields }: Write,
  count: number,
  ms: number,
): Symptom {
  const what = verb === 'create' ? `creating ${object.kind} objects` : `writing ${nameOf(object)}`;
  const change =
    verb !== 'update' ? '' : ` The last changed ${fields.slice(0, 3).join(', ') || 'only a time or a version'}.`;
  return {
    type: 'never-settles',
    stage,
    headline: `the operator never settles: it keeps ${what}`,
    details: [`During ${title} it made ${plural(count, 'write')} in ${seconds(ms)}, and was still going.${change}`],
    signature: `never-settles ${object.kind}`,
  };
}

/** `step` is the title of the step that did not finish. */
export function stuck({ stage }: Place, step: string, reason: string, silentMs: number): Symptom {
  return {
    type: 'stuck',
    stage,
    headline: `${step} never finishes`,
    details: [`After ${seconds(silentMs)} without any change, ${reason}.`],
    signature: `stuck ${stage}`,
  };
}

/** A pod that is refused or can't start leaves only an Event. */
export function withWarnings(symptom: Symptom, state: State): Symptom {
  if (symptom.type !== 'stuck') return symptom;
  const warnings = list(state, resources.events)
    .filter((event) => textAt(event, 'type') === 'Warning')
    .sort((a, b) => Number(a.metadata.resourceVersion) - Number(b.metadata.resourceVersion))
    .slice(-operatorLimits.linesShownMax)
    .map(
      (event) =>
        `- ${textAt(event, 'involvedObject.kind')} ${textAt(event, 'involvedObject.name')}: ${textAt(event, 'message')}`,
    );
  if (warnings.length === 0) return symptom;
  return { ...symptom, details: [...symptom.details, "The cluster's last warnings:", ...warnings.map(printable)] };
}

export function exits({ stage, title }: Place, status: number, times: number, output: string): Symptom {
  return {
    type: 'exits',
    stage,
    headline: times === 1 ? `the operator exits with status ${status}` : 'the operator exits each time it is restarted',
    details: [
      `It exited during ${title}${times === 1 ? '' : `, ${times} times, with status ${status}`}. ${lastWords(output)}`,
    ],
    signature: 'exits',
  };
}

export function unmet({ stage }: Place, failed: readonly ExpectationResult[]): Symptom {
  return {
    type: 'expectation',
    stage,
    headline: `an expectation of the scenario fails: ${failed[0]?.expected}`,
    details: failed.map(({ expected, actual }) => `- expected ${expected}, but got ${actual}`),
    signature: `expectation ${failed.map(({ expected }) => expected).join()}`,
  };
}

export const lastWords = (output: string): string =>
  output.trim() === '' ? 'It printed nothing.' : `Its last output:\n${output.trimEnd().replace(/^/gm, '  | ')}`;
