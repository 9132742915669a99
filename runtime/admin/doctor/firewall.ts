// Looks for firewalls that drop by default and have no rule for Shoal's traffic.
// It reads the rules without evaluating them, so it only warns.

import { vxlanPort } from '../../network/podnetwork/names.ts';
import { findingsOf } from './finding.ts';
import type { Finding } from './finding.ts';
import type { Host } from './host.ts';

export interface Needs {
  readonly tcpPorts: readonly number[];
  /** VXLAN's by default. */
  readonly udpPorts?: readonly number[];
  readonly podRange: string;
}

interface Table {
  readonly name: string;
  readonly rules: string;
  readonly dropsInput: boolean;
  readonly dropsForwarded: boolean;
}

const { ok, warn } = findingsOf('firewall');

export async function checkFirewall(host: Host, needs: Needs): Promise<Finding[]> {
  const ruleset = await host.run('nft', 'list', 'ruleset');
  if (ruleset === null) return [warn('the rules could not be read', 'check that `nft list ruleset` works')];
  const problems = [...nftTables(ruleset), ...(await legacyTables(host))].flatMap((table) => checkTable(table, needs));
  return problems.length > 0 ? problems : [ok('no default policy blocks peers, the API or pods')];
}

function checkTable(table: Table, { tcpPorts, udpPorts = [vxlanPort], podRange }: Needs): Finding[] {
  const ports = [...tcpPorts.map((port) => `${port}/tcp`), ...udpPorts.map((port) => `${port}/udp`)];
  const closed = table.dropsInput ? ports.filter((port) => !accepts(table.rules, port)) : [];
  const blocksPods = (table.dropsInput || table.dropsForwarded) && !table.rules.includes(podRange);
  const blocked = [...closed, ...(blocksPods ? [`pod traffic (${podRange})`] : [])];
  if (blocked.length === 0) return [];
  const message = `${table.name} drops by default and has no rule for ${blocked.join(', ')}`;
  return [warn(message, fixFor(table, closed, blocksPods ? [podRange] : []))];
}

function fixFor({ name, rules }: Table, ports: readonly string[], ranges: readonly string[]): string {
  if (rules.includes('ufw-')) {
    return [...ports, ...ranges.map((range) => `from ${range}`)].map((rule) => `ufw allow ${rule}`).join('; ');
  }
  if (name.includes('firewalld')) {
    return [
      ...ports.map((port) => `--permanent --add-port=${port}`),
      ...ranges.map((range) => `--permanent --zone=trusted --add-source=${range}`),
      '--reload',
    ]
      .map((flags) => `firewall-cmd ${flags}`)
      .join('; ');
  }
  return [
    ...(ports.length > 0 ? [`accept ${ports.join(', ')} in its input chain`] : []),
    ...ranges.map((range) => `accept traffic from and to ${range} in its input and forward chains`),
  ].join('; ');
}

function nftTables(ruleset: string): Table[] {
  return ruleset.split(/^(?=table )/m).flatMap((rules) => {
    const name = /^table (ip|inet) (?!shoal-)\S+/.exec(rules)?.[0];
    if (name === undefined) return [];
    const dropping = rules
      .split(/^\tchain /m)
      .filter((chain) => /policy drop|^\t\t(counter packets \d+ bytes \d+ )?(drop|reject)\b/m.test(chain));
    const drops = (hook: string): boolean => dropping.some((chain) => chain.includes(`hook ${hook} `));
    // The peer adds its own rules to iptables' FORWARD chain.
    return [
      { name, rules, dropsInput: drops('input'), dropsForwarded: drops('forward') && name !== 'table ip filter' },
    ];
  });
}

async function legacyTables(host: Host): Promise<Table[]> {
  // Merely listing a legacy table would create it.
  if (host.read('/proc/net/ip_tables_names')?.includes('filter') !== true) return [];
  const rules = (await host.run('iptables-legacy', '-w', '-S')) ?? '';
  const dropsInput = /^-P INPUT DROP|^-A INPUT -j (DROP|REJECT)/m.test(rules);
  return [{ name: 'iptables-legacy', rules, dropsInput, dropsForwarded: false }];
}

/** Whether an accept rule, in the syntax of nft or iptables, covers a port such as `7443/tcp`. */
function accepts(rules: string, wanted: string): boolean {
  const [number, protocol = ''] = wanted.split('/'),
    port = Number(number);
  return rules
    .split('\n')
    .filter((rule) => /\baccept\b/i.test(rule) && rule.includes(protocol))
    .some((rule) => {
      const listed = /dports? (\{[^}]*\}|[\d,:-]+)/.exec(rule)?.[1] ?? '';
      const ranges = [...listed.matchAll(/(\d+)(?:[-:](\d+))?/g)];
      return ranges.some(([, low, high = low]) => Number(low) <= port && port <= Number(high));
    });
}
