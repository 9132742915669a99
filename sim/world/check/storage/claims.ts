// Checks of claims and volumes against the committed history.

import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { Change } from '../../../../cluster/objects/commands.ts';
import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import {
  claimKey,
  claimNamesOf,
  classKey,
  classNameOf,
  localProvisioner,
  selectedNodeAnnotation,
  storage,
  volumeKey,
} from '../../../../cluster/objects/kinds/storage.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../../../cluster/objects/kinds/storage.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { selectsNode } from '../facts/objects.ts';
import type { Report } from '../oracle.ts';

/** `state` is the state after the changes. */
export function checkClaims(report: Report, state: State, changes: readonly Change[]): void {
  const isStorage = ({ key }: Change): boolean => [storage.claims, storage.volumes].includes(splitKey(key).resource);
  if (!changes.some(isStorage)) return;
  const volumes = list<PersistentVolume>(state, storage.volumes);
  for (const { metadata, spec, status } of list<PersistentVolumeClaim>(state, storage.claims)) {
    const held = volumes.filter((volume) => volume.spec.claimRef?.uid === metadata.uid);
    const names = held.map((volume) => volume.metadata.name).join();
    if (status?.phase !== 'Pending' && names !== spec.volumeName) {
      report(
        'bound-once',
        `claim ${metadata.name} is bound to volume ${spec.volumeName} at revision ` +
          `${state.revision}, but the volumes bound to the claim are: ${names || 'none'}`,
      );
    }
    if (held.some((volume) => volume.status?.phase === 'Released')) {
      report(
        'bound-once',
        `volume ${names} was released at revision ${state.revision}, although its claim ${metadata.name} still exists`,
      );
    }
  }
}

/** Whether the pod's claims let it run on the node. Covers the kinds of volume that simulated users ask for. */
export function claimsAllow(state: State, pod: Pod, node: string): boolean {
  return claimNamesOf(pod).every((name) => {
    const claim = get<PersistentVolumeClaim>(state, claimKey(pod.metadata.namespace, name));
    if (claim === null || isDeleting(claim)) return false;
    const volume = get<PersistentVolume>(state, volumeKey(claim.spec.volumeName ?? ''));
    const there = get<Node>(state, objectKey(resources.nodes, '', node)),
      kind = get<StorageClass>(state, classKey(classNameOf(claim)));
    const isShared = list<Pod>(state, resources.pods, pod.metadata.namespace).some(
      (other) => other !== pod && claimNamesOf(other).includes(name),
    );
    if (there === null || (isShared && claim.spec.accessModes?.includes('ReadWriteOncePod'))) return false;
    if (volume !== null) {
      return claim.status?.phase === 'Bound' && selectsNode(volume.spec.nodeAffinity?.required, there);
    }
    const isPlain =
      claim.spec.selector === undefined && claim.spec.volumeMode !== 'Block' && claim.spec.volumeName === undefined;
    const isSelected = (claim.metadata.annotations?.[selectedNodeAnnotation] ?? node) === node;
    return isPlain && isSelected && kind?.provisioner === localProvisioner && kind.allowedTopologies === undefined;
  });
}
