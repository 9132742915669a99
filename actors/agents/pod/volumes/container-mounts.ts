// Decides what a container mounts, given its pod's prepared volumes.

import type { Pod } from '../../../../cluster/objects/types.ts';
import { descendingPathErrors, mountTarget } from '../../../../cluster/objects/volumes.ts';
import type { VolumeMount } from '../../../../cluster/objects/volumes.ts';
import type { ContainerMount, ContainerSpec } from '../../../../cluster/ports.ts';
import type { ContainerDevice } from '../../../../cluster/ports/containers.ts';
import type { MountPointCall, SubPathCall, VolumeCall } from '../../../../cluster/ports/volumes.ts';
import { expand } from '../env.ts';
import type { VolumeStatus } from './pod-volumes.ts';
import type { Unavailable } from '../../../../cluster/api/resources/volume-types/volume-type.ts';
import { etcPaths } from './wanted.ts';
import { containersOf } from '../../../../cluster/objects/kinds/pod-containers.ts';
import { isPersistent } from '../../../../cluster/objects/kinds/pod-data.ts';

export interface MountPlan {
  readonly mounts: readonly ContainerMount[];
  /** Mounts whose source comes from the reply to `call`. */
  readonly subPaths: readonly SubPathMount[];
  /** Raw block volumes. */
  readonly devices: readonly ContainerDevice[];
  /** The targets at which volumes of files are mounted. */
  readonly fileTargets: readonly string[];
}

/** The mount points that a container needs inside its volumes of files. `isFiles` knows those by their target. */
export function planMountPoints(
  pod: string,
  { terminationMessagePath }: ContainerSpec,
  mounts: readonly ContainerMount[],
  isFiles: (target: string) => boolean,
): MountPointCall[] {
  const inner = [
    ...mounts,
    ...(terminationMessagePath ? [{ target: mountTarget(terminationMessagePath), source: undefined }] : []),
  ];
  return inner.flatMap(({ target, source }) => {
    const [parent] = mounts
      .filter((each) => target.startsWith(`${each.target}/`))
      .sort((a, b) => b.target.length - a.target.length);
    if (parent === undefined || !isFiles(parent.target)) return [];
    const path = target.slice(parent.target.length + 1);
    return { call: 'mount-point', pod, volumePath: parent.source, path, ...(source !== undefined && { source }) };
  });
}

interface SubPathMount {
  readonly volume: string;
  readonly call: SubPathCall;
  readonly mount: ContainerMount;
}

export const asksToRecurse = ({ recursiveReadOnly = 'Disabled' }: VolumeMount): boolean =>
  recursiveReadOnly !== 'Disabled';

/** `recurses`: the engine can make mounts recursively read-only. */
export function planMounts(
  pod: Pod,
  spec: ContainerSpec,
  status: VolumeStatus,
  recurses: boolean = false,
  imageVolumes: readonly string[] = [],
): MountPlan | Unavailable {
  const { volumeMounts: declared = [], volumeDevices = [] } =
    containersOf(pod).find(({ name }) => name === spec.name) ?? {};
  const standIns = imageVolumeMounts(pod, declared, imageVolumes);
  const missing = (name: string): Unavailable => ({
    error: status.errors.get(name) ?? `cannot find volume "${name}" to mount into container "${spec.name}"`,
  });
  const mounts: ContainerMount[] = [];
  const subPaths: SubPathMount[] = [];
  const fileTargets: string[] = [];
  for (const [index, volumeMount] of [...declared, ...etcMounts(declared, spec, status), ...standIns].entries()) {
    const { name, mountPath, readOnly = false, mountPropagation = 'None' } = volumeMount;
    const volume = status.prepared.get(name);
    if (volume === undefined) return missing(name);
    if (volumeMount.recursiveReadOnly === 'Enabled' && !recurses)
      return { error: `this node can't mount "${name}" recursively read-only` };
    const mount: ContainerMount = {
      source: volume.path,
      target: mountTarget(mountPath),
      readOnly: readOnly || volume.readOnly,
      ...(mountPropagation === 'None' ? {} : { propagation: mountPropagation }),
      ...(recurses && asksToRecurse(volumeMount) ? { recursiveReadOnly: true } : {}),
      ...(volume.optional ? { optional: true } : {}),
      ...(isMadeByShoal(volume.call) ? { relabel: true } : {}),
    };
    if (volume.call.call === 'set-up' && volume.call.source.kind === 'files') fileTargets.push(mount.target);
    const subPath = subPathOf(volumeMount, spec);
    if (typeof subPath !== 'string') return subPath;
    if (subPath === '') {
      mounts.push(mount);
    } else {
      const id = { pod: pod.metadata.uid, name: `${spec.name}.${index}` };
      const call = {
        call: 'sub-path',
        ...id,
        volumePath: volume.path,
        subPath,
        ...(standIns.includes(volumeMount) && {
          forImageVolume: { image: spec.image, path: mount.target, owner: spec.security?.user },
        }),
      } as const;
      subPaths.push({ volume: name, mount, call });
    }
  }
  const devices: ContainerDevice[] = [];
  for (const { name, devicePath } of volumeDevices) {
    const volume = status.prepared.get(name);
    if (volume === undefined) return missing(name);
    devices.push({ source: volume.path, target: mountTarget(devicePath), permissions: volume.readOnly ? 'r' : 'rwm' });
  }
  return { mounts, subPaths, devices, fileTargets };
}

/** Whether the container writes to a volume that outlives its pod. */
export const mountsLastingVolume = (pod: Pod, container: string): boolean =>
  containersOf(pod).some(
    ({ name, volumeMounts = [] }) => name === container && volumeMounts.some((mount) => isLasting(pod, mount)),
  );

/**
 * An engine mounts an unnamed volume at an image's `VOLUME`, even inside a claim's mount, and deletes it with the
 * container. Returns the mounts that put those paths on the claim.
 */
function imageVolumeMounts(pod: Pod, declared: readonly VolumeMount[], imageVolumes: readonly string[]): VolumeMount[] {
  const deepestFirst = declared.toSorted((a, b) => mountTarget(b.mountPath).length - mountTarget(a.mountPath).length);
  return [...new Set(imageVolumes.map(mountTarget))].flatMap((path): VolumeMount[] => {
    const outer = deepestFirst.find(({ mountPath }) => `${path}/`.startsWith(`${mountTarget(mountPath)}/`));
    const below = path.slice(mountTarget(outer?.mountPath ?? path).length + 1);
    if (outer === undefined || below === '' || !isLasting(pod, outer)) return [];
    const key = outer.subPathExpr ? 'subPathExpr' : 'subPath';
    return [{ ...outer, mountPath: path, [key]: [outer[key], below].filter(Boolean).join('/') }];
  });
}

function isLasting({ spec }: Pod, { name, readOnly }: VolumeMount): boolean {
  const volume = spec.volumes?.find((each) => each.name === name);
  if (volume === undefined || readOnly === true || volume.persistentVolumeClaim?.readOnly === true) return false;
  return isPersistent(volume) || volume.hostPath !== undefined;
}

/** Relabelling a host path or an NFS share would lock out the programs that own it. */
function isMadeByShoal(call: VolumeCall): boolean {
  return (
    call.call === 'write-file' ||
    (call.call === 'set-up' && ['empty', 'files', 'image', 'local', 'replicated'].includes(call.source.kind))
  );
}

/** A container that mounts its own /etc/hosts or /etc/resolv.conf keeps it. */
function etcMounts(declared: readonly VolumeMount[], spec: ContainerSpec, status: VolumeStatus): VolumeMount[] {
  return etcPaths
    .filter((path) => status.prepared.has(path) || status.errors.has(path))
    .filter((path) => !declared.some(({ mountPath }) => mountTarget(mountPath) === path))
    .map((path) => ({ name: path, mountPath: path, readOnly: spec.security?.readOnlyRoot === true }));
}

function subPathOf({ subPath = '', subPathExpr }: VolumeMount, { env }: ContainerSpec): string | Unavailable {
  if (!subPathExpr) return subPath;
  const missing = new Set<string>();
  const path = expand(subPathExpr, (variable) => {
    const value = env.find(({ name }) => name === variable)?.value;
    if (!value) missing.add(variable);
    return value;
  });
  if (missing.size > 0) return { error: `missing value for ${[...missing].sort().join(', ')}` };
  const [problem] = descendingPathErrors(path);
  // Quote the expression, because its variables may hold secrets.
  return problem === undefined ? path : { error: `the value of subPathExpr "${subPathExpr}" ${problem}` };
}
