// The WireGuard device: the kernel's, or that of wireguard-go where the kernel has none. Both outlive the peer, and
// both are set up with `wg`. Deleting the device also ends wireguard-go.

import { writeFileSync } from 'node:fs';
import { wireguardLimits } from '../../../cluster/limits/wireguard.ts';
import { wireguardPort } from '../../../cluster/objects/network/node-network.ts';
import { attempt, hasProgram, runBatch } from '../../host/command.ts';
import { launchNow } from '../../host/launcher.ts';
import type { HostLink } from '../podnetwork/host.ts';
import type { WireguardPeer } from './layout.ts';

export interface Device {
  ensureLink(address: string, mtu: number, found: HostLink | undefined): Promise<void>;
  /** The peers that it has, by public key. */
  read(): Promise<DeviceState>;
  configure(wanted: DeviceConfig, present: DeviceState): Promise<void>;
}

export interface KeyPair {
  readonly privateKey: string;
  readonly publicKey: string;
}

export interface DeviceConfig {
  readonly keys: KeyPair;
  readonly peers: readonly WireguardPeer[];
  /** Keeps the way in through a NAT router open. */
  readonly keepsAlive: boolean;
}

export interface DeviceState {
  readonly publicKey: string;
  readonly port: number;
  readonly peers: ReadonlyMap<string, PresentPeer>;
}

interface PresentPeer {
  /** `host:port`, where its packets last came from. */
  readonly endpoint: string | null;
  readonly allowedIPs: string;
  readonly keepsAlive: boolean;
  readonly hasSession: boolean;
}

export function openDevice(name: string): Device {
  return {
    async ensureLink(address, mtu, found) {
      if (found === undefined) await create(name);
      if (found?.up === true && found.mtu === mtu && found.addresses.includes(address)) return;
      await runBatch('ip', [
        `address flush dev ${name}`,
        `address add ${address}/32 dev ${name}`,
        `link set ${name} mtu ${mtu} up`,
      ]);
      // A node's address can arrive here although its main route leads elsewhere. WireGuard checks senders by itself.
      writeFileSync(`/proc/sys/net/ipv4/conf/${name}/rp_filter`, '2');
    },
    read: async () => parseDump(await tool(['wg', 'show', name, 'dump']), Date.now() / 1000),
    async configure(wanted, present) {
      const lines = changesFor(wanted, present),
        keys = new Set(wanted.peers.map(({ publicKey }) => publicKey));
      // The private key goes through a pipe, so that it shows in no command line.
      if (lines.length > 0) await tool(['wg', 'addconf', name, '/dev/stdin'], lines);
      const removals = [...present.peers.keys()]
        .filter((key) => !keys.has(key))
        .flatMap((key) => ['peer', key, 'remove']);
      if (removals.length > 0) await tool(['wg', 'set', name, ...removals]);
    },
  };
}

async function create(name: string): Promise<void> {
  if ((await attempt('ip', ['link', 'add', name, 'type', 'wireguard'])) !== null) return;
  if (!hasProgram('wireguard-go'))
    throw new Error('the kernel has no WireGuard; load its module, or install the package wireguard-go');
  // With either of these variables, it would stay in the foreground or keep this command's output open.
  await tool(['env', '-u', 'LOG_LEVEL', '-u', 'WG_PROCESS_FOREGROUND', 'setsid', 'wireguard-go', name]);
}

async function tool(command: readonly string[], input: readonly string[] = []): Promise<string> {
  const { code, stdout, stderr } = await launchNow(command, input, wireguardLimits.commandTimeoutMs);
  if (code === 0) return stdout;
  const program = command.includes('wireguard-go') ? 'wireguard-go' : 'wg';
  const reason = (stderr.trim() || stdout.trim()).split('\n').at(-1) || `exit code ${code}`;
  throw new Error(`${program}: ${reason}${/in use/.test(reason) ? `; free the port ${wireguardPort}/UDP` : ''}`);
}

/** Reads the output of `wg show DEVICE dump`: a line for the device, and one for each peer. */
export function parseDump(text: string, nowSeconds: number): DeviceState {
  const [[, publicKey = '', port] = [], ...peers] = text
    .trim()
    .split('\n')
    .map((line) => line.split('\t'));
  return {
    publicKey,
    port: Number(port),
    peers: new Map(
      peers.map(([key = '', , endpoint = '(none)', allowedIPs = '', handshake, , , keepalive]) => [
        key,
        {
          endpoint: endpoint === '(none)' ? null : endpoint,
          allowedIPs: allowedIPs.split(',').sort().join(),
          keepsAlive: keepalive !== 'off',
          hasSession: nowSeconds - Number(handshake) < wireguardLimits.sessionSecondsMax,
        },
      ]),
    ),
  };
}

/** A configuration with only what differs. A peer that works keeps its endpoint, which WireGuard may know better. */
export function changesFor({ keys, peers, keepsAlive }: DeviceConfig, present: DeviceState): readonly string[] {
  const isSame = present.publicKey === keys.publicKey && present.port === wireguardPort;
  return [
    ...(isSame ? [] : ['[Interface]', `PrivateKey = ${keys.privateKey}`, `ListenPort = ${wireguardPort}`]),
    ...peers.flatMap(({ publicKey, endpoint, allowedIPs }) => {
      const found = present.peers.get(publicKey),
        address = `${endpoint}:${wireguardPort}`;
      const moves = endpoint !== null && found?.endpoint !== address && found?.hasSession !== true;
      if (!moves && found?.allowedIPs === allowedIPs.join() && found.keepsAlive === keepsAlive) return [];
      return [
        '[Peer]',
        `PublicKey = ${publicKey}`,
        `AllowedIPs = ${allowedIPs.join()}`,
        ...(moves ? [`Endpoint = ${address}`] : []),
        `PersistentKeepalive = ${keepsAlive ? wireguardLimits.keepaliveSeconds : 'off'}`,
      ];
    }),
  ];
}
