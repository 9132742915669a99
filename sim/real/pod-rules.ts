// Turns the faults of pods' networks into firewall rules for one real host.

import { isIPv4 } from 'node:net';
import type { PathEnd, PathState } from '../world/pods.ts';

export interface Addressed extends PathEnd {
  readonly addresses: readonly string[];
}

const table = 'ip shoal-faults';
const lots = 1_000_000;

/**
 * Returns a script for `nft -f` that replaces the host's rules. The hooks see packets after a Service's address was
 * replaced. Each packet meets one rule: on the sending pod's host, or else on the receiving pod's.
 */
export function podRules(
  node: string,
  ends: readonly Addressed[],
  disturbance: (from: PathEnd, to: PathEnd) => PathState,
  dropsAll: boolean,
): string {
  const chains: Record<'forward' | 'input' | 'output', string[]> = { forward: [], input: [], output: [] };
  if (dropsAll) chains.forward.push('drop');
  const usable = ends.filter(({ addresses }) => addresses.length > 0 && addresses.every(isIPv4));
  for (const from of usable) {
    for (const to of usable) {
      const podEnd = [from, to].find(({ pod }) => pod !== undefined);
      const verdict = podEnd?.node === node ? verdictOf(disturbance(from, to)) : undefined;
      if (verdict === undefined) continue;
      const [source, destination] = [`ip saddr { ${from.addresses} }`, `ip daddr { ${to.addresses} }`];
      // The node's own connections to its pods are probes, which pass.
      if (to.pod === undefined && to.node === node) chains.input.push(`${source} ct direction original ${verdict}`);
      else if (from.pod === undefined && from.node === node)
        chains.output.push(`${destination} ct direction reply ${verdict}`);
      else chains.forward.push(`${source} ${destination} ${verdict}`);
    }
  }
  const texts = Object.entries(chains)
    .filter(([, rules]) => rules.length > 0)
    .map(([hook, rules]) => `chain ${hook} {\ntype filter hook ${hook} priority -50\n${rules.join('\n')}\n}\n`);
  return `${noRules}${texts.length === 0 ? '' : `table ${table} {\n${texts.join('')}}\n`}`;
}

export const noRules = `add table ${table}\ndelete table ${table}\n`;

function verdictOf({ isCut, loss }: PathState): string | undefined {
  if (isCut || loss >= 1) return 'drop';
  return loss > 0 ? `numgen random mod ${lots} < ${Math.floor(loss * lots)} drop` : undefined;
}
