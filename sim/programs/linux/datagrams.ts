// UDP. Each datagram has its own delay, so they overtake each other, and a cut or lossy path drops them for good.

import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import type { Network } from '../kernel/network.ts';
import { PortTable } from '../kernel/port-table.ts';
import type { Process } from '../kernel/process.ts';
import { createRouter, isAllowed } from '../kernel/routing.ts';
import type { Address } from '../kernel/routing.ts';
import { delayMs, isLost } from '../kernel/socket.ts';
import type { Endpoint } from '../kernel/socket.ts';
import type { KernelWorld } from '../kernel/surroundings.ts';
import { programLimits } from '../limits.ts';
import { dnsPort, serveDns } from './dns-server.ts';
import type { DatagramCalls } from './messages.ts';

export interface Datagrams {
  listens(ip: string): boolean;
  socketsOf(
    process: Process,
    end: Endpoint,
    note: (text: string) => void,
  ): { calls: DatagramCalls; close(id: number): void; closeAll(): void };
}

interface DatagramSocket extends Address {
  readonly id: number;
  readonly process: Process;
  readonly end: Endpoint;
  /** Keeps it with one backend of a Service, while the backends stay the same. */
  readonly choice: number;
  /** What it has sent to, by where that went. Replies pass NetworkPolicies, and show the Service's address. */
  readonly flows: Map<string, Address>;
}

const flowsMax = 4_096;
/** The loopback keeps the order. */
const loopbackMs = 0.05;

const keyOf = ({ ip, port }: Address): string => `${ip}:${port}`;

/** A multicast address, or that of a broadcast. */
function isGroup(ip: string): boolean {
  const firstByte = Number.parseInt(ip, 10);
  return (firstByte >= 224 && firstByte < 240) || ip === '255.255.255.255';
}

/**
 * With `isOneBridge`, datagrams for a group reach every pod, as in a Docker network. In a cluster they stay on the
 * node, because the pod network routes between nodes.
 */
export function createDatagrams(kernel: KernelWorld, network: Network, isOneBridge: boolean): Datagrams {
  const route = createRouter(kernel, 'UDP');
  const ports = new PortTable<DatagramSocket>();
  const allSockets = new Set<DatagramSocket>();

  function travel(from: Endpoint, to: Endpoint, arrive: () => void): void {
    if (from.ip === to.ip) kernel.after(loopbackMs, arrive);
    else if (to.isUp() && !isLost(kernel, from, to)) kernel.after(delayMs(kernel, from, to), arrive);
  }

  const isOpen = (socket: DatagramSocket): boolean => ports.find(socket.end.ip, socket) === socket;
  const hasRoom = (socket: DatagramSocket): boolean =>
    isOpen(socket) && socket.process.waitingEvents() < programLimits.datagramsQueuedMax;

  function receive(socket: DatagramSocket, { ip, port }: Address, data: Uint8Array): void {
    if (hasRoom(socket)) socket.process.post(['datagram', socket.id, ip, port, data]);
  }

  function refuse(socket: DatagramSocket): void {
    if (hasRoom(socket)) socket.process.post(['ended', socket.id, 'ECONNREFUSED']);
  }

  /** Each supervisor knows which groups its programs have joined. */
  function sendToGroup(sender: DatagramSocket, group: Address, data: Uint8Array, loopsBack: boolean): void {
    const from = sender.end;
    for (const receiver of allSockets) {
      const to = receiver.end;
      const isReached = to.ip === from.ip ? loopsBack : isOneBridge || to.machine === from.machine;
      if (!isReached || ports.find(to.ip, group) !== receiver) continue;
      travel(from, to, () => {
        if (!isAllowed(from, to, group.port, 'UDP') || !hasRoom(receiver)) return;
        receiver.process.post(['datagram', receiver.id, from.ip, sender.port, data, group.ip]);
      });
    }
  }

  function send(sender: DatagramSocket, wanted: Address, data: Uint8Array): void {
    const from = sender.end;
    const isOwn = isLoopback(wanted.ip);
    const address = isOwn ? wanted : route(from, wanted, sender.choice);
    if (address === 'dropped') return;
    if (address === 'refused') return refuse(sender);
    const to = isOwn ? from : (ports.find(address.ip, address)?.end ?? network.ownerOf(address.ip, from));
    if (to === undefined) return;
    if (sender.flows.size === flowsMax) sender.flows.clear();
    sender.flows.set(keyOf(address), wanted);
    const source = { ip: isOwn ? '127.0.0.1' : from.ip, port: sender.port };
    const sendBack = (answer: Uint8Array): void => travel(to, from, () => receive(sender, wanted, answer));
    travel(from, to, () => {
      // The DNS agent applies NetworkPolicies itself.
      const isDns = to.pod === undefined && address.port === dnsPort;
      if (isDns && serveDns(to.machine, 'udp', data, from.ip, sendBack)) return;
      const receiver = ports.find(to.ip, address);
      const asked = receiver?.flows.get(keyOf(source));
      if (asked === undefined && !isAllowed(from, to, address.port, 'UDP')) return;
      if (receiver === undefined) travel(to, from, () => refuse(sender));
      else receive(receiver, asked ?? source, data);
    });
  }

  return {
    listens: (ip) => ports.hasAny(ip),
    socketsOf(process, end, note) {
      const sockets = new Map<number, { readonly socket: DatagramSocket; close(): void }>();
      function close(id: number): void {
        const bound = sockets.get(id);
        if (bound === undefined) return;
        bound.close();
        allSockets.delete(bound.socket);
        sockets.delete(id);
      }
      const calls: DatagramCalls = {
        bindDatagrams(id, ip, port) {
          const socket = { id, ip, port, process, end, choice: end.random.u32(), flows: new Map() };
          sockets.set(id, { socket, close: ports.bind(end.ip, socket, socket).close });
          allSockets.add(socket);
        },
        sendDatagram(id, ip, port, data, loopsBack) {
          const socket = sockets.get(id)?.socket;
          if (socket === undefined) return;
          if (!isGroup(ip)) return send(socket, { ip, port }, data);
          if (!isOneBridge) note('sends multicast or broadcast datagrams, which in a cluster reach only its own node');
          sendToGroup(socket, { ip, port }, data, Boolean(loopsBack));
        },
      };
      return { calls, close, closeAll: () => sockets.keys().forEach(close) };
    },
  };
}
