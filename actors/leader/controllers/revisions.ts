// The template history of a StatefulSet or DaemonSet, in the form that `kubectl rollout history` and `undo` read.

import { deletion } from '../../../cluster/api/verbs/deletion.ts';
import { spelledLike } from '../../../cluster/api/write/quantities.ts';
import { canonicalText, sameContent } from '../../../cluster/canonical.ts';
import { objectKey } from '../../../cluster/ids.ts';
import type { ResourceName } from '../../../cluster/ids.ts';
import type { Change } from '../../../cluster/objects/commands.ts';
import { at } from '../../../cluster/objects/fields.ts';
import { isDeleting } from '../../../cluster/objects/finalizers.ts';
import { controllerOf, createOp, keyOf, newborn, ownerReference, updateOp } from '../../../cluster/objects/objects.ts';
import type { PodTemplateSpec } from '../../../cluster/objects/types.ts';
import { workloads } from '../../../cluster/objects/kinds/workloads.ts';
import type { ControllerRevision, Revisioned } from '../../../cluster/objects/kinds/workloads.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { claim } from './claim.ts';
import { nothing } from './controller.ts';
import type { ReconcileContext, Reconciliation, Step } from './controller.ts';
import { separateSteps, warningOf } from './steps.ts';
import { templateHash, templateSchema } from './deployment/history.ts';

export interface History {
  /** Oldest first. */
  readonly all: readonly ControllerRevision[];
  /** The revision that holds the owner's present template. */
  readonly latest: ControllerRevision;
}

/** Leaves room for the hash within the 253 characters of a name. */
const namePrefixLengthMax = 223;

/** The owner's history, or the writes that must come first. `hashLabel` labels a revision with its hash. */
export function syncHistory(
  state: State,
  resource: ResourceName,
  owner: Revisioned,
  hashLabel: string,
  context: ReconcileContext,
): History | Reconciliation {
  const candidates = list<ControllerRevision>(state, workloads.revisions, owner.metadata.namespace);
  const { own, ops } = claim(owner, owner.spec.selector, candidates, workloads.revisions);
  if (ops.length > 0) return { steps: separateSteps(ops) };

  const all = own.toSorted((a, b) => (a.revision ?? 0) - (b.revision ?? 0));
  const nextNumber = Math.min((all.at(-1)?.revision ?? 0) + 1, Number.MAX_SAFE_INTEGER);
  const latest = all.findLast((one) => holdsTemplate(one, owner));
  if (latest !== undefined) {
    if (latest.revision === nextNumber || latest === all.at(-1)) return { all, latest };
    // A rollback reuses the old revision under a new number.
    return { steps: [{ ops: [updateOp(workloads.revisions, latest, { ...latest, revision: nextNumber })] }] };
  }
  if (isDeleting(owner)) return nothing;

  const created = newRevision(owner, nextNumber, hashLabel, context);
  if (get(state, keyOf(workloads.revisions, created)) === null) {
    const refused = warningOf(owner, 'FailedCreate', 'Error creating ControllerRevision: ');
    return { steps: [{ ops: [createOp(workloads.revisions, created)], refused }] };
  }
  const status = { ...owner.status, collisionCount: (owner.status?.collisionCount ?? 0) + 1 };
  return { steps: [{ ops: [updateOp(resource, owner, { ...owner, status })] }] };
}

const patchOf = (template: PodTemplateSpec): unknown => ({ spec: { template: { $patch: 'replace', ...template } } });

function holdsTemplate({ data }: ControllerRevision, { spec: { template } }: Revisioned): boolean {
  const respelled = spelledLike(template, at(data, 'spec.template'), templateSchema);
  return sameContent(data, patchOf(respelled));
}

function newRevision(
  owner: Revisioned,
  number: number,
  hashLabel: string,
  context: ReconcileContext,
): ControllerRevision {
  const { name, namespace = '', annotations } = owner.metadata;
  const hash = templateHash(owner.spec.template, owner.status?.collisionCount ?? 0);
  const metadata = {
    name: `${name.slice(0, namePrefixLengthMax)}-${hash}`,
    namespace,
    labels: { ...owner.spec.template.metadata?.labels, [hashLabel]: hash },
    ...(annotations === undefined ? {} : { annotations }),
    ownerReferences: [ownerReference(owner)],
  };
  // kubectl finds the current revision by comparing bytes with Go's encoding, which sorts the keys.
  const data: unknown = JSON.parse(canonicalText(patchOf(owner.spec.template)));
  return newborn(
    { apiVersion: 'apps/v1', kind: 'ControllerRevision', metadata, revision: number, data },
    { uid: context.newUid(), nowWallMs: context.nowWallMs },
  );
}

/** Deletes the oldest revisions beyond `revisionHistoryLimit`. Revisions in use don't count. */
export function pruneHistory(
  owner: Revisioned,
  history: History,
  isInUse: (one: ControllerRevision) => boolean,
  context: ReconcileContext,
): readonly Step[] {
  const unused = history.all.filter((one) => one !== history.latest && !isInUse(one));
  const surplus = Math.max(0, unused.length - (owner.spec.revisionHistoryLimit ?? 10));
  return separateSteps(unused.slice(0, surplus).flatMap((one) => deletion(workloads.revisions, one, context) ?? []));
}

/** The owners that a change to a revision concerns. Any owner in the namespace may adopt an orphan. */
export function revisionOwners(state: State, change: Change, resource: ResourceName, kind: string): readonly string[] {
  const { namespace = '' } = change.object.metadata;
  const owner = controllerOf(change.object);
  if (owner === null) return list(state, resource, namespace).map((one) => keyOf(resource, one));
  return owner.kind === kind ? [objectKey(resource, namespace, owner.name)] : [];
}
