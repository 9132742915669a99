// Floating addresses on this host's interfaces. Each is a /32 with a label and a lifetime: it brings no route, is never
// chosen as a source address, and disappears by itself if the peer dies.

import { floatingIpLimits } from '../../../cluster/limits/floating-ip.ts';
import { isHostAddress } from '../../../cluster/objects/network/floating-ip.ts';
import { parseSubnet } from '../../../cluster/objects/values/ipv4.ts';
import { floatingLabelSuffix, isVirtualDevice, labelledAddresses } from '../../host/interfaces.ts';
import { launchNow } from '../../host/launcher.ts';

export interface InterfaceAddress {
  readonly ip: string;
  readonly cidr: string;
  readonly device: string;
  readonly isFloating: boolean;
  readonly isEthernet: boolean;
}

/** The longest label that the kernel takes. */
const labelLengthMax = 15;

export function interfaceAddresses(): readonly InterfaceAddress[] {
  return labelledAddresses()
    .filter(({ family }) => family === 'IPv4')
    .map(({ address, cidr, mac, label, isFloating }) => ({
      ip: address,
      cidr: cidr ?? '',
      device: label.split(':')[0] ?? '',
      isFloating,
      isEthernet: mac !== '00:00:00:00:00:00',
    }));
}

/** The interface on whose LAN the address is. A bridge for VMs or containers counts only if it has the node's address. */
export function lanDeviceOf(ip: string, hostIP: string, present = interfaceAddresses()): string | undefined {
  const onLan = present.filter(({ cidr, isEthernet }) => {
    const network = parseSubnet(cidr);
    return isEthernet && network !== null && isHostAddress(network, ip);
  });
  return (onLan.find((each) => each.ip === hostIP) ?? onLan.find(({ device }) => !isVirtualDevice(device)))?.device;
}

/** The commands of `ip` that leave exactly these floating addresses. `wanted` leads from an address to its LAN's interface. */
export function addressCommands(
  wanted: ReadonlyMap<string, string>,
  lifetimeSeconds: number,
  present: readonly InterfaceAddress[],
): readonly string[] {
  // A label must begin with its interface's name. If that is too long, an entry on `lo` carries the label. The
  // interface needs the address all the same, or a host with arp_ignore set wouldn't answer for it.
  const hasRoom = (device: string): boolean => `${device}${floatingLabelSuffix}`.length <= labelLengthMax;
  const places = new Map([...wanted].map(([ip, device]) => [ip, hasRoom(device) ? [device] : [device, 'lo']]));
  return [
    ...[...places].flatMap(([ip, devices]) =>
      devices.map(
        (device) =>
          `address replace ${ip}/32 dev ${device} ${hasRoom(device) ? `label ${device}${floatingLabelSuffix} ` : ''}` +
          `valid_lft ${lifetimeSeconds} preferred_lft ${lifetimeSeconds}`,
      ),
    ),
    ...present
      .filter(({ ip, device, isFloating }) => isFloating && !places.get(ip)?.includes(device))
      // A twin is known only by its entry on `lo`, so it goes first.
      .sort((a, b) => Number(a.device === 'lo') - Number(b.device === 'lo'))
      .map(({ ip, device }) => `address delete ${ip}/32 dev ${device}`),
  ];
}

/** Resolves with the error, or null. It doesn't queue behind other commands, because a late renewal loses the address. */
export async function runAddressCommands(commands: readonly string[]): Promise<string | null> {
  if (commands.length === 0) return null;
  const { code, stderr } = await launchNow(
    ['ip', '-force', '-batch', '-'],
    commands,
    floatingIpLimits.commandTimeoutMs,
  );
  return code === 0 ? null : stderr.trim().split('\n')[0] || `ip exited with code ${code}`;
}

export async function removeFloatingAddresses(): Promise<void> {
  await runAddressCommands(addressCommands(new Map(), 0, interfaceAddresses()));
}
