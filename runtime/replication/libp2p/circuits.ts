// libp2p's circuit relay (v2), in all three roles: the member that asks for a circuit, the relay, and the member that
// is called. A circuit carries a connection with its own TLS session, so a relay can neither read nor forge it.
//
// The log says who the members are, so the library's discovery and its reservation requests are left out: every member
// that is connected directly counts as reserved.

import { circuitRelayServer, circuitRelayTransport } from '@libp2p/circuit-relay-v2';
import type {
  CircuitRelayServerComponents,
  CircuitRelayTransportComponents,
  RelayReservation,
} from '@libp2p/circuit-relay-v2';
import { relayLimits } from '../../../cluster/limits/relay.ts';
import type { Connection, RemotePeer, Stream } from './types.ts';

export type CircuitComponents = CircuitRelayServerComponents & CircuitRelayTransportComponents;

export interface Circuits {
  dial(relay: Connection, to: RemotePeer): Promise<Connection>;
  /** A member asks this peer for a circuit. */
  onHop(stream: Stream, connection: Connection): Promise<void>;
  /** A relay brings a circuit from another member. */
  onStop(stream: Stream, connection: Connection): Promise<void>;
  /** The two ends of each circuit that this peer carries. */
  carried(): (readonly [RemotePeer, RemotePeer])[];
}

/** How the library's relay opens the second half of a circuit. `request.peer` is the member that asked for it. */
type StopHop = (
  hop: { readonly connection: Connection; readonly request: { readonly peer: { readonly id: Uint8Array } } },
  options: unknown,
) => Promise<Stream | undefined>;

/** `direct` lists the open connections to members that no relay carries, the newest first. */
export function createCircuits(given: CircuitComponents, direct: () => readonly Connection[]): Circuits {
  const components = Object.create(given, {
    connectionManager: {
      value: {
        getConnections: (peer: RemotePeer) => direct().filter(({ remotePeer }) => remotePeer.equals(peer)),
        openConnection: () => Promise.reject(new Error('the relay is no longer connected')),
      },
    },
    connectionGater: { value: { denyInboundRelayReservation: () => true } },
    transportManager: { value: { listen: () => Promise.resolve() } },
  }) as CircuitComponents;
  const server = circuitRelayServer({ maxOutboundStopStreams: relayLimits.circuitsPerConnectionMax })(components);
  const transport = circuitRelayTransport()(components);
  // The library would register these two handlers itself, for any caller, if it were started.
  const handlers = { server, transport } as unknown as {
    server: Pick<Circuits, 'onHop'> & { stopHop: StopHop };
    transport: Pick<Circuits, 'onStop'>;
  };
  const carried = new Map<Stream, readonly [RemotePeer, RemotePeer]>();
  const stopHop = handlers.server.stopHop.bind(server);
  handlers.server.stopHop = async (hop, options) => {
    const stream = await stopHop(hop, options);
    const from = direct().find(
      ({ remotePeer }) => Buffer.compare(remotePeer.toMultihash().bytes, hop.request.peer.id) === 0,
    );
    if (stream?.status === 'open' && from !== undefined) {
      carried.set(stream, [from.remotePeer, hop.connection.remotePeer]);
      // A circuit is of no use once either end has closed it.
      for (const end of ['close', 'remoteCloseWrite'] as const)
        stream.addEventListener(end, () => carried.delete(stream));
    }
    return stream;
  };

  return {
    dial(relay, to) {
      const address = relay.remoteAddr.encapsulate(`/p2p-circuit/p2p/${to.toString()}`);
      return transport.dial(address, {
        upgrader: given.upgrader,
        signal: AbortSignal.timeout(relayLimits.dialTimeoutMs),
      });
    },
    onHop(stream, connection) {
      server.reservations.clear();
      for (const { remotePeer, remoteAddr } of direct())
        server.reservations.set(remotePeer, standingReservation(remoteAddr));
      return handlers.server.onHop(withOneReader(stream), connection);
    },
    carried: () => [...carried].flatMap(([stream, ends]) => (stream.writeStatus === 'writable' ? [ends] : [])),
    onStop: (stream, connection) => handlers.transport.onStop(stream, connection),
  };
}

/** It has no limit and never expires. A circuit ends with either of its two connections. */
function standingReservation(addr: RelayReservation['addr']): RelayReservation {
  const signal = Object.assign(new AbortController().signal, { reset: () => undefined, clear: () => undefined });
  return { addr, signal, expiry: new Date(8.64e15) };
}

/**
 * The library splices a circuit with `pipe(source, target, source)`, which gives the source two queues of what it
 * receives and empties only the first. The second would keep every byte for as long as the circuit lasts.
 */
function withOneReader(stream: Stream): Stream {
  const add = stream.addEventListener.bind(stream) as (type: string, ...rest: unknown[]) => void;
  stream.addEventListener = (type: string, ...rest: unknown[]) => {
    if (type !== 'message' || stream.listenerCount('message') === 0) add(type, ...rest);
  };
  return stream;
}
