// Deletes a preview at the end of its lifetime. Its age is counted by the monotonic clock and stored in steps, so a wall
// clock that jumps deletes nothing, and a change of leader only delays the end.

import { deletion } from '../../../../cluster/api/verbs/deletion.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { previewLimits } from '../../../../cluster/limits/previews.ts';
import { withAt } from '../../../../cluster/objects/fields.ts';
import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import { keyOf, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { previewAnnotation, previewOf } from '../../../../cluster/objects/records/previews.ts';
import { isDisposablePreview } from '../../../../cluster/objects/records/projects/protection.ts';
import { previewNamespaces } from '../../../../cluster/state/projects/previews.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { writeOne } from '../steps.ts';
import { createStepTimers } from '../../../../cluster/stopwatches.ts';

export function createPreviewExpiryController({ nowMs }: { nowMs(): number }): ControllerDefinition {
  const timers = createStepTimers(nowMs);

  function reconcile(state: State, key: string, { nowWallMs }: ReconcileContext): Reconciliation {
    const namespace = get(state, key as ObjectKey);
    const preview = previewOf(namespace);
    if (namespace === null || preview === null || isDeleting(namespace) || !isDisposablePreview(namespace)) {
      timers.forget(key);
      return nothing;
    }
    const { ageMs, lifetimeMs } = preview;
    if (ageMs >= lifetimeMs) return writeOne(deletion(resources.namespaces, namespace, { nowWallMs }));
    const { uid, annotations } = namespace.metadata;
    const stepMs = Math.min(previewLimits.ageStepMs, lifetimeMs - ageMs);
    const leftMs = stepMs - timers.elapsedMs(key, `${uid} ${ageMs}`);
    if (leftMs > 0) return { steps: [], requeueAfterMs: leftMs };
    const older = { ...annotations, [previewAnnotation]: JSON.stringify({ ...preview, ageMs: ageMs + stepMs }) };
    return writeOne(updateOp(resources.namespaces, namespace, withAt(namespace, 'metadata.annotations', older)));
  }

  return {
    name: 'preview-expiry',
    component: 'namespace-controller',
    keysOf: (_, { key, object }) =>
      splitKey(key).resource === resources.namespaces && previewOf(object) !== null ? [key] : [],
    allKeys: (state) => previewNamespaces(state).map((namespace) => keyOf(resources.namespaces, namespace)),
    startsIdle: (state) => previewNamespaces(state).length === 0,
    reconcile,
    forget: timers.forget,
  };
}
