// Serves Services' health check node ports, which tell an external load balancer whether this node has an endpoint.

import { createServer } from 'node:http';
import type { Server } from 'node:http';
import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import { contains, isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import type { NetworkNode } from '../../../cluster/ports/pod-network.ts';
import type { Route } from '../../../cluster/ports/traffic.ts';
import { isPort } from '../nftables/literals.ts';

/** Returns a function that replaces the routes. An empty list closes all ports. */
export function createHealthChecks(
  host: string,
  warn: (message: string) => void,
): (routes: readonly Route[], nodes?: readonly NetworkNode[]) => void {
  const servers = new Map<number, Server>();
  let byPort = new Map<number, Route>();
  let members: readonly NetworkNode[] = [];

  /** The kernel's rules do the same. This covers a peer that can't load any. */
  function admits(port: number, client: string): boolean {
    const ranges = byPort.get(port)?.healthCheckClients;
    if (ranges === undefined || isLoopback(client) || ranges.some((range) => contains(range, client))) return true;
    return members.some(({ address, subnet }) => address === client || (subnet !== null && contains(subnet, client)));
  }

  function listen(port: number): Server {
    const server = createServer((_, response) => {
      const route = byPort.get(port);
      const [namespace, name] = route?.name.split(/[/:]/) ?? [];
      const localEndpoints = route?.healthCheck?.localEndpoints ?? 0;
      response.writeHead(localEndpoints > 0 ? 200 : 503, {
        'Content-Type': 'application/json',
        'X-Load-Balancing-Endpoint-Weight': localEndpoints,
      });
      response.end(JSON.stringify({ service: { namespace, name }, localEndpoints, serviceProxyHealthy: true }));
    });
    server.on('connection', (socket) => {
      if (!admits(port, socket.remoteAddress ?? '')) socket.destroy();
    });
    server.maxConnections = podNetworkLimits.healthCheckConnectionsMax;
    server.setTimeout(podNetworkLimits.healthCheckIdleMs);
    server.on('error', (error) => {
      warn(`can't serve health check port ${port}: ${error.message}`);
      // The next change of routes tries again.
      if (!server.listening) servers.delete(port);
    });
    return server.listen(port, host);
  }

  return (routes, nodes = []) => {
    members = nodes;
    byPort = new Map(routes.map((route) => [route.healthCheck?.port ?? 0, route]));
    for (const [port, server] of servers) {
      if (byPort.has(port)) continue;
      server.close().closeAllConnections();
      servers.delete(port);
    }
    for (const port of byPort.keys()) if (isPort(port) && !servers.has(port)) servers.set(port, listen(port));
  };
}
