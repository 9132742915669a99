// Serves Services' health check node ports, which tell an external load balancer whether this node has an endpoint.

import { createServer } from 'node:http';
import type { Server } from 'node:http';
import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import type { Route } from '../../../cluster/ports/traffic.ts';
import { isPort } from '../nftables/literals.ts';

/** Returns a function that replaces the routes. An empty list closes all ports. */
export function createHealthChecks(host: string, warn: (message: string) => void): (routes: readonly Route[]) => void {
  const servers = new Map<number, Server>();
  let byPort = new Map<number, Route>();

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
    server.maxConnections = podNetworkLimits.healthCheckConnectionsMax;
    server.setTimeout(podNetworkLimits.healthCheckIdleMs);
    server.on('error', (error) => {
      warn(`can't serve health check port ${port}: ${error.message}`);
      // The next change of routes tries again.
      if (!server.listening) servers.delete(port);
    });
    return server.listen(port, host);
  }

  return (routes) => {
    byPort = new Map(routes.map((route) => [route.healthCheck?.port ?? 0, route]));
    for (const [port, server] of servers) {
      if (byPort.has(port)) continue;
      server.close().closeAllConnections();
      servers.delete(port);
    }
    for (const port of byPort.keys()) if (isPort(port) && !servers.has(port)) servers.set(port, listen(port));
  };
}
