// Judges what the pods of a run have printed. Nothing here depends on the simulated world.

import { messageOf } from '../../../sdk/environment.ts';
import { describePattern, lineMatcher, podMatcher } from '../lines.ts';
import type { LabelledLine, LinePattern, Printer } from '../lines.ts';
import type { NamedOutputCheck, OutputCheck } from '../output-check.ts';
import { displayName } from './result.ts';
import type { ExpectationResult } from './result.ts';

export interface LineExpectation {
  readonly prints?: LinePattern | undefined;
  readonly neverPrints?: LinePattern | undefined;
  readonly pod?: string | undefined;
  /** In milliseconds. Earlier lines don't count. */
  readonly after?: number | undefined;
}

export interface RunOutput {
  readonly lines: readonly LabelledLine[];
  /** The pods that could have printed. */
  readonly printers: readonly Printer[];
}

/** Of a line that is quoted in a verdict. */
const quotedCharactersMax = 300;

export function judgeLines(expectation: LineExpectation, { lines, printers }: RunOutput): ExpectationResult[] {
  const { pod, after } = expectation;
  const fromSeconds = after === undefined ? -Infinity : after / 1000;
  const who = pod === undefined ? 'pod' : `pod ${pod}`;
  return (['prints', 'neverPrints'] as const).flatMap((key): ExpectationResult | [] => {
    const pattern = expectation[key];
    if (pattern === undefined) return [];
    const isWanted = key === 'prints';
    const since = after === undefined ? '' : ` after ${fromSeconds} s`;
    const expected = `${isWanted ? 'a' : 'no'} ${who} prints ${describePattern(pattern)}${since}`;
    // Silence proves nothing if nothing could speak.
    if (!printers.some(podMatcher(pod))) return { expected, actual: `no ${who} ran a program`, passed: false };
    const matches = lineMatcher(pattern, pod);
    const line = lines.find((each) => each.at >= fromSeconds && matches(each));
    if (line === undefined) return { expected, actual: 'none did', passed: !isWanted };
    return { expected, actual: quote(line), passed: isWanted, at: line.at };
  });
}

/** A forbidden text that was meant as a regular expression would never be found. */
export const patternWarnings = ({ neverPrints: text }: LineExpectation): string[] =>
  typeof text === 'string' && /^\/.+\/i?$/.test(text)
    ? [`neverPrints looks for the text "${text}" with its slashes; write a regular expression as {regex: …}`]
    : [];

function quote({ at, namespace, pod, text }: LabelledLine): string {
  const when = at < 0 ? 'during the set-up' : `at ${at.toFixed(1)} s`;
  const shown = text.length > quotedCharactersMax ? `${text.slice(0, quotedCharactersMax)}…` : text;
  return `${displayName({ namespace, name: pod })} ${when}: ${shown}`;
}

export function runOutputCheck(
  { name, check }: NamedOutputCheck,
  { lines, printers }: RunOutput,
  run: Parameters<OutputCheck>[1],
): ExpectationResult {
  const expected = `the output passes ${name}`;
  const failure = (actual: string): ExpectationResult => ({ expected, actual, passed: false });
  if (printers.length === 0) return failure('no pod ran a program');
  try {
    const outcome: unknown = check([...lines], structuredClone(run));
    if (outcome === true || outcome === undefined) return { expected, actual: 'held', passed: true };
    if (typeof outcome === 'string') return failure(outcome);
    if (outcome instanceof Error) return failure(outcome.message);
    const { at, message } = Object(outcome) as { at?: unknown; message?: unknown };
    if (typeof at === 'number' && typeof message === 'string') return { ...failure(message), at };
    if (!(outcome instanceof Promise)) return failure(`the check returned ${JSON.stringify(outcome)}`);
    outcome.catch(() => undefined);
    return failure('a check must be synchronous');
  } catch (error) {
    return failure(messageOf(error));
  }
}
