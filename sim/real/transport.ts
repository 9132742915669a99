// Sends a scenario's requests to the leader of a real cluster.

import type { KubeObject } from '../../cluster/objects/types.ts';
import { sleep } from '../../sdk/environment.ts';
import type { Clock, Transport } from '../../sdk/environment.ts';
import { sdkLimits } from '../../sdk/limits.ts';
import type { Connections } from './connections.ts';
import type { Mirror } from './mirror.ts';

const pollMs = 5;

/** As in the simulator, the state shows a write by the time that it is answered, so the next step can rely on it. */
export function createRealTransport(
  connections: Connections,
  clock: Clock,
  leader: () => string | undefined,
  mirror: () => Mirror,
): Transport {
  async function untilSeen(written: Partial<KubeObject>): Promise<void> {
    if (!written.metadata?.resourceVersion) return;
    const deadlineMs = clock.now() + sdkLimits.requestTimeoutMs;
    while (!mirror().hasSeen(written as KubeObject) && clock.now() < deadlineMs) await sleep(clock, pollMs);
  }

  return {
    async request(request) {
      const node = leader();
      if (node === undefined) throw new Error('the cluster has no leader');
      const response = await connections.request(node, request);
      if (request.method !== 'GET' && response.status < 300) await untilSeen(JSON.parse(response.body));
      return response;
    },
    stream() {
      throw new Error('a scenario watches through the mirror');
    },
  };
}
