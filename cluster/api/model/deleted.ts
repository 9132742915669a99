// The kinds whose delete returns the object instead of a Status. Generated clients decode the answer as that kind.

import type { Resource } from './resource.ts';

const kindsByGroup: ReadonlyMap<string, readonly string[]> = new Map([
  [
    '',
    ['PersistentVolume', 'PersistentVolumeClaim', 'Pod', 'PodTemplate', 'ResourceQuota', 'Service', 'ServiceAccount'],
  ],
  ['resource.k8s.io', ['DeviceClass', 'ResourceClaim', 'ResourceClaimTemplate', 'ResourceSlice']],
  ['storage.k8s.io', ['CSIDriver', 'CSINode', 'StorageClass', 'VolumeAttachment', 'VolumeAttributesClass']],
]);

export const isReturnedOnDelete = ({ group, kind }: Pick<Resource, 'group' | 'kind'>): boolean =>
  kindsByGroup.get(group)?.includes(kind) === true;
