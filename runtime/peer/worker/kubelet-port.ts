// Listens on a worker's kubelet port. The HTTPS server is loaded for the first caller, because many workers never have one.

import { once } from 'node:events';
import { createServer } from 'node:net';
import type { Server, Socket } from 'node:net';
import { workerHostLimits } from '../../../cluster/limits/worker-host.ts';
import type { KubeletServer, KubeletServerOptions, KubeletTls } from './kubelet-server.ts';

export interface KubeletPortOptions extends KubeletServerOptions {
  readonly hosts: readonly string[];
  readonly port: number;
  warn(line: string): void;
}

export interface KubeletPort {
  /** Starts to listen at the first call. Never rejects. */
  serve(tls: KubeletTls): Promise<void>;
  close(): Promise<void>;
}

export function createKubeletPort(options: KubeletPortOptions): KubeletPort {
  const listeners = new Map<string, Server>();
  const report = (error: unknown): void => options.warn(`can't serve the kubelet port: ${String(error)}`);
  let server: Promise<KubeletServer> | null = null,
    latest: KubeletTls;

  function accept(socket: Socket): void {
    socket.on('error', () => socket.destroy());
    server ??= import('./kubelet-server.ts').then(({ createKubeletServer }) => createKubeletServer(options, latest));
    server
      .then((open) => socket.destroyed || open.accept(socket))
      .catch((error: unknown) => {
        socket.destroy();
        report(error);
      });
  }

  async function listen(host: string): Promise<void> {
    const listener = createServer({ pauseOnConnect: true, noDelay: true }, accept);
    listener.maxConnections = workerHostLimits.kubeletConnectionsMax;
    await once(listener.listen(options.port, host), 'listening');
    listeners.set(host, listener.on('error', report));
  }

  return {
    async serve(tls) {
      latest = tls;
      await server?.then((open) => open.renew(tls)).catch(report);
      for (const host of options.hosts) if (!listeners.has(host)) await listen(host).catch(report);
    },
    async close() {
      for (const listener of listeners.values()) listener.close();
      await server?.then((open) => open.close()).catch(report);
    },
  };
}
