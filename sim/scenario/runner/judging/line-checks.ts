// Judges what the pods of a run have printed. Nothing here depends on the simulated world.

import { checkLinearizable } from '../../file/linearizability.ts';
import { messageOf } from '../../../../sdk/environment.ts';
import { describePattern, lineMatcher, podMatcher } from '../../file/lines.ts';
import type { LabelledLine, LinePattern, Printer } from '../../file/lines.ts';
import type { NamedOutputCheck, OutputCheck } from '../../file/output-check.ts';
import { displayName } from '../result.ts';
import type { AssertionResult, ExpectationResult } from '../result.ts';

export interface LineExpectation {
  readonly prints?: LinePattern | undefined;
  readonly neverPrints?: LinePattern | undefined;
  readonly sometimesPrints?: LinePattern | undefined;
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
/** Later words are mostly details, such as names. */
const wordingWords = 8;

const wordingOf = (text: string): string =>
  (text.slice(0, quotedCharactersMax).match(/[\p{L}\d]+/gu) ?? [])
    .filter((word) => !/\d/.test(word))
    .slice(0, wordingWords)
    .join(' ');

export function judgeLines(expectation: LineExpectation, { lines, printers }: RunOutput): ExpectationResult[] {
  const { pod } = expectation;
  return (['prints', 'neverPrints'] as const).flatMap((key): ExpectationResult | [] => {
    const pattern = expectation[key];
    if (pattern === undefined) return [];
    const isWanted = key === 'prints';
    const expected = `${isWanted ? 'a' : 'no'} ${describePrinting(pattern, expectation)}`;
    // Silence proves nothing if nothing could speak.
    if (!printers.some(podMatcher(pod)))
      return { expected, actual: `no ${describePod(pod)} ran a program`, passed: false };
    const line = findLine(pattern, expectation, lines);
    if (line === undefined) return { expected, actual: 'none did', passed: !isWanted };
    return {
      expected,
      actual: quote(line),
      passed: isWanted,
      at: line.at,
      ...(!isWanted && { wording: wordingOf(line.text) }),
    };
  });
}

/** Records whether a `sometimesPrints` line appeared. It never fails a run, because it is judged over all runs. */
export function observeSometimesPrints(
  expectation: LineExpectation,
  { lines }: RunOutput,
  place: () => string,
): AssertionResult[] {
  const { sometimesPrints: pattern } = expectation;
  if (pattern === undefined) return [];
  const line = findLine(pattern, expectation, lines);
  const firstTrue = line && { at: line.at, pod: displayName({ namespace: line.namespace, name: line.pod }) };
  const name = `a ${describePrinting(pattern, expectation)}`;
  return [{ kind: 'sometimesPrints', name, place: place(), ...(firstTrue && { firstTrue }) }];
}

function findLine(
  pattern: LinePattern,
  { pod, after = -Infinity }: LineExpectation,
  lines: RunOutput['lines'],
): LabelledLine | undefined {
  const matches = lineMatcher(pattern, pod);
  return lines.find((each) => each.at >= after / 1000 && matches(each));
}

const describePod = (pod: string | undefined): string => (pod === undefined ? 'pod' : `pod ${pod}`);

function describePrinting(pattern: LinePattern, { pod, after }: LineExpectation): string {
  const since = after === undefined ? '' : ` after ${after / 1000} s`;
  return `${describePod(pod)} prints ${describePattern(pattern)}${since}`;
}

/** A forbidden text that was meant as a regular expression would never be found. */
export const patternWarnings = ({ neverPrints: text }: LineExpectation): string[] =>
  typeof text === 'string' && /^\/.+\/i?$/.test(text)
    ? [`neverPrints looks for the text "${text}" with its slashes; write a regular expression as {regex: …}`]
    : [];

export function quote({ at, namespace, pod, text }: Pick<LabelledLine, 'at' | 'namespace' | 'pod' | 'text'>): string {
  const when = at < 0 ? 'during the set-up' : `at ${at.toFixed(1)} s`;
  const shown = text.length > quotedCharactersMax ? `${text.slice(0, quotedCharactersMax)}…` : text;
  return `${displayName({ namespace, name: pod })} ${when}: ${shown}`;
}

export function runOutputCheck(
  { name, check }: NamedOutputCheck,
  { lines, printers }: RunOutput,
  run: Omit<Parameters<OutputCheck>[1], 'checkLinearizable'>,
): ExpectationResult {
  const expected = `the output passes ${name}`;
  const failure = (actual: string): ExpectationResult => ({ expected, actual, passed: false });
  if (printers.length === 0) return failure('no pod ran a program');
  try {
    const outcome: unknown = check([...lines], { ...structuredClone(run), checkLinearizable });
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
