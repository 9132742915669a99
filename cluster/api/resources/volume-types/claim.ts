// persistentVolumeClaim: the PersistentVolume that a claim is bound to.

import { objectKey } from '../../../ids.ts';
import { csiVolumeOf } from '../../../objects/kinds/csi.ts';
import { isUnused } from '../../../objects/kinds/local-data.ts';
import { matchesNodeSelector } from '../../../objects/kinds/node-affinity.ts';
import { controllerOf, resources } from '../../../objects/objects.ts';
import { isReplicatedVolume } from '../../../objects/kinds/replicated-class.ts';
import { claimKey, isClaimBound, localVolumeOf, volumeKey } from '../../../objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../objects/kinds/storage.ts';
import type { Node } from '../../../objects/types.ts';
import { get } from '../../../state/query.ts';
import { planCsiVolume } from './csi.ts';
import { modeMismatch } from './mounts.ts';
import { planNfs } from './nfs.ts';
import type { Unavailable, VolumeContext, VolumePlan, VolumeType } from './volume-type.ts';
import type { VolumeSources } from '../../../objects/volumes.ts';
import { required } from '../shared/validate.ts';
import { isClosedForMove } from '../../../state/backups/volume-tasks.ts';

export const persistentVolumeClaim: VolumeType<VolumeSources['persistentVolumeClaim']> = {
  validate(errors, { claimName }, path) {
    if (!claimName) required(errors, `${path}.claimName`);
  },
  plan({ claimName, readOnly }, context) {
    const volume = boundVolume(claimName, context);
    const plan =
      'error' in volume ? volume : withAlias(planPersistentVolume(volume, readOnly === true, context), volume);
    if ('error' in plan) {
      return { error: `error processing PVC ${context.pod.metadata.namespace}/${claimName}: ${plan.error}` };
    }
    return readOnly || plan.readOnly ? { ...plan, readOnly: true, appliesFsGroup: false } : plan;
  },
};

function boundVolume(claimName: string, context: VolumeContext): PersistentVolume | Unavailable {
  const { state, pod } = context;
  const claim = get<PersistentVolumeClaim>(state, claimKey(pod.metadata.namespace, claimName));
  if (claim === null) return { error: `persistentvolumeclaim "${claimName}" not found` };
  if (context.volume.ephemeral !== undefined && controllerOf(claim)?.uid !== pod.metadata.uid) {
    return { error: 'PVC was not created for this pod (pod is not owner)' };
  }
  if (!isClaimBound(claim)) return { error: 'PVC is not bound' };
  if (isClosedForMove(state, claim))
    return { error: 'its data is being moved to another volume, or restored; see `shoal volume`' };
  const name = claim.spec.volumeName ?? '';
  const volume = get<PersistentVolume>(state, volumeKey(name));
  if (volume === null) return { error: `persistentvolume "${name}" not found` };
  if (volume.spec.claimRef?.uid !== claim.metadata.uid) return { error: `volume "${name}" is bound to another claim` };
  return volume;
}

function planPersistentVolume(
  volume: PersistentVolume,
  readOnly: boolean,
  context: VolumeContext,
): VolumePlan | Unavailable {
  const {
    spec,
    metadata: { name },
  } = volume;
  const isBlock = spec.volumeMode === 'Block',
    mismatch = modeMismatch(context.pod, context.volume.name, isBlock);
  if (mismatch !== null) return { error: mismatch };
  if (!isReachable(volume, context)) return { error: `the node affinity of volume "${name}" does not match this node` };
  const csi = csiVolumeOf(volume);
  if (csi !== null) return planCsiVolume(volume, csi, readOnly, context);
  if (isBlock) {
    if (spec.local === undefined)
      return { error: `volume "${name}" has volumeMode Block, which only csi and local volumes support` };
    return {
      source: { kind: 'host', path: spec.local.path, type: 'BlockDevice' },
      readOnly: false,
      appliesFsGroup: false,
    };
  }
  const { mountOptions = [] } = spec;
  if (spec.nfs !== undefined) return planNfs({ ...spec.nfs, mountOptions });
  if (spec.local !== undefined) return planLocal(volume, spec.local, readOnly);
  if (mountOptions.length > 0)
    return { error: `volume "${name}" has mountOptions, which only csi and nfs volumes and local devices support` };
  if (spec.hostPath !== undefined) return planOnHost(spec.hostPath);
  if (isReplicatedVolume(volume))
    return {
      source: { kind: 'replicated', volume: name },
      readOnly: spec.csi?.readOnly ?? false,
      appliesFsGroup: true,
    };
  const local = localVolumeOf(volume);
  if (local === null)
    return { error: `Shoal can't mount volume "${name}"; use a local, hostPath or nfs volume, or a CSI driver` };
  const mustExist = !isUnused(volume, context.pod);
  return {
    source: { kind: 'local', handle: local.handle, mustExist },
    readOnly: spec.csi?.readOnly ?? false,
    appliesFsGroup: true,
  };
}

/** A kubelet keeps a claim under its PersistentVolume's name, except a hostPath. A CSI driver publishes it there itself. */
function withAlias(
  plan: VolumePlan | Unavailable,
  { spec, metadata: { name } }: PersistentVolume,
): VolumePlan | Unavailable {
  if ('error' in plan || plan.source.kind === 'csi' || spec.hostPath !== undefined || spec.volumeMode === 'Block')
    return plan;
  return { ...plan, alias: spec.csi === undefined ? name : `${name}/mount` };
}

const planOnHost = ({ path, type = '' }: VolumeSources['hostPath']): VolumePlan => ({
  source: { kind: 'host', path, type, persistent: true },
  readOnly: false,
  appliesFsGroup: false,
});

/** Only the node can tell whether the path is a directory or a block device. */
function planLocal(
  { metadata, spec: { mountOptions = [] } }: PersistentVolume,
  { path, fsType = '' }: NonNullable<PersistentVolume['spec']['local']>,
  readOnly: boolean,
): VolumePlan {
  const filesystem = { volumeUid: metadata.uid, type: fsType, options: mountOptions, mayFormat: !readOnly };
  return {
    source: { kind: 'host', path, type: 'Directory', persistent: true, filesystem },
    readOnly: false,
    appliesFsGroup: true,
  };
}

/** A pod with a nodeName bypasses the scheduler. It must not get an empty directory in place of another node's data. */
function isReachable(volume: PersistentVolume, { state, node: { name } }: VolumeContext): boolean {
  const local = localVolumeOf(volume);
  if (local !== null) return local.node === name;
  const required = volume.spec.nodeAffinity?.required;
  if (required === undefined) return true;
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  return node !== null && matchesNodeSelector(required, node);
}
