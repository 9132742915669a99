// Compares what a look shows with what it showed without a crash. It goes by words, and ignores those that differ
// between clean runs, such as times and random ids.

import type { Outcome } from './actions.ts';

/** What a look is expected to show. */
export interface Answer extends Outcome {
  /** Null stands for any word. */
  readonly words: readonly (string | null)[];
  /** If even the number of words varies: anything may stand between `words` and these. */
  readonly lastWords?: readonly string[];
  readonly parts?: readonly Answer[] | undefined;
}

/** A date, an address, a UUID or a negative number is one word. */
export const wordsIn = (text: string): string[] =>
  text.match(/(?:-(?=\d))?[^\s!-/:-@[-^`{-~]+(?:[-+./:]+[^\s!-/:-@[-^`{-~]+)*/g) ?? [];

export const answerOf = (outcome: Outcome): Answer => ({
  ...outcome,
  words: wordsIn(outcome.text),
  parts: outcome.parts?.map(answerOf),
});

/** One for each look. */
export const partsOf = <T extends Outcome & { readonly parts?: readonly T[] | undefined }>(whole: T): readonly T[] =>
  whole.parts ?? [whole];

/** Picks what one look shows, or all together. */
export type View = <T extends Outcome & { readonly parts?: readonly T[] | undefined }>(whole: T) => T;

export const allLooks: View = (whole) => whole;

/** The answer, widened so that it fits this outcome too. */
export function allowing(answer: Answer, other: Outcome): Answer {
  const parts = answer.parts?.map((part, index) => allowing(part, other.parts?.[index] ?? part));
  return { ...widened(answer, other), parts };
}

function widened(answer: Answer, other: Outcome): Answer {
  if (fits(answer, other)) return answer;
  const { words, lastWords } = answer;
  const seen = wordsIn(other.text);
  if (lastWords === undefined && seen.length === words.length)
    return { ...answer, words: words.map((word, index) => (word === seen[index] ? word : null)) };
  const head = commonLength(words, seen);
  const ending = (lastWords ?? words.slice(head)).toReversed();
  const tail = commonLength(ending, seen.slice(head).reverse());
  return { ...answer, words: words.slice(0, head), lastWords: seen.slice(seen.length - tail) };
}

function commonLength(a: readonly (string | null)[], b: readonly string[]): number {
  const firstOther = a.findIndex((word, index) => word !== b[index]);
  return firstOther < 0 ? a.length : firstOther;
}

export function fits({ isOk, words, lastWords }: Answer, outcome: Outcome): boolean {
  const seen = wordsIn(outcome.text);
  const last = lastWords ?? [];
  const spare = seen.length - words.length - last.length;
  if (isOk !== outcome.isOk || spare < 0 || (spare > 0 && lastWords === undefined)) return false;
  return (
    words.every((word, index) => word === null || word === seen[index]) &&
    last.every((word, index) => word === seen[words.length + spare + index])
  );
}

/** Whether the outcome lacks something that was there both before and after a step. */
export function lacksCommonWords(before: Answer, after: Answer, outcome: Outcome): boolean {
  const inAfter = countsOf(knownWords(after));
  const inSeen = countsOf(wordsIn(outcome.text));
  return countsOf(knownWords(before))
    .entries()
    .some(([word, count]) => Math.min(count, inAfter.get(word) ?? 0) > (inSeen.get(word) ?? 0));
}

/**
 * Whether a look shows less than it should after a write, and lacks something that was there before. Other words in
 * its place are no loss, since a crash may use up a serial number, and a worker may finish a job.
 */
export function hasShrunk(before: Answer, after: Answer, outcome: Outcome): boolean {
  return partsOf(before).some((older, index) => {
    const [newer, seen] = [partsOf(after)[index], partsOf(outcome)[index]];
    if (!older.isOk || !newer?.isOk || seen === undefined) return false;
    const isShorter = !seen.isOk || wordsIn(seen.text).length < wordsIn(newer.text).length;
    return isShorter && lacksCommonWords(older, newer, seen);
  });
}

/** Whether a step replaces some words, and the outcome has neither the old ones, nor the new, nor others in their place. */
export function lacksOldAndNew(before: Answer, after: Answer, outcome: Outcome): boolean {
  const inBefore = new Set(knownWords(before));
  const inAfter = new Set(knownWords(after));
  const removed = [...inBefore].filter((word) => !inAfter.has(word));
  const added = [...inAfter].filter((word) => !inBefore.has(word));
  if (removed.length === 0 || added.length === 0) return false;
  if (hasSameShape(before, outcome) || hasSameShape(after, outcome)) return false;
  const inSeen = new Set(wordsIn(outcome.text));
  return ![...removed, ...added].some((word) => inSeen.has(word));
}

/** The words that have come since `first`, by whether the outcome still has them. */
export function addedWords(first: Answer, stored: Answer, outcome: Outcome): { lost: string[]; kept: string[] } {
  const atFirst = new Set(first.isOk ? wordsIn(first.text) : []);
  const added = knownWords(stored).filter((word) => !atFirst.has(word));
  const inSeen = new Set(wordsIn(outcome.text));
  return { lost: added.filter((word) => !inSeen.has(word)), kept: added.filter((word) => inSeen.has(word)) };
}

/** Other words may be readings of a clock. */
const isId = (word: string): boolean => word.length >= 8 && /[a-z]/i.test(word) && !word.includes(':');

/** The ids and keys that the answer ignores as random, but that the control has kept over a restart. */
export function storedIds(answer: Answer, live: Outcome, restarted: Outcome): string[] {
  const inLive = wordsIn(live.text);
  const inRestarted = wordsIn(restarted.text);
  return wordsIn(answer.text).filter(
    (word, index) => answer.words[index] === null && inLive[index] === inRestarted[index] && isId(word),
  );
}

/** Whether both have as many words, so that they can only differ in some of them. */
export const hasSameShape = (a: Outcome, b: Outcome): boolean =>
  a.isOk === b.isOk && wordsIn(a.text).length === wordsIn(b.text).length;

const knownWords = ({ words, lastWords = [] }: Answer): string[] =>
  [...words, ...lastWords].flatMap((word) => word ?? []);

function countsOf(words: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const word of words) counts.set(word, (counts.get(word) ?? 0) + 1);
  return counts;
}

export const insteadOf = (seen: Outcome, expected: Outcome): string =>
  `${quoted(seen, expected)} instead of ${quoted(expected, seen)}`;

const quotedCharactersMax = 200;

/** On one line. Of a long text, it keeps the part where that begins to differ from `other`. */
export function quoted({ text }: Outcome, other?: Outcome): string {
  const flat = (each: string): string => each.trim().replaceAll(/\s*\n\s*/g, ' | ');
  const own = flat(text);
  if (own === '') return 'nothing';
  if (own.length <= quotedCharactersMax) return `"${own}"`;
  const same = other === undefined ? own.length : commonLength(flat(other.text).split(''), own.split(''));
  const start = Math.max(0, Math.min(same - quotedCharactersMax / 4, own.length - quotedCharactersMax));
  const end = start + quotedCharactersMax;
  return `"${start > 0 ? '…' : ''}${own.slice(start, end)}${end < own.length ? '…' : ''}"`;
}
