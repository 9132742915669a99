// The systemd units of the VPNs over which nodes may reach each other. A shutdown must stop them after the pods, whose
// replicated volumes need the other nodes.

import { globSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { basename, join } from 'node:path';

const usualUnits = ['tailscaled', 'netbird', 'zerotier-one', 'nebula'];

/** For `After=`, which ignores a unit that isn't there, but has no wildcard for the instances of `wg-quick@`. */
export function vpnUnits(wireguardDir: string = '/etc/wireguard'): string {
  const instances = globSync('*.conf', { cwd: wireguardDir })
    .filter((file) => /^[\w.-]+$/.test(file) && startsWithoutDns(join(wireguardDir, file)))
    .map((file) => `wg-quick@${basename(file, '.conf')}`);
  return [...usualUnits, ...instances.sort()].map((name) => `${name}.service`).join(' ');
}

/**
 * `After=` also orders the boot, and `wg-quick@` waits for ever for an endpoint's name. So the peer wouldn't start while
 * the Internet is down, and never if one of its pods is the host's DNS server.
 */
function startsWithoutDns(configFile: string): boolean {
  try {
    const endpoints = readFileSync(configFile, 'utf8').matchAll(/^\s*Endpoint\s*=\s*\[?([^\s#\]]+)\]?:\d+/gim);
    return [...endpoints].every(([, host = '']) => isIP(host) !== 0);
  } catch {
    return false;
  }
}
