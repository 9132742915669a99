// PersistentVolumeClaimResize: a claim may grow only if its StorageClass allows expansion.

import type { Problem } from '../../protocol/status.ts';
import { compareQuantities } from '../../objects/quantity.ts';
import { classKey, classNameOf, requestedSize, storage } from '../../objects/kinds/storage.ts';
import type { PersistentVolumeClaim, StorageClass } from '../../objects/kinds/storage.ts';
import { get } from '../../state/query.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';

export function checkClaimResize(write: Admission): Problem | null {
  const { route, state } = write.writing;
  if (route.resourceName !== storage.claims || write.old === null || write.object === null) return null;
  const claim = write.object as PersistentVolumeClaim,
    old = write.old as PersistentVolumeClaim;
  if ((compareQuantities(requestedSize(claim), requestedSize(old)) ?? 0) <= 0) return null;
  if (get<StorageClass>(state, classKey(classNameOf(old)))?.allowVolumeExpansion === true) return null;
  return denied(
    write,
    'only dynamically provisioned pvc can be resized and ' +
      'the storageclass that provisions the pvc must support resize',
  );
}
