// A member's record of changes to the shared objects. Each change is looked at once, and each stretch of changes is
// encoded once, however many workers get it.

import { sameContent } from '../canonical.ts';
import { splitKey } from '../ids.ts';
import type { ObjectKey, Revision } from '../ids.ts';
import { workerLimits } from '../limits/workers.ts';
import type { Change } from '../objects/commands.ts';
import { networkPolicies } from '../objects/kinds/network-policy.ts';
import { keyOf, resources } from '../objects/objects.ts';
import type { KubeObject } from '../objects/types.ts';
import type { AddressLoss } from '../protocol/workers.ts';
import { assumedLevel } from '../release.ts';
import { lowerBound } from '../state/order.ts';
import { addressRecords } from '../state/network/pod-addresses.ts';
import { get } from '../state/query.ts';
import { contentsOf } from '../state/state.ts';
import type { State } from '../state/state.ts';
import { lossesBetween, mergeLosses } from './address-losses.ts';
import type { DatedLoss } from './address-losses.ts';
import { addressRecordOf, changedAddressRecords } from './address-records.ts';
import { rethrow } from './failed.ts';
import type { Failed } from './failed.ts';
import type { Line } from './lines.ts';
import { patchBetween } from './patches.ts';
import { podsSelectedAnew, sharedLines, sharedViewOf } from './shared-set.ts';
import { encode } from './stretches.ts';
import type { DeflateBudget, Encoding } from './stretches.ts';
import type { Patch } from './patches.ts';

export interface SharedFeed {
  /** `state` has applied these changes, and no others since the last call. */
  advance(state: State, changes: readonly Change[]): void;
  /** When the shared objects last changed. */
  revision(): Revision;
  /** Whether `SharedVersion.since` can serve a worker that got to this revision through another member. */
  canResume(revision: Revision): boolean;
  /** It stays as it is when the feed advances, and keeps that state in memory. */
  current(): SharedVersion;
  complete(nowMs: number): Iterable<Uint8Array>;
  /** Frees the encoded complete set once it is too old to be used. */
  expire(nowMs: number): void;
}

export interface SharedVersion {
  readonly revision: Revision;
  reachesBackTo(revision: Revision): boolean;
  /** What has changed after that revision. */
  since(revision: Revision, encoding: Encoding): Iterable<Uint8Array>;
  lossesSince(revision: Revision): readonly AddressLoss[];
}

/** Either a changed object or a loss. Its revision is the last of its batch of changes. */
interface Entry {
  readonly revision: Revision;
  readonly key?: ObjectKey;
  readonly loss?: DatedLoss;
}

interface Base {
  readonly object: KubeObject;
  readonly bytes: number;
  /** The patch that was last made from it. Workers that lag behind by different stretches share it. */
  last?: { readonly target: KubeObject; readonly patch: Patch };
}

function patchOf(base: Base, target: KubeObject): Patch {
  if (base.last?.target !== target) base.last = { target, patch: patchBetween(base.object, target) };
  return base.last.patch;
}

/** `earlierLosses` happened before `initial`. */
export function createSharedFeed(
  initial: State,
  failed: Failed = rethrow,
  earlierLosses: readonly DatedLoss[] = [],
  mayDeflate: DeflateBudget = () => true,
): SharedFeed {
  let contents = contentsOf(initial),
    view = sharedViewOf(contents, failed);
  let log: Entry[] = earlierLosses.map((loss) => ({ revision: contents.revision, loss }));
  let knownAfter = contents.revision,
    resumableFrom = contents.revision;
  /** What the latest entries replaced, oldest first. Without it, the whole object is sent. */
  const bases = new Map<Entry, Base>();
  let basesBytes = 0;
  const latest = new Map<Entry['key'], { readonly entry: Entry; readonly object: KubeObject | null }>();
  /** By their encoding and first position in the log. All of them lead to its end. */
  let stretches = new Map<string, Iterable<Uint8Array>>();
  let whole: { readonly revision: Revision; readonly atMs: number; readonly chunks: Iterable<Uint8Array> } | undefined;
  const revision = (): Revision => log.at(-1)?.revision ?? knownAfter;

  function advance(state: State, changes: readonly Change[]): void {
    const before = view,
      former = contents,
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
      for (const pod of podsSelectedAnew(former, contents, failed)) {
        const key = keyOf(resources.pods, pod);
        if ((before(key, pod) === null) !== (view(key, pod) === null)) keys.add(key);
      }
    }
    for (const key of changedAddressRecords(former, contents, changes, failed)) keys.add(key);
    // Workers may hold the shared objects of an old release, which has no address records or other ones.
    if (former.level < assumedLevel) resumableFrom = contents.revision;
    const losses = lossesBetween(former, contents, changes, failed);
    for (const loss of losses) log.push({ revision: contents.revision, loss });
    if (keys.size + losses.length > 0) append(keys, (key) => sharedObject(former, before, key));
  }

  function sharedObject(state: State, slim: typeof view, key: ObjectKey): KubeObject | null {
    const { resource, name } = splitKey(key);
    return resource === addressRecords ? addressRecordOf(state, name, failed) : slim(key, get(state, key));
  }

  /** Until its key changes again, every stretch that ends with this entry shows the same object. */
  function objectAfter(entry: Entry, read: () => KubeObject | null): KubeObject | null {
    const known = latest.get(entry.key);
    if (known?.entry === entry) return known.object;
    if (latest.size >= workerLimits.sharedObjectsKept) latest.clear();
    const object = read();
    latest.set(entry.key, { entry, object });
    return object;
  }

  function keepBase(entry: Entry, object: KubeObject): void {
    const bytes = JSON.stringify(object).length;
    bases.set(entry, { object, bytes });
    basesBytes += bytes;
    for (const [oldest, base] of bases) {
      if (basesBytes <= workerLimits.patchBasesBytesMax) return;
      basesBytes -= base.bytes;
      bases.delete(oldest);
    }
  }

  function append(keys: ReadonlySet<ObjectKey>, baseOf: (key: ObjectKey) => KubeObject | null): void {
    stretches = new Map();
    for (const key of keys) {
      const entry = { revision: contents.revision, key },
        base = isPatchable(key) ? baseOf(key) : null;
      log.push(entry);
      if (base !== null) keepBase(entry, base);
    }
    const excess = log.length - workerLimits.sharedChangesKept;
    if (excess < workerLimits.sharedChangesKept) return;
    knownAfter = log[excess - 1]?.revision ?? knownAfter;
    log = log.slice(excess);
  }

  function current(): SharedVersion {
    const [state, slim, entries, end, oldest, encoded] = [contents, view, log, log.length, knownAfter, stretches];

    const firstAfter = (from: Revision): number => lowerBound(entries, (entry) => (entry.revision <= from ? -1 : 1));

    function* linesFrom(first: number, mayPatch: boolean): Generator<Line, void, void> {
      for (const [key, ofKey] of Map.groupBy(entries.slice(first, end), (entry) => entry.key)) {
        if (key === undefined) continue;
        const [earliest] = ofKey;
        const object = objectAfter(ofKey.at(-1) as Entry, () => sharedObject(state, slim, key)),
          base = mayPatch && earliest && bases.get(earliest);
        yield base && object !== null ? [key, 'patched', patchOf(base, object)] : [key, object];
      }
    }

    /** Workers that lack as many losses get the same array, so that it is compressed only once. */
    const mergedByCount = new Map<number, readonly AddressLoss[]>();

    return {
      revision: revision(),
      reachesBackTo: (from) => from >= oldest,
      lossesSince(from) {
        const losses = entries.slice(firstAfter(from), end).flatMap(({ loss }) => loss ?? []);
        const unseen = losses.filter((loss) => loss.revision > from);
        const merged = mergedByCount.get(unseen.length) ?? mergeLosses(unseen);
        mergedByCount.set(unseen.length, merged);
        return merged;
      },
      since(from, encoding) {
        const first = firstAfter(from),
          name = `${encoding} ${first}`;
        if (first >= end) return [];
        const stretch = encoded.get(name) ?? encode(linesFrom(first, encoding === 'patched'), mayDeflate);
        encoded.set(name, stretch);
        return stretch;
      },
    };
  }

  function expire(nowMs: number): void {
    if (whole === undefined) return;
    if (nowMs - whole.atMs > workerLimits.completeSetKeptMs || whole.revision < knownAfter) whole = undefined;
  }

  return {
    advance,
    revision,
    current,
    expire,
    canResume: (from) => contents.level >= assumedLevel && from >= resumableFrom && from >= knownAfter,
    complete(nowMs) {
      expire(nowMs);
      whole ??= { revision: revision(), atMs: nowMs, chunks: encode(sharedLines(contents, failed), () => true) };
      return [whole.chunks, current().since(whole.revision, 'deflated')].values().flatMap((chunks) => chunks);
    },
  };
}

const isPolicy = (key: ObjectKey): boolean => splitKey(key).resource === networkPolicies;
const isPatchable = (key: ObjectKey): boolean =>
  [resources.nodes, resources.endpointSlices, addressRecords].includes(splitKey(key).resource);
