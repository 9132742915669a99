// Places a pod where its CSI drivers run and can attach one more volume. Follows Kubernetes' NodeVolumeLimits plugin.

import { csiNodeKey, csiVolumeOf, isBuiltInDriver } from '../../../cluster/objects/kinds/csi.ts';
import type { CsiNodeDriver } from '../../../cluster/objects/kinds/csi.ts';
import {
  classKey,
  classNameOf,
  isClaimBound,
  selectedNodeAnnotation,
  volumeKey,
} from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { content } from './plugin.ts';
import type { Filter } from './plugin.ts';
import { claimKeysOf } from './storage-view.ts';
import type { StorageView } from './storage-view.ts';
import type { ClusterView, NodeView } from './view.ts';

export const csiVolumeFilter: Filter = {
  name: 'NodeVolumeLimits',
  room: true,
  helpedBy: ({ type }) => type === 'storageChanged' || type === 'roomFreed',
  prepare({ pod }, view) {
    const { storage } = view;
    if (storage.csiNodes.size === 0) return null;
    const own = volumesOf(pod, storage),
      inline = (pod.spec.volumes ?? []).flatMap(({ csi }) => csi?.driver ?? []);
    // A provisioner that no node has registered may not be a CSI driver at all.
    const drivers = [...new Set([...own.map(({ driver }) => driver), ...inline])].filter((driver) =>
      storage.csiDriverNodes.has(driver),
    );
    if (drivers.length === 0) return null;
    const provisioning = [...storage.claims.values()].filter((claim) => !isClaimBound(claim));
    return (node) => {
      for (const driver of drivers) {
        const entry = entryOf(storage, node, driver),
          limit = entry?.allocatable?.count;
        if (entry === undefined) return [`node(s) don't run the CSI driver ${driver}`];
        if (limit === undefined) continue;
        const taken = idsOf(driver, volumesOn(node, view, provisioning)),
          needed = [...idsOf(driver, own)].filter((id) => !taken.has(id));
        if (needed.length > 0 && taken.size + needed.length > limit) return ['node(s) exceed max volume count'];
      }
      return content;
    };
  },
};

/** `id` is the name of the PersistentVolume, or the uid of a claim that is still to get one. */
interface Counted {
  readonly driver: string;
  readonly id: string;
}

const entryOf = ({ csiNodes }: StorageView, { name }: NodeView, driver: string): CsiNodeDriver | undefined =>
  csiNodes.get(csiNodeKey(name))?.spec?.drivers?.find((each) => each.name === driver);

const idsOf = (driver: string, volumes: readonly Counted[]): Set<string> =>
  new Set(volumes.filter((each) => each.driver === driver).map(({ id }) => id));

const volumesOf = (pod: Pod, storage: StorageView): Counted[] =>
  claimKeysOf(pod)
    .flatMap((key) => storage.claims.get(key) ?? [])
    .flatMap((claim) => volumeOf(claim, storage));

function volumeOf(claim: PersistentVolumeClaim, { volumes, classes }: StorageView): Counted[] {
  const volume = volumes.get(volumeKey(claim.spec.volumeName ?? ''));
  const driver =
    volume === undefined ? classes.get(classKey(classNameOf(claim)))?.provisioner : csiVolumeOf(volume)?.driver;
  return driver === undefined || isBuiltInDriver(driver)
    ? []
    : [{ driver, id: volume?.metadata.name ?? claim.metadata.uid }];
}

/** The volumes of the node's pods, those being provisioned for it, and those that are not detached yet. */
function volumesOn(
  node: NodeView,
  { storage, pods, podsByNode }: ClusterView,
  provisioning: readonly PersistentVolumeClaim[],
): Counted[] {
  const trial = [...(node.trial ?? [])],
    podsWith = (sign: number): Pod[] => trial.filter(([, count]) => count * sign > 0).map(([pod]) => pod);
  const preempted = podsWith(-1),
    placed = [...(podsByNode.get(node.name) ?? [])].flatMap((key) => pods.get(key)?.pod ?? []);
  const staying = [
    ...placed.filter(({ metadata }) => !preempted.some((each) => each.metadata.uid === metadata.uid)),
    ...podsWith(1),
  ];
  const freed = new Set(preempted.flatMap((pod) => volumesOf(pod, storage)).map(({ id }) => id));
  const attached = [...(storage.nodeAttachments.get(node.name) ?? [])]
    .map(({ spec }) => ({ driver: spec.attacher, id: spec.source.persistentVolumeName ?? '' }))
    .filter(({ id }) => !freed.has(id));
  const selected = provisioning.filter(({ metadata }) => metadata.annotations?.[selectedNodeAnnotation] === node.name);
  return [
    ...staying.flatMap((pod) => volumesOf(pod, storage)),
    ...selected.flatMap((claim) => volumeOf(claim, storage)),
    ...attached,
  ];
}
