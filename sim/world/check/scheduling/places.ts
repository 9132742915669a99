// Who is where, and who waits for a place, for the oracles of the scheduler's choices: what it had in mind is
// not in the log, so whoever may have been on a node, or on the way to it, since it looked is counted there.
// What always holds: these are upper bounds; an oracle that finds room in spite of them is right.

import { cpuMilli, memoryBytes } from '../../../../cluster/objects/quantity.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { History } from '../facts/history.ts';
import { portsClash } from './hostports.ts';
import { isActive, isOver } from '../facts/phases.ts';
import { askedTogether } from './scheduling.ts';

/** A pod that waits for a node, or did. */
export interface Waiting {
  readonly pod: Pod;
  /** The revision at which it was placed, or went; Infinity: it waits. */
  readonly until: number;
  readonly placed: boolean;
  /** The revision since which it has been promised its `nominatedNodeName`. */
  readonly promisedAt: number;
}

export interface Places {
  took(changes: readonly Change[]): void;
  /** Those that waited at some time after this revision. */
  waited(since: number): readonly Waiting[];
  /** Pods by the node that they were on at some time after this revision, and not over then. */
  taken(state: State, since: number): ReadonlyMap<string, readonly Pod[]>;
}

export function createPlaces(history: Pick<History, 'after'>): Places {
  /** By uid. */
  const waiting = new Map<string, Waiting>();

  function note({ type, object, revision }: Change): void {
    const pod = object as Pod, { uid } = pod.metadata, known = waiting.get(uid);
    const placed = nodeOf(pod) !== '';
    if (type !== 'DELETED' && !placed && isActive(pod)) {
      const kept = known !== undefined && promiseOf(known.pod) === promiseOf(pod);
      const promisedAt = kept ? known.promisedAt : revision;
      waiting.set(uid, { pod, until: Infinity, placed: false, promisedAt });
    } else if (known?.until === Infinity) waiting.set(uid, { ...known, until: revision, placed });
  }

  return {
    took(changes) {
      for (const change of changes) if (splitKey(change.key).resource === resources.pods) note(change);
    },
    waited: (since) => [...waiting.values()].filter(({ until }) => until > since),
    taken(state, since) {
      const found = new Map<string, Map<string, Pod>>();
      const count = (pod: Pod): void => {
        if (isOver(pod) || nodeOf(pod) === '') return;
        const there = found.get(nodeOf(pod)) ?? new Map<string, Pod>();
        found.set(nodeOf(pod), there.set(pod.metadata.uid, pod));
      };
      for (const { previous } of history.after(`${resources.pods}/`, since, Infinity)) {
        if (previous !== null) count(previous as Pod);
      }
      for (const pod of list<Pod>(state, resources.pods)) count(pod);
      return new Map([...found].map(([node, pods]) => [node, [...pods.values()]]));
    },
  };
}

export const nodeOf = ({ spec }: Pod): string => spec.nodeName ?? '';
export const promiseOf = ({ status }: Pod): string => status?.nominatedNodeName ?? '';
export const priorityOf = ({ spec }: Pod): number => spec.priority ?? 0;

/** Whether the node has what all of these ask for, each counted once, and `one` its ports beside them. */
export function holds({ status }: Node, one: Pod, others: readonly Pod[]): boolean {
  const has = status?.allocatable ?? status?.capacity ?? {};
  const all = new Map([...others, one].map((pod) => [pod.metadata.uid, pod]));
  const { cpu, memory } = askedTogether([...all.values()]);
  return cpu <= cpuMilli(has) && memory <= memoryBytes(has) && all.size <= Number(has['pods'] ?? 0)
    && !others.some((other) => other !== one && portsClash(one, other));
}

/** Whether `pod`, one of `others`, takes something that `one` lacks beside them. It can't take what it doesn't request. */
export function takesRoom({ status }: Node, pod: Pod, one: Pod, others: readonly Pod[]): boolean {
  const has = status?.allocatable ?? status?.capacity ?? {};
  const own = askedTogether([pod]), all = askedTogether([...others, one]);
  return (own.cpu > 0 && all.cpu > cpuMilli(has)) || (own.memory > 0 && all.memory > memoryBytes(has))
    || others.length >= Number(has['pods'] ?? 0) || portsClash(one, pod);
}
