// One peer in the real world: settings → ports → createPeer. Everything with a will of its own (sockets,
// files, processes) is opened here and closed here.
//
// What always holds: events reach the peer one at a time; a peer whose disk failed stops at once.

import { readFileSync } from 'node:fs';
import { release } from 'node:os';
import { join } from 'node:path';
import { versionInfo } from '../../cluster/api/model/version.ts';
import { nodeName } from '../../cluster/ids.ts';
import { networkConfigObject } from '../../cluster/objects/network-config.ts';
import { bootstrapRecovery } from '../../cluster/log/log.ts';
import type { ContainersPort, DiskRecovery, PeerEvent, Ports } from '../../cluster/ports.ts';
import { createPeer, toldReason } from '../../actors/peer.ts';
import type { Lifecycle, Peer } from '../../actors/peer.ts';
import type { PeerConfig } from '../../actors/core/core.ts';
import { givenUpReason, leftReason, refusedPrefix } from '../../actors/membership/departures.ts';
import { createApi } from './api.ts';
import { authorityObject, keepAuthority, readAuthority, readTrust, tokenKeysObject } from './authority.ts';
import { openAudit } from './audit.ts';
import { installedDescriptions } from '../api/descriptions.ts';
import { advertised } from '../host/interfaces.ts';
import { atLevel } from '../host/logging.ts';
import type { LogLevel } from '../host/logging.ts';
import { createLoopWatch } from '../host/loop.ts';
import { initialNetworkConfig, listensEverywhere, openTraffic, storedPodRange } from './network-settings.ts';
import { countBuffersWithHeap, releaseStartupMemory } from '../host/node-flags.ts';
import { processFigures } from '../host/process-figures.ts';
import { createAuthority } from '../api/http/certificates.ts';
import type { KeyPair } from '../api/http/certificates.ts';
import { createClients } from '../api/http/server.ts';
import { createClock } from '../host/clock.ts';
import { openContainers } from '../engines/containers.ts';
import { passBridgeThroughNetfilter } from '../network/podnetwork/bridge-netfilter.ts';
import { requireSharedFiles } from '../engines/docker/engine-files.ts';
import { openDisk } from '../replication/disk.ts';
import { createDns, loopbackDnsAddress } from '../network/dns.ts';
import { createFloatingIps } from '../network/floating-ip.ts';
import { createPaths } from '../network/paths.ts';
import { createNetwork } from '../replication/libp2p.ts';
import { loadIdentity } from '../replication/libp2p/identity.ts';
import { eraseFile, refuseForeignFiles, writeOwnFile } from '../host/ownership.ts';
import { withRoomAsync } from '../host/room.ts';
import { machineIds } from '../host/machine.ts';
import { nodeCapacity } from './node-resources.ts';
import { protectFromOomKiller } from '../host/oom-score.ts';
import { createPressure } from '../host/pressure.ts';
import { createProbes } from '../engines/probes.ts';
import { createFlowStreams } from '../engines/probes/flow-streams.ts';
import { createRandomPort } from '../host/random.ts';
import { createOutbound } from '../api/outbound.ts';
import { createReplicatedStorage } from '../storage/replicated.ts';
import { frontRecord } from '../storage/replicated/paths.ts';
import { createVolumes } from '../storage/volumes.ts';
import { containerProcesses, createWatchdog } from '../engines/watchdog.ts';
import { createImageStore } from './image-store.ts';
import { logLineOf } from './log-lines.ts';
import { loadSchedulingPolicy } from './scheduling-policy.ts';
import { writeSettings } from './settings.ts';
import type { Membership, Settings } from './settings.ts';
import { thisRelease } from '../../cluster/release.ts';
import { releaseInfo } from '../../cluster/objects/node-release.ts';
import type { Family } from '../../cluster/metrics.ts';
import { kubeletSettings } from './kubelet-settings.ts';
import { createVolumeTasks } from '../storage/tasks.ts';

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
    duplicateOf: (original) => peer.stop(`${dir} is a copy of ${given.name}, which is running at ${original}; to add `
      + `this machine as a new member, run \`shoal reset --dir ${dir}\`, then \`shoal join\` with a name of its own`),
  });
  const flows = createFlowStreams((): ContainersPort => containers);
  const traffic = await openTraffic(given, network.peerId, warn);
  const imageStore = createImageStore({
    dir, settings: given, peerId: network.peerId, state: () => peer.state(), deliver: events.deliver, warn,
  });
  const containers = await withRoomAsync(dir, () => openContainers({
    podNetwork: traffic, endpoint: given.runtimeEndpoint, images: imageStore,
    choice: given.runtime, engine: given.engine, dir: join(dir, 'runtime'), owner: network.peerId,
    hostIP: given.hostIP, deliver: flows.intercept(events.deliver), log,
  }));
  const probes = createProbes({ flows, reaches: () => traffic.reachesPods, deliver: events.deliver });
  const { files } = containers;
  if (files !== undefined) await withRoomAsync(dir, () => requireSharedFiles(files, dir));
  const settings = { ...given, engine: containers.engine };
  if (settings.engine !== given.engine) writeSettings(dir, settings);
  if (settings.engine !== null) passBridgeThroughNetfilter(warn);
  const kubelet = await kubeletSettings(dir, settings, containers.name, warn);
  const clients = createClients(events.deliver, undefined, issuer, imageStore.serve);
  const clock = createClock(events.deliver), outbound = createOutbound(events.deliver);
  const dns = createDns({ deliver: events.deliver, log });
  if (settings.engine === null && process.getuid?.() === 0) dns.setAddress(loopbackDnsAddress(network.peerId));
  traffic.onGateway(dns.setAddress);
  const pressure = createPressure({
    dir, storage: containers.storage, thresholds: settings.evictionHard, deliver: events.deliver,
  });
  const watchdog = createWatchdog({
    runtime: containers.name, runtimeDir: join(dir, 'runtime'), owner: network.peerId, nowMs: clock.nowMs,
    deliver: events.deliver, frontRecord: (volume) => frontRecord(dir, volume),
  });
  const replicatedStorage = createReplicatedStorage({ dir, hostIP: settings.hostIP, deliver: events.deliver });
  const paths = createPaths({
    name: settings.name, hostIP: settings.hostIP, onHost: settings.engine === null, bridge: traffic.bridge,
    deliver: events.deliver, warn,
  });
  const floatingIp = createFloatingIps({
    hostIP: settings.hostIP, isLimited: traffic.isLimited, listensEverywhere: listensEverywhere(settings), deliver: events.deliver,
  });
  const ports: Ports = {
    podNetwork: traffic, floatingIp,
    dns, imageStore, probes, pressure, watchdog, replicatedStorage, ...paths && { paths },
    clock, random: createRandomPort(), network, disk: disk.port, containers, traffic, clients, outbound,
    volumeTasks: createVolumeTasks({ dir, pidsOf: containerProcesses(containers.name, join(dir, 'runtime')), deliver: events.deliver }),
    volumes: createVolumes({ dir, engine: containers.files, deliver: events.deliver, log: warn }),
    trace: { event: traceTo(log, settings.logLevel === 'debug') }, ...audit === null ? {} : { audit: audit.log },
  };
  writeOwnFile(dir, 'pid', `${process.pid}\n`, { mode: 0o644 });

  const { authority } = origin;
  const config = { ...peerConfig(dir, settings, containers, authority), audit: audit?.policy ?? null, hostProblem };
  const recovery = origin.founds ? founded(disk.recovery, network, settings) : disk.recovery;

  const ended = Promise.withResolvers<string>();
  let caughtUp = false;
  const lifecycle = (event: Lifecycle): void => {
    if (event.type === 'durable') return become('member');
    // The log traces changes of leader itself, with their causes.
    if (event.type === 'leader') return;
    atLevel(log, levelOf(event))(describe(event));
    if (event.type === 'caught-up') caughtUp = true;
    if (event.type === 'caught-up' && peer.log().members.length === 2) {
      warn('two machines do not survive a failure, and only one is sure to hold every write; join a third');
    }
    if (event.type !== 'stopped') return;
    if (event.reason === leftReason) become('left');
    if (event.reason === givenUpReason) become('given-up');
    if (event.reason.startsWith(refusedPrefix)) become(settings.membership === 'member' ? 'member' : 'refused');
    ended.resolve(event.reason);
  };
  const become = (membership: Membership): void => {
    const podRange = storedPodRange(peer.state()) ?? settings.podRange;
    if (membership !== settings.membership || settings.join !== null || podRange !== settings.podRange) {
      writeSettings(dir, { ...settings, join: null, membership, podRange });
    }
  };
  releaseStartupMemory();
  const peer: Peer = createPeer(ports, { ...config, kubelet, metrics, schedulingPolicy }, recovery, lifecycle);
  if (authority === null && settings.join === null) {
    warn(`${join(dir, 'tls')} has no usable ca.crt and ca.key; restoring them from the cluster state`);
  }
  const api = createApi({
    dir, settings, peer, clients, log, trust: authority && readTrust(dir, authority), kubeletPort: kubelet.port,
  });
  events.open((event) => {
    peer.deliver(event);
    // A request changes the state only through a later event.
    if (event.type !== 'request') api.observe(caughtUp);
  });
  peer.start();
  api.observe(caughtUp);
  return {
    peer, id: network.peerId, serving: api.serving, ended: ended.promise,
    async close() {
      peer.retire();
      await ended.promise;
      events.shut();
      await floatingIp.close();
      await api.close();
      imageStore.close();
      probes.close();
      paths?.close();
      watchdog.close();
      replicatedStorage.close();
      await Promise.all([clients.close(), network.close(), traffic.close(), containers.close()]);
      clock.close();
      outbound.close();
      await Promise.all([disk.close(), audit?.log.close()]);
      eraseFile(dir, 'pid');
    },
  };
}

interface Inbox {
  deliver(event: PeerEvent): void;
  open(to: (event: PeerEvent) => void): void;
  shut(): void;
}

/** Holds events back until the peer exists, then hands them over one at a time. */
function createInbox(): Inbox {
  const waiting: PeerEvent[] = [];
  let target: ((event: PeerEvent) => void) | null = null, shut = false, busy = false;
  const deliver = (event: PeerEvent): void => {
    if (shut) return;
    waiting.push(event);
    if (target !== null && !busy) work(target);
  };
  const work = (to: (event: PeerEvent) => void): void => {
    busy = true;
    try {
      for (let next = waiting.shift(); next !== undefined && !shut; next = waiting.shift()) to(next);
    } catch (error) {
      // A broken invariant ends the process, whatever the library does with it that called us.
      shut = true;
      setImmediate(() => { throw error; });
    }
    busy = false;
  };
  return {
    deliver,
    open(to) {
      target = to;
      work(to);
    },
    shut() { shut = true; },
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
  if (!empty && through !== null && membership === 'member') {
    throw new Error(`${dir} already holds a peer of a cluster; to reconnect it to that cluster, run `
      + `\`shoal start --dir ${dir} --peer ${through.address}\`; to erase it and join as a new member, run `
      + `\`shoal reset --dir ${dir}\` first`);
  }
  if (!empty) return { founds: false, authority: readAuthority(dir) };
  if (through !== null) return { founds: false, authority: null };
  if (membership !== 'none') throw notAMember(dir, membership);
  const authority = readAuthority(dir) ?? await createAuthority(settings.name);
  keepAuthority(dir, authority);
  return { founds: true, authority };
}

function notAMember(dir: string, membership: Exclude<Membership, 'none'>): Error {
  const what = {
    'left': 'has left its cluster', 'given-up': 'was left out when its cluster was recovered',
    'refused': 'was refused when it tried to join', 'member': 'was a member of a cluster, but its log is gone',
  }[membership];
  return new Error(`the peer in ${dir} ${what}; run \`shoal token create\` on a member and \`shoal join\` here, `
    + `or \`shoal reset --dir ${dir}\` to start a new cluster`);
}

function founded(recovery: DiskRecovery, network: { self: unknown; addresses(): readonly string[] },
  settings: Settings): DiskRecovery {
  const member = {
    id: network.self as never, name: settings.name, addresses: network.addresses(), voter: true,
  };
  return { ...recovery, log: bootstrapRecovery(member, [], thisRelease.maxLevel) };
}

function peerConfig(dir: string, settings: Settings,
  containers: ContainersPort & { readonly version: string }, authority: KeyPair | null): PeerConfig {
  const os = process.platform === 'win32' ? 'windows' : process.platform;
  const arch = process.arch === 'x64' ? 'amd64' : process.arch;
  const descriptions = installedDescriptions();
  return {
    ...descriptions === null ? {} : { descriptions }, loop: createLoopWatch(),
    process: processFigures,
    name: nodeName(settings.name), hostIP: settings.hostIP, apiPort: settings.apiPort,
    version: versionInfo.gitVersion, release: thisRelease,
    capacity: nodeCapacity(dir, settings),
    labels: {
      ...settings.nodeLabels,
      'kubernetes.io/hostname': settings.name, 'kubernetes.io/os': os, 'kubernetes.io/arch': arch,
    },
    nodeInfo: {
      kubeletVersion: versionInfo.gitVersion, ...releaseInfo(versionInfo.gitVersion, thisRelease),
      operatingSystem: os, architecture: arch,
      osImage: osImage(), kernelVersion: release(), ...machineIds(),
      containerRuntimeVersion: containers.version,
    },
    electionTimeoutMs: settings.electionTimeoutMs,
    join: settings.join, peers: settings.peers ?? [], staleReads: settings.staleReads,
    founding: authority === null ? []
      : [authorityObject(authority), tokenKeysObject(), networkConfigObject(initialNetworkConfig(dir, settings))],
  };
}

function osImage(): string {
  try {
    return /^PRETTY_NAME="?([^"\n]+)/m.exec(readFileSync('/etc/os-release', 'utf8'))?.[1] ?? process.platform;
  } catch {
    return process.platform;
  }
}

/**
 * With SHOAL_TRACE=area,area or SHOAL_TRACE=all, what the core reports goes to the log, one line each. Why a
 * peer can't join yet is always told, for somebody is waiting for it.
 */
function traceTo(log: (line: string) => void, isDebug: boolean): Ports['trace']['event'] {
  let told = '';
  const wanted = new Set((process.env['SHOAL_TRACE'] ?? '').split(',').filter((area) => area !== ''));
  if (isDebug && wanted.size === 0) wanted.add('all');
  const trace = atLevel(log, isDebug ? 'debug' : 'info'), error = atLevel(log, 'error');
  return (area, what, fields) => {
    if (area === 'join' && what === 'again' && fields['reason'] !== told) {
      told = String(fields['reason']);
      atLevel(log, 'warn')(`can't join yet: ${told}; trying again`);
    }
    if (what === 'panicked') error(`internal error, please report it: ${fields['request']}: ${fields['why']}`);
    const line = logLineOf(area, what, fields);
    if (line !== null) atLevel(log, line[0])(line[1]);
    if (!wanted.has(area) && !wanted.has('all')) return;
    trace(`${area} ${what} ${
      Object.entries(fields).map(([key, value]) => `${key}=${String(value)}`).join(' ')}`);
  };
}

function levelOf(event: Lifecycle): LogLevel {
  if (event.type === 'stopped') return event.reason === toldReason || event.reason === leftReason ? 'info' : 'error';
  return 'info';
}

function describe(event: Exclude<Lifecycle, { type: 'durable' | 'leader' }>): string {
  switch (event.type) {
    case 'joining': return `joining the cluster through ${event.address}`;
    case 'member': return 'member of the cluster; catching up';
    case 'isolated': return 'no leader yet; running this node\'s pods from its stored state';
    case 'caught-up': return 'caught up; running';
    case 'stopped': return `stopped: ${event.reason}`;
  }
}
