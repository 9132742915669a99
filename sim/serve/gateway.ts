// The real HTTPS server in front of a simulated cluster. Like a load balancer, it picks a peer for each request.

import type { ClientsPort } from '../../cluster/ports.ts';
import type { ApiRequest } from '../../cluster/protocol/request.ts';
import { problem, problemResponse } from '../../cluster/protocol/status.ts';
import { createClients } from '../../runtime/api/http/server.ts';
import { freePort } from '../../runtime/host/free-port.ts';
import { BadInput } from '../world/artefact.ts';
import type { Cluster } from '../scenario/runner/simulated/cluster.ts';
import type { Credentials } from './credentials.ts';
import type { Pace } from './pace.ts';

/** Takes a request, whose answer goes to `client`. */
export type Handler = (request: ApiRequest, client: ClientsPort) => void;

export interface Gateway {
  readonly url: string;
  close(): Promise<void>;
}

export interface GatewayOptions {
  readonly credentials: Credentials;
  /** By default any free one. */
  readonly port?: number | undefined;
  /** Sees each request first. It answers it, or passes it on to `cluster`. */
  readonly intercept: (request: ApiRequest, client: ClientsPort, cluster: Handler) => void;
}

const host = '127.0.0.1';
const portAttemptsMax = 3;

export async function openGateway(cluster: Cluster, pace: Pace, options: GatewayOptions): Promise<Gateway> {
  const toCluster: Handler = (request, client) => {
    const life = (cluster.leader() ?? cluster.responsive()[0])?.life;
    if (life) return life.clients.relay.open(request, client);
    client.respond(
      request.id,
      problemResponse(problem(503, 'ServiceUnavailable', 'no simulated node can be reached', {})),
    );
  };
  const server = createClients((event) => {
    pace.nudge();
    if (event.type === 'request') return options.intercept(event.request, server, toCluster);
    for (const { life } of cluster.world.machines) life?.clients.relay.tell(event);
  });
  cluster.events.on('reachability', () => {
    for (const node of cluster.offline.keys()) cluster.machine(node).life?.clients.relay.breakOff();
  });

  const { authority, serving } = options.credentials;
  for (let attempt = 1; ; attempt += 1) {
    const port = options.port ?? (await freePort(0, host));
    try {
      await server.listen({ host, port, ca: authority.cert, serving });
      return { url: `https://${host}:${port}`, close: server.close };
    } catch (error) {
      if (options.port === undefined && attempt < portAttemptsMax) continue;
      const { code } = error as NodeJS.ErrnoException;
      throw new BadInput(`cannot listen on ${host}:${port} (${code}); choose another port with --port`);
    }
  }
}
