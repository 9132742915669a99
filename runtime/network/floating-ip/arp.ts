// Announces addresses and looks for duplicates, with iputils' arping.

import { floatingIpLimits } from '../../../cluster/limits/floating-ip.ts';
import type { FloatingIpReply } from '../../../cluster/ports/floating-ip.ts';
import { runTool } from '../../host/command.ts';
import { launchNow } from '../../host/launcher.ts';
import { interfaceAddresses, lanDeviceOf } from './addresses.ts';

const { announcementsInFlightMax, commandTimeoutMs, probeCount } = floatingIpLimits;

/** Debian's package `arping` is another program, whose flags mean other things. */
export async function arpingProblem(): Promise<string | null> {
  const { output } = await runTool('arping', ['-V'], commandTimeoutMs);
  return output.includes('iputils')
    ? null
    : "iputils' arping is missing (install the package iputils-arping, or iputils)";
}

/** Sends one gratuitous ARP request for each address. `addresses` leads from an address to its interface. */
export async function announce(addresses: ReadonlyMap<string, string>): Promise<void> {
  const command = ['xargs', '-L', '1', '-P', String(announcementsInFlightMax), 'arping', '-q', '-U', '-c', '1', '-I'];
  const rounds = Math.ceil(addresses.size / announcementsInFlightMax);
  await launchNow(
    command,
    [...addresses].map(([ip, device]) => `${device} ${ip}`),
    commandTimeoutMs * rounds,
  );
}

/** Duplicate address detection (RFC 5227). This host's own addresses answer no probe, so they are looked up. */
export async function probeAddress(ip: string, hostIP: string): Promise<FloatingIpReply> {
  const present = interfaceAddresses(),
    device = lanDeviceOf(ip, hostIP, present);
  const own = present.find((each) => each.ip === ip && !each.isFloating);
  if (own !== undefined) return { type: 'in-use', usedBy: `the interface ${own.device} of ${hostIP}` };
  if (device === undefined) return { type: 'failed' };
  const { ok, output } = await runTool('arping', ['-D', '-c', String(probeCount), '-I', device, ip], commandTimeoutMs);
  const mac = /\[((?:[0-9a-f]{2}:){5}[0-9a-f]{2})\]/i.exec(output)?.[1];
  if (mac !== undefined) return { type: 'in-use', usedBy: mac.toLowerCase() };
  return { type: ok ? 'free' : 'failed' };
}
