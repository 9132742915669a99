// Reads from a pod's sockets whether it listens, whether it has clients, and whether it is connected to given addresses.

import { isIpv4 } from '../../../cluster/objects/values/ipv4.ts';
import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import { runTool } from '../../host/command.ts';
import type { OpenNamespace } from '../podnetwork/sandboxes.ts';

/** Whether the pod has a listening socket or, with `isInUse`, may be serving a client. Null if that can't be told. */
export async function isListening(open: OpenNamespace | undefined, isInUse = false): Promise<boolean | null> {
  const states = isInUse ? ['state', 'all', 'exclude', 'time-wait'] : ['--listening'];
  const listing = await listSockets(open, ['--tcp', '--udp', ...states]);
  if (listing === null) return null;
  return isInUse ? mayServe(listing) : listing !== '';
}

/** Whether the pod has, or is opening, a TCP connection to one of the addresses. Null if that can't be told. */
export async function isConnected(open: OpenNamespace | undefined, ips: readonly string[]): Promise<boolean | null> {
  if (ips.length > podNetworkLimits.socketsPerCommandMax || !ips.every(isIpv4)) return null;
  const filter = ips.map((ip) => `dst ${ip}`).join(' or ');
  const listing = await listSockets(open, ['--tcp', 'state', 'established', 'state', 'syn-sent', filter]);
  return listing === null ? null : listing !== '';
}

async function listSockets(open: OpenNamespace | undefined, selection: readonly string[]): Promise<string | null> {
  const namespace = await open?.();
  if (!namespace) return null;
  try {
    const enter = `--net=/proc/${process.pid}/fd/${namespace.fd}`;
    const { ok, output } = await runTool('nsenter', [enter, 'ss', '--no-header', '--numeric', ...selection]);
    return ok ? output.trim() : null;
  } finally {
    await namespace.close();
  }
}

/** The states in which the server has closed its end, and its client has acknowledged all of the answer. */
const finishedStates = ['FIN-WAIT-2', 'TIME-WAIT'];

/**
 * Whether a listing of `ss` has a connection from outside the pod to a listening port. A quiet connection counts, because
 * it may be a WebSocket or a slow request. So does a UDP port, because nothing tells when it has lost its clients.
 */
export function mayServe(listing: string): boolean {
  const sockets = listing.split('\n').flatMap((line) => {
    const [protocol, state = '', , , local = ''] = line.trim().split(/\s+/);
    const isInternal = /^(127\.|\[::1\]|\[::ffff:127\.)/.test(local);
    return local === '' || isInternal ? [] : [{ protocol, state, port: local.split(':').at(-1) }];
  });
  const listeningPorts = new Set(sockets.filter(({ state }) => state === 'LISTEN').map(({ port }) => port));
  return sockets.some(({ protocol, state, port }) =>
    protocol === 'udp'
      ? state === 'UNCONN'
      : state !== 'LISTEN' && !finishedStates.includes(state) && listeningPorts.has(port),
  );
}
