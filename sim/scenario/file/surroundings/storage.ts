// What the name of a provisioner says about its volumes. No storage driver runs in a simulation.

import { textAt, textsAt } from '../../../../cluster/objects/fields.ts';

/** The stand-in drivers. Only the first one's volumes must be attached. */
export const diskDriver = 'disk.csi.shoal.dev';
export const shareDriver = 'file.csi.shoal.dev';

export const builtInClasses = ['local', 'replicated'];

/**
 * When simulating Kubernetes, a StorageClass named `replicated` is renamed to this, so that its claims don't get
 * Shoal's replicated volumes.
 */
export const replicatedAlias = 'replicated.played-as-ordinary';

export const withUsersClassName = (text: string): string => text.replaceAll(replicatedAlias, 'replicated');

export const zonalDisks =
  /ebs|gce-pd|pd\.csi|azure-disk|disk\.csi|cinder|dobs|hetzner|linodebs|diskplugin|blockvolume|scaleway|vsphere/;
export const networkDisks = /replicated\.shoal|longhorn|rbd|portworx|pxd|linstor|mayastor|iscsi|trident/;
export const fileShares = /nfs|efs|cephfs|filestore|azure-file|file\.csi|smb|gluster|juicefs/;
const nodeDisks = /local|host-?path|lvm|zfs/;

export const isSharedClaim = (claim: unknown): boolean =>
  textsAt(claim, 'spec.accessModes').some((mode) => mode.endsWith('Many'));

/** Which nodes can use the claim's volume. Of a stand-in class, only the name gives a hint. */
export function reachOf(storageClass: unknown, claim: unknown): 'node' | 'zone' | 'network' | 'shared' {
  const provisioner = textAt(storageClass, 'provisioner');
  const name = provisioner === diskDriver ? textAt(storageClass, 'metadata.name') : provisioner;
  if (fileShares.test(name) || isSharedClaim(claim)) return 'shared';
  return nodeDisks.test(name) ? 'node' : networkDisks.test(name) ? 'network' : 'zone';
}
