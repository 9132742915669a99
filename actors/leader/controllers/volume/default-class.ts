// Keeps the StorageClasses `local` and `replicated` in every cluster, so that claims work without set-up.
// An existing class of either name is never changed, and an existing default class stays the default.

import { defaultStorageClass } from '../../../../cluster/api/admission/defaultclass.ts';
import { createOp, newborn } from '../../../../cluster/objects/objects.ts';
import { replicatedClassName, replicatedProvisioner } from '../../../../cluster/objects/kinds/replicated-class.ts';
import { classKey, localProvisioner, storage } from '../../../../cluster/objects/kinds/storage.ts';
import { get } from '../../../../cluster/state/query.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition } from '../controller.ts';
import { writeOne } from '../steps.ts';

const localClassKey = classKey('local');
const classKeys: readonly string[] = [localClassKey, classKey(replicatedClassName)];

export const defaultClassController: ControllerDefinition = {
  name: 'storage-class',
  component: 'storage-defaults',
  keysOf: (_, { key }) => (classKeys.includes(key) ? [key] : []),
  allKeys: () => classKeys,
  reconcile(state, key, { newUid, nowWallMs }) {
    const isLocal = key === localClassKey,
      name = isLocal ? 'local' : replicatedClassName;
    if (get(state, classKey(name)) !== null) return nothing;
    const annotations = { 'storageclass.kubernetes.io/is-default-class': String(defaultStorageClass(state) === null) };
    return writeOne(
      createOp(
        storage.classes,
        newborn(
          {
            apiVersion: 'storage.k8s.io/v1',
            kind: 'StorageClass',
            metadata: { name, ...(isLocal && { annotations }) },
            provisioner: isLocal ? localProvisioner : replicatedProvisioner,
            reclaimPolicy: 'Delete',
            volumeBindingMode: 'WaitForFirstConsumer',
            allowVolumeExpansion: true,
          },
          { uid: newUid(), nowWallMs },
        ),
      ),
    );
  },
};
