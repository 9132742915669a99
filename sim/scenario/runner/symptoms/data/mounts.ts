// Resolves a path in a container to a persistent store, and to a folder in that store.

import { posix } from 'node:path';
import { expand } from '../../../../../actors/agents/pod/env.ts';
import { canonicalText } from '../../../../../cluster/canonical.ts';
import { at, listAt, numberAt, textAt } from '../../../../../cluster/objects/fields.ts';
import { isOnEveryNode, isPersistent } from '../../../../../cluster/objects/kinds/pod-data.ts';
import type { Container } from '../../../../../cluster/objects/types.ts';
import type { ObjectInput } from '../../../../../sdk/client.ts';
import { namespaceOf, templateOf } from '../../../file/surroundings/objects.ts';

/** Storage that outlives a pod. */
export interface Store {
  readonly type: 'claim' | 'claim-template' | 'host' | 'inline';
  /** For a claim, its object id. A StatefulSet's first claim represents all claims from the same template. */
  readonly id: string;
  readonly title: string;
}

export interface Location {
  /** Absent if the files are deleted with the pod. */
  readonly store: Store | undefined;
  readonly folder: string;
}

export interface Mount extends Location {
  readonly volume: string;
  readonly path: string;
  readonly isReadOnly: boolean;
}

export function mountsOf(workload: ObjectInput, { volumeMounts = [], env = [] }: Container): Mount[] {
  const valueOf = (variable: string): string | undefined => env.findLast(({ name }) => name === variable)?.value;
  return volumeMounts.map(({ name, mountPath, subPath, subPathExpr, readOnly }) => {
    const { store, folder } = locationOf(workload, name);
    const isReadOnly = readOnly === true || at(volumeOf(workload, name), 'persistentVolumeClaim.readOnly') === true;
    return {
      store,
      folder: joined(folder, subPath || expand(subPathExpr ?? '', valueOf)),
      volume: name,
      path: joined(mountPath),
      isReadOnly,
    };
  });
}

export function volumeNamesOf(workload: ObjectInput): string[] {
  const templated = listAt(workload, 'spec.volumeClaimTemplates').map((claim) => textAt(claim, 'metadata.name'));
  return [...templated, ...(templateOf(workload)?.spec.volumes ?? []).map(({ name }) => name)];
}

/** Finds the innermost mount that contains `path`, and returns it with `path` and `folder` narrowed to that path. */
export function resolve(mounts: readonly Mount[], path: string): Mount | undefined {
  const [mount] = mounts.filter((each) => isWithin(path, each.path)).sort((a, b) => b.path.length - a.path.length);
  return mount && { ...mount, path, folder: joined(mount.folder, path.slice(mount.path.length)) };
}

/** An absolute path without a slash at its end. */
export const joined = (path: string, rest = ''): string => posix.resolve('/', path, `./${rest}`);

export const isWithin = (path: string, folder: string): boolean =>
  path === folder || folder === '/' || path.startsWith(`${folder}/`);

const volumeOf = (workload: ObjectInput, name: string): object | undefined =>
  templateOf(workload)?.spec.volumes?.find((each) => each.name === name);

export function locationOf(workload: ObjectInput, name: string): Location {
  const claim = (type: Store['type'], claimName: string): Location => {
    const id = `${namespaceOf(workload)}/PersistentVolumeClaim/${claimName}`;
    return { store: { type, id, title: `the claim ${claimName}` }, folder: '/' };
  };
  if (listAt(workload, 'spec.volumeClaimTemplates').some((each) => textAt(each, 'metadata.name') === name))
    return claim(
      'claim-template',
      `${name}-${workload.metadata.name}-${numberAt(workload, 'spec.ordinals.start') ?? 0}`,
    );
  const volume = volumeOf(workload, name) ?? {};
  const claimName = textAt(volume, 'persistentVolumeClaim.claimName');
  if (claimName !== '') return claim('claim', claimName);
  const hostPath = textAt(volume, 'hostPath.path');
  if (hostPath !== '' && !isOnEveryNode(hostPath) && !hostPath.startsWith('/dev'))
    return { store: { type: 'host', id: 'host', title: "the node's disk" }, folder: joined(hostPath) };
  const server = textAt(volume, 'nfs.server');
  if (server !== '')
    return {
      store: { type: 'inline', id: server, title: `the NFS server ${server}` },
      folder: joined(textAt(volume, 'nfs.path')),
    };
  // Treat an inline CSI volume as ephemeral, because it is deleted with its pod.
  if (!isPersistent(volume) || 'csi' in volume) return { store: undefined, folder: '/' };
  const id = canonicalText({ ...volume, name: '' });
  return { store: { type: 'inline', id, title: `the volume ${name}` }, folder: '/' };
}
