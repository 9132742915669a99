// Chooses the node's IP address at each start, and notices when the host loses it.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { deviceOf, floatingAddresses, hasDevice, hostAddresses, hostAddressOf } from '../../host/interfaces.ts';
import { hostOf } from '../../replication/libp2p/addresses.ts';
import type { Settings } from '../../peer/settings.ts';
import { isOwnAddress } from '../../host/free-port.ts';

type NodeAddress = Pick<Settings, 'hostIP' | 'hostIPSource' | 'hostDevice' | 'hostIPIsSingle'>;

export interface AddressRequest {
  /** `--node-ip`: an address, or `auto`. */
  readonly given: string | undefined;
  readonly listen: string;
  /** A member's `host:port`, if the command line names one. */
  readonly member: string | undefined;
}

export interface AddressWatch {
  /** Why the node can't be reached at its address, or null. */
  problem(): string | null;
  /** Resolves when a detected address has been replaced by another. */
  readonly changed: Promise<void>;
}

const checkMs = 2_000;
/** An address that the host has had beside the node's for this long serves another purpose, and never replaces it. */
const companionMs = 60_000;

/** `stored` is null at the first start. A node keeps its address for as long as the host has it. */
export async function chooseAddress(stored: NodeAddress | null, request: AddressRequest): Promise<NodeAddress> {
  // Earlier releases stored 0.0.0.0 if it was given.
  const given = (request.given ?? stored?.hostIP) === '0.0.0.0' ? 'auto' : request.given;
  if (given !== undefined && given !== 'auto') {
    if (floatingAddresses().includes(given))
      throw new Error(`${given} is a floating address of the cluster; choose another --node-ip`);
    const wasLocal = stored?.hostIP === given && stored.hostIPSource === 'given';
    return { hostIP: given, hostIPSource: wasLocal || (await isOwnAddress(given)) ? 'given' : 'external' };
  }
  if (stored === null || given === 'auto') return detected((await leadingToCluster(request)) ?? hostAddresses()[0]?.ip);
  const { hostIP, hostIPSource } = stored;
  if (hostIPSource === 'given' || hostIPSource === 'external') return { hostIP, hostIPSource };
  if (await isOwnAddress(hostIP)) return detected(hostIP);
  // Older releases didn't record where the address came from. One that the host lacks may be a NAT's.
  if (hostIPSource === undefined && request.member === undefined) return { hostIP };
  const leading = await leadingToCluster(request),
    next = leading !== undefined && mayReplace(stored, leading) ? leading : successor(stored);
  const { hostDevice, hostIPIsSingle } = stored;
  return next === undefined ? { hostIP, hostIPSource: 'detected', hostDevice, hostIPIsSingle } : detected(next);
}

export function watchAddress(address: NodeAddress, isOwn = isOwnAddress): AddressWatch {
  const { hostIP, hostIPSource } = address;
  const changed = Promise.withResolvers<void>();
  let isGone = false,
    checksBeside: ReadonlyMap<string, number> = new Map();
  const isCompanion = (ip: string): boolean => (checksBeside.get(ip) ?? 0) * checkMs >= companionMs;
  async function check(): Promise<void> {
    isGone = !(await isOwn(hostIP));
    if (!isGone) checksBeside = new Map(hostAddresses().map(({ ip }) => [ip, (checksBeside.get(ip) ?? 0) + 1]));
    if (isGone && hostIPSource === 'detected' && successor(address, isCompanion) !== undefined) changed.resolve();
    else setTimeout(() => void check(), checkMs).unref();
  }
  if (hostIPSource === 'given' || hostIPSource === 'detected') void check();
  const problem =
    `the machine no longer has the address ${hostIP}; ` +
    'restore it, or restart the peer with --node-ip ADDRESS or --node-ip auto';
  return { problem: () => (isGone ? problem : null), changed: changed.promise };
}

function detected(hostIP = '127.0.0.1'): NodeAddress {
  const { device, isSingle } = hostAddressOf(hostIP) ?? {};
  return { hostIP, hostIPSource: 'detected', hostDevice: device, ...(isSingle && { hostIPIsSingle: true }) };
}

/** Where the node's address has a network, a /32 belongs to a program such as keepalived, and may move away. */
const mayReplace = ({ hostIPIsSingle }: NodeAddress, ip: string): boolean =>
  hostIPIsSingle === true || hostAddressOf(ip)?.isSingle !== true;

/** An interface that is between two DHCP leases is waited for: another one may not lead to the cluster. */
function successor(own: NodeAddress, isCompanion?: (ip: string) => boolean): string | undefined {
  const { hostDevice } = own,
    addresses = hostAddresses().filter(({ ip }) => mayReplace(own, ip) && isCompanion?.(ip) !== true);
  const same = addresses.find(({ device }) => device === hostDevice);
  return hostDevice !== undefined && hasDevice(hostDevice) ? same?.ip : (same ?? addresses[0])?.ip;
}

async function leadingToCluster({ listen, member }: AddressRequest): Promise<string | undefined> {
  if (deviceOf(hostOf(listen)) !== undefined) return hostOf(listen);
  if (member === undefined) return undefined;
  // Connecting a UDP socket sends nothing, but makes the kernel choose a route and a source address.
  const socket = createSocket('udp4');
  try {
    socket.connect(Number(member.split(':').at(-1)), hostOf(member));
    await once(socket, 'connect');
    const { address } = socket.address();
    return deviceOf(address) === undefined ? undefined : address;
  } catch {
    return undefined;
  } finally {
    socket.close();
  }
}
