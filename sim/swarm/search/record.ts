// What a campaign has shown so far, kept in a file: the seeds that passed, and the rare states they reached.
// So a campaign of hours can be ended and gone on with, and says in the end what one run of it would have.
//
// What always holds: a seed counts only for the code, packages, Node and kind of run that it passed with;
// with others the record begins anew. What failed is not in it, and is run again. One change may leave what
// passed in force, if somebody vouches for it: oracles that say less than before, for they only look on. Why
// is noted in the file.

import { createHash } from 'node:crypto';
import { existsSync, readFileSync, readdirSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { BadInput, provenance, readJson, writeJson } from '../../world/artefact.ts';
import type { MarkCounts, MarkName } from '../../world/check/marks.ts';
import type { Outcome } from './worker.ts';

export interface CampaignRecord {
  /** What the file says is of other code, or of another kind of run, and will be written over. */
  readonly outdated: boolean;
  has(seed: number): boolean;
  add(seed: number, outcome: Outcome): void;
  /** Seeds that passed, as ranges with both ends. */
  passed(): readonly Range[];
  marks(): MarkCounts;
}

type Range = readonly [from: number, to: number];

/** What a seed's pass speaks of. */
interface Subject {
  /** SHA-256 of all sources that a run is made of, in hex, and of those of its oracles. */
  readonly code: string; readonly oracles: string;
  readonly lock: string; readonly node: string;
  /** The options that plans are drawn with. */
  readonly draw: string;
}

interface Stored extends Subject {
  readonly version: 2; readonly passed: readonly Range[]; readonly marks: MarkCounts;
  /** Why these oracles say no more than those before them, which the first so many seeds passed. */
  readonly quieter: readonly Quieter[];
}

interface Quieter { readonly seeds: number; readonly why: string }

/** In one range of a file that is to be believed. */
const seedsMax = 10_000_000;

/**
 * Goes on with the file, or begins it. `why`: other oracles than those of the file say no more than they do.
 * Throws `BadInput` where it holds something else.
 */
export function openRecord(path: string, draw: string, why: string | null = null): CampaignRecord {
  const { lock, node } = provenance(), subject: Subject = { ...codeHashes(), lock, node, draw };
  const stored = existsSync(path) ? readStored(path) : null;
  const names = Object.keys(subject) as (keyof Subject)[];
  const others = names.filter((name) => stored?.[name] !== subject[name]);
  const vouched = why !== null && others.join() === 'oracles';
  const goesOn = stored !== null && (others.length === 0 || vouched);
  const quieter = [...goesOn ? stored.quieter : []];
  const seeds = new Set(goesOn ? stored.passed.flatMap(seedsIn) : []);
  if (vouched) quieter.push({ seeds: seeds.size, why });
  const marks = new Map(Object.entries(goesOn ? stored.marks : {}) as [MarkName, number][]);
  const record: CampaignRecord = {
    outdated: stored !== null && !goesOn,
    has: (seed) => seeds.has(seed),
    add(seed, outcome) {
      seeds.add(seed);
      for (const [name, count] of Object.entries(outcome.marks) as [MarkName, number][]) {
        marks.set(name, (marks.get(name) ?? 0) + count);
      }
      const now: Stored = {
        version: 2, ...subject, quieter, passed: record.passed(), marks: record.marks(),
      };
      // A machine that goes down in the middle leaves the old one.
      writeJson(`${path}.new`, now);
      renameSync(`${path}.new`, path);
    },
    passed: () => rangesOf(seeds),
    marks: () => Object.fromEntries([...marks].sort(([a], [b]) => (a < b ? -1 : 1))),
  };
  return record;
}

const seedsIn = ([from, to]: Range): number[] => Array.from({ length: to - from + 1 }, (_, n) => from + n);

function rangesOf(seeds: ReadonlySet<number>): readonly Range[] {
  const ranges: [number, number][] = [];
  for (const seed of [...seeds].sort((a, b) => a - b)) {
    const last = ranges.at(-1);
    if (last !== undefined && last[1] === seed - 1) last[1] = seed;
    else ranges.push([seed, seed]);
  }
  return ranges;
}

function readStored(path: string): Stored {
  const value = readJson(path) as Partial<Stored> | null;
  const whole = value?.version === 2 && typeof value.marks === 'object' && Array.isArray(value.quieter)
    && Array.isArray(value.passed)
    && value.passed.every((range) => Array.isArray(range) && range.length === 2
      && range.every(Number.isSafeInteger) && range[0] <= range[1] && range[1] - range[0] < seedsMax);
  if (!whole) throw new BadInput(`${path} is not a campaign record; give --record another file`);
  return value as Stored;
}

/** What only looks at runs, or changes them on purpose. */
const beside = /^.sim.(cli.|page.|swarm.(mutants.|(search.)?record\.ts$))/;
const ofOracles = /^.sim.world.check./;

/** The code and the oracles that runs are made of now, short enough for a page: `9d3b5f7a+2f718d50`. */
export function codeName(): string {
  const { code, oracles } = codeHashes();
  return `${code.slice(0, 8)}+${oracles.slice(0, 8)}`;
}

/** Of all files that a run is made of, by their names and contents. */
function codeHashes(): Pick<Subject, 'code' | 'oracles'> {
  const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..', '..');
  const code = createHash('sha256'), oracles = createHash('sha256');
  for (const folder of ['actors', 'cluster', 'sim']) {
    const files = readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name).slice(root.length)).sort();
    for (const file of files.filter((name) => !beside.test(name))) {
      (ofOracles.test(file) ? oracles : code).update(`${file}\n`).update(readFileSync(join(root, file)));
    }
  }
  return { code: code.digest('hex'), oracles: oracles.digest('hex') };
}
