// Connects members that can't reach each other through a third. Any member relays for any two others, and for nobody
// else. The relay library is loaded when the first circuit is asked for.

import type { Libp2p } from 'libp2p';
import { peerId } from '../../../cluster/ids.ts';
import type { PeerId } from '../../../cluster/ids.ts';
import { relayLimits } from '../../../cluster/limits/relay.ts';
import type { CircuitComponents, Circuits } from './circuits.ts';
import type { Connection, RemotePeer, Stream } from './types.ts';

const hopProtocol = '/libp2p/circuit/relay/0.2.0/hop',
  stopProtocol = '/libp2p/circuit/relay/0.2.0/stop';

export interface RelaysOptions {
  node(): Libp2p;
  components(): CircuitComponents;
  isMember(peer: RemotePeer): boolean;
  isVoter(peer: RemotePeer): boolean;
}

export interface Relays {
  listen(): Promise<void>;
  /** `attempt` counts the failures so far, so that each call asks other relays. */
  dial(to: RemotePeer, attempt: number): Promise<Connection>;
  /** The pairs of members that use a circuit which ends at this peer or passes through it. */
  pairs(): readonly (readonly [PeerId, PeerId])[];
}

export function createRelays({ node, components, isMember, isVoter }: RelaysOptions): Relays {
  let loading: Promise<Circuits> | undefined, loaded: Circuits | undefined;
  const circuits = (): Promise<Circuits> =>
    (loading ??= import('./circuits.ts').then(({ createCircuits }) => (loaded = createCircuits(components(), direct))));

  /** After a power cut, a member's older connections look as open as its new one. */
  function direct(): readonly Connection[] {
    return node()
      .getConnections()
      .filter((each) => each.status === 'open' && each.direct && isMember(each.remotePeer))
      .sort((a, b) => b.timeline.open - a.timeline.open);
  }

  /** Every member behind NAT keeps a connection to the voters, so every other attempt starts with them. */
  function relaysFor(to: RemotePeer, attempt: number): readonly Connection[] {
    const byPeer = Map.groupBy(
      direct().filter(({ remotePeer }) => !remotePeer.equals(to)),
      ({ remotePeer }) => remotePeer.toString(),
    );
    const all = [...byPeer.values()].flatMap(([newest]) => newest ?? []),
      voters = all.filter(({ remotePeer }) => isVoter(remotePeer));
    const pool = attempt % 2 === 0 && voters.length > 0 ? voters : all;
    const first = (Math.floor(attempt / 2) * relayLimits.triedPerDial) % pool.length;
    return [...pool.slice(first), ...pool.slice(0, first)].slice(0, relayLimits.triedPerDial);
  }

  const handler =
    (role: 'onHop' | 'onStop') =>
    async (stream: Stream, connection: Connection): Promise<void> => {
      if (!connection.direct || !isMember(connection.remotePeer)) return stream.abort(new Error('members only'));
      await (await circuits())[role](stream, connection);
    };

  return {
    async listen() {
      const max = relayLimits.circuitsPerConnectionMax,
        options = { maxInboundStreams: max, maxOutboundStreams: max };
      await node().handle(hopProtocol, handler('onHop'), options);
      await node().handle(stopProtocol, handler('onStop'), options);
    },
    pairs() {
      if (loaded === undefined) return [];
      const own = node()
        .getConnections()
        .filter((each) => each.status === 'open' && !each.direct)
        .map(({ remotePeer }) => [node().peerId, remotePeer] as const);
      return [...own, ...loaded.carried()].map(([a, b]) => [peerId(a.toString()), peerId(b.toString())]);
    },
    async dial(to, attempt) {
      const errors: unknown[] = [];
      for (const relay of relaysFor(to, attempt)) {
        const connection = await (await circuits()).dial(relay, to).catch((error: unknown) => void errors.push(error));
        if (connection !== undefined) return connection;
      }
      throw new AggregateError(errors, `no member relays to ${to.toString()}`);
    },
  };
}
