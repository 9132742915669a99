// Looks for databases that this node's compose services keep outside their volumes, and notes them on the pod.

import { conditionOf, isReady, withCondition } from '../../cluster/objects/conditions.ts';
import { keyOf, resources, updateOp } from '../../cluster/objects/objects.ts';
import {
  databaseFileGlobs,
  scratchPathsIn,
  strayDatabaseCondition,
  strayDatabasesAmong,
} from '../../cluster/objects/records/projects/stray-databases.ts';
import { failingCheckOf } from '../../cluster/objects/records/projects/health-restarts.ts';
import { isOfProject } from '../../cluster/objects/records/projects/project-runs.ts';
import type { Pod } from '../../cluster/objects/types.ts';
import { rfc3339 } from '../../cluster/objects/values/time.ts';
import { get, podsOnNode } from '../../cluster/state/query.ts';
import type { PeerServices } from '../core/services.ts';
import type { Agent } from './agent.ts';

/** The first looks come before a deployment ends. The pause then grows, since a look reads the container's folders. */
const firstPauseMs = 1_000;
const pauseMsMax = 10 * 60_000;

/** One that fails its health check may be restarted soon, which its databases must prevent. */
const hasServed = (pod: Pod): boolean => isReady(pod) || failingCheckOf(pod) !== null;

export function createStrayDatabaseAgent(services: PeerServices): Agent {
  /** The timer of each watched pod, by its uid. */
  const timers = new Map<string, unknown>();
  const latestOf = (pod: Pod): Pod | null => {
    const latest = get<Pod>(services.state(), keyOf(resources.pods, pod));
    return latest?.metadata.uid === pod.metadata.uid ? latest : null;
  };

  function watch(pod: Pod): void {
    const isService = isOfProject(pod) && pod.metadata.ownerReferences?.[0]?.kind === 'ReplicaSet';
    if (isService && hasServed(pod) && !timers.has(pod.metadata.uid)) lookAfter(pod, 0);
  }

  function lookAfter(watched: Pod, pauseMs: number): void {
    const { uid } = watched.metadata;
    const timer = services.clock.setTimeout(() => {
      const pod = latestOf(watched);
      if (pod === null || !hasServed(pod)) return void timers.delete(uid);
      filesWrittenBy(pod, [], 0, (files) => {
        if (files !== null) note(pod, files);
        lookAfter(pod, Math.min(pauseMsMax, 2 * pauseMs || firstPauseMs));
      });
    }, pauseMs);
    timers.set(uid, timer);
  }

  /** Adds those of each container from `index` on. Null if one of them couldn't be searched. */
  function filesWrittenBy(
    pod: Pod,
    found: readonly string[],
    index: number,
    done: (files: readonly string[] | null) => void,
  ): void {
    const status = pod.status?.containerStatuses?.[index];
    if (status === undefined) return done(found);
    const id = status.containerID?.replace(/^.*:\/\//, '') ?? '';
    const sinceMs = Date.parse(status.state?.running?.startedAt ?? '') || 0;
    services.runtime({ call: 'written-files', id, globs: databaseFileGlobs, sinceMs }, (result) => {
      if (result.ok) filesWrittenBy(pod, [...found, ...(JSON.parse(result.value) as string[])], index + 1, done);
      else done(null);
    });
  }

  /** A write that fails is made up for by the next look. */
  function note(searched: Pod, files: readonly string[]): void {
    const pod = latestOf(searched);
    if (pod === null) return;
    const before = pod.status?.conditions ?? [];
    const message = strayDatabasesAmong(files, scratchPathsIn(pod.metadata)).join('\n');
    if (message === (conditionOf(before, strayDatabaseCondition)?.message ?? '')) return;
    const conditions =
      message === ''
        ? before.filter(({ type }) => type !== strayDatabaseCondition)
        : withCondition(before, { type: strayDatabaseCondition, status: 'True', message }, rfc3339(services.wallMs()));
    services.submit([updateOp(resources.pods, pod, { ...pod, status: { ...pod.status, conditions } })], null, () => {});
  }

  return {
    start: () => podsOnNode(services.state(), services.self.name).forEach(watch),
    changes({ pods }) {
      for (const { object } of pods.get(services.self.name) ?? []) watch(object as Pod);
    },
    stop() {
      for (const timer of timers.values()) services.clock.clearTimeout(timer);
    },
  };
}
