// Records who changed what during a run.

import { splitKey } from '../../cluster/ids.ts';
import type { ObjectKey } from '../../cluster/ids.ts';
import type { KubeObject } from '../../cluster/objects/types.ts';
import { everything } from '../../cluster/state/query.ts';
import { contentsOf } from '../../cluster/state/state.ts';
import type { Change } from '../../cluster/state/types.ts';
import { createClient } from '../../sdk/client.ts';
import type { Client } from '../../sdk/client.ts';
import type { Cluster } from '../scenario/runner/simulated/cluster.ts';
import { createTransport } from '../scenario/runner/simulated/transport.ts';
import { operatorLimits } from '../serve/limits.ts';
import { matchesRule } from './ignore.ts';
import { isBookkeeping, isLock, project } from './projection.ts';
import type { Checkpoint, Run, Write } from './records.ts';
import { mismatches, pathText, shapeOf } from './shape.ts';
import { beginsDeletion, changesOfWrite, targetOf } from './tap.ts';

export interface Journal {
  /** A client for the scenario's steps, whose writes are recorded. */
  readonly client: Client;
  /** The locks that the operator has taken for leader election. */
  readonly locks: Map<ObjectKey, KubeObject>;
  beginStage(stage: number): void;
  /** Records a change that the operator made. Null if it was only bookkeeping, or is ignored. */
  wrote(change: Change, isStatus: boolean, isReplace?: boolean): Write | null;
  /** The writes of a loop in which the operator only reacts to itself, if the last write is part of one. */
  hotLoop(): { readonly count: number; readonly ms: number } | null;
  checkpoint(): Checkpoint;
}

/** Calls `onProgress` when an object changes in more than its times, its versions and what `ignore` covers. */
export function createJournal(cluster: Cluster, run: Run, ignore: readonly string[], onProgress: () => void): Journal {
  const context = { nodes: new Set<string>(), nameOfUid: () => undefined };
  const written = new Set<ObjectKey>(),
    deletions = new Map<ObjectKey, number>(),
    locks = new Map<ObjectKey, KubeObject>();
  /** The operator's writes since anyone else made progress, by object; creations count by resource. */
  const streaks = new Map<string, { count: number; readonly since: number }>();
  const writtenInStage = new Set<ObjectKey>();
  let stage = 0,
    streak = { count: 0, since: 0 };

  const changedFields = ({ previous, object }: Change): string[] =>
    previous === null
      ? []
      : [...mismatches(shapeOf([project(previous, context)]), project(object, context))].map(({ path }) =>
          pathText(path),
        );

  const ofObjects = ignore.map((rule) => rule.replace(/:.*/, ''));

  /** A change of only times counts as ignored if a rule names any field of the object. */
  function isIgnored(change: Change): boolean {
    if (change.type !== 'MODIFIED' || beginsDeletion(change)) return false;
    const fields = changedFields(change);
    return fields.length === 0
      ? matchesRule(ofObjects, change.object)
      : fields.every((field) => matchesRule(ignore, change.object, field));
  }

  for (const { key } of everything(cluster.state())) run.keys.add(key);
  cluster.events.on('commit', (changes) => {
    for (const change of changes.filter(({ object }) => !isBookkeeping(object))) {
      const { type, key, object } = change;
      run.keys.add(key);
      if (beginsDeletion(change)) deletions.set(key, (deletions.get(key) ?? 0) + 1);
      if (type === 'MODIFIED' && changedFields(change).every((field) => matchesRule(ignore, object, field))) continue;
      if (!writtenInStage.has(key) && type === 'MODIFIED') streaks.clear();
      onProgress();
    }
  });

  function record(change: Change, isStatus: boolean, into: Write[], isReplace = false): Write {
    const { type, key, object } = change;
    const verb = type === 'ADDED' ? 'create' : beginsDeletion(change) ? 'delete' : 'update';
    const changed = verb === 'update' ? changedFields(change) : [];
    // Removing the last finalizer deletes the object as it was.
    const fields =
      type === 'DELETED' && verb === 'update'
        ? ['metadata.finalizers']
        : changed.filter((field) => !field.endsWith('observedGeneration'));
    const write: Write = { stage, verb, key, object, fields, isStatus, isReplace };
    written.add(key);
    into.push(write);
    return write;
  }

  const direct = createTransport(cluster.world, cluster.loop, cluster.leader);
  const client = createClient(
    {
      ...direct,
      async request(request) {
        const { revision } = cluster.state(),
          response = await direct.request(request);
        const target = targetOf(request.path.split('?')[0] ?? '', cluster.state());
        if (request.method === 'GET' || target === null || response.status >= 300) return response;
        for (const change of changesOfWrite(cluster.state(), revision, target, response.body))
          record(change, false, run.changes);
        return response;
      },
    },
    'shoal-sim',
  );

  return {
    client,
    locks,
    beginStage(next) {
      stage = next;
      streaks.clear();
      writtenInStage.clear();
    },
    wrote(change, isStatus, isReplace) {
      if (isLock(change.object)) locks.set(change.key, change.object);
      if (isBookkeeping(change.object) || isIgnored(change)) return null;
      const id =
        change.type === 'ADDED' && change.object.metadata.generateName ? splitKey(change.key).resource : change.key;
      streak = streaks.get(id) ?? { count: 0, since: performance.now() };
      streak.count += 1;
      streaks.set(id, streak);
      writtenInStage.add(change.key);
      return record(change, isStatus, run.writes, isReplace);
    },
    hotLoop() {
      const { hotWrites, hotMs, hotWritesPerSecond } = operatorLimits,
        { count } = streak,
        ms = performance.now() - streak.since;
      return count >= hotWrites && ms >= hotMs && count / (ms / 1000) >= hotWritesPerSecond ? { count, ms } : null;
    },
    checkpoint: () => ({
      state: contentsOf(cluster.state()),
      written: new Set(written),
      deletions: new Map(deletions),
    }),
  };
}
