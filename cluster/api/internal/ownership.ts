// Makes a controller, the scheduler or a kubelet the owner of the fields that it changes, so that a later
// server-side apply neither removes them nor resets them without a conflict.
//
// Two kinds of writes are not recorded, because they are frequent and the first apply can make up for them:
// those to objects without managedFields, and those to a pod's status while no client manages any of it.

import { splitKey } from '../../ids.ts';
import type { Op } from '../../objects/commands.ts';
import { resources } from '../../objects/objects.ts';
import type { Json } from '../../objects/values/json.ts';
import type { KubeObject } from '../../objects/types.ts';
import { get } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { isProblem } from '../../protocol/status.ts';
import { readManagers } from '../apply/managers.ts';
import { ownedBy } from '../apply/owners.ts';
import { afterUpdate } from '../apply/ownership.ts';
import { ownedPart } from '../apply/shape.ts';
import { at } from '../../objects/fields.ts';
import { withoutScaleTimes } from '../verbs/apply-scale.ts';
import { fitted } from '../write/write.ts';
import { marksForDeletion, resourceFor, subresourceOf } from './write.ts';
import type { Author } from './write.ts';

export function withOwnership(state: State, op: Op, author: Author, nowWallMs: number): Op {
  if (op.op !== 'update' || op.object.metadata.managedFields === undefined) return op;
  const old = get(state, op.key),
    { object } = op;
  // As in Kubernetes, nobody owns the finalizers that a deletion adds.
  if (old === null || marksForDeletion(old, object)) return op;
  const tracksStatus = splitKey(op.key).resource !== resources.pods || hasStatusManager(object);
  if (!tracksStatus && object.metadata === old.metadata && at(object, 'spec') === at(old, 'spec')) return op;
  const resource = resourceFor(state, op, old),
    known = readManagers(object.metadata.managedFields);
  if (resource === null || known === null) return op;

  const writer = { manager: author.manager, apiVersion: old.apiVersion, nowWallMs };
  const before = old as unknown as Json,
    after = object as unknown as Json;
  const subresource = subresourceOf(author, op, resource, old, object);
  let managers = afterUpdate(before, after, known, { ...writer, subresource }, ownedPart(resource, ''));
  if (subresource === 'scale') managers = withoutScaleTimes(managers, known);
  if (tracksStatus && resource.subresources.includes('status')) {
    managers = afterUpdate(
      before,
      after,
      managers,
      { ...writer, subresource: 'status' },
      ownedPart(resource, 'status'),
    );
  }
  const owned = fitted(ownedBy(object, managers));
  return isProblem(owned) ? op : { ...op, object: owned };
}

const hasStatusManager = ({ metadata }: KubeObject): boolean =>
  metadata.managedFields?.some((entry) => at(entry, 'subresource') === 'status') === true;
