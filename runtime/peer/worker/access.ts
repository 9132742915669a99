// Keeps a worker's certificates, its kubeconfig and its kubelet port in line with the cluster's CA and members.

import type { Worker } from '../../../actors/worker/worker.ts';
import { joinPem } from '../../../cluster/api/certificates/pem.ts';
import { workerHostLimits } from '../../../cluster/limits/worker-host.ts';
import { publicTrustIn } from '../../../cluster/workers/keys.ts';
import { writeKubeconfig } from '../../api/http/kubeconfig.ts';
import { memberContexts } from '../../api/member-contexts.ts';
import { openClient } from '../../client/requests.ts';
import type { NodeIdentity } from '../../engines/images/store/nodes.ts';
import { workerKubeconfig } from '../../host/data-layout.ts';
import { withRoom } from '../../host/room.ts';
import type { Settings } from '../settings.ts';
import { createRenewal } from './credentials.ts';
import type { Credentials } from './credentials.ts';
import { createKubeletPort } from './kubelet-port.ts';

export interface AccessOptions {
  readonly dir: string;
  readonly settings: Settings;
  readonly worker: Worker;
  /** 0 or absent: none. */
  readonly kubeletPort: number | undefined;
  warn(line: string): void;
}

export interface WorkerAccess {
  /** Acts on changes now, instead of at the next check. */
  refresh(): void;
  /** For requests to the members' API. */
  identity(): Promise<NodeIdentity>;
  close(): Promise<void>;
}

export function createAccess({ dir, settings, worker, kubeletPort, warn }: AccessOptions): WorkerAccess {
  const kubeconfig = workerKubeconfig(dir);
  const port = !kubeletPort
    ? null
    : createKubeletPort({
        node: settings.name,
        hosts: settings.apiHosts,
        port: kubeletPort,
        worker,
        warn,
        client: () => openClient({ kubeconfig }),
      });
  let credentials: Credentials | null = null,
    applied = '',
    work = Promise.resolve();
  const renewal = createRenewal({
    address: settings.hostIP,
    warn,
    request: worker.requestCertificate,
    renewed(latest) {
      credentials = latest;
      // Not from inside the worker's event.
      queueMicrotask(refresh);
    },
  });

  function caBundle(): string {
    const trust = publicTrustIn(worker.state());
    return trust === null ? '' : joinPem([trust.cert, ...trust.previous]);
  }

  function refresh(): void {
    const trust = publicTrustIn(worker.state()),
      { servedBy } = worker.status();
    if (trust === null || typeof servedBy !== 'string') return;
    renewal.check(trust.cert);
    if (credentials === null) return;
    const { client, serving } = credentials,
      contexts = memberContexts(worker),
      members = worker.log().members.map(({ id }) => id);
    const wanted = JSON.stringify([client.cert, trust, contexts, members, servedBy]);
    if (wanted === applied) return;
    applied = wanted;
    // Starting with the serving member spreads the workers' requests as their links are spread.
    const current = contexts.find(({ name }) => name === servedBy) ?? contexts[0];
    work = work
      .then(async () => {
        const chain = { ...serving, cert: joinPem([serving.cert, ...trust.crossSigned]) };
        await port?.serve({ serving: chain, trust: { ...trust, authority: trust }, members });
        withRoom(dir, () => writeKubeconfig(kubeconfig, caBundle(), client, contexts, current?.name ?? '', 'worker'));
      })
      .catch((error: unknown) => warn(`can't write ${kubeconfig}: ${String(error)}`));
  }

  const timer = setInterval(refresh, workerHostLimits.checkMs).unref();
  return {
    refresh,
    identity: async () => ({ ...(await renewal.current()).client, ca: caBundle() }),
    async close() {
      clearInterval(timer);
      await work;
      await port?.close();
    },
  };
}
