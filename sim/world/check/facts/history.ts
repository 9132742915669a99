// The committed history: every entry applied once, to a state that no peer can touch. It is what peers,
// clients and watches are compared with. What always holds: entries come here in the order of the log, as
// soon as the first peer has committed them.

import { assert } from '../../../../cluster/assert.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import type { Entry } from '../../../../cluster/protocol/log.ts';
import { eachTime } from '../../../../cluster/ports.ts';
import type { OncePort } from '../../../../cluster/ports.ts';
import { applyEntry } from '../../../../cluster/state/apply.ts';
import { digestOf } from '../../../../cluster/state/digest.ts';
import { contentsOf, createState, stateOf } from '../../../../cluster/state/state.ts';
import type { Contents, State } from '../../../../cluster/state/state.ts';
import type { Applied, Change } from '../../../../cluster/state/types.ts';
import { inUse, writtenFrom } from '../../../../cluster/state/windows.ts';
import type { Report } from '../oracle.ts';

export interface History {
  readonly state: State;
  applied(): number;
  /** The next entry is committed. */
  take(entry: Entry): Applied;
  /** Compares a peer's state with the one this history had at the same index. */
  compare(who: string, state: State): void;
  /** Changes of one resource after `revision`, oldest first: up to `count` of them. */
  after(prefix: string, revision: number, count: number): readonly Change[];
  /** What the object was at its newest change at or before `revision`. */
  objectAt(key: ObjectKey, revision: number): KubeObject | null;
  /** The object at its newest change at or before `revision`, its last version if that deleted it. */
  lastVersion(key: ObjectKey, revision: number): KubeObject | null;
  /** The key of the object that has or had this uid. */
  keyOfUid(uid: string): ObjectKey | null;
  /** Keys and revisions of all objects below `prefix` at `revision`. */
  listAt(prefix: string, revision: number): ReadonlyMap<ObjectKey, string>;
  /** The change that made this revision of the object; null if there is none. */
  changeAt(key: ObjectKey, revision: number): Change | null;
  changes(): readonly Change[];
}

/** `readEntry`: for whoever has read the same bytes before. */
export function createHistory(
  report: Report, readEntry: OncePort['entry'] = eachTime.entry, first: State = createState(),
): History {
  const state = stateOf(contentsOf(first)), once = { ...eachTime, entry: readEntry };
  const digests: string[] = [digestOf(state)];
  const all: Change[] = [];
  const byResource = new Map<string, Change[]>();
  const byKey = new Map<ObjectKey, Change[]>();
  const uids = new Map<string, ObjectKey>();
  const repetitions = createRepetitions(report);
  let compared: Contents | null = null;

  function record(change: Change): void {
    all.push(change);
    push(byResource, resourceOf(change.key), change);
    push(byKey, change.key, change);
    const { uid, resourceVersion } = change.object.metadata;
    const before = Number(change.previous?.metadata.resourceVersion ?? 0);
    if (Number(resourceVersion) !== change.revision || before >= change.revision) {
      report('identity', `${change.key} changed at revision ${change.revision} and got resourceVersion `
        + `${resourceVersion}; expected that revision, and above the earlier ${before}`);
    }
    const owner = uids.get(uid);
    if (owner === undefined) uids.set(uid, change.key);
    else if (owner !== change.key || change.type === 'ADDED') {
      report('identity', `${change.key} got the uid ${uid} at revision ${change.revision}, which ${owner} already had`);
    }
  }

  return {
    state,
    applied: () => state.revision,
    take(entry) {
      assert(entry.index === state.revision + 1, `history: entry ${entry.index} after ${state.revision}`);
      const applied = applyEntry(state, entry, once);
      digests.push(digestOf(state));
      repetitions.applied(applied, state);
      for (const change of applied.changes) record(change);
      return applied;
    },
    compare(who, other) {
      // Peers that share their contents were judged with the first of them.
      if (contentsOf(other) === compared) return;
      compared = contentsOf(other);
      const mine = digests[other.revision - first.revision], theirs = digestOf(other);
      if (mine !== theirs) {
        report('state-digest',
          `${who} has the state digest ${theirs} at index ${other.revision}; expected ${mine ?? 'a committed state'}`);
      }
      repetitions.compare(who, other);
    },
    after(prefix, revision, count) {
      const list = byResource.get(resourceOf(prefix)) ?? [];
      const found: Change[] = [];
      for (let at = firstAfter(list, revision); at < list.length && found.length < count; at += 1) {
        const change = list[at] as Change;
        if (change.key.startsWith(prefix)) found.push(change);
      }
      return found;
    },
    objectAt(key, revision) {
      const list = byKey.get(key) ?? [];
      const change = list[firstAfter(list, revision) - 1];
      return change === undefined || change.type === 'DELETED' ? null : change.object;
    },
    lastVersion(key, revision) {
      const list = byKey.get(key) ?? [];
      return list[firstAfter(list, revision) - 1]?.object ?? null;
    },
    keyOfUid: (uid) => uids.get(uid) ?? null,
    listAt(prefix, revision) {
      const found = new Map<ObjectKey, string>();
      for (const change of byResource.get(resourceOf(prefix)) ?? []) {
        if (change.revision > revision) break;
        if (!change.key.startsWith(prefix)) continue;
        if (change.type === 'DELETED') found.delete(change.key);
        else found.set(change.key, change.object.metadata.resourceVersion);
      }
      return found;
    },
    changeAt(key, revision) {
      const list = byKey.get(key) ?? [];
      const change = list[firstAfter(list, revision - 1)];
      return change?.revision === revision ? change : null;
    },
    changes: () => all,
  };
}

export interface Repetitions {
  /** `state`: after the command. */
  applied(applied: Applied, state: State): void;
  /** What a peer's state knows of commands against what this one knew then. */
  compare(who: string, state: State): void;
}

/** So seldom it is compared what states hold and know of commands: digests are of what changed them. */
const memoriesEvery = 64;

export function createRepetitions(report: Report): Repetitions {
  /** Commands that were judged, by origin, incarnation and sequence, and where. */
  const judged = new Map<string, number>();
  /** The latest run of each origin that a command came of. */
  const runs = new Map<string, number>();
  const memories = new Map<number, string>();

  return {
    applied({ id, index, outcome, duplicate }, state) {
      if (index % memoriesEvery === 0) memories.set(index, memoryOf(state));
      if (id === null) return;
      const name = `${id.origin}/${id.incarnation}/${id.sequence}`, before = judged.get(name);
      const run = runs.get(id.origin) ?? 0, isOver = id.incarnation < run;
      if (!isOver) runs.set(id.origin, id.incarnation);
      if (duplicate || (!outcome.ok && outcome.refusal.reason === 'TooOld')) {
        if (before !== undefined || isOver) return;
        report('applied-once', `command ${name} at index ${index} was skipped as a repeat, but had never been applied`);
      } else if (isOver) {
        // What is known of a run is forgotten with the next one.
        report('applied-once',
          `command ${name} was applied at index ${index}, after a command from its sender's later run ${run}`);
      }
      // Refused ones too: their clients were told so.
      if (before === undefined) judged.set(name, index);
      else report('applied-once', `command ${name} was applied at index ${before} and again at ${index}`);
    },
    compare(who, other) {
      const memory = memories.get(other.revision);
      if (memory === undefined || memory === memoryOf(other)) return;
      report('state-digest', `${who} has different objects or applied commands at index ${other.revision}: found `
        + `${memoryOf(other)}; expected ${memory}`);
    },
  };
}

/**
 * How many objects there are and the sum of their revisions; then the origins in the order in which they are
 * forgotten, each with what it is known to have had applied.
 */
function memoryOf(state: State): string {
  const contents = contentsOf(state), known = memoriesOf.get(contents);
  if (known !== undefined) return known;
  const memory = madeMemory(contents);
  memoriesOf.set(contents, memory);
  return memory;
}

/** In a large world most peers hold the same contents. */
const memoriesOf = new WeakMap<Contents, string>();

function madeMemory(state: Contents): string {
  let sum = 0;
  for (const resource of state.objects.resources()) {
    for (const { metadata } of state.objects.list(resource)) sum += Number(metadata.resourceVersion);
  }
  const origins = inUse(state.windows).map((each) => {
    const [origin, incarnation, through, forced, beyond] = writtenFrom(each);
    return `${origin} ${incarnation}/${through}/${forced}+${beyond.join('+')}`;
  });
  return `${state.objects.size} objects, ${sum}; ${origins.join(' ')}`;
}

/** The first position whose revision is greater. */
export function firstAfter(list: readonly Change[], revision: number): number {
  let low = 0, high = list.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((list[middle] as Change).revision <= revision) low = middle + 1;
    else high = middle;
  }
  return low;
}

function push<K, V>(map: Map<K, V[]>, key: K, value: V): void {
  const list = map.get(key);
  if (list === undefined) map.set(key, [value]);
  else list.push(value);
}

const resourceOf = (key: string): string => splitKey(key as ObjectKey).resource;
