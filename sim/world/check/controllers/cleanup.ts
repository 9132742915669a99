// Oracles of what must happen before something goes, and of what must not begin again: nothing is left in a
// namespace that goes, nor made in it meanwhile; no dependent is left of an owner that was to go after them;
// and no container is made for a pod whose end is written down.

import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import type { RuntimeCall } from '../../../../cluster/ports.ts';
import { dependents, get, objectsInNamespace } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { Report } from '../oracle.ts';

export interface CleanupOracle {
  /**
   * `state`: as it is after all changes of the command. `byClient`: who asked for the foreground may want the
   * background now.
   */
  applied(state: State, changes: readonly Change[], byClient?: boolean): void;
  /** A kubelet calls its runtime; `state`: as this very kubelet knows it. */
  called(machine: string, call: RuntimeCall, state: State): void;
}

const foreground = 'foregroundDeletion';

/** All that is in it goes with it, whatever else was said of that. */
export const isNamespaceLeaving = (state: State, name: string): boolean =>
  get(state, objectKey(resources.namespaces, '', name))?.metadata.deletionTimestamp !== undefined;

export function createCleanupOracle(report: Report): CleanupOracle {
  function checkGone(state: State, { key, object, previous, revision }: Change, byClient: boolean): void {
    const { resource, name } = splitKey(key), { uid } = object.metadata;
    if (resource === resources.namespaces) {
      const [left] = objectsInNamespace(state, name);
      if (left === undefined) return;
      report('clean-up-first',
        `namespace ${name} was removed at revision ${revision}, while it still contained ${left.key}`);
    }
    if (byClient || previous?.metadata.finalizers?.includes(foreground) !== true) return;
    const blocking = dependents(state, uid).find((each) => each.object.metadata.ownerReferences
      ?.some((owner) => owner.uid === uid && owner.blockOwnerDeletion === true));
    if (blocking === undefined) return;
    report('clean-up-first', `${key} was deleted in the foreground, but was removed at revision ${revision}, before `
      + `its dependent ${blocking.key}`);
  }

  function checkMade(state: State, { key, revision }: Change): void {
    const { namespace } = splitKey(key);
    if (namespace === '') return;
    if (!isNamespaceLeaving(state, namespace)) return;
    report('nobody-moves-in', `${key} was created at revision ${revision}, although its namespace is being deleted`);
  }

  return {
    applied(state, changes, byClient = false) {
      for (const change of changes) {
        if (change.type === 'DELETED') checkGone(state, change, byClient);
        else if (change.type === 'ADDED') checkMade(state, change);
      }
    },
    called(machine, call, state) {
      if (call.call !== 'create-container') return;
      const { pod, name } = call.container;
      const stored = get<Pod>(state, objectKey(resources.pods, pod.namespace, pod.name));
      const phase = stored?.status?.phase;
      if (stored?.metadata.uid !== pod.uid || (phase !== 'Succeeded' && phase !== 'Failed')) return;
      report('ended-stays-ended',
        `${machine} created container ${name} of ${pod.namespace}/${pod.name}, although the pod has already ${phase}`);
    },
  };
}
