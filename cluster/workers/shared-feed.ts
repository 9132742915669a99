// A member's record of changes to the shared objects. Each change is looked at once, and each stretch of changes is
// encoded once, however many workers get it.

import { sameContent } from '../canonical.ts';
import { splitKey } from '../ids.ts';
import type { ObjectKey, Revision } from '../ids.ts';
import { workerLimits } from '../limits/workers.ts';
import type { Change } from '../objects/commands.ts';
import { networkPolicies } from '../objects/kinds/network-policy.ts';
import { keyOf, resources } from '../objects/objects.ts';
import { lowerBound } from '../state/order.ts';
import { get, list } from '../state/query.ts';
import { contentsOf } from '../state/state.ts';
import type { State } from '../state/state.ts';
import { rethrow } from './failed.ts';
import type { Failed } from './failed.ts';
import { chunksOf } from './lines.ts';
import { sharedLines, sharedLineText, sharedViewOf } from './shared-set.ts';

export interface SharedFeed {
  /** `state` has applied these changes, and no others since the last call. */
  advance(state: State, changes: readonly Change[]): void;
  /** When the shared objects last changed. */
  revision(): Revision;
  /** Whether `since` can serve a worker that got to this revision through another member. */
  canResume(revision: Revision): boolean;
  /** What has changed after that revision, or null if that is no longer known. */
  since(revision: Revision): Iterable<Uint8Array> | null;
  complete(nowMs: number): Iterable<Uint8Array>;
  /** Frees the encoded complete set once it is too old to be used. */
  expire(nowMs: number): void;
}

export function createSharedFeed(initial: State, failed: Failed = rethrow): SharedFeed {
  let contents = contentsOf(initial),
    view = sharedViewOf(contents, failed);
  let log: { readonly revision: Revision; readonly key: ObjectKey }[] = [];
  let knownAfter = contents.revision,
    resumableFrom = contents.revision;
  /** By their first position in the log. All of them lead to its end. */
  const stretches = new Map<number, Iterable<Uint8Array>>();
  let whole: { readonly revision: Revision; readonly atMs: number; readonly chunks: Iterable<Uint8Array> } | null =
    null;
  const revision = (): Revision => log.at(-1)?.revision ?? knownAfter;

  function advance(state: State, changes: readonly Change[]): void {
    const before = view,
      hadPolicies = contents.objects.count(networkPolicies) > 0,
      keys = new Set<ObjectKey>();
    contents = contentsOf(state);
    let selectsAnew = false;
    for (const { type, key, object, previous } of changes) {
      if (keys.has(key) || sameContent(before(key, previous), before(key, type === 'DELETED' ? null : object)))
        continue;
      keys.add(key);
      const { resource } = splitKey(key);
      selectsAnew ||= resource === networkPolicies || resource === resources.namespaces;
    }
    view = sharedViewOf(contents, failed);
    if (selectsAnew && (hadPolicies || contents.objects.count(networkPolicies) > 0 || [...keys].some(isPolicy))) {
      // Another member may have shown a worker a selection of pods that lasted for only a part of these changes.
      resumableFrom = contents.revision;
      for (const pod of list(contents, resources.pods)) {
        const key = keyOf(resources.pods, pod);
        if ((before(key, pod) === null) !== (view(key, pod) === null)) keys.add(key);
      }
    }
    if (keys.size > 0) append(keys);
  }

  function append(keys: ReadonlySet<ObjectKey>): void {
    stretches.clear();
    for (const key of keys) log.push({ revision: contents.revision, key });
    const excess = log.length - workerLimits.sharedChangesKept;
    if (excess < workerLimits.sharedChangesKept) return;
    knownAfter = log[excess - 1]?.revision ?? knownAfter;
    log = log.slice(excess);
  }

  function since(from: Revision): Iterable<Uint8Array> | null {
    if (from < knownAfter) return null;
    const first = lowerBound(log, (entry) => (entry.revision <= from ? -1 : 1));
    if (first === log.length) return [];
    const known = stretches.get(first);
    if (known !== undefined) return known;
    const keys = new Set(log.slice(first).map(({ key }) => key)),
      [state, slim] = [contents, view];
    const stretch = replayable(
      chunksOf(
        keys.values().map((key) => [key, slim(key, get(state, key))]),
        sharedLineText,
      ),
    );
    stretches.set(first, stretch);
    return stretch;
  }

  function expire(nowMs: number): void {
    if (whole !== null && (nowMs - whole.atMs > workerLimits.completeSetKeptMs || whole.revision < knownAfter))
      whole = null;
  }

  return {
    advance,
    revision,
    since,
    expire,
    canResume: (from) => from >= resumableFrom && from >= knownAfter,
    complete(nowMs) {
      expire(nowMs);
      whole ??= { revision: revision(), atMs: nowMs, chunks: replayable(chunksOf(sharedLines(contents, failed))) };
      return [whole.chunks, since(whole.revision) ?? []].values().flatMap((chunks) => chunks);
    },
  };
}

const isPolicy = (key: ObjectKey): boolean => splitKey(key).resource === networkPolicies;

/** Encodes each chunk for its first reader, and keeps it for the others. */
function replayable(source: Iterator<Uint8Array, void>): Iterable<Uint8Array> {
  const chunks: Uint8Array[] = [];
  return {
    *[Symbol.iterator]() {
      for (let at = 0; ; at += 1) {
        const chunk = chunks[at] ?? source.next().value;
        if (chunk === undefined) return;
        chunks[at] = chunk;
        yield chunk;
      }
    },
  };
}
