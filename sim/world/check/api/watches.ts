// The oracle of lists and watches: what an informer is shown is the committed history, in order, nothing left
// out and nothing twice, whatever peer it hangs on. Its message names the property that is broken, as etcd's
// guarantees for watches do: ordered, unique, reliable, atomic, resumable, bookmarkable.

import type { ObjectKey } from '../../../../cluster/ids.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { sameContent } from '../../../../cluster/canonical.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';

/** What somebody asked to be shown. */
export interface Scope {
  /** Of the keys: `core/pods/`. */
  readonly prefix: string;
  /** A selector: what begins to match is shown as added, what stops to as deleted. Null: everything. */
  readonly selects: ((object: KubeObject) => boolean) | null;
}

export interface WatchOracle {
  /** A list at this revision, by key and revision. */
  listed(scope: Scope, revision: number, items: ReadonlyMap<ObjectKey, string>, who: string): void;
  /** The next event of a watch that has seen everything up to `cursor`; returns what it has seen now. */
  watched(scope: Scope, cursor: Cursor, event: WatchEvent, who: string): Cursor;
  /** A watch broke off and starts again from the revision it has seen: all of that revision must be seen. */
  resumed(scope: Scope, cursor: Cursor, who: string): void;
}

/** All changes up to `revision`, and the first `seen` of those at it: one command may change several. */
export interface Cursor { readonly revision: number; readonly seen: number }

export interface WatchEvent {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK';
  readonly object: KubeObject;
}

export function createWatchOracle(report: Report, history: History): WatchOracle {
  function nextAfter({ prefix, selects }: Scope, { revision, seen: count }: Cursor): Shown | undefined {
    const [from, skip] = count === Infinity ? [revision, 0] : [revision - 1, count];
    if (selects === null) return history.after(prefix, from, skip + 1)[skip];
    return history.after(prefix, from, Infinity).flatMap((change) => shownAs(change, selects))[skip];
  }

  return {
    listed({ prefix, selects }, revision, items, who) {
      const expected = new Map([...history.listAt(prefix, revision)]
        .filter(([key]) => selects === null || selects(history.objectAt(key, revision) as KubeObject)));
      const wrong = [...new Set([...expected.keys(), ...items.keys()])].sort()
        .find((key) => expected.get(key) !== items.get(key));
      if (wrong !== undefined) {
        report('watch-is-history', `${who} listed ${prefix} at revision ${revision} and got ${wrong} at `
          + `${items.get(wrong) ?? 'no revision'}; expected ${expected.get(wrong) ?? 'none'}`);
      }
    },
    watched(scope, cursor, { type, object }, who) {
      const revision = revisionOf(object);
      const next = nextAfter(scope, cursor);
      if (type === 'BOOKMARK') {
        if (next !== undefined && next.revision <= revision) {
          report('watch-is-history', `${who} got a bookmark for revision ${revision} before the event ${next.type} `
            + `${next.key} at revision ${next.revision}`);
        }
        return revision > cursor.revision ? { revision, seen: Infinity } : cursor;
      }
      const { name, namespace = '' } = object.metadata;
      const same = next !== undefined && next.revision === revision && next.type === type
        && next.key.endsWith(`/${namespace}/${name}`);
      if (same && !isShownAs(next.object, object)) {
        report('watch-is-history', `${who} got a watch event for ${next.key} at revision ${revision} with content `
          + 'other than what was committed');
      }
      if (!same) {
        const broken = revision < cursor.revision ? 'went backwards'
          : revision === cursor.revision && cursor.seen === Infinity ? 'repeated an event' : 'skipped an event';
        const expected = next === undefined ? 'nothing' : `${next.type} ${next.key} at ${next.revision}`;
        report('watch-is-history', `the watch of ${who} ${broken}: after revision ${cursor.revision} it got `
          + `${type} ${name} at ${revision}; expected ${expected}`);
      }
      return { revision, seen: revision === cursor.revision ? cursor.seen + 1 : 1 };
    },
    resumed(scope, cursor, who) {
      const next = nextAfter(scope, cursor);
      if (next === undefined || next.revision !== cursor.revision) return;
      report('watch-is-history',
        `the watch of ${who} ended partway through revision ${cursor.revision}, so resuming it would skip ${next.key}`);
    },
  };
}

type Shown = Pick<Change, 'type' | 'key' | 'revision' | 'object'>;

/** What is seen of a change through a selector: what no longer matches is shown as it last did. */
function shownAs(change: Change, selects: (object: KubeObject) => boolean): readonly Shown[] {
  const { type, object, previous } = change;
  const before = previous !== null && selects(previous), now = type !== 'DELETED' && selects(object);
  if (now) return [{ ...change, type: before ? 'MODIFIED' : 'ADDED' }];
  if (!before) return [];
  return [{ ...change, type: 'DELETED', object: type === 'DELETED' ? object : previous }];
}

interface Parts { readonly spec?: unknown; readonly status?: unknown; readonly data?: unknown }

/** The same object in its uid and in what it says. */
function isShownAs(committed: KubeObject & Parts, shown: KubeObject & Parts): boolean {
  return committed.metadata.uid === shown.metadata.uid && sameContent(committed.spec, shown.spec)
    && sameContent(committed.status, shown.status) && sameContent(committed.data, shown.data);
}

const revisionOf = ({ metadata }: KubeObject): number => Number(metadata.resourceVersion);
