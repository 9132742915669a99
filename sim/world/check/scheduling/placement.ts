// The oracle of where pods are placed: a node that was closed to a pod ever since the scheduler looked is no
// place for it: cordoned, tainted, without the labels that the pod asks for. How much room there is on it is
// for `scheduling.ts`. Judged from the committed history.

import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { closedTo } from './feasible.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';
import { versionsSince } from '../facts/seen.ts';

export interface PlacementOracle {
  /** `seen`: up to which revision whoever made the command had seen everything. */
  applied(seen: number, changes: readonly Change[]): void;
}

export function createPlacementOracle(
  report: Report, history: Pick<History, 'objectAt' | 'after'>,
): PlacementOracle {
  return {
    applied(seen, changes) {
      for (const { key, object, previous, revision } of changes) {
        if (splitKey(key).resource !== resources.pods || previous === null) continue;
        const pod = object as Pod, { nodeName = '' } = pod.spec;
        if (nodeName === '' || ((previous as Pod).spec.nodeName ?? '') !== '') continue;
        const reasons = versionsSince(history, objectKey(resources.nodes, '', nodeName), seen)
          .map((node) => (node === null ? 'does not exist' : closedTo(node as Node, pod)));
        if (reasons.includes(null)) continue;
        report('placed-where-open',
          `${key} was bound at revision ${revision} to ${nodeName}, which ${reasons[0]}, and was ineligible at every `
          + `revision since ${seen}`);
      }
    },
  };
}
