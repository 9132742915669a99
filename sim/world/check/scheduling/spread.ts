// The oracle of how replicas are spread: none is put where most of its kind are already, while a node that is
// open to it and has room has none. Or one lost machine would take an application down. Judged from the
// committed history, as each is placed: what was lost or closed later moves nobody.
// What always holds: a node counts as open only if it was so ever since the scheduler looked.

import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import { claimNamesOf } from '../../../../cluster/objects/kinds/storage.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { list, podsOnNode } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { closedTo } from './feasible.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';
import { isOver, isReady } from '../facts/phases.ts';
import { holds, nodeOf, promiseOf } from './places.ts';
import type { Places } from './places.ts';
import { versionsSince } from '../facts/seen.ts';

export interface SpreadOracle {
  /** What a command of the leader's actors did; `seen`: up to where they had seen everything. */
  applied(seen: number, state: State, changes: readonly Change[]): void;
}

/** So many of a kind on one node are no accident. */
const together = 2;

export function createSpreadOracle(
  report: Report, history: Pick<History, 'objectAt' | 'after'>, places: Places,
): SpreadOracle {
  const isOpen = (seen: number, name: string, pod: Pod): boolean =>
    versionsSince(history, objectKey(resources.nodes, '', name), seen).every((node) => node !== null
      && isWelcoming(node as Node) && closedTo(node as Node, pod) === null);

  function check(seen: number, state: State, pod: Pod, owner: string): void {
    const { uid, name } = pod.metadata, isKin = (one: Pod): boolean =>
      one.metadata.uid !== uid && controllerOf(one)?.uid === owner;
    const here = podsOnNode(state, nodeOf(pod)).filter((one) => !isOver(one) && isKin(one)).length;
    if (here < together || claimNamesOf(pod).length > 0) return;
    const around = places.waited(seen);
    // Where those were thought to be nobody knows.
    if (around.some((one) => !one.placed && isKin(one.pod))) return;
    const taken = places.taken(state, seen), kin = (node: string): number =>
      (taken.get(node) ?? []).filter(isKin).length;
    const nodes = list<Node>(state, resources.nodes);
    if (nodes.some(({ metadata }) => metadata.name !== nodeOf(pod) && kin(metadata.name) > here)) return;
    const coming = around.map((each) => each.pod);
    const better = nodes.find((node) => kin(node.metadata.name) === 0 && isOpen(seen, node.metadata.name, pod)
      && holds(node, pod, [...taken.get(node.metadata.name) ?? [], ...coming]));
    if (better === undefined) return;
    report('spreads-out', `${name} was bound to ${nodeOf(pod)} at revision ${state.revision}, beside ${here} other `
      + `replicas; expected ${better.metadata.name}, which has room and no replica`);
  }

  return {
    applied(seen, state, changes) {
      /** By owner the last that is placed: by then it is known where the others are. */
      const last = new Map<string, Pod>();
      for (const { key, object, previous } of changes) {
        if (splitKey(key).resource !== resources.pods || previous === null) continue;
        const pod = object as Pod, owner = controllerOf(pod);
        const isPlaced = nodeOf(previous as Pod) === '' && nodeOf(pod) !== '';
        // Where others have gone for it, it goes.
        if (isPlaced && owner !== null && promiseOf(previous as Pod) === '') last.set(owner.uid, pod);
      }
      for (const [owner, pod] of last) check(seen, state, pod, owner);
    },
  };
}

/** Ready, and without taints that are to keep pods off where they can go elsewhere. */
const isWelcoming = (node: Node): boolean => isReady(node)
  && node.spec?.taints?.some(({ effect }) => effect === 'PreferNoSchedule') !== true;
