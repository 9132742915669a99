// What the objects of a namespace use, kept up to date change by change, so that a quota's count needn't read them all.

import { splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey, ResourceName } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { keyOf, resources } from '../../../cluster/objects/objects.ts';
import { asCharged } from '../../../cluster/objects/quota/resized.ts';
import { isUsageKnown, usageOf, usageOfStuck } from '../../../cluster/objects/quota/usage.ts';
import type { Usage } from '../../../cluster/objects/quota/usage.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { parseTime } from '../../../cluster/objects/values/time.ts';
import { levelOf } from '../../../cluster/state/level.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { countVisits } from '../../../cluster/state/work.ts';

export interface Tallies {
  /** Each usage, and how many objects have it. Null if it takes another slice to find out. */
  count(state: State, resource: ResourceName, namespace: string, nowWallMs: number): Counts | null;
  /** Call this for every object that changes. */
  changed(state: State, key: ObjectKey): void;
  forget(namespace: string): void;
}

type Counts = readonly (readonly [Usage, number])[];

interface Tally {
  readonly level: number;
  readonly usages: Map<ObjectKey, Usage>;
  readonly counts: Map<Usage, number>;
  /** Whether these pods still count depends on the time, so they are in neither map. */
  readonly terminating: Map<ObjectKey, KubeObject>;
  /** Objects that have changed since they were read, or have yet to be read. */
  readonly unread: Set<ObjectKey>;
}

export function createTallies(): Tallies {
  const byNamespace = new Map<string, Map<ResourceName, Tally>>();

  function tallyOf(state: State, resource: ResourceName, namespace: string): Tally {
    const tallies = byNamespace.get(namespace) ?? new Map<ResourceName, Tally>();
    const known = tallies.get(resource);
    if (known?.level === levelOf(state)) return known;
    const unread = new Set(list(state, resource, namespace).map((object) => keyOf(resource, object)));
    const tally = { level: levelOf(state), usages: new Map(), counts: new Map(), terminating: new Map(), unread };
    byNamespace.set(namespace, tallies.set(resource, tally));
    return tally;
  }

  return {
    count(state, resource, namespace, nowWallMs) {
      const tally = tallyOf(state, resource, namespace);
      if (!readSome(state, tally, resource)) return null;
      const counts = new Map(tally.counts);
      for (const pod of tally.terminating.values()) {
        add(counts, isStuck(pod, nowWallMs) ? usageOfStuck(pod) : usageOf(resource, pod), 1);
      }
      countVisits(tally.counts.size + tally.terminating.size);
      return [...counts];
    },
    changed(state, key) {
      const { resource, namespace } = splitKey(key);
      const tallies = byNamespace.get(namespace);
      const tally = tallies?.get(resource);
      if (tally === undefined) return;
      tally.unread.add(key);
      // Objects that come and go between two counts would pile up here.
      if (tally.unread.size > state.objects.count(resource) + limits.quotaObjectsPerTurn) tallies?.delete(resource);
    },
    forget: (namespace) => void byNamespace.delete(namespace),
  };
}

/** Returns whether all objects have been read. */
function readSome(state: State, tally: Tally, resource: ResourceName): boolean {
  let measured = 0;
  for (const key of tally.unread.values().take(limits.visitsPerTurn)) {
    const stored = get(state, key);
    const object = stored && asCharged(resource, stored, tally.level);
    if (object !== null && !isUsageKnown(resource, object)) measured += 1;
    if (measured > limits.quotaObjectsPerTurn) break;
    record(tally, resource, key, object);
  }
  return tally.unread.size === 0;
}

function record(tally: Tally, resource: ResourceName, key: ObjectKey, object: KubeObject | null): void {
  const usage = object && usageOf(resource, object);
  const before = tally.usages.get(key);
  if (before !== undefined) add(tally.counts, before, -1);
  tally.usages.delete(key);
  tally.terminating.delete(key);
  tally.unread.delete(key);
  if (object === null || usage === null) return;
  if (resource === resources.pods && object.metadata.deletionTimestamp !== undefined) {
    tally.terminating.set(key, object);
    return;
  }
  tally.usages.set(key, usage);
  add(tally.counts, usage, 1);
}

function add(counts: Map<Usage, number>, usage: Usage, change: number): void {
  const count = (counts.get(usage) ?? 0) + change;
  if (count === 0) counts.delete(usage);
  else counts.set(usage, count);
}

/** The pod should have been gone by now: twice its grace period has passed since it was told to go. */
function isStuck({ metadata }: KubeObject, nowWallMs: number): boolean {
  const { deletionTimestamp, deletionGracePeriodSeconds } = metadata;
  if (deletionTimestamp === undefined || deletionGracePeriodSeconds === undefined) return false;
  const due = parseTime(deletionTimestamp);
  return due !== null && nowWallMs > due + deletionGracePeriodSeconds * 1000;
}
