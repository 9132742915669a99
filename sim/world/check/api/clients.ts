// Oracles of what clients are told: acknowledged writes, and reads that show them.
// Revisions order all writes of the cluster, so a read of a key is judged by one number: it must not be older
// than anything that was acknowledged before the read began. Beside that, all operations of a run together
// must have an order that explains every answer, whatever revisions say (`linearizability.ts`).

import type { ObjectKey } from '../../../../cluster/ids.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { History } from '../facts/history.ts';
import { checkLinearizable } from './linearizability.ts';
import type { Operation, Timed, Value } from './linearizability.ts';
import type { Report } from '../oracle.ts';

export interface ClientsOracle {
  /** An operation on this key begins: the token is handed back when it ends. */
  begin(key: ObjectKey): Begun;
  /** A linearizable read was answered; null: not found. */
  read(begun: Begun, object: KubeObject | null, who: string): void;
  /** A write was acknowledged with the object as stored. `after`: it was to replace this very revision. */
  wrote(begun: Begun, object: KubeObject, after: string | null, who: string): void;
  /** A deletion of this very revision was acknowledged. */
  removed(begun: Begun, after: string, who: string): void;
  /** A write was refused for good: this marker must never appear in the object's data. */
  refused(key: ObjectKey, marker: string, who: string): void;
  /** An operation and what its client was told; `unknown` in it: it was not told anything. */
  ended(begun: Begun, operation: Operation, who: string): void;
  /** These changes have just been committed. */
  committed(changes: readonly Change[]): void;
  /** At the end of the run. A history that can't be decided is a violation too. */
  finish(): void;
}

export interface Begun { readonly key: ObjectKey; readonly floor: number; readonly calledMs: number }

export function createClientsOracle(report: Report, history: History, nowMs: () => number): ClientsOracle {
  /** By key: the newest revision that a client has been told of. */
  const floors = new Map<ObjectKey, number>();
  const refusals: { readonly key: ObjectKey; readonly marker: string; readonly who: string }[] = [];

  const operations = new Map<ObjectKey, Timed[]>();

  /** By key that clients use: each committed value, and when. */
  const commits = new Map<ObjectKey, { readonly value: Value; readonly atMs: number }[]>();

  /**
   * The log knows the fate of an unanswered write: it took effect by its commit, or never. Left open, each would double
   * the search. Deletions carry no value, so one stays open if any was committed after its call.
   */
  function settled(key: ObjectKey, one: Timed): readonly Timed[] {
    const { operation, calledMs, returnedMs } = one;
    if (returnedMs < Infinity || operation.op === 'read') return [one];
    const value = operation.op === 'delete' ? null : operation.value;
    const commit = commits.get(key)?.find((each) => each.value === value && each.atMs >= calledMs);
    if (commit === undefined) return [];
    return [value === null ? one : { ...one, operation: { ...operation, answer: 'ok' }, returnedMs: commit.atMs }];
  }

  function seen(key: ObjectKey, revision: number): void {
    floors.set(key, Math.max(revision, floors.get(key) ?? 0));
  }

  function checkStored(key: ObjectKey, object: KubeObject, who: string): void {
    const revision = revisionOf(object);
    const change = history.changeAt(key, revision);
    if (change === null) {
      report('acknowledged-is-committed',
        `${who} was shown ${key} at revision ${revision}, but no such write was committed`);
    } else if (JSON.stringify(dataOf(change.object)) !== JSON.stringify(dataOf(object))) {
      report('acknowledged-is-committed',
        `${who} was shown ${key} at revision ${revision} with content other than what was committed`);
    }
  }

  function checkRefusals(): void {
    for (const { key, marker, who } of refusals) {
      const found = history.after(key, 0, Infinity)
        .find(({ object }) => JSON.stringify(dataOf(object)).includes(marker));
      if (found === undefined) continue;
      report('acknowledged-is-committed',
        `${who} was told that its write of ${key} failed, but it took effect at revision ${found.revision}`);
      return;
    }
  }

  return {
    begin(key) {
      if (!commits.has(key)) commits.set(key, []);
      return { key, floor: floors.get(key) ?? 0, calledMs: nowMs() };
    },
    committed(changes) {
      for (const { key, type, object } of changes) {
        commits.get(key)?.push({ value: type === 'DELETED' ? null : markerOf(object), atMs: nowMs() });
      }
    },
    read({ key, floor }, object, who) {
      if (object === null) {
        const wentSince = history.after(key, floor, Infinity).some(({ type }) => type === 'DELETED');
        if (history.objectAt(key, floor) !== null && !wentSince) {
          report('linearizable',
            `${who} could not find ${key}, although its write was acknowledged at revision ${floor}`);
        }
        return;
      }
      const revision = revisionOf(object);
      if (revision < floor) {
        report('linearizable', `${who} read ${key} at revision ${revision}; expected at least ${floor}, which was `
          + 'acknowledged before the read');
      }
      checkStored(key, object, who);
      seen(key, revision);
    },
    wrote({ key, floor }, object, after, who) {
      const revision = revisionOf(object);
      if (revision <= floor) {
        report('linearizable', `${who}'s write of ${key} got revision ${revision}; expected one above ${floor}, which `
          + 'was acknowledged before it');
      }
      checkStored(key, object, who);
      const previous = history.changeAt(key, revision)?.previous?.metadata.resourceVersion ?? null;
      if (after !== null && previous !== after) {
        report('compare-and-swap',
          `${who} asked to replace ${key} at revision ${after}, but replaced revision ${previous}`);
      }
      seen(key, revision);
    },
    removed({ key, floor }, after, who) {
      const gone = deletedSince(history, key, floor);
      if (gone.includes(after)) return;
      const at = gone.join(', ') || 'no revision';
      report('compare-and-swap', `${who} asked to delete ${key} at revision ${after}, but deleted it at ${at}`);
    },
    refused(key, marker, who) { refusals.push({ key, marker, who }); },
    ended({ key, calledMs }, operation, who) {
      const isUnknown = 'answer' in operation && operation.answer === 'unknown';
      const one = { operation, who, calledMs, returnedMs: isUnknown ? Infinity : nowMs() };
      const list = operations.get(key);
      if (list === undefined) operations.set(key, [one]);
      else list.push(one);
    },
    finish() {
      for (const [key, list] of [...operations].sort(([a], [b]) => (a < b ? -1 : 1))) {
        const { linearizable, stuckAt } = checkLinearizable(list.flatMap((one) => settled(key, one)));
        if (linearizable === null) {
          report('linearizable-history', `the search for an order of the ${list.length} operations on ${key} gave up`);
        }
        if (linearizable !== false) continue;
        const what = stuckAt === null ? 'their answers'
          : `${JSON.stringify(stuckAt.operation)} of ${stuckAt.who}`;
        report('linearizable-history',
          `no order of the ${list.length} operations on ${key} explains ${what}`);
      }
      checkRefusals();
    },
  };
}

/** The revisions that the object had when it went. */
const deletedSince = (history: History, key: ObjectKey, revision: number): readonly string[] =>
  history.after(key, revision, Infinity).filter(({ type }) => type === 'DELETED')
    .flatMap(({ previous }) => previous?.metadata.resourceVersion ?? []);

const revisionOf = ({ metadata }: KubeObject): number => Number(metadata.resourceVersion);

const markerOf = (object: KubeObject): string => (dataOf(object) as { marker?: string } | null)?.marker ?? '';

const dataOf = (object: KubeObject): unknown => (object as KubeObject & { data?: unknown }).data ?? null;
