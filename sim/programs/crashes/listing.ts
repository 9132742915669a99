// Lists the crash states of a recording, and puts them in the order in which to try them. States of one kind follow
// the same operation on the same kind of file, and tend to fail alike. So one of each kind comes before any second.
// All of a database's transactions are of one kind, though, so kills between its commits take turns with those.

import { createRandom } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import type { PathPatterns } from '../kernel/path-patterns.ts';
import { changeOf, inodeOf } from './operations.ts';
import type { Operation } from './operations.ts';
import type { CrashState, FileId, LossKind } from './states.ts';

/** A part of a recording, by the numbers of operations that were done at its start and at its end. It begins synced. */
export interface Span {
  readonly from: number;
  readonly to: number;
  /** Kinds are told apart by it, and its values take turns. */
  readonly group: string;
}

export interface ListedState extends CrashState {
  /** An index into the spans. */
  readonly span: number;
  readonly kind: string;
}

export interface Listing {
  readonly total: number;
  /** Of a large kind, it has only a sample. */
  readonly states: readonly ListedState[];
}

interface Kind {
  readonly group: string;
  /** It is at the end of its span, where a program has said that it is done. */
  readonly isAtEnd: boolean;
  readonly first: ListedState;
  last: ListedState;
  /** A uniform sample of those in between. */
  readonly others: ListedState[];
  count: number;
}

interface DirtyFile extends FileId {
  readonly path: string;
}

/** No budget reaches further into a kind, and together they bound the list at half a million states. */
const statesPerKindMax = 250;
const kindsMax = 2_000;
/** Between its own operations, a file is lost alone only while it is among the last ones written. */
const recentFilesMax = 8;
/** Within a group, one state in this many is a kill at a commit, for as long as those last. */
const statesPerCommit = 3;
const lossesOfOneFile = ['data', 'sectors', 'end'] as const;

export function listStates(
  operations: readonly Operation[],
  spans: readonly Span[],
  patterns: PathPatterns,
  seed: number,
): Listing {
  const random = createRandom(seed);
  const kinds = new Map<string, Kind>();
  const commits = new Map<string, ListedState[]>();

  for (const [span, { from, to, group }] of spans.entries()) {
    const commitCounts = new Set(spreadOut(commitsIn(operations, from, to), statesPerKindMax));
    const ownCommits = commits.get(group) ?? [];
    commits.set(group, ownCommits);

    function add(count: number, loses: LossKind, place: string, victim?: FileId): void {
      const isAtEnd = place === '';
      const wanted = `${group} ${loses} ${isAtEnd ? span : place}`;
      const kind = isAtEnd || kinds.size < kindsMax || kinds.has(wanted) ? wanted : `${group} ${loses}`;
      const state = { span, kind, count, loses, victim };
      if (loses === 'nothing' && !isAtEnd && commitCounts.has(count)) ownCommits.push(state);
      const known = kinds.get(kind);
      if (known === undefined) kinds.set(kind, { group, isAtEnd, first: state, last: state, others: [], count: 1 });
      else addToKind(known, state, random);
    }
    listSpan(operations, from, to, patterns, add);
  }

  const total = kinds.values().reduce((sum, { count }) => sum + count, 0);
  return { total, states: inOrder([...kinds.values()], commits, random) };
}

/** The counts at which a program has written a file that it syncs again and again, such as a database's log. */
function commitsIn(operations: readonly Operation[], from: number, to: number): number[] {
  const lastWrites = new Map<string, number>();
  const byFile = new Map<string, number[]>();
  for (let index = from; index < to; index += 1) {
    const operation = operations[index] as Operation;
    const key = keyOf(operation);
    if (operation.kind === 'data' && operation.change !== undefined) lastWrites.set(key, index + 1);
    const written = operation.kind === 'sync' ? lastWrites.get(key) : undefined;
    if (written === undefined) continue;
    lastWrites.delete(key);
    const counts = byFile.get(key) ?? [];
    counts.push(written);
    byFile.set(key, counts);
  }
  return [...byFile.values()].flatMap((counts) => (counts.length > 2 ? counts : [])).sort((a, b) => a - b);
}

/** The middle, then the quarters, and so on, so that every beginning of the result is spread evenly. */
function spreadOut<T>(items: readonly T[], countMax = Infinity): T[] {
  const spread: T[] = [];
  const ranges: [start: number, end: number][] = [[0, items.length]];
  for (const [start, end] of ranges) {
    if (start === end || spread.length >= countMax) continue;
    const middle = (start + end) >>> 1;
    spread.push(items[middle] as T);
    ranges.push([middle + 1, end], [start, middle]);
  }
  return spread;
}

type Add = (count: number, loses: LossKind, place: string, victim?: FileId) => void;

function listSpan(operations: readonly Operation[], from: number, to: number, patterns: PathPatterns, add: Add): void {
  const files = new DirtyFiles();
  let lastPath = '';
  let lastPattern = '';
  let hasChanges = false;

  function patternOf(path: string): string {
    if (path !== lastPath) lastPattern = patterns.of(path);
    lastPath = path;
    return lastPattern;
  }

  function addVictims(count: number, victims: Iterable<DirtyFile>): void {
    for (const victim of victims)
      for (const loses of lossesOfOneFile) add(count, loses, patternOf(victim.path), victim);
  }

  for (let count = from + 1; count <= to; count += 1) {
    const operation = operations[count - 1] as Operation;
    const change = changeOf(operation);
    if (change === undefined && operation.kind !== 'sync') continue;
    const place = `${change?.kind ?? 'sync'} ${patternOf(change?.path ?? files.pathOf(operation))}`;
    const written = files.follow(operation);
    hasChanges ||= change !== undefined;
    if (!hasChanges) continue;
    add(count, change === undefined ? 'everything' : 'nothing', place);
    if (written === undefined && files.all.size > 0) add(count, 'all data', place);
    addVictims(count, written === undefined ? files.recent() : [written]);
  }
  if (!hasChanges) return;
  for (const loses of ['nothing', 'everything', 'all data'] as const) add(to, loses, '');
  addVictims(to, files.all.values());
}

/** The files that may have unsynced data. One too many only costs a state that equals another. */
class DirtyFiles {
  /** By volume and inode. */
  readonly all = new Map<string, DirtyFile>();
  /** By volume and path. */
  readonly #keys = new Map<string, string>();
  #recentKeys: string[] = [];

  pathOf(operation: Operation): string {
    return this.all.get(keyOf(operation))?.path ?? '/';
  }

  recent(): DirtyFile[] {
    return this.#recentKeys.flatMap((key) => this.all.get(key) ?? []);
  }

  /** Returns the file that it writes, if any. */
  follow(operation: Operation): DirtyFile | undefined {
    const { volume } = operation;
    const key = keyOf(operation);
    const change = changeOf(operation);
    const known = this.all.get(key);
    if (operation.kind === 'sync') this.#sync(operation);
    if (change === undefined) return undefined;
    if (operation.kind === 'data') {
      if (this.#recentKeys.at(-1) !== key)
        this.#recentKeys = [...this.#recentKeys.filter((each) => each !== key), key].slice(-recentFilesMax);
      return known ?? this.#add(key, { volume, inode: operation.inode, path: change.path });
    }
    // A file that is removed or replaced can't be missed.
    const name = `${volume} ${change.to ?? change.path}`;
    this.all.delete(this.#keys.get(name) ?? '');
    this.#keys.delete(name);
    if (known === undefined || change.to === undefined) return undefined;
    this.#keys.delete(`${volume} ${change.path}`);
    this.#add(key, { ...known, path: change.to });
    return undefined;
  }

  #add(key: string, file: DirtyFile): DirtyFile {
    this.all.set(key, file);
    this.#keys.set(`${file.volume} ${file.path}`, key);
    return file;
  }

  #sync(operation: Operation): void {
    if (inodeOf(operation) !== undefined) this.all.delete(keyOf(operation));
    else for (const [key, { volume }] of this.all) if (volume === operation.volume) this.all.delete(key);
  }
}

const keyOf = (operation: Operation): string => `${operation.volume} ${inodeOf(operation)}`;

function addToKind(kind: Kind, state: ListedState, random: Random): void {
  const { first, last, others } = kind;
  kind.last = state;
  kind.count += 1;
  if (last === first) return;
  const place = others.length < statesPerKindMax ? others.length : random.below(kind.count - 2);
  if (place < statesPerKindMax) others[place] = last;
}

/** The ends of the spans come first, and then the groups take turns. */
function inOrder(
  kinds: readonly Kind[],
  commits: ReadonlyMap<string, readonly ListedState[]>,
  random: Random,
): ListedState[] {
  const ranked = [...Map.groupBy(kinds, ({ group }) => group)].flatMap(([group, ofGroup]) => [
    ...shuffled(ofGroup, random).flatMap((kind, turn) => rankedStates(kind, turn, random)),
    ...spreadOut(commits.get(group) ?? []).map((state, index) => ({
      state,
      rank: Math.floor((index * (statesPerCommit - 1)) / ofGroup.length),
      turn: (index * (statesPerCommit - 1)) % ofGroup.length,
    })),
  ]);
  return [...new Set(ranked.sort((a, b) => a.rank - b.rank || a.turn - b.turn).map(({ state }) => state))];
}

/** A kind begins with its last state, since a file has most to lose by then. */
function rankedStates(
  { first, last, others, isAtEnd }: Kind,
  turn: number,
  random: Random,
): { state: ListedState; rank: number; turn: number }[] {
  const states = [...new Set([last, first]), ...shuffled(others, random)];
  return states.map((state, rank) => ({ state, rank: isAtEnd ? -1 : rank, turn }));
}

const shuffled = <T>(items: readonly T[], random: Random): T[] =>
  items
    .map((item) => ({ item, key: random.u32() }))
    .sort((a, b) => a.key - b.key)
    .map(({ item }) => item);
