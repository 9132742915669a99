// Which nodes keep a workload's images ready for a failover. The leader chooses them, and each reports for itself.

import { objectKey } from '../../../ids.ts';
import type { ObjectKey } from '../../../ids.ts';
import { controllerOf } from '../../objects.ts';
import { recordResource } from '../../record-kinds.ts';
import type { KubeObject, Pod } from '../../types.ts';

export interface SpareImages extends KubeObject {
  readonly namespace: string;
  /** The pods' controller. */
  readonly owner: { readonly kind: string; readonly name: string };
  readonly images: readonly SpareImage[];
  /** The names of the pods' pull secrets. A worker doesn't get the Secrets themselves. */
  readonly pullSecrets: readonly string[];
  readonly holders: readonly SpareHolder[];
  /** No pod runs yet, and an update waits for these images. They may take as much of a disk as a pod's own pull. */
  readonly isAwaited?: boolean;
}

export interface SpareImage {
  readonly image: string;
  readonly policy: 'Always' | 'IfNotPresent' | 'Never';
  /** The `imageID` that the newest pod reports, so that spares follow a tag that moves. May be empty. */
  readonly ref: string;
  /** See `PullAccess`. */
  readonly secretsId?: string;
}

export interface SpareHolder {
  readonly node: string;
  /** It has all the images. */
  readonly isReady: boolean;
  readonly failure?: MissingImage;
}

export interface MissingImage {
  readonly image: string;
  readonly reason: string;
}

export const spareImages = recordResource('spareimages');

/**
 * The key of the record of spare images for a pod's owner. Null for a pod that gets no spares: one that nothing
 * replaces on another node, or a Job's, which can wait.
 */
export function sparesKeyOf(pod: Pod): ObjectKey | null {
  const owner = controllerOf(pod);
  if (owner === null || ['DaemonSet', 'Job', 'Node'].includes(owner.kind)) return null;
  // A pod's author chooses the uid, so it may be anything, and counts only within the namespace.
  return /^[\w-]{1,64}$/.test(owner.uid) ? objectKey(spareImages, '', `${pod.metadata.namespace}.${owner.uid}`) : null;
}
