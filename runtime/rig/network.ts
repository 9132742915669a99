// The closed network, as commands for `ip -batch` and rules for `nft`. Each LAN is a bridge in the router's network
// namespace, which has no uplink. Host n of LAN l has the address 10.88.l.n, and the router has .254.

import { run } from './programs.ts';
import type { Prefix } from './programs.ts';

export interface Cable {
  /** The name of its end in the router. The host's end is eth0. */
  readonly port: string;
  readonly lan: number;
  /** The host's network namespace, by its name or by a process in it. */
  readonly namespace: string | number;
  /** The host's number, which gives it the same MAC address in every boot. */
  readonly number: number;
}

/** Packets from any of these ports to any of those are dropped. */
export interface Cut {
  readonly from: readonly string[];
  readonly to: readonly string[];
}

/** Stands for the router itself in a cut. */
export const routerPort = 'router';

export const routerNumber = 254;

export const addressOf = (lan: number, number: number): string => `10.88.${lan}.${number}`;

const macOf = (number: number): string => `02:00:00:00:00:${number.toString(16).padStart(2, '0')}`;

export async function configure(namespace: Prefix, commands: readonly string[]): Promise<void> {
  await run("set up the hosts' network", [...namespace, 'ip', '-batch', '-'], { input: `${commands.join('\n')}\n` });
}

/** For the router. */
export function lanCommands(lan: number): string[] {
  return [
    `link add lan${lan} address ${macOf(routerNumber)} up type bridge`,
    `address add ${addressOf(lan, routerNumber)}/24 dev lan${lan}`,
  ];
}

/** For the router. */
export function plugCommands({ port, lan, namespace, number }: Cable): string[] {
  return [
    `link add ${port} type veth peer name eth0 address ${macOf(number)} netns ${namespace}`,
    `link set ${port} master lan${lan} up`,
  ];
}

/** For a host that is plugged in. */
export function addressCommands(ip: string): string[] {
  return [
    'link set lo up',
    `address add ${ip}/24 dev eth0`,
    'link set eth0 up',
    `route add default via ${ip.replace(/\d+$/, String(routerNumber))}`,
  ];
}

/**
 * Replaces all earlier cuts at once. ARP still passes: without it, a cut in one direction would soon stop the other
 * too, and senders would get an error where a real partition gives them silence.
 */
export function cutRules(cuts: readonly Cut[]): string {
  const forward: string[] = [];
  const input: string[] = [];
  const output: string[] = [];
  for (const cut of cuts) {
    const from = portSet(cut.from);
    const to = portSet(cut.to);
    if (from !== null && to !== null) forward.push(`iifname ${from} oifname ${to} drop`);
    if (from !== null && cut.to.includes(routerPort)) input.push(`iifname ${from} drop`);
    if (to !== null && cut.from.includes(routerPort)) output.push(`oifname ${to} drop`);
  }
  const chains = Object.entries({ forward, input, output }).flatMap(([hook, rules]) => [
    `chain ${hook} { type filter hook ${hook} priority 0;`,
    'meta protocol arp accept',
    ...rules,
    '}',
  ]);
  return ['table bridge cuts', 'delete table bridge cuts', 'table bridge cuts {', ...chains, '}', ''].join('\n');
}

function portSet(ports: readonly string[]): string | null {
  const names = ports.filter((port) => port !== routerPort).map((port) => `"${port}"`);
  return names.length === 0 ? null : `{ ${names.join(', ')} }`;
}
