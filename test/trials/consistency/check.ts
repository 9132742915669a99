// Judges a history by what the clients saw alone. Each check returns its violations.

import { checkLinearizable } from '../../../sim/world/check/api/linearizability.ts';
import type { Timed } from '../../../sim/world/check/api/linearizability.ts';
import { isEvent, isUnknown } from './history.ts';
import type { Fact, List, Version } from './history.ts';

export function checkHistory(facts: readonly Fact[]): Readonly<Record<string, readonly string[]>> {
  const seen = facts.flatMap(versionsIn).sort((a, b) => a.revision - b.revision);
  const changes = [...new Map(seen.map((version) => [show(version), version])).values()];
  const { violations, watched } = checkWatches(facts, changes);
  return {
    'each key is linearizable': [...registersOf(facts)].flatMap(([key, history]) => checkRegister(key, history)),
    'revisions follow real time': checkRealTime(facts),
    'each revision is one change': changes.flatMap((change, at) =>
      changes[at - 1]?.revision === change.revision ? `${show(changes[at - 1])} and ${show(change)}` : [],
    ),
    'each list is the state at its revision': facts.flatMap((fact) =>
      fact.type === 'list' ? checkList(fact, changes, watched) : [],
    ),
    'watches are ordered, complete and resumable': violations,
  };
}

/** The operations on each key. A current list reads every key that was in use. */
export function registersOf(facts: readonly Fact[]): ReadonlyMap<string, readonly Timed[]> {
  const all = facts.flatMap((fact): (Timed & { key: string })[] => {
    if (fact.type !== 'request' && fact.type !== 'list') return [];
    const { peer: who, calledMs, returnedMs } = fact;
    if (fact.type === 'request') {
      const { key, operation } = fact;
      return [{ key, operation, who, calledMs, returnedMs: isUnknown(operation) ? Infinity : returnedMs }];
    }
    return (fact.keys ?? []).map((key) => {
      const value = fact.items.find((item) => item.key === key)?.value ?? null;
      return { key, operation: { op: 'read', value }, who, calledMs, returnedMs };
    });
  });
  return Map.groupBy(all, ({ key }) => key);
}

function checkRegister(key: string, history: readonly Timed[]): string[] {
  const { linearizable, stuckAt } = checkLinearizable(history);
  if (linearizable === null) return [`${key}: the search gave up`];
  return linearizable ? [] : [`${key}: no order explains ${JSON.stringify(stuckAt)}`];
}

/** Across keys: a write or a current list is no older than anything that was answered before its call. */
function checkRealTime(facts: readonly Fact[]): string[] {
  const moments = facts.flatMap((fact) => {
    if (fact.type !== 'request' && fact.type !== 'list') return [];
    const revision = fact.type === 'list' ? fact.revision : fact.version?.revision;
    if (revision === undefined) return [];
    const isCurrent = fact.type === 'list' ? fact.keys !== null : fact.operation.op !== 'read';
    const answer = { ms: fact.returnedMs, isCall: false, revision, fact };
    return isCurrent ? [{ ...answer, ms: fact.calledMs, isCall: true }, answer] : [answer];
  });
  let newest = 0;
  return moments
    .sort((a, b) => a.ms - b.ms)
    .flatMap(({ isCall, revision, fact }) => {
      if (!isCall) newest = Math.max(newest, revision);
      return isCall && revision < newest ? `${fact.peer} answered a ${fact.type} at ${revision}, after ${newest}` : [];
    });
}

/** `watched`: the revisions that some watch has passed. Only a watch tells the revision of a deletion. */
function checkList({ peer, revision, items }: List, changes: readonly Version[], watched: Set<number>): string[] {
  const expected = new Map(changes.filter((change) => change.revision <= revision).map((each) => [each.key, each]));
  const listed = new Map(items.map((item) => [item.key, item]));
  function mayBeGone(version: Version): boolean {
    if (version.value === null) return true;
    for (let at = version.revision + 1; at <= revision; at++) if (!watched.has(at)) return true;
    return false;
  }
  return [...new Set([...expected.keys(), ...listed.keys()])].flatMap((key) => {
    const wanted = expected.get(key),
      found = listed.get(key);
    if (found === undefined ? wanted && mayBeGone(wanted) : show(found) === show(wanted)) return [];
    return `${peer} listed ${show(found)} at ${revision}; expected ${show(wanted)}`;
  });
}

/** Follows each watcher like an informer's cache, across all the peers through which it resumed. */
function checkWatches(facts: readonly Fact[], changes: readonly Version[]) {
  const caches = new Map<string, { revision: number; readonly keys: Set<string> }>();
  const violations: string[] = [],
    watched = new Set<number>();
  for (const fact of facts) {
    if (fact.type === 'list' && fact.watcher !== undefined)
      caches.set(fact.watcher, { revision: fact.revision, keys: new Set(fact.items.map(({ key }) => key)) });
    if (!isEvent(fact)) continue;
    const { type, watcher, peer, version } = fact,
      cache = caches.get(watcher)!;
    const report = (what: string): void =>
      void violations.push(`${watcher} ${what}: after ${cache.revision}, ${peer} sent ${type} at ${version.revision}`);
    const passed = type === 'BOOKMARK' ? version.revision : version.revision - 1;
    const next = changes.find(({ revision }) => revision > cache.revision);
    if (passed < cache.revision) report('went back');
    else if (next !== undefined && next.revision <= passed) report(`missed ${show(next)}`);
    else if (type !== 'BOOKMARK' && cache.keys.has(version.key) === (type === 'ADDED')) report('got the wrong type');
    while (cache.revision < version.revision) watched.add(++cache.revision);
    if (type === 'DELETED') cache.keys.delete(version.key);
    else if (type !== 'BOOKMARK') cache.keys.add(version.key);
  }
  return { violations, watched };
}

function versionsIn(fact: Fact): readonly Version[] {
  if (fact.type === 'list') return fact.items;
  return fact.type === 'end' || fact.type === 'BOOKMARK' || fact.version === undefined ? [] : [fact.version];
}

const show = (version: Version | undefined): string =>
  version === undefined ? 'nothing' : `${version.key}=${version.value}@${version.revision}`;
