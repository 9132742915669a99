// The oracle of what is one's own: who alone writes in a namespace finds there what he wrote, and nothing
// else. He keeps a book of what there must be, and holds every answer against it.
//
// What always holds: of a write that was never answered both outcomes are possible for good, for it may take
// effect at any time: who keeps the book never writes there again.

import { sameContent } from '../../../../cluster/canonical.ts';
import type { Fields } from './wording.ts';
import type { Report } from '../oracle.ts';

/** `refused`: it had no effect, and will have none. */
export type Fate = 'done' | 'refused' | 'unknown';

export interface Found { readonly name: string; readonly said: Fields }

export interface Book {
  /** What is under the name for certain; null: nothing; undefined: nobody knows. */
  sure(name: string): Fields | null | undefined;
  /** Names in the book. */
  names(): readonly string[];
  /** Of how many names nobody knows what is there. */
  doubts(): number;
  /** All that may be there. */
  possible(): readonly Fields[];
  /** These are being written, or taken away (null); to be told what came of it. */
  begin(next: ReadonlyMap<string, Fields | null>): (fate: Fate) => void;
  /** Somebody asked for all that `wants` lets through, after all that is in the book, and was shown this. */
  read(found: readonly Found[], wants: (name: string, said: Fields) => boolean, who: string): void;
}

interface Line { readonly may: readonly (Fields | null)[]; readonly isSure: boolean }

const nothing: Line = { may: [null], isSure: true };

export function createBook(report: Report): Book {
  const lines = new Map<string, Line>();
  const lineOf = (name: string): Line => lines.get(name) ?? nothing;
  return {
    sure(name) {
      const { may: [said = null], isSure } = lineOf(name);
      return isSure ? said : undefined;
    },
    names: () => [...lines.keys()],
    doubts: () => [...lines.values()].filter(({ isSure }) => !isSure).length,
    possible: () => [...lines.values()].flatMap(({ may }) => may.filter((said) => said !== null)),
    begin(next) {
      const before = [...next].map(([name, said]) => ({ name, said, line: lineOf(name) }));
      for (const { name, said, line: { may } } of before) {
        const isNew = !may.some((one) => sameContent(one, said));
        lines.set(name, { may: isNew ? [...may, said] : may, isSure: false });
      }
      return (fate) => {
        if (fate === 'unknown') return;
        for (const { name, said, line } of before) {
          if (line.isSure) lines.set(name, fate === 'done' ? { may: [said], isSure: true } : line);
        }
      };
    },
    read(found, wants, who) {
      const shown = new Map(found.map(({ name, said }) => [name, said]));
      const names = new Set([...lines.keys(), ...shown.keys()]);
      if (shown.size < found.length) {
        report('finds-its-own',
          `${who} expected each object once, but got duplicates: ${found.map(({ name }) => name).join()}`);
      }
      for (const name of names) {
        const there = shown.get(name) ?? null, { may } = lineOf(name);
        const expected = may.map((said) => (said !== null && wants(name, said) ? said : null));
        if (expected.some((said) => sameContent(said, there))) continue;
        return report('finds-its-own', `${who} read ${name} as ${textOf(there)}; expected `
          + expected.map(textOf).join(' or '));
      }
    },
  };
}

const textOf = (said: Fields | null): string => (said === null ? 'nothing' : JSON.stringify(said));

/** What one watch has told of objects, by name: their newest revisions, and which of them are there. */
export type Heard = Map<string, { readonly revision: number; readonly isThere: boolean }>;

/** A watch that begins with what there is tells of each object once, and then only what is newer. */
export function hear(
  report: Report, heard: Heard, type: string,
  metadata: { readonly name: string; readonly resourceVersion: string }, who: string,
): void {
  const { name } = metadata, revision = Number(metadata.resourceVersion), before = heard.get(name);
  heard.set(name, { revision, isThere: type !== 'DELETED' });
  const isNews = revision > (before?.revision ?? 0) && (before?.isThere === true) === (type !== 'ADDED');
  if (isNews) return;
  const known = before === undefined ? 'had never seen that object'
    : `had already seen it ${before.isThere ? 'present' : 'deleted'} at revision ${before.revision}`;
  report('finds-its-own', `${who} got the watch event ${type} ${name} at revision ${revision}, but ${known}`);
}
