// Stands in for every storage driver: provisions volumes for claims, and attaches them to nodes.

import { listAt, textAt, textsAt } from '../../../../cluster/objects/fields.ts';
import type { VolumeAttachment } from '../../../../cluster/objects/kinds/csi.ts';
import {
  classKey,
  classNameOf,
  noProvisioner,
  requestedSize,
  selectedNodeAnnotation,
} from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim, StorageClass } from '../../../../cluster/objects/kinds/storage.ts';
import { get } from '../../../../cluster/state/query.ts';
import { nullIfMissing } from '../../../../sdk/client.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';
import { hostnameLabel, zoneLabel, zonesOf } from '../../file/nodes.ts';
import { builtInClasses, diskDriver, reachOf, shareDriver, zonalDisks } from '../../file/surroundings/storage.ts';
import { retrying } from '../manifests/apply.ts';
import { causeAt } from '../cause.ts';
import type { Cluster } from './cluster.ts';

/** Time for the cluster to bind a claim to a volume that is already there. */
const provisionMs = 500;

export function provideStorage(cluster: Cluster): void {
  const { client, loop, world } = cluster;
  const provisioned = new Set<string>();
  for (const { name } of world.machines)
    for (const driver of [diskDriver, shareDriver]) world.equipment.csi?.node(name).register({ name: driver });

  const later = (ms: number, work: () => Promise<unknown>): unknown =>
    loop.after(ms, () => loop.spawn(retrying(cluster, work).catch(nullIfMissing)));

  function provision(claim: PersistentVolumeClaim): void {
    const storageClass = get<StorageClass>(cluster.state(), classKey(classNameOf(claim)));
    const node = claim.metadata.annotations?.[selectedNodeAnnotation];
    if (storageClass === null || claim.spec.volumeName || provisioned.has(claim.metadata.uid)) return;
    const { provisioner, volumeBindingMode, metadata } = storageClass;
    if (provisioner === noProvisioner || builtInClasses.includes(metadata.name)) return;
    if (volumeBindingMode === 'WaitForFirstConsumer' && node === undefined) return;
    provisioned.add(claim.metadata.uid);
    const isDisk = provisioner !== diskDriver && zonalDisks.test(provisioner) && !/vsphere|openebs/.test(provisioner);
    if (isDisk && claim.spec.accessModes?.includes('ReadWriteMany') && textAt(claim, 'spec.volumeMode') !== 'Block') {
      const text = `is never provisioned: the disks of ${provisioner} can't be ReadWriteMany`;
      const field = ['spec', 'accessModes'];
      cluster.events.emit('setback', {
        kind: 'refused',
        object: claim,
        text,
        field,
        cause: causeAt('invalid', claim, field),
      });
    }
    const volume = volumeFor(cluster, claim, storageClass, provisioned.size);
    later(provisionMs, () => client.apply(volume));
  }

  cluster.events.on('commit', (changes) => {
    for (const { type, object } of changes) {
      if (object.kind === 'PersistentVolumeClaim' && type !== 'DELETED') provision(object as PersistentVolumeClaim);
      if (
        object.kind === 'VolumeAttachment' &&
        type === 'ADDED' &&
        (object as VolumeAttachment).spec.attacher === diskDriver
      )
        later(0, () => client.patchStatus(object, { attached: true }));
    }
  });
}

/** A class that doesn't wait for a pod takes the zones in turn. */
function volumeFor(
  { nodes }: Cluster,
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  turn: number,
): ObjectInput {
  const { namespace, name, uid, annotations } = claim.metadata;
  const all = [...nodes.values()];
  const allowed = listAt(storageClass, 'allowedTopologies')
    .flatMap((term) => listAt(term, 'matchLabelExpressions'))
    .flatMap((each) => (textAt(each, 'key') === zoneLabel ? textsAt(each, 'values') : []));
  const zones = allowed.length > 0 ? allowed : zonesOf(all);
  const node =
    nodes.get(annotations?.[selectedNodeAnnotation] ?? '') ??
    all.find(({ labels }) => labels[zoneLabel] === zones[turn % zones.length]);
  const reach = reachOf(storageClass, claim);
  const key = reach === 'node' ? hostnameLabel : zoneLabel;
  const value = reach === 'node' || reach === 'zone' ? node?.labels[key] : undefined;
  const volumeHandle = `pvc-${uid.slice(0, 8)}`;
  const spec = {
    accessModes: claim.spec.accessModes,
    volumeMode: textAt(claim, 'spec.volumeMode'),
    capacity: { storage: requestedSize(claim) },
    storageClassName: storageClass.metadata.name,
    volumeAttributesClassName: claim.spec.volumeAttributesClassName,
    claimRef: { namespace, name, uid },
    csi: { driver: reach === 'shared' || reach === 'node' ? shareDriver : diskDriver, volumeHandle },
    ...(value && {
      nodeAffinity: {
        required: { nodeSelectorTerms: [{ matchExpressions: [{ key, operator: 'In', values: [value] }] }] },
      },
    }),
  };
  return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: volumeHandle }, spec } as ObjectInput;
}
