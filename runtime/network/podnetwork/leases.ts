// Hands out the addresses of the node's subnet.
//
// A pod gets its previous address again, also after a reboot, and a freed address is reused as late as possible.
// Both keep outdated endpoints from leading to another application. The runtime says which addresses are in use,
// so losing the file never causes a duplicate.

import { mkdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { contains, formatAddress, formatSubnet, isIpv4 } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import { probeAddress } from '../../../cluster/objects/network/node-network.ts';
import { replaceFile } from '../../host/replace-file.ts';

export interface Lease {
  readonly uid: string;
  readonly ip: string;
}

export interface Leases {
  addressOf(uid: string): string | undefined;
  /** `inUse` lists the sandboxes that run or are about to. Throws if the subnet is full. */
  allocate(subnet: Subnet, uid: string, inUse: readonly Lease[]): string;
  /** Records the address of a sandbox that was found running. */
  adopt(lease: Lease): void;
}

export function openLeases(
  file: string,
  save: (text: string) => unknown = (text) => replaceFile(file, text, { durable: false }),
): Leases {
  mkdirSync(dirname(file), { recursive: true });
  /** Least recently used first. */
  let leases = readLeases(file);
  const addressOf = (uid: string): string | undefined => leases.findLast((lease) => lease.uid === uid)?.ip;

  function renew(recent: readonly Lease[]): void {
    leases = [...leases.filter(({ ip }) => !recent.some((lease) => lease.ip === ip)), ...recent];
    save(leases.map(({ ip, uid }) => `${ip} ${uid}\n`).join(''));
  }

  function neverUsed(subnet: Subnet, busy: ReadonlySet<string>): string | undefined {
    const known = new Set(leases.map(({ ip }) => ip));
    for (const ip of podAddresses(subnet)) if (!known.has(ip) && !busy.has(ip)) return ip;
    return undefined;
  }

  return {
    addressOf,
    allocate(subnet, uid, inUse) {
      leases = leases.filter(({ ip }) => contains(subnet, ip));
      const busy = new Set([...inUse.map(({ ip }) => ip), probeAddress(subnet) ?? '']);
      const idle = leases.filter(({ ip }) => !busy.has(ip));
      const ip = idle.findLast((lease) => lease.uid === uid)?.ip ?? neverUsed(subnet, busy) ?? idle[0]?.ip;
      if (ip === undefined) throw new Error(`no IP addresses available in range ${formatSubnet(subnet)}`);
      renew([...inUse, { uid, ip }]);
      return ip;
    },
    adopt(lease) {
      if (addressOf(lease.uid) !== lease.ip) renew([lease]);
    },
  };
}

/** The first two addresses are the tunnel's and the gateway's, and the last is for broadcasts. */
export function* podAddresses({ base, size }: Subnet): Generator<string> {
  for (let offset = 2; offset < size - 1; offset++) yield formatAddress(base + offset);
}

function readLeases(file: string): readonly Lease[] {
  try {
    return readFileSync(file, 'utf8')
      .split('\n')
      .flatMap((line) => {
        const [ip = '', uid = ''] = line.split(' ');
        return isIpv4(ip) && uid !== '' ? [{ ip, uid }] : [];
      });
  } catch {
    return [];
  }
}
