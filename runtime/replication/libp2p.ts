// The network of a real peer: libp2p over TCP, TLS 1.3 with the peers' own keys, yamux, and gossipsub for the
// commit feed. No other service runs: no discovery, no identify, no ping; members relay for each other.
// Who is spoken to comes from the log, through `setMembers`; all others meet the door (`libp2p/strangers.ts`).
// What always holds: `from` is the identity that the channel proved; events come one at a time and never from
// inside a call; after `close` nothing is delivered.

import { yamux } from '@chainsafe/libp2p-yamux';
import { peerIdFromPrivateKey, peerIdFromString } from '@libp2p/peer-id';
import { createLibp2p } from 'libp2p';
import type { Libp2p, Libp2pOptions } from 'libp2p';
import type { Multiaddr } from '@multiformats/multiaddr';
import { assert } from '../../cluster/assert.ts';
import type { PeerId } from '../../cluster/ids.ts';
import { limits } from '../../cluster/limits.ts';
import { connectionLimits } from '../../cluster/limits/connections.ts';
import { relayLimits } from '../../cluster/limits/relay.ts';
import type { NetworkEvent, NetworkPort, NetworkStats } from '../../cluster/ports.ts';
import { orLastKnown } from '../host/descriptors.ts';
import { answerCallBack, callBackProtocol, remoteHost, requestCallBack } from './libp2p/call-back.ts';
import type { CallBackReply } from './libp2p/call-back.ts';
import { channel } from './libp2p/channel.ts';
import { createClocks, isNotValidYet } from './libp2p/clocks.ts';
import type { CircuitComponents } from './libp2p/circuits.ts';
import { answerObserved, createContactBook, observedProtocol } from './libp2p/contacts.ts';
import { formatAddress, parseAddress, parseListenAddress, reachable } from './libp2p/addresses.ts';
import type { Feed, FeedOptions } from './libp2p/feed.ts';
import { createHandshakes, queuedChannels } from './libp2p/handshakes.ts';
import { createInstances, instanceProtocol } from './libp2p/instances.ts';
import { loadIdentity } from './libp2p/identity.ts';
import type { PrivateKey } from './libp2p/identity.ts';
import { createMembers, hangUp, idOf, peerProtocol, streamsPerProtocol } from './libp2p/members.ts';
import type { Members } from './libp2p/members.ts';
import { createRelays } from './libp2p/relays.ts';
import { createStrangers, joinProtocol } from './libp2p/strangers.ts';
import type { Strangers } from './libp2p/strangers.ts';
import { transport } from './libp2p/transport.ts';
import type { Connection, NetworkCounters, RemotePeer, Stream } from './libp2p/types.ts';
import { createWorkerLinks, workerProtocol } from './libp2p/worker-links.ts';
import type { WorkerConnections } from './libp2p/worker-links.ts';

export interface NetworkOptions {
  /** Where the identity is kept; one of `dir` and `privateKey` is given. */
  readonly dir?: string;
  readonly privateKey?: PrivateKey;
  /** `IP:port` or multiaddrs; port 0 takes any that is free. */
  readonly listen: readonly string[];
  /** What others should dial, if that is not where this peer listens. */
  readonly announce?: readonly string[];
  /** Chooses and orders the addresses to advertise, among those that it listens at. */
  advertise?(listening: readonly string[]): readonly string[];
  /** Whether to reach members through others where a direct connection fails, and to relay for them. */
  readonly usesRelays?: boolean;
  /** A router forwards this peer's ports, so it doesn't count as behind NAT. */
  readonly isForwarded?: boolean;
  /** False for a caller that never becomes a member in this process, so that gossipsub isn't loaded. */
  readonly hasFeed?: boolean;
  deliver(event: NetworkEvent): void;
  /** A member has refused this process, because an older one at that address has the same identity. */
  duplicateOf?(address: string): void;
}

/** The node's own `getMultiaddrs` leaves out public addresses, which nobody verifies here. */
interface Listeners { getAddrs(): Multiaddr[] }
type Components = FeedOptions['components'] & { readonly transportManager: Listeners };

export type Network = NetworkPort & {
  readonly peerId: PeerId;
  stats(): NetworkStats;
  /** The IP address that a peer is connected from, or null. */
  remoteHost(peer: PeerId): string | null;
  /** Asks the member at this address to connect to a port of this machine. Null if it doesn't answer. */
  askToCallBack(address: string, port: number): Promise<CallBackReply | null>;
  close(): Promise<void>;
};

/** Listens, and is ready when this returns. Throws an error that names an address it can't listen at. */
export async function createNetwork(options: NetworkOptions): Promise<Network> {
  const key = options.privateKey ?? await loadIdentity(present(options.dir));
  const self = idOf(peerIdFromPrivateKey(key));
  const announce = options.announce?.map(parseAddress);
  const counters: NetworkCounters = { bytesIn: 0, bytesOut: 0, dropped: 0 };
  let closed = false;
  const deliver = (event: NetworkEvent): void => { if (!closed) options.deliver(event); };
  /** For what may happen inside a call. */
  const tell = (event: NetworkEvent): void => queueMicrotask(() => deliver(event));

  const parts: { node?: Libp2p; feed?: Feed; listeners?: Listeners } = {};
  const node = (): Libp2p => present(parts.node);
  let circuitComponents: CircuitComponents | undefined;
  const relays = createRelays({
    node, components: () => present(circuitComponents), isMember: (peer) => members.has(peer), isVoter: (peer) => members.isVoter(peer),
  });
  const book = createContactBook(({ remotePeer }) => members.has(remotePeer), options.isForwarded === true);
  const members: Members = createMembers({
    self, counters, node, relays: options.usesRelays ? relays : undefined, isBehindNat: book.isBehindNat,
    onFrame: (from, frame) => deliver({ type: 'message', from, frame }),
    onOpen: (connection) => parts.feed?.connected(connection),
    onDisconnected: (peer) => tell({ type: 'disconnected', peer }),
  });
  const connectionsOf = (peer: PeerId): Connection[] => openConnections(node(), peerIdFromString(peer));
  const handshakes = createHandshakes();
  const workers = createWorkerLinks({
    counters, connectionsOf, isBacklogged: handshakes.isBacklogged,
    dial(address, cancelled, ended) {
      const attempt = dialPatiently(node(), address, cancelled);
      void attempt.catch(() => null).then((connection) => {
        if (cancelled.aborted) return connection?.abort(new Error('no longer needed'));
        ended();
        reportDial(address, attempt);
      });
    },
    onOpen: (connection) => strangers.linked(connection),
    onFrame: (from, frame) => deliver({ type: 'worker-message', from, frame }),
    onDisconnected: (peer) => tell({ type: 'disconnected', peer }),
  });
  const strangers = createStrangers({
    counters, connectionsOf, isWorker: workers.isWorker,
    isMember: (peer) => members.has(peer),
    onFrame: (from, frame) => deliver({ type: 'join-message', from, frame }),
    onDoorClosed: (peer) => tell({ type: 'disconnected', peer }),
    forget: (peer) => { node().peerStore.delete(peer).catch(() => undefined); },
  });
  const clocks = createClocks(members.has, (peer) => tell({ type: 'disconnected', peer }));
  const listening = orLastKnown(() => present(parts.listeners).getAddrs());
  const instances = createInstances({
    self,
    address: () => addresses()[0] ?? '',
    connectionsOf: (peer) => openConnections(node(), peer),
    refused: (original) => options.duplicateOf?.(original),
  });
  function reportDial(address: string, attempt: Promise<Connection>): void {
    void attempt.then((connection) => {
      strangers.dialled(connection);
      tell({ type: 'dialled', address, peer: idOf(connection.remotePeer), error: null });
    }).catch((error: unknown) => {
      const reason = error instanceof Error ? error.message : String(error);
      tell({ type: 'dialled', address, peer: null, error: `${address}: ${reason}${clockAdvice(reason)}` });
    });
  }
  function addresses(): readonly string[] {
    if (announce !== undefined) return announce.map(formatAddress);
    const all = reachable(listening());
    return options.advertise?.(all) ?? all;
  }
  /** Lets a stream in if it comes from a member, and not from a copy of one. Until then its data is buffered. */
  async function accepts(stream: Stream, connection: Connection): Promise<boolean> {
    await strangers.decided(connection);
    if (members.has(connection.remotePeer)) await instances.check(connection.remotePeer);
    return connection.status === 'open' && requireMember(stream, connection);
  }
  function requireMember(stream: Stream, connection: Connection): boolean {
    if (members.has(connection.remotePeer)) return true;
    stream.abort(new Error('members only'));
    hangUp(connection);
    return false;
  }
  const feeds = options.hasFeed === false ? null : await import('./libp2p/feed.ts');
  parts.node = await createLibp2p({
    ...settings(key, options.listen), start: false,
    connectionEncrypters: queuedChannels(clocks.observe(channel()), handshakes, feeds !== null),
    connectionGater: gater(members, strangers, workers),
    services: {
      circuits(components: CircuitComponents) {
        circuitComponents = components;
        return {};
      },
      feed(components: Components) {
        parts.listeners = components.transportManager;
        if (feeds === null) return {};
        return parts.feed = feeds.createFeed({ components, counters, accepts, onFrame: (frame) => deliver({ type: 'feed', frame }) });
      },
    },
  });
  await node().handle(peerProtocol, async (stream, connection) => {
    if (await accepts(stream, connection)) members.streamOpened(stream, connection);
  }, streamsPerProtocol);
  await node().handle(workerProtocol, workers.streamOpened, streamsPerProtocol);
  await node().handle(callBackProtocol, answerCallBack);
  await node().handle(observedProtocol, answerObserved, streamsPerProtocol);
  if (options.usesRelays) await relays.listen();
  node().addEventListener('connection:open', ({ detail }) => book.connectionOpened(detail));
  await node().handle(instanceProtocol, async (stream, connection) => {
    if (requireMember(stream, connection)) await instances.answer(stream);
  });
  await start(node(), members, strangers, workers, parts.feed, options.listen);
  let ticks = 0;
  const tending = setInterval(() => {
    members.tend();
    strangers.tend();
    ticks += 1;
    if (feeds === null || ticks % feedTendTicks !== 0) return;
    tendFeed(node(), members, present(parts.feed), feeds.carriesFeed);
    // A copy gets in if the original is too slow to answer at that moment.
    for (const { remotePeer } of node().getConnections()) if (members.has(remotePeer)) void instances.check(remotePeer);
  }, limits.linkTendMs);
  tending.unref();
  return {
    self, peerId: self,
    addresses, contacts: book.contacts,
    duplicates: instances.duplicates, clockMismatches: clocks.mismatches,
    relayed: relays.pairs,
    workers: workers.port,
    remoteHost: (peer) => connectionsOf(peer).map(remoteHost).at(-1) ?? null,
    setMembers(list) {
      members.set(list);
      handshakes.setMembers(list);
      strangers.membersChanged();
    },
    send: members.send,
    publish: (frame) => present(parts.feed).publish(frame),
    dial: (address) => reportDial(address, dial(node(), address)),
    askToCallBack: (address, port) => dial(node(), address).then((connection) => requestCallBack(connection, port), () => null),
    sendJoin: (to, frame) => strangers.send(to, frame),
    stats: () => ({ ...counters, connections: node().getConnections().length }),
    async close() {
      closed = true;
      clearInterval(tending);
      members.close();
      strangers.close();
      workers.close();
      await node().stop();
    },
  };
}

function present<T>(value: T | undefined): T {
  assert(value !== undefined, 'the network is used before it is made');
  return value;
}

const openConnections = (node: Libp2p, peer: RemotePeer): Connection[] =>
  node.getConnections(peer).filter(({ status }) => status === 'open');

/** A few for each protocol, and the circuits of a relay. */
const streamsMax = 16 + 2 * relayLimits.circuitsPerConnectionMax;

function settings(privateKey: PrivateKey, listen: readonly string[]): Libp2pOptions {
  return {
    privateKey,
    addresses: { listen: listen.map((text) => parseListenAddress(text).toString()) },
    transports: [transport()],
    streamMuxers: [yamux({ maxInboundStreams: streamsMax, maxOutboundStreams: streamsMax })],
    // Links find out for themselves, by the frames they carry, whether a connection is alive.
    connectionMonitor: { enabled: false },
    connectionManager: {
      maxConnections: connectionLimits.openMax,
      // handshakes.ts limits handshakes instead of these two, because it can tell voters from other callers.
      maxIncomingPendingConnections: connectionLimits.openMax,
      inboundConnectionThreshold: connectionLimits.openMax,
      maxDialQueueLength: connectionLimits.openMax,
      inboundUpgradeTimeout: connectionLimits.handshakeMs,
      dialTimeout: limits.dialTimeoutMs * limits.addressesDialledMax + connectionLimits.handshakeMs,
      addressDialTimeout: connectionLimits.handshakeMs,
      inboundStreamProtocolNegotiationTimeout: connectionLimits.handshakeMs,
      outboundStreamProtocolNegotiationTimeout: limits.dialTimeoutMs,
      // Addresses are tried in the order of the hints, newest first.
      addressSorter: () => 0,
      reconnectRetries: 0,
    },
  };
}

/** Who may connect is known when the channel has proved who it is: a member, a worker, or one of a few strangers. */
function gater(
  members: Members, strangers: Strangers, workers: WorkerConnections,
): NonNullable<Libp2pOptions['connectionGater']> {
  return {
    denyDialMultiaddr: () => false,
    denyInboundEncryptedConnection: async (peer) =>
      !members.has(peer) && !workers.isWorker(idOf(peer)) && !await strangers.awaitRoom(),
  };
}

async function start(
  node: Libp2p, members: Members, strangers: Strangers, workers: WorkerConnections, feed: Feed | undefined, listen: readonly string[],
): Promise<void> {
  node.addEventListener('connection:open', ({ detail: connection }) => {
    if (members.has(connection.remotePeer)) return members.connectionOpened(connection);
    workers.connectionOpened(connection);
    strangers.connectionOpened(connection);
  });
  node.addEventListener('connection:close', ({ detail: connection }) => {
    strangers.connectionClosed(connection);
    workers.connectionClosed(connection);
    members.connectionClosed(connection);
    if (openConnections(node, connection.remotePeer).length === 0) feed?.disconnected(connection.remotePeer);
  });
  await node.handle(joinProtocol, (stream, connection) => strangers.streamOpened(stream, connection),
    streamsPerProtocol);
  try {
    await node.start();
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new Error(`can't listen at ${listen.join(', ')}: ${reason}`);
  }
}

/** Longer than an attempt to open a stream may take: there is never more than one under way. */
const feedTendTicks = Math.ceil(limits.dialTimeoutMs / limits.linkTendMs) + 1;

/** gossipsub does not open its stream again when it fails or when one of two connections ends. */
function tendFeed(node: Libp2p, members: Members, feed: Feed, carriesFeed: (connections: readonly Connection[]) => boolean): void {
  for (const connection of node.getConnections()) {
    if (connection.status !== 'open' || !members.has(connection.remotePeer)) continue;
    const lettingIn = connection.streams.some(({ protocol }) => protocol === peerProtocol);
    if (lettingIn && !carriesFeed(node.getConnections(connection.remotePeer))) feed.connected(connection);
  }
}

async function dial(node: Libp2p, address: string): Promise<Connection> {
  return node.dial(parseAddress(address), { signal: AbortSignal.timeout(limits.dialTimeoutMs) });
}

/** `addressDialTimeout` bounds it. It makes a new connection, because one that exists may be dead. */
async function dialPatiently(node: Libp2p, address: string, signal: AbortSignal): Promise<Connection> {
  return node.dial(parseAddress(address), { signal, force: true });
}

/** A peer's certificate is valid from an hour before its own time. */
function clockAdvice(reason: string): string {
  return isNotValidYet(reason)
    ? ", so this machine's clock is over an hour behind that peer's; run `timedatectl set-ntp true` on the one that is wrong"
    : '';
}
