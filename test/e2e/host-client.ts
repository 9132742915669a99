// Asks a peer on a test host from this process, for a tenth of the CPU time of a run of kubectl.

import { present } from '../../cluster/assert.ts';
import { joinStreams } from '../../runtime/host/join-streams.ts';
import { connectClient } from './client.ts';
import type { ApiClient } from './client.ts';
import type { Namespace } from './hosts.ts';

/** Node can't enter a network namespace, so each connection goes through an `nc` in there. */
export function clientOn(host: Namespace, kubeconfig: string): ApiClient {
  return connectClient(kubeconfig, (address, port) => {
    const relay = host.spawn(['busybox', 'nc', address, port]);
    return joinStreams(present(relay.stdout, "nc's output"), present(relay.stdin, "nc's input"))
      .on('error', () => undefined)
      .on('close', () => relay.kill());
  });
}

export async function readyNodeCount(host: Namespace, kubeconfig: string): Promise<number> {
  const nodes = await clientOn(host, kubeconfig).nodes();
  return nodes.filter(({ ready }) => ready === 'True').length;
}
