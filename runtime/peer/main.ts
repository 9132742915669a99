// One member in the real world: settings → ports → createPeer. Everything with a will of its own (sockets,
// files, processes) is opened here and closed here.
//
// What always holds: events reach the peer one at a time; a peer whose disk failed stops at once.

import { join } from 'node:path';
import { getHeapStatistics } from 'node:v8';
import { isLoopback } from '../../cluster/objects/ipv4.ts';
import { networkConfigObject } from '../../cluster/objects/network-config.ts';
import { bootstrapRecovery } from '../../cluster/log/log.ts';
import type { DiskRecovery, Ports } from '../../cluster/ports.ts';
import { createPeer } from '../../actors/member/member.ts';
import type { Lifecycle, Peer } from '../../actors/member/member.ts';
import type { PeerConfig } from '../../actors/core/core.ts';
import { createApi } from './api.ts';
import { authorityObject, keepAuthority, memberIdentity, readAuthority, readTrust, tokenKeysObject } from './authority.ts';
import { openAudit } from './audit.ts';
import { installedDescriptions } from '../api/descriptions.ts';
import { advertised } from '../host/interfaces.ts';
import { atLevel } from '../host/logging.ts';
import { createLoopWatch } from '../host/loop.ts';
import { initialNetworkConfig } from './network-settings.ts';
import { releaseMemoryWhenIdle } from '../host/idle-memory.ts';
import { countBuffersWithHeap, releaseStartupMemory } from '../host/node-flags.ts';
import { createAuthority } from '../api/http/certificates.ts';
import type { KeyPair } from '../api/http/certificates.ts';
import { createClients } from '../api/http/server.ts';
import { openDisk } from '../replication/disk.ts';
import { createNetwork } from '../replication/libp2p.ts';
import { loadIdentity } from '../replication/libp2p/identity.ts';
import { eraseFile, refuseForeignFiles, writeOwnFile } from '../host/ownership.ts';
import { protectFromOomKiller } from '../host/oom-score.ts';
import { createOutbound } from '../api/outbound.ts';
import { createImageStore } from './image-store.ts';
import { createInbox } from './inbox.ts';
import { alreadyJoined, followLifecycle, notAMember } from './lifecycle.ts';
import { createWorkerIssuer } from './worker-certificates.ts';
import { hostOf } from '../replication/libp2p/addresses.ts';
import { openNodeHost } from './node-host.ts';
import { loadSchedulingPolicy } from './scheduling-policy.ts';
import { writeSettings } from './settings.ts';
import type { Settings } from './settings.ts';
import { thisRelease } from '../../cluster/release.ts';
import type { Family } from '../../cluster/metrics.ts';

export interface RunningPeer {
  readonly peer: Peer;
  readonly id: string;
  /** Resolves once the API is served. */
  readonly serving: Promise<void>;
  /** Resolves with the reason once the peer has stopped by itself (it left, or its disk failed). */
  readonly ended: Promise<string>;
  close(): Promise<void>;
}

/** Starts the peer that lives in `dir`. Rejects with a clear error where it can't. */
export async function startPeer(dir: string, given: Settings,
  log: (line: string) => void, hostProblem = (): string | null => null,
  metrics = (): readonly Family[] => []): Promise<RunningPeer> {
  countBuffersWithHeap();
  const warn = atLevel(log, 'warn');
  const schedulingPolicy = await loadSchedulingPolicy(given.schedulerPolicy);
  const issuer = given.oidc && (await import('../api/oidc/authenticator.ts')).createAuthenticator(given.oidc, log);
  protectFromOomKiller();
  const events = createInbox(), audit = openAudit(given.audit, atLevel(log, 'error'));
  const { encryptionKeyFile: keyFile } = given;
  refuseForeignFiles(dir, given);
  if (given.membership !== 'none' && given.membership !== 'member') throw notAMember(dir, given.membership);
  // The identity comes first, because it marks the directory as a peer's.
  await loadIdentity(dir, given);
  const disk = await openDisk(dir, events.deliver, { keepsReserve: true, ...keyFile !== null && { keyFile } });
  const origin = await originOf(dir, given, disk.recovery);
  writeSettings(dir, given);
  const network = await createNetwork({
    dir, listen: [given.listen], deliver: events.deliver,
    advertise: (listening) => advertised(listening, given.hostIP),
    usesRelays: !isLoopback(given.hostIP), isForwarded: given.hostIPSource === 'external',
    duplicateOf: (original) => peer.stop(`${dir} is a copy of ${given.name}, which is running at ${original}; to add `
      + `this machine as a new member, run \`shoal reset --dir ${dir}\`, then \`shoal join\` with a name of its own`),
  });
  const imageStore = createImageStore({
    dir, settings: given, state: () => peer.state(), deliver: events.deliver, warn,
    identity: memberIdentity(given.name, network.peerId, () => peer.state()),
  });
  const host = await openNodeHost({ dir, given, peerId: network.peerId, imageStore, deliver: events.deliver, log }), { settings } = host;
  const clients = createClients(events.deliver, undefined, issuer, imageStore.serve), outbound = createOutbound(events.deliver);
  const ports: Ports = { ...host.ports, imageStore, network, disk: disk.port, clients, outbound, ...audit === null ? {} : { audit: audit.log } };
  writeOwnFile(dir, 'pid', `${process.pid}\n`, { mode: 0o644 });

  const { authority } = origin;
  const config = { ...host.config, ...memberConfig(dir, settings, authority), audit: audit?.policy ?? null, hostProblem };
  const recovery = origin.founds ? founded(disk.recovery, network, settings) : disk.recovery;

  const record = followLifecycle(dir, settings, () => peer.state(), log);
  let caughtUp = false;
  const lifecycle = (event: Lifecycle): void => {
    record.hear(event);
    if (event.type !== 'caught-up') return;
    caughtUp = true;
    if (peer.log().members.length === 2) warn('two machines do not survive a failure, and only one is sure to hold every write; join a third');
  };
  const issueWorkerCertificate = createWorkerIssuer({
    remoteHost: network.remoteHost,
    apiAddresses: () => [settings.hostIP, ...settings.tlsSans ?? [], ...peer.log().members.flatMap(({ addresses }) => addresses.map(hostOf))],
  });
  releaseStartupMemory();
  const stopReleasingMemory = releaseMemoryWhenIdle();
  const peer: Peer = createPeer(ports, { ...config, metrics, schedulingPolicy, issueWorkerCertificate, heapBytesMax: getHeapStatistics().heap_size_limit }, recovery, lifecycle);
  if (authority === null && settings.join === null) {
    warn(`${join(dir, 'tls')} has no usable ca.crt and ca.key; restoring them from the cluster state`);
  }
  const api = createApi({
    dir, settings, peer, clients, log, trust: authority && readTrust(dir, authority), kubeletPort: config.kubelet?.port,
  });
  events.open((event) => {
    peer.deliver(event);
    // A request changes the state only through a later event.
    if (event.type !== 'request') api.observe(caughtUp);
  });
  peer.start();
  api.observe(caughtUp);
  return {
    peer, id: network.peerId, serving: api.serving, ended: record.ended,
    async close() {
      peer.retire();
      await record.ended;
      events.shut();
      stopReleasingMemory();
      imageStore.close();
      await Promise.all([host.close(), api.close().then(() => Promise.all([clients.close(), network.close()]))]);
      outbound.close();
      await Promise.all([disk.close(), audit?.log.close()]);
      eraseFile(dir, 'pid');
    },
  };
}

interface Origin { readonly founds: boolean; readonly authority: KeyPair | null }

/**
 * Whether this peer founds a cluster, and the CA as far as it is known here. A CA that is kept is the
 * cluster's own, unless this peer is about to join another one.
 */
async function originOf(dir: string, settings: Settings, { log }: DiskRecovery): Promise<Origin> {
  const empty = log.entries.length === 0 && log.snapshot.members.length === 0;
  const { join: through, membership } = settings;
  if (!empty && through !== null && membership === 'member') throw alreadyJoined(dir, through.address);
  if (!empty) return { founds: false, authority: readAuthority(dir) };
  if (through !== null) return { founds: false, authority: null };
  if (membership !== 'none') throw notAMember(dir, membership);
  const authority = readAuthority(dir) ?? await createAuthority(settings.name);
  keepAuthority(dir, authority);
  return { founds: true, authority };
}

function founded(recovery: DiskRecovery, network: { self: unknown; addresses(): readonly string[] },
  settings: Settings): DiskRecovery {
  const member = {
    id: network.self as never, name: settings.name, addresses: network.addresses(), voter: true,
  };
  return { ...recovery, log: bootstrapRecovery(member, [], thisRelease.maxLevel) };
}

function memberConfig(dir: string, settings: Settings, authority: KeyPair | null): Partial<PeerConfig> {
  const descriptions = installedDescriptions();
  return {
    ...descriptions === null ? {} : { descriptions }, loop: createLoopWatch(),
    electionTimeoutMs: settings.electionTimeoutMs, staleReads: settings.staleReads,
    founding: authority === null ? []
      : [authorityObject(authority), tokenKeysObject(), networkConfigObject(initialNetworkConfig(dir, settings))],
  };
}
