// The request that an operation of a controller, the scheduler or a kubelet would be in Kubernetes, where they are
// clients of the API. Field ownership and admission both work from this description.

import { sameContent } from '../../canonical.ts';
import { splitKey } from '../../ids.ts';
import type { Op } from '../../objects/commands.ts';
import { withAt } from '../../objects/fields.ts';
import { autoscalers } from '../../objects/kinds/autoscaler.ts';
import { resources } from '../../objects/objects.ts';
import type { KubeObject } from '../../objects/types.ts';
import type { State } from '../../state/state.ts';
import type { Resource } from '../model/resource.ts';
import { registryOf } from '../routing/registry.ts';

/** Who writes. */
export interface Author {
  /** The name in `metadata.managedFields`. */
  readonly manager: string;
  /** The user that admission sees. Without one, the writes skip webhooks and policies. */
  readonly user?: string;
  /** The subresource through which it changes workloads or deletes pods. */
  readonly through?: 'scale' | 'eviction';
}

export const controllerManager = 'kube-controller-manager';

/** The kind in the object's own version or, if that is no longer served, in another. */
export function resourceFor(state: State, op: Op, { apiVersion, kind }: KubeObject): Resource | null {
  const registry = registryOf(state),
    { resource } = splitKey(op.key);
  return (
    registry.byKind(apiVersion, kind) ??
    registry.all().find((each) => `${each.group}/${each.resource}` === resource) ??
    null
  );
}

/** Whether the update marks the object for deletion or shortens its grace period. */
export const marksForDeletion = ({ metadata: old }: KubeObject, { metadata }: KubeObject): boolean =>
  old.deletionTimestamp !== metadata.deletionTimestamp ||
  old.deletionGracePeriodSeconds !== metadata.deletionGracePeriodSeconds;

/** The subresource of an update; empty for the object itself. */
export function subresourceOf(author: Author, op: Op, resource: Resource, old: KubeObject, object: KubeObject): string {
  const { resource: name } = splitKey(op.key);
  if (author.through === 'scale' && name !== autoscalers) return 'scale';
  if (!resource.subresources.includes('status')) return '';
  // Kubernetes writes a Deployment's revision annotation together with its status.
  const ignored =
    name === resources.deployments ? withAt(old, 'metadata.annotations', object.metadata.annotations) : old;
  return sameContent({ ...ignored, status: null }, { ...object, status: null }) ? 'status' : '';
}
