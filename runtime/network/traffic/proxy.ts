// Node ports in user space: a listener per node port on the node's own address, each connection carried to
// the next backend in turn; UDP by one socket per client.
//
// What always holds: a connection that was made keeps its backend when the table changes, a UDP client only
// as long as there is that backend; one that refuses is passed over for the next one before the client hears
// of it; idle UDP clients are forgotten.

import { createSocket } from 'node:dgram';
import type { RemoteInfo, Socket as DatagramSocket } from 'node:dgram';
import { createServer } from 'node:net';
import type { Server, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Backend } from '../../../cluster/ports/traffic.ts';
import { reach } from '../../streams/flows/dial.ts';
import { createBalancer } from './balancer.ts';
import type { BalancedRoute, Balancer } from './balancer.ts';
import { holdRelaySockets } from './relay-budget.ts';

export interface ProxyOptions {
  readonly hostIP: string;
  readonly log: (line: string) => void;
  /** Connects to a backend whose address is not routable from here. TCP only. */
  readonly dial?: (backend: Backend) => Promise<Duplex>;
}

export interface ProxyRoute extends BalancedRoute {
  /** Where to listen, if not on `hostIP`. */
  readonly address?: string;
}

export interface Proxy { apply(routes: readonly ProxyRoute[]): void; close(): Promise<void> }

interface Listener {
  route: ProxyRoute;
  readonly pick: Balancer;
  /** Its backends are others now. */
  changed?(): void;
  close(): void;
}

interface UdpClient {
  readonly socket: DatagramSocket;
  readonly backend: Backend;
  readonly timer: NodeJS.Timeout;
}

const connectTimeoutMs = 3_000, udpIdleMs = 60_000, udpClientsMax = 4_096, relistenMs = 5_000;

export function createProxy(options: ProxyOptions): Proxy {
  const listeners = new Map<string, Listener>();
  return {
    apply(routes) {
      const wanted = new Map(routes.map((route) =>
        [`${route.protocol}/${route.address ?? options.hostIP}:${route.nodePort}`, route]));
      for (const [name, listener] of listeners) {
        if (wanted.has(name)) continue;
        listener.close();
        listeners.delete(name);
      }
      for (const [name, route] of wanted) {
        const known = listeners.get(name);
        if (known !== undefined) {
          known.route = route;
          known.changed?.();
        } else if (route.protocol === 'TCP' || options.dial === undefined) {
          const listen = route.protocol === 'TCP' ? listenTcp : listenUdp;
          listeners.set(name, listen({ ...options, hostIP: route.address ?? options.hostIP }, route));
        }
      }
    },
    close() {
      for (const listener of listeners.values()) listener.close();
      listeners.clear();
      return Promise.resolve();
    },
  };
}

function listenTcp(options: ProxyOptions, route: ProxyRoute): Listener {
  const sockets = new Set<Socket>();
  let server: Server | null = null, closed = false, timer: NodeJS.Timeout | null = null, told = false;
  const listener: Listener = {
    route, pick: createBalancer(),
    close() {
      closed = true;
      if (timer !== null) clearTimeout(timer);
      server?.close();
      for (const socket of sockets) socket.destroy();
    },
  };
  const start = (): void => {
    server = createServer({ allowHalfOpen: true }, (client) => {
      if (!holdRelaySockets(client, 2, options.log)) return void client.resetAndDestroy();
      sockets.add(client);
      client.on('close', () => sockets.delete(client));
      client.on('error', () => client.destroy());
      void carry(options, listener, client);
    });
    server.on('error', (error) => {
      if (!told) options.log(`node port ${route.nodePort} of ${route.name} on ${options.hostIP}: ${
        error.message}`);
      told = true;
      // Whoever holds the port may let go of it.
      if (!closed) timer = setTimeout(start, relistenMs);
    });
    server.listen({ host: options.hostIP, port: route.nodePort, backlog: 4_096 });
  };
  start();
  return listener;
}

/** Connects to a backend; one that does not answer is passed over, each at most once. */
async function carry({ dial = dialDirectly }: ProxyOptions, listener: Listener, client: Socket): Promise<void> {
  const failed = new Set<Backend>(), { route } = listener;
  while (!client.destroyed) {
    const backends = route.backends.filter((each) => !failed.has(each));
    const backend = listener.pick({ ...route, backends }, client.remoteAddress ?? '');
    if (backend === null) return void client.resetAndDestroy();
    const upstream = await dial(backend).catch(() => null);
    if (upstream !== null) return splice(client, upstream);
    failed.add(backend);
  }
}

function dialDirectly({ ip, port }: Backend): Promise<Duplex> {
  return reach(ip, port, connectTimeoutMs);
}

function splice(client: Socket, upstream: Duplex): void {
  upstream.on('error', () => client.destroy());
  if (client.destroyed) return void upstream.destroy();
  // What the backend has said in full may still be on its way to the client.
  upstream.on('close', () => client.end());
  client.on('close', () => upstream.destroy());
  client.pipe(upstream).pipe(client);
}

function listenUdp(options: ProxyOptions, route: ProxyRoute): Listener {
  let front = createSocket('udp4'), timer: NodeJS.Timeout | null = null;
  let told = false, closed = false;
  const clients = new Map<string, UdpClient>();
  const forget = (name: string): void => {
    const client = clients.get(name);
    if (client === undefined) return;
    clearTimeout(client.timer);
    client.socket.close();
    clients.delete(name);
  };
  const listener: Listener = {
    route, pick: createBalancer(),
    close() {
      closed = true;
      if (timer !== null) clearTimeout(timer);
      front.close();
      for (const name of [...clients.keys()]) forget(name);
    },
    changed() {
      const isGone = ({ ip, port }: Backend): boolean =>
        !listener.route.backends.some((each) => each.ip === ip && each.port === port);
      for (const [name, { backend }] of [...clients]) if (isGone(backend)) forget(name);
    },
  };
  function start(): void {
    front.on('error', (error) => {
      if (!told) options.log(`node port ${route.nodePort}/UDP of ${route.name} on ${options.hostIP}: ${
        error.message}`);
      told = true;
      // Whoever holds the port may let go of it.
      if (!closed) timer = setTimeout(() => {
        front.close();
        front = createSocket('udp4');
        start();
      }, relistenMs);
    });
    front.on('message', take);
    front.bind(route.nodePort, options.hostIP);
  }
  function take(data: Buffer, from: RemoteInfo): void {
    const name = `${from.address}:${from.port}`;
    let client = clients.get(name);
    if (client === undefined) {
      const backend = listener.pick(listener.route, from.address);
      if (backend === null || clients.size >= udpClientsMax) return;
      const socket = createSocket('udp4');
      if (!holdRelaySockets(socket, 1, options.log)) return void socket.close();
      socket.on('message', (answer) => front.send(answer, from.port, from.address));
      socket.on('error', () => forget(name));
      // Node hands an error of `connect` to this very callback.
      const connected = (error?: Error): void => {
        if (error === undefined) socket.send(data);
        else forget(name);
      };
      socket.connect(backend.port, backend.ip, connected);
      client = { socket, backend, timer: setTimeout(() => forget(name), udpIdleMs) };
      clients.set(name, client);
      return;
    }
    client.timer.refresh();
    try {
      client.socket.send(data);
    } catch { /* not connected yet: UDP promises nothing */ }
  }
  start();
  return listener;
}
