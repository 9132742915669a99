// What a PersistentVolume of the built-in provisioner records about its directory. The record is in the cluster's
// state, so it outlives the node's disk, a rejoin and a restore.

import type { PersistentVolume } from './storage.ts';
import type { Pod } from '../types.ts';
import { shoalKey } from '../keys.ts';

/** `pending` from provisioning until the node has created the directory, then `created`. No pod starts in between. */
export const dataAnnotation = 'shoal.dev/data';
/** The bytes that the directory takes. Present only while they exceed the volume's capacity. */
export const usedBytesAnnotation = 'shoal.dev/used-bytes';
/** On a claim: `true` if its owner wants the data on one node, so that this raises no alarm. */
export const singleCopyAnnotation = shoalKey('single-copy');
export const provisionedByAnnotation = 'pv.kubernetes.io/provisioned-by';

/** Whether a missing directory may be created for this pod. Otherwise data has been lost, or its disk is absent. */
export function isUnused({ metadata }: PersistentVolume, pod: Pod): boolean {
  const { [dataAnnotation]: data, [provisionedByAnnotation]: provisioner } = metadata.annotations ?? {};
  if (data === 'created' || hasRun(pod)) return false;
  return data === 'pending' || provisioner === undefined;
}

const hasRun = ({ status }: Pod): boolean =>
  [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])].some(
    ({ containerID, restartCount }) => Boolean(containerID) || restartCount > 0,
  );
