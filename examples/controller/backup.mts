// The custom resource of the example controllers, and the Job that carries it out.

import type { KubeObject, ObjectInput } from 'shoal';

export interface Backup extends KubeObject {
  spec: { database: string };
  status?: { job?: string };
}

export const backupKind = { apiVersion: 'example.com/v1', kind: 'Backup' };

export function jobFor(backup: Backup, naming: ObjectInput['metadata']): ObjectInput & { spec: object } {
  const { name, namespace, uid } = backup.metadata;
  const container = { name: 'dump', image: 'busybox', command: ['echo', 'backing up', backup.spec.database] };
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { ...naming, namespace, ownerReferences: [{ ...backupKind, name, uid, controller: true }] },
    spec: { template: { spec: { restartPolicy: 'OnFailure', containers: [container] } } },
  };
}
