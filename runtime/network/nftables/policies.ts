// The nftables objects for network policies. Each rule of a policy becomes one rule for each protocol, which looks up
// the address in one set and the port in another. Equal sets and chains are shared by all pods.

import { memoize } from '../../../cluster/memoize.ts';
import { contains } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import type { IpBlock } from '../../../cluster/objects/values/ipv6.ts';
import type { AllowRule, PortRange } from '../../../cluster/ports/pod-network.ts';
import { outsiderAddress, shortHash } from '../podnetwork/names.ts';
import { ipv6Elements, isPort, isProtocol, rangeElements } from './literals.ts';
import { chain, set, verdictMap } from './table.ts';
import type { TableObject } from './table.ts';

/** A piece of a rule or a chain's name, and the objects that it refers to. */
interface Reference {
  readonly text: string;
  readonly objects: readonly TableObject[];
}

interface Lines {
  readonly lines: readonly string[];
  readonly objects: readonly TableObject[];
}

type Direction = 'ingress' | 'egress';
type Policed<Peer> = { readonly ip: string } & Readonly<Record<Direction, readonly AllowRule<Peer>[] | null>>;
type Renderer<Peer> = (pods: readonly Policed<Peer>[]) => readonly TableObject[];

/** Maps each isolated pod to a chain that returns for allowed connections. */
export const policyObjects: Renderer<Subnet> = policyRenderer('ip', 'ipv4_addr', rangeElements, judgingOutsiders);
export const ipv6PolicyObjects: Renderer<IpBlock> = policyRenderer('ip6', 'ipv6_addr', ipv6Elements);

function policyRenderer<Peer>(
  family: string,
  type: string,
  elementsOf: (peers: readonly Peer[]) => readonly string[],
  firstIngressRules: (rules: readonly AllowRule<Peer>[]) => Lines = () => ({ lines: [], objects: [] }),
): Renderer<Peer> {
  const addressSet = memoize((peers: readonly Peer[]) => intervalSet('peers', type, elementsOf(peers)));
  const chains = {
    ingress: memoize((rules: readonly AllowRule<Peer>[]) =>
      policyChain('ingress', `${family} saddr`, rules, addressSet, firstIngressRules(rules)),
    ),
    egress: memoize((rules: readonly AllowRule<Peer>[]) => policyChain('egress', `${family} daddr`, rules, addressSet)),
  };
  return (pods) => {
    const used = new Set<Reference>();
    const maps = (['ingress', 'egress'] as const).map((direction) => {
      const verdicts = new Map<string, string>();
      for (const { ip, [direction]: rules } of pods) {
        if (rules === null) continue;
        const target = chains[direction](rules);
        used.add(target);
        verdicts.set(ip, `jump ${target.text}`);
      }
      return verdictMap(`${direction}-policies`, type, verdicts);
    });
    const byName = new Map([...used].flatMap(({ objects }) => objects).map((object) => [object.name, object]));
    return [...byName.values(), ...maps];
  };
}

function policyChain<Peer>(
  direction: Direction,
  otherEnd: string,
  rules: readonly AllowRule<Peer>[],
  addressSet: (peers: readonly Peer[]) => Reference,
  first?: Lines,
): Reference {
  const objects: TableObject[] = [...(first?.objects ?? [])];
  const refer = (match: string, { text, objects: sets }: Reference): string => {
    objects.push(...sets);
    return `${match} ${text}`;
  };
  const lines: string[] = [...(first?.lines ?? [])];
  for (const [peers, samePeers] of Map.groupBy(rules, (rule) => rule.peers)) {
    for (const [except, same] of Map.groupBy(samePeers, (rule) => (rule.except.length === 0 ? null : rule.except))) {
      const matches = [refer(otherEnd, addressSet(peers))];
      if (except !== null) matches.push(refer(`${otherEnd} !=`, addressSet(except)));
      const addresses = matches.join(' ');
      if (same.some(({ ports }) => ports === null)) {
        lines.push(`${addresses} return`);
        continue;
      }
      const ranges = same.flatMap(({ ports }) => ports ?? []).filter(isValid);
      for (const [protocol, ports] of Map.groupBy(ranges, (range) => range.protocol)) {
        lines.push(`${addresses} ${refer(`${protocol.toLowerCase()} dport`, portSet(ports))} return`);
      }
    }
  }
  const name = `${direction}-${shortHash(lines.join('\n'))}`;
  return { text: name, objects: [...objects, chain(name, [...lines, 'drop'])] };
}

/** An outsider arrives from another node's probe address, and is judged by the address that the pod will see. */
function judgingOutsiders(rules: readonly AllowRule<Subnet>[]): Lines {
  const admitting = rules.filter(({ peers, except }) => hasOutsider(peers) && !hasOutsider(except));
  const source = 'ip saddr @probe-addresses';
  if (admitting.some(({ ports }) => ports === null)) return { lines: [`${source} return`], objects: [] };
  const ranges = admitting.flatMap(({ ports }) => ports ?? []).filter(isValid);
  const open = [...Map.groupBy(ranges, ({ protocol }) => protocol)].map(([protocol, ports]) => ({
    protocol: protocol.toLowerCase(),
    ...portSet(ports),
  }));
  return {
    lines: [...open.map(({ protocol, text }) => `${source} ${protocol} dport ${text} return`), `${source} drop`],
    objects: open.flatMap(({ objects }) => objects),
  };
}

const hasOutsider = memoize((peers: readonly Subnet[]) => peers.some((range) => contains(range, outsiderAddress)));

const isValid = ({ protocol, first, last }: PortRange): boolean =>
  isProtocol(protocol) && isPort(first) && isPort(last) && first <= last;

/** Merges ranges that overlap, because nft refuses them. */
function portSet(ranges: readonly PortRange[]): Reference {
  const merged: { first: number; last: number }[] = [];
  for (const { first, last } of ranges.toSorted((a, b) => a.first - b.first)) {
    const previous = merged.at(-1);
    if (previous !== undefined && first <= previous.last + 1) previous.last = Math.max(previous.last, last);
    else merged.push({ first, last });
  }
  const elements = merged.map(({ first, last }) => (first === last ? `${first}` : `${first}-${last}`));
  return intervalSet('ports', 'inet_service', elements);
}

/** A set is named by its content. A single element needs none. */
function intervalSet(prefix: string, type: string, elements: readonly string[]): Reference {
  const text = elements.join();
  if (elements.length === 1) return { text, objects: [] };
  const name = `${prefix}-${shortHash(text)}`;
  return { text: `@${name}`, objects: [set(name, `${type}; flags interval`, elements)] };
}
