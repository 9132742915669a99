// The systemd units of the VPNs over which nodes may reach each other. A shutdown must stop them after the pods, whose
// replicated volumes need the other nodes.

import { globSync } from 'node:fs';
import { basename } from 'node:path';

const usualUnits = ['tailscaled', 'netbird', 'zerotier-one', 'nebula', 'wg-quick@wg0'];

/** For `After=`, which ignores a unit that isn't there, but has no wildcard for the instances of `wg-quick@`. */
export function vpnUnits(wireguardDir: string = '/etc/wireguard'): string {
  const tunnels = globSync('*.conf', { cwd: wireguardDir }).map((file) => basename(file, '.conf'));
  const instances = tunnels.filter((name) => /^[\w.-]+$/.test(name)).map((name) => `wg-quick@${name}`);
  return [...new Set([...usualUnits, ...instances.sort()])].map((name) => `${name}.service`).join(' ');
}
