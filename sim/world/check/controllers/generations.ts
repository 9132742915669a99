// The oracle of deletions in the foreground over several generations: who is to go after what it owns goes
// after what that owns, too. So whoever deletes a Deployment or a CronJob in this way, and sees that it is
// gone, knows that nothing runs for it any more.
// Source: Kubernetes, "Garbage Collection", "Foreground cascading deletion".

import type { KubeObject, Pod } from '../../../../cluster/objects/types.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { dependents, get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import { isNamespaceLeaving } from './cleanup.ts';
import type { History } from '../facts/history.ts';
import type { Report } from '../oracle.ts';
import { isOver } from '../facts/phases.ts';

export interface GenerationsOracle {
  /** `state`: after all changes; `fenced`: the leader's actors did it, and no client who may want it so. */
  applied(state: State, changes: readonly Change[], fenced: boolean): void;
}

/** Since when an owner waits, and who is left of those between it and whom something is gone, by uid. */
interface Waiting { readonly since: number; readonly left: Map<string, ObjectKey> }

export function createGenerationsOracle(
  report: Report, history: Pick<History, 'objectAt'>,
): GenerationsOracle {
  const waiting = new Map<string, Waiting>();

  function checkLeft(state: State, { key, revision }: Change, { left }: Waiting): void {
    for (const [uid, place] of left) {
      const object = get(state, place);
      if (object?.metadata.uid !== uid || isOver(object as Pod)) continue;
      report('clean-up-first', `${key} was deleted in the foreground, but was removed at revision ${revision}, before `
        + `its indirect dependent ${place}`);
    }
  }

  /** One is gone whose owners wait: what it leaves behind is theirs to wait for. */
  function passOn(state: State, { key, object, previous }: Change, own: Waiting | undefined): void {
    const { ownerReferences = [], uid } = (previous ?? object).metadata, { namespace } = splitKey(key);
    const above = ownerReferences.flatMap((owner) => waiting.get(owner.uid) ?? []);
    if (above.length === 0 || isNamespaceLeaving(state, namespace)) return;
    for (const { since, left } of above) {
      for (const [below, place] of own?.left ?? []) left.set(below, place);
      // As in Kubernetes, a deletion that began earlier, such as an eviction, stays in the background.
      const earlier = history.objectAt(key, since)?.metadata;
      if (own === undefined && earlier?.uid === uid && earlier.deletionTimestamp !== undefined) continue;
      for (const { key: place, object: below } of dependents(state, uid)) {
        const wasThere = history.objectAt(place, since)?.metadata.uid === below.metadata.uid;
        if (wasThere && blocks(below, uid)) left.set(below.metadata.uid, place);
      }
    }
  }

  return {
    applied(state, changes, fenced) {
      for (const change of changes) {
        const { type, object, revision } = change, { uid } = object.metadata, own = waiting.get(uid);
        if (type !== 'DELETED') {
          if (own === undefined && isWaiting(object)) waiting.set(uid, { since: revision, left: new Map() });
          continue;
        }
        waiting.delete(uid);
        if (!fenced) continue;
        if (own !== undefined) checkLeft(state, change, own);
        if (waiting.size > 0) passOn(state, change, own);
      }
    },
  };
}

const isWaiting = ({ metadata: { deletionTimestamp, finalizers } }: KubeObject): boolean =>
  deletionTimestamp !== undefined && finalizers?.includes('foregroundDeletion') === true;

const blocks = ({ metadata: { ownerReferences } }: KubeObject, owner: string): boolean =>
  ownerReferences?.some((one) => one.uid === owner && one.blockOwnerDeletion === true) === true;
