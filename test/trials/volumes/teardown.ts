// Stops the replicated volumes of peers on Docker, so that their hosts can be closed.

import { dirname } from 'node:path';
import { stopReplicatedVolumes } from '../../../runtime/storage/replicated.ts';
import type { HostPeer } from '../../e2e/host-cluster.ts';

/** Kills the peers and removes their containers first, since those use the volumes. */
export async function stopVolumes(peers: readonly HostPeer[]): Promise<void> {
  await Promise.all(peers.map((peer) => peer.stop('SIGKILL')));
  for (const { docker } of peers)
    for (const { Id } of await docker.listContainers()) await docker.getContainer(Id).remove({ force: true });
  for (const { kubeconfig } of peers) await stopReplicatedVolumes(dirname(kubeconfig), console.log);
}
