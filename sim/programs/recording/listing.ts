// Lists the crash states of a recording, and puts them in the order in which to try them. States of one kind follow
// the same operation on the same kind of file, and tend to fail alike. So one of each kind comes before any second.
// The kinds that are likeliest to fail come first.
// All of a database's transactions are of one kind, though, so kills between its commits take turns with those.

import { createRandom } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import type { PathPatterns } from '../kernel/path-patterns.ts';
import { fileKindsOf } from './file-kinds.ts';
import type { FileKind, Reads } from './file-kinds.ts';
import { changeOf, inodeOf, isLayer } from './operations.ts';
import type { Operation } from './operations.ts';
import { bearsOn } from './states.ts';
import type { CrashState, FileId, Restart } from './states.ts';
import { isInMinimum, urgencies, urgencyAtEnd, urgencyOfKill, urgencyOfLoss } from './urgency.ts';
import type { Urgency } from './urgency.ts';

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
  readonly urgency: Urgency;
}

export interface ListOptions {
  /** By default a failover. */
  readonly restart?: Restart;
  readonly reads?: Reads;
  /** Large kinds aren't sampled. */
  readonly isWhole?: boolean;
}

export interface Listing {
  readonly total: number;
  /** Of a large kind, it has only a sample. */
  readonly states: readonly ListedState[];
  /** So many of the first states are the minimum. */
  readonly minimum: number;
}

interface Kind {
  readonly group: string;
  /** Its most urgent state, and of those the last, since a file has most to lose by then. */
  best: ListedState;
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
/** Where all states are asked for, kinds are sampled only once there are this many states. */
const wholeStatesMax = 1_000_000;
/** Between its own operations, a file is lost alone only while it is among the last ones written. */
const recentFilesMax = 8;
/** Within a group, one state in this many is a kill at a commit, for as long as those last. */
const statesPerCommit = 3;
/** The minimum has kills at so many of an upgrade's first commits, where it takes its lock, and as many later ones. */
const upgradeCommits = 8;
const lossesOfOneFile = ['data', 'sectors', 'end'] as const;

export function listStates(
  operations: readonly Operation[],
  spans: readonly Span[],
  patterns: PathPatterns,
  seed: number,
  { restart = 'failover', reads, isWhole = false }: ListOptions = {},
): Listing {
  const random = createRandom(seed);
  const kinds = new Map<string, Kind>();
  const commits = new Map<string, ListedState[]>();
  const kills = new Map<string, ListedState[]>();
  let total = 0;

  for (const [span, { from, to, group }] of spans.entries()) {
    const allCommits = commitsIn(operations, from, to);
    const commitCounts = new Set([
      ...(group === 'upgrade' ? allCommits.slice(0, upgradeCommits) : []),
      ...spreadOut(allCommits, statesPerKindMax),
    ]);
    const ownCommits = commits.get(group) ?? [];
    commits.set(group, ownCommits);

    function add(candidate: Candidate): void {
      const { count, loses, victim, place } = candidate;
      const isAtEnd = place === '';
      const urgency =
        restart === 'failover'
          ? candidate.urgency
          : urgencyOnDocker(candidate, operations[count - 1], group, spans[span + 1]);
      const wanted = `${restart} ${group} ${loses} ${isAtEnd ? span : place}`;
      const hasRoom = isAtEnd || kinds.size < kindsMax || kinds.has(wanted);
      const kind = hasRoom ? wanted : `${restart} ${group} ${loses} ${urgency}`;
      const state = { span, kind, urgency, count, loses, victim, restart };
      total += 1;
      if (loses === 'nothing' && !isAtEnd && commitCounts.has(count)) ownCommits.push(state);
      if (loses === 'nothing' && !isAtEnd && restart === 'failover') addTo(kills, writerOf(operations, state), state);
      const known = kinds.get(kind);
      if (known === undefined) kinds.set(kind, { group, best: state, first: state, last: state, others: [], count: 1 });
      else addToKind(known, state, random, isWhole && total < wholeStatesMax ? Infinity : statesPerKindMax);
    }
    const fileKinds = fileKindsOf(operations.slice(from, to), patterns, reads);
    listSpan(operations, { from, to, group, restart }, fileKinds, add);
  }

  const all = shuffled([...kinds.values()], random).sort((a, b) => rankOf(a.best) - rankOf(b.best));
  const urgent = takingTurns(all.filter(({ best }) => isInMinimum(best.urgency)));
  // Each service that writes in a span is interrupted there at least once.
  const struck = new Set(urgent.flatMap((state) => (state.loses === 'nothing' ? writerOf(operations, state) : [])));
  const middles = [...kills].flatMap(([writer, own]) => (struck.has(writer) ? [] : spreadOut(own, 1)));
  const migrating = restart === 'failover' ? firstAndSpread(commits.get('upgrade') ?? []) : [];
  const minimum = [...new Set([...urgent, ...middles, ...migrating])];
  return { total, minimum: minimum.length, states: [...new Set([...minimum, ...inOrder(all, commits, random)])] };
}

/** The volumes' own damage shows in a failover too. What is new on Docker is the containers' files, and the order. */
function urgencyOnDocker(
  { loses, place, urgency }: Candidate,
  last: Operation | undefined,
  group: string,
  next: Span | undefined,
): Urgency {
  const isAtEnd = place === '';
  const isOfLayer = !isAtEnd && isLayer(last?.volume ?? '');
  if (isOfLayer && loses === 'nothing' && isInMinimum(urgency)) return urgency;
  if (isAtEnd && next?.group !== group && loses === 'nothing') return next === undefined ? 'unsynced' : 'needed';
  return isAtEnd || isOfLayer ? 'likely' : 'other';
}

const firstAndSpread = (commits: readonly ListedState[]): ListedState[] => [
  ...commits.slice(0, upgradeCommits),
  ...spreadOut(commits.slice(upgradeCommits), upgradeCommits),
];

const rankOf = ({ urgency }: ListedState): number => urgencies.indexOf(urgency);

const writerOf = (operations: readonly Operation[], { span, count }: ListedState): string =>
  `${span} ${changeOf(operations[count - 1])?.pod.uid}`;

function addTo<T>(lists: Map<string, T[]>, key: string, item: T): void {
  const list = lists.get(key) ?? [];
  list.push(item);
  lists.set(key, list);
}

/** Their best states. Among equally urgent ones, the groups take turns, and the first start comes last. */
function takingTurns(kinds: readonly Kind[]): ListedState[] {
  const lanes = [...Map.groupBy(kinds, ({ group, best }) => `${group} ${best.urgency}`).values()];
  const isOfFirstSpan = ({ span }: ListedState): number => Number(span === 0);
  return lanes
    .flatMap((lane) => lane.map(({ best: state }, turn) => ({ state, turn })))
    .sort(
      (a, b) => rankOf(a.state) - rankOf(b.state) || a.turn - b.turn || isOfFirstSpan(a.state) - isOfFirstSpan(b.state),
    )
    .map(({ state }) => state);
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

interface Candidate extends CrashState {
  /** The kind of operation and file, or nothing at the end of a span. */
  readonly place: string;
  readonly urgency: Urgency;
}

/** Of a folder that is synced. */
const unchangedFile: FileKind = { name: '/', reader: undefined, isRewritten: false, isTemporary: false };

function listSpan(
  operations: readonly Operation[],
  span: Span & { readonly restart: Restart },
  fileKinds: ReadonlyMap<string, FileKind>,
  add: (candidate: Candidate) => void,
): void {
  const { from, to, group, restart } = span;
  const files = new DirtyFiles();
  const kindOf = (path: string): FileKind => fileKinds.get(path) ?? unchangedFile;
  let hasChanges = false;

  function addVictims(count: number, victims: Iterable<DirtyFile>): void {
    for (const victim of victims) {
      const file = kindOf(victim.path);
      for (const loses of lossesOfOneFile)
        add({ count, loses, victim, place: file.name, urgency: urgencyOfLoss(loses, file, group === 'use') });
    }
  }

  function addAfter(count: number, operation: Operation): void {
    const change = changeOf(operation);
    const file = kindOf(change?.to ?? change?.path ?? files.pathOf(operation));
    const place = `${change?.kind ?? 'sync'} ${file.name}`;
    // Programs fill their /tmp with such files, and one that stays, like a pid file, is there at the span's end too.
    const isScratch = file.isTemporary && isLayer(operation.volume);
    if (change !== undefined)
      add({ count, loses: 'nothing', place, urgency: isScratch ? 'likely' : urgencyOfKill(change, file) });
    hasChanges ||= change !== undefined;
    if (isLayer(operation.volume)) return;
    const written = files.follow(operation);
    if (!hasChanges) return;
    if (change === undefined) add({ count, loses: 'everything', place, urgency: 'other' });
    if (written === undefined && files.all.size > 0) add({ count, loses: 'all data', place, urgency: 'other' });
    addVictims(count, written === undefined ? files.recent() : [written]);
  }

  for (let count = from + 1; count <= to; count += 1) {
    const operation = operations[count - 1] as Operation;
    const isCall = changeOf(operation) !== undefined || operation.kind === 'sync';
    if (isCall && bearsOn(span, operation)) addAfter(count, operation);
  }
  // On Docker, earlier phases have left files behind, and the services start in another order.
  if (!hasChanges && (restart === 'failover' || from === to)) return;
  for (const loses of ['nothing', 'everything', 'all data'] as const)
    add({ count: to, loses, place: '', urgency: urgencyAtEnd(loses, files.all.size > 0) });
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

function addToKind(kind: Kind, state: ListedState, random: Random, samplesMax: number): void {
  const { first, last, others } = kind;
  if (rankOf(state) <= rankOf(kind.best)) kind.best = state;
  kind.last = state;
  kind.count += 1;
  if (last === first) return;
  const place = others.length < samplesMax ? others.length : random.below(kind.count - 2);
  if (place < samplesMax) others[place] = last;
}

/** The groups take turns, each with its kinds in the given order. */
function inOrder(
  kinds: readonly Kind[],
  commits: ReadonlyMap<string, readonly ListedState[]>,
  random: Random,
): ListedState[] {
  const ranked = [...Map.groupBy(kinds, ({ group }) => group)].flatMap(([group, ofGroup]) => [
    ...ofGroup.flatMap((kind, turn) => rankedStates(kind, turn, random)),
    ...spreadOut(commits.get(group) ?? []).map((state, index) => ({
      state,
      rank: Math.floor((index * (statesPerCommit - 1)) / ofGroup.length),
      turn: (index * (statesPerCommit - 1)) % ofGroup.length,
    })),
  ]);
  return ranked.sort((a, b) => a.rank - b.rank || a.turn - b.turn).map(({ state }) => state);
}

function rankedStates(
  { best, first, last, others }: Kind,
  turn: number,
  random: Random,
): { state: ListedState; rank: number; turn: number }[] {
  const states = [...new Set([best, last, first, ...shuffled(others, random)])];
  return states.map((state, rank) => ({ state, rank, turn }));
}

const shuffled = <T>(items: readonly T[], random: Random): T[] =>
  items
    .map((item) => ({ item, key: random.u32() }))
    .sort((a, b) => a.key - b.key)
    .map(({ item }) => item);
