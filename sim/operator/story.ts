// Tells faults and findings in plain English.

import { splitKey } from '../../cluster/ids.ts';
import type { ObjectKey } from '../../cluster/ids.ts';
import { everything } from '../../cluster/state/query.ts';
import { plural, printable } from '../scenario/output/table.ts';
import { operatorLimits } from '../serve/limits.ts';
import type { Baseline } from './baseline.ts';
import { nameOf } from './records.ts';
import type { OperatorFault, Run, Tampering, Write } from './records.ts';
import type { Stage } from './stages.ts';

/** One line, such as `crash after it deletes StatefulSet db during step 2 (…)`. */
export function describeFault(fault: OperatorFault, stages: readonly Stage[], baseline: Baseline): string {
  const { titleOf, kindOf } = wordsOf(stages, baseline);
  switch (fault.type) {
    case 'crash':
    case 'lost-reply': {
      const { resource, name } = splitKey(fault.object as ObjectKey);
      const object = `${fault.isStatus ? 'the status of ' : ''}${name === '*' ? `a ${kindOf(resource)}` : `${kindOf(resource)} ${name}`}`;
      const what = `it ${fault.verb}s ${object}${fault.nth > 1 ? ` (time ${fault.nth})` : ''}`;
      return `${fault.type === 'crash' ? 'crash after' : 'lost reply when'} ${what} during ${titleOf(fault.stage)}`;
    }
    case 'refusal':
      return `${refusalNames[fault.code]} when it first tries to ${refusedWrite(fault, kindOf)} during ${titleOf(fault.stage)}`;
    case 'watch-lag':
      return `late events about its own writes to ${kindOf(fault.resource)} objects during ${titleOf(fault.stage)}`;
    case 'stale-view':
      return `restart after ${titleOf(fault.stage)}, seeing ${staleView(fault, titleOf, kindOf)}`;
    case 'missed-events':
      return `no events about ${kindOf(fault.resource)} objects during ${span(fault, titleOf)}`;
    case 'two-instances':
      return `two instances during ${titleOf(fault.stage)}`;
    case 'early-step':
      return `${titleOf(fault.lastStage)} just before its write ${fault.nth} of ${titleOf(fault.stage)}`;
    case 'foreign-deletion':
    case 'foreign-edit':
      return `${tampering(fault, kindOf)} after ${titleOf(fault.stage)}`;
    default:
      return `down during ${span(fault, titleOf)}`;
  }
}

/** Sentences, and the lines of lists, which begin with a dash. */
export function storyOf(
  fault: OperatorFault | null,
  run: Run,
  stages: readonly Stage[],
  baseline: Baseline | null,
): string[] {
  const details = [...shortened(run.symptom?.details ?? []), ...troubleLines(run)];
  if (fault === null || baseline === null || run.struck === null) return ['No fault was injected.', ...details];
  const after = [...new Set(run.writes.slice(run.struck.writes).map(writeText))];
  const { linesShownMax } = operatorLimits;
  const shown =
    after.length <= linesShownMax
      ? after
      : [...after.slice(0, linesShownMax - 1), `made ${after.length - linesShownMax} other writes`, ...after.slice(-1)];
  const reaction =
    after.length === 0 ? ['After that it wrote nothing.'] : ['After that it:', ...shown.map((line) => `- ${line}`)];
  return [...opening(fault, run.writes[run.struck.writes - 1], wordsOf(stages, baseline)), ...reaction, ...details];
}

interface Words {
  titleOf(stage: number): string;
  kindOf(resource: string): string;
}

function wordsOf(stages: readonly Stage[], { runs }: Baseline): Words {
  return {
    titleOf: (stage) => stages[stage]?.title ?? '',
    kindOf(resource) {
      const isOf = ({ key }: { key: string }): boolean => key.startsWith(`${resource}/`);
      for (const { writes, changes, checkpoints } of runs) {
        const found =
          writes.find(isOf) ?? changes.find(isOf) ?? checkpoints.flatMap(({ state }) => everything(state)).find(isOf);
        if (found !== undefined) return found.object.kind;
      }
      return resource;
    },
  };
}

function opening(fault: OperatorFault, trigger: Write | undefined, { titleOf, kindOf }: Words): string[] {
  const wrote = `During ${titleOf(fault.stage)}, the operator ${trigger === undefined ? 'wrote' : writeText(trigger)}.`;
  switch (fault.type) {
    case 'crash':
      return [wrote, 'It crashed right after that write, and was restarted.'];
    case 'lost-reply':
      return [wrote, 'The write took effect, but the connection broke before the reply arrived.'];
    case 'refusal':
      return [
        `During ${titleOf(fault.stage)}, the operator got ${refusalNames[fault.code]} when it first tried to ${refusedWrite(fault, kindOf)}.`,
      ];
    case 'watch-lag':
      return [
        `During ${titleOf(fault.stage)}, the operator's watch of ${kindOf(fault.resource)} objects showed its own writes late.`,
      ];
    case 'stale-view':
      return [
        `After ${titleOf(fault.stage)} had settled, the operator restarted and reached an API server whose cache was behind.`,
        `It saw ${staleView(fault, titleOf, kindOf)}.`,
      ];
    case 'missed-events':
      return [
        `The operator's watch of ${kindOf(fault.resource)} objects stalled during ${span(fault, titleOf)}.`,
        'The watch then expired, so the operator saw only the final state and none of the events that led to it.',
      ];
    case 'two-instances':
      return [`Two instances of the operator ran during ${titleOf(fault.stage)}, as they do in a rolling update.`];
    case 'early-step':
      return [
        `During ${titleOf(fault.stage)}, the operator had read its objects and was about to make write ${fault.nth}.`,
        `Just then the user took ${titleOf(fault.lastStage)}.`,
      ];
    case 'foreign-deletion':
    case 'foreign-edit':
      return [`After ${titleOf(fault.stage)} had settled, ${tampering(fault, kindOf)}.`];
    default:
      return [`The operator was down during ${span(fault, titleOf)}, and was then restarted.`];
  }
}

function tampering({ type, object }: Tampering, kindOf: Words['kindOf']): string {
  const { resource, name } = splitKey(object as ObjectKey);
  return `someone else ${type === 'foreign-edit' ? 'edited' : 'deleted'} ${kindOf(resource)} ${name}`;
}

const refusalNames = { 409: 'a conflict', 429: '429 Too Many Requests', 500: 'a server error' };

const refusedWrite = (
  { verb, resource, isStatus }: Extract<OperatorFault, { type: 'refusal' }>,
  kindOf: Words['kindOf'],
): string => `${verb} ${isStatus ? 'the status of ' : ''}a ${kindOf(resource)}`;

/** What may explain why the operator got nowhere. */
export function troubleLines({ refusals, errors }: Run): string[] {
  const lacksRight = (message: string): boolean => /User ".*" cannot /.test(message);
  const listed = (title: string, isWanted: (message: string) => boolean, max: number): string[] => {
    const messages = [...refusals].filter(isWanted).map((message) => `- ${printable(message)}`);
    return messages.length === 0 ? [] : [title, ...messages.slice(0, max)];
  };
  return [
    ...listed('It lacks these rights:', lacksRight, Infinity),
    ...listed('The API refused these requests:', (message) => !lacksRight(message), operatorLimits.linesShownMax),
    ...(errors.count === 0 ? [] : [`It logged ${plural(errors.count, 'error')}. The last: ${printable(errors.last)}`]),
  ];
}

function staleView(
  { resource, viewStage, viewAfter }: Extract<OperatorFault, { type: 'stale-view' }>,
  titleOf: Words['titleOf'],
  kindOf: Words['kindOf'],
): string {
  const other = viewAfter === null || viewAfter.startsWith(`${resource}/`) ? null : splitKey(viewAfter as ObjectKey);
  const moment =
    other === null
      ? `just ${viewAfter === null ? 'before' : 'after'}`
      : `when it deleted ${kindOf(other.resource)} ${other.name} during`;
  return `${kindOf(resource)} objects as they were ${moment} ${titleOf(viewStage)}`;
}

const span = ({ stage, lastStage }: { stage: number; lastStage: number }, titleOf: Words['titleOf']): string =>
  stage === lastStage ? titleOf(stage) : `${titleOf(stage)} and ${titleOf(lastStage)}`;

function writeText({ verb, object, fields }: Write): string {
  const changed = fields.length === 0 ? '' : ` (${fields.slice(0, 2).join(', ')}${fields.length > 2 ? ', …' : ''})`;
  return `${verb}d ${nameOf(object)}${changed}`;
}

function shortened(lines: readonly string[]): readonly string[] {
  const shown = operatorLimits.linesShownMax + 1;
  return lines.length <= shown + 1 ? lines : [...lines.slice(0, shown), `- and ${lines.length - shown} more`];
}
