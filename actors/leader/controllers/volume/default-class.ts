// Keeps the StorageClass `local` in every cluster, so that claims work without set-up.
// An existing class of that name is never changed, and an existing default class stays the default.

import { defaultStorageClass } from '../../../../cluster/api/admission/defaultclass.ts';
import { createOp, newborn } from '../../../../cluster/objects/objects.ts';
import { classKey, localProvisioner, storage } from '../../../../cluster/objects/storage.ts';
import { get } from '../../../../cluster/state/query.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition } from '../controller.ts';
import { writeOne } from '../steps.ts';

const name = 'local';
const localClassKey = classKey(name);

export const defaultClassController: ControllerDefinition = {
  name: 'storage-class',
  component: 'storage-defaults',
  keysOf: (_, { key }) => key === localClassKey ? [key] : [],
  allKeys: () => [localClassKey],
  reconcile(state, _, { newUid, nowWallMs }) {
    if (get(state, localClassKey) !== null) return nothing;
    const annotations = { 'storageclass.kubernetes.io/is-default-class': String(defaultStorageClass(state) === null) };
    return writeOne(createOp(storage.classes, newborn({
      apiVersion: 'storage.k8s.io/v1',
      kind: 'StorageClass',
      metadata: { name, annotations },
      provisioner: localProvisioner,
      reclaimPolicy: 'Delete',
      volumeBindingMode: 'WaitForFirstConsumer',
      allowVolumeExpansion: true,
    }, { uid: newUid(), nowWallMs })));
  },
};
