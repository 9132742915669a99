// Listening ports, and the handshake that makes a connection.

import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import type { Machine } from '../../world/machine.ts';
import { apiPort, createApiServer } from './api.ts';
import { PortTable } from './port-table.ts';
import { createRouter, isAllowed } from './routing.ts';
import type { Address } from './routing.ts';
import { delayMs, isLost } from './socket.ts';
import type { Endpoint, Socket } from './socket.ts';
import type { KernelWorld } from './surroundings.ts';

export interface Listener {
  readonly end: Endpoint;
  /** The address that it is bound to. */
  readonly ip: string;
  /** Returns its end of the connection, or undefined while its backlog is full. */
  accept(client: Address): Socket | undefined;
}

/** Returns the node's end of the connection. */
export type NodeServer = (node: Endpoint, client: Address) => Socket;

export interface Network {
  /** Every running peer serves this port, and applies NetworkPolicies to it itself. */
  serveOnNodes(port: number, server: NodeServer): void;
  /** Port 0 takes a free one. Throws a `CallFailure` if the port is in use. */
  listen(listener: Listener, port: number): { readonly port: number; close(): void };
  listens(ip: string): boolean;
  /** Whether a client elsewhere has a connection to this address. */
  hasClients(ip: string): boolean;
  /** Likewise, but not on loopback, where databases listen while they are being initialized. */
  serves(ip: string): boolean;
  /** Who has this address, whether or not it listens. */
  ownerOf(ip: string, asker: Endpoint): Endpoint | undefined;
  /** `done` gets an error code or null, and is never called from inside this call. */
  connect(socket: Socket, wanted: Address, ownPort: number, done: (error: string | null) => void): void;
  /** Resets the connections that this pod has opened to others, losing what is on its way. Returns whether it had any. */
  disconnect(podUid: string): boolean;
}

/** Linux gives up after two minutes. */
const connectPausesMs = [1, 2, 4, 8, 16, 32, 64].map((seconds) => seconds * 1000);

/** `onStandIn` hears of each connection that is refused because its pod runs no program. */
export function createNetwork(kernel: KernelWorld, onStandIn: (pod: string) => void): Network {
  const { world, after } = kernel;
  const route = createRouter(kernel);
  const acceptForApi = createApiServer(kernel);
  const listeners = new PortTable<Listener>(true);
  const nodeServers = new Map<number, NodeServer>();
  /** The client's end of each open connection between two addresses. */
  const clients = new Set<Socket>();

  function nodeListener(end: Endpoint, port: number): Listener | undefined {
    const server = nodeServers.get(port);
    if (server === undefined || end.pod !== undefined || end.machine.life === null) return undefined;
    return { end, ip: end.ip, accept: (client) => server(end, client) };
  }

  function ownerOf(ip: string, { random }: Endpoint): Endpoint | undefined {
    const at = (machine: Machine, pod?: string): Endpoint => {
      const isUp = (): boolean => machine.podNetwork.plan() !== null;
      return { machine, node: machine.name, pod, ip, random, isUp };
    };
    const node = world.machines.find(({ hostIP }) => hostIP === ip);
    if (node !== undefined) return at(node);
    for (const machine of world.machines) {
      const sandbox = machine.host.inspect().sandboxes.find((each) => each.running && each.ip === ip);
      if (sandbox !== undefined) return at(machine, sandbox.pod.uid);
    }
    return undefined;
  }

  function reportStandIn({ machine, pod }: Endpoint): void {
    const containers = machine.host.inspect().containers.filter((each) => each.pod.uid === pod);
    const running = containers.find(({ state }) => state === 'running');
    if (running !== undefined && !containers.some(({ id }) => world.pods.withProgram.has(id))) onStandIn(running.image);
  }

  /** Shoal's agent ends a node's connections with lost pods through these records. */
  function track(socket: Socket, otherIp: string): void {
    const abort = (): void => void after(0, () => socket.abort('ECONNABORTED'));
    socket.onClose = socket.end.machine.podNetwork.connect(otherIp, abort).close;
  }

  function remember(client: Socket): void {
    const { onClose } = client;
    clients.add(client);
    client.onClose = (): void => {
      clients.delete(client);
      onClose();
    };
  }

  function disconnect(podUid: string): boolean {
    const own = [...clients].filter(({ end }) => end.pod === podUid);
    for (const socket of own.flatMap((client) => [client, client.peer])) socket?.abort('ECONNRESET');
    return own.length > 0;
  }

  function isRefusedAtOnce({ machine }: Endpoint, ip: string): boolean {
    const record = machine.podNetwork.connect(ip);
    record.close();
    return record.state === 'refused';
  }

  /** Null if connected, and undefined if the client hears nothing. */
  function shakeHands(
    socket: Socket,
    to: Endpoint,
    address: Address,
    client: Address,
    dialledIp: string,
  ): string | null | undefined {
    const from = socket.end;
    const ofNode = nodeListener(to, address.port);
    if (!to.isUp() || (ofNode === undefined && !isAllowed(from, to, address.port))) return undefined;
    if (isLost(kernel, from, to) || isLost(kernel, to, from)) return undefined;
    const listener = ofNode ?? listeners.find(to.ip, address);
    const isApi = to.pod === undefined && address.port === apiPort && !to.machine.isWorker && to.machine.life !== null;
    if (!isApi && listener === undefined) {
      if (from.isKubelet !== true) reportStandIn(to);
      return 'ECONNREFUSED';
    }
    const peer = isApi ? acceptForApi(to, from.ip, dialledIp) : listener?.accept(client);
    if (peer === undefined) return undefined;
    socket.peer = peer;
    peer.peer = socket;
    if (from.machine === to.machine || from.isOutside) return null;
    track(socket, to.ip);
    if (!isApi) track(peer, from.ip);
    return null;
  }

  function connect(socket: Socket, wanted: Address, ownPort: number, done: (error: string | null) => void): void {
    const from = socket.end;
    const isOwn = isLoopback(wanted.ip);
    const client = { ip: isOwn ? wanted.ip : from.ip, port: ownPort };
    /** Once a Service has chosen a backend, each further try goes there too. */
    let address: ReturnType<typeof route> = 'dropped';

    function ownerNow(): Endpoint | undefined {
      if (typeof address === 'string') return undefined;
      return isOwn ? from : (listeners.find(address.ip, address)?.end ?? ownerOf(address.ip, from));
    }

    function attempt(count: number): void {
      if (address === 'dropped') address = isOwn ? wanted : route(from, wanted);
      const to = ownerNow() ?? from;
      after(delayMs(kernel, from, to) + delayMs(kernel, to, from), () => conclude(count));
    }

    function conclude(count: number): void {
      if (socket.state !== 'open') return;
      if (address === 'refused' || (address !== 'dropped' && isRefusedAtOnce(from, address.ip))) {
        return done('ECONNREFUSED');
      }
      const to = ownerNow();
      const outcome = to && shakeHands(socket, to, address as Address, client, wanted.ip);
      if (outcome === null && to?.ip !== from.ip) remember(socket);
      if (outcome !== undefined) return done(outcome);
      const { ip } = to ?? (address === 'dropped' ? wanted : address);
      if (count === 0) kernel.watcher?.onActivity({ kind: 'stall', socket, ip, node: to?.node });
      after(connectPausesMs[count] ?? 0, () => {
        if (socket.state !== 'open') return;
        if (count + 1 < connectPausesMs.length) attempt(count + 1);
        else done('ETIMEDOUT');
      });
    }

    socket.isClient = true;
    attempt(0);
  }

  return {
    connect,
    disconnect,
    ownerOf,
    serveOnNodes: (port, server) => void nodeServers.set(port, server),
    listen: (listener, port) => listeners.bind(listener.end.ip, { ip: listener.ip, port }, listener),
    listens: (ip) => listeners.hasAny(ip),
    hasClients: (ip) => clients.values().some(({ peer }) => peer?.end.ip === ip),
    serves: (ip) => listeners.hasReachable(ip),
  };
}
