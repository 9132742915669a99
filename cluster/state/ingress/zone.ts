// Reads from the state which DNS zone Shoal keeps, and which nodes can be in it.

import { objectKey } from '../../ids.ts';
import { zoneLimits } from '../../limits/zone.ts';
import { memoize } from '../../memoize.ts';
import { isReadyNode } from '../../objects/conditions.ts';
import { dnsProviders, isDnsProvider } from '../../objects/network/dns-providers.ts';
import { ingressNames } from '../../objects/network/ingress.ts';
import { reachedAddresses, visitedAddress } from '../../objects/network/node-ipv6.ts';
import { isIpv4, isPrivate } from '../../objects/values/ipv4.ts';
import { internalAddress } from '../../objects/network/node-network.ts';
import { resources } from '../../objects/objects.ts';
import { excludeFromBalancersLabel } from '../../objects/network/service-claims.ts';
import type { ConfigMap, Node } from '../../objects/types.ts';
import { dnsEndpoints, publicAddressAnnotation, zoneNames, zoneRecords } from '../../objects/network/zone.ts';
import type { Verdict, ZoneRecord, ZoneSettings } from '../../objects/network/zone.ts';
import { readyProxies } from './ingress.ts';
import type { Proxy } from './ingress.ts';
import { ipv6PrefixOf } from '../network/network-settings.ts';
import { get } from '../query.ts';
import type { State } from '../state.ts';
import { serversIn } from '../nodes/servers.ts';

const { namespace } = ingressNames;

export const zoneSettingsKey = objectKey(resources.configMaps, namespace, zoneNames.settings);
export const dnsCredentialKey = objectKey(resources.secrets, namespace, zoneNames.settings);
export const dnsProgramKey = objectKey(resources.deployments, namespace, zoneNames.program);
export const dnsEndpointKey = objectKey(dnsEndpoints, namespace, zoneNames.settings);
export const zoneRecordKey = objectKey(zoneRecords, '', 'zone');

export function zoneSettingsOf(state: State): ZoneSettings | null {
  const { provider = '', zone, owner, legoImage, server } = get<ConfigMap>(state, zoneSettingsKey)?.data ?? {};
  return isDnsProvider(provider) && zone && owner && legoImage ? { provider, zone, owner, legoImage, server } : null;
}

/**
 * The settings of the DNS zone. Null unless Shoal may write to the zone. A restored cluster has the settings, but not
 * the program.
 */
export const activeZone = (state: State): ZoneSettings | null =>
  get(state, dnsProgramKey) === null ? null : zoneSettingsOf(state);

const byHost = memoize(({ verdicts }: ZoneRecord) => new Map(verdicts.map((each) => [each.host, each])));

export function verdictOn(state: State, host: string): Verdict | undefined {
  const record = get<ZoneRecord>(state, zoneRecordKey);
  return record === null ? undefined : byHost(record).get(host);
}

export interface Entrance {
  readonly node: string;
  readonly address: string;
  readonly isCordoned: boolean;
}

/** The ready nodes with a ready proxy. Their own private addresses count only if no node has a public one. */
export const entrancesIn = (state: State): readonly Entrance[] =>
  entrancesAmong(serversIn(state))(readyProxies(state, 'web'));

const entrancesAmong = memoize((servers: readonly Node[]) =>
  memoize((ready: readonly Proxy[]): readonly Entrance[] => {
    const proxies = new Set(ready.map(({ node }) => node));
    const all = servers.flatMap((node) => candidateOf(node) ?? []);
    const isAllPrivate = all.every((each) => each.isPrivate);
    return all
      .filter((each) => each.isGiven || isAllPrivate || !each.isPrivate)
      .filter(({ isReady, entrance }) => isReady && proxies.has(entrance.node))
      .map(({ entrance }) => entrance);
  }),
);

const candidateOf = memoize((node: Node) => {
  const { name, annotations, labels } = node.metadata;
  const given = annotations?.[publicAddressAnnotation];
  const address = given ?? internalAddress(node) ?? '';
  if (!isIpv4(address) || labels?.[excludeFromBalancersLabel] !== undefined) return null;
  const entrance: Entrance = { node: name, address, isCordoned: node.spec?.unschedulable === true };
  return { entrance, isGiven: given !== undefined, isPrivate: isPrivate(address), isReady: isReadyNode(node) };
});

export interface Ipv6Entrance extends Entrance {
  readonly isReached: boolean;
}

/** The ready nodes that lead IPv6 visitors to their proxy. */
export function ipv6EntrancesIn(state: State): readonly Ipv6Entrance[] {
  if (ipv6PrefixOf(state) === null) return [];
  const nodes = serversIn(state);
  return nodes.flatMap((node) => {
    const address = visitedAddress(node);
    if (address === null) return [];
    const isCordoned = node.spec?.unschedulable === true;
    return { node: node.metadata.name, address, isCordoned, isReached: reachedAddresses(nodes).has(address) };
  });
}

/** How many domains the provider's rate limit lets external-dns change at once when a node fails. */
export function domainsMaxIn(state: State, { provider }: ZoneSettings): number {
  const { addressesMax, domainsMax, ipv6AddressesMax } = zoneLimits;
  const nodes = serversIn(state).length;
  // Each family has its ownership record too.
  const records =
    1 + Math.min(nodes, addressesMax) + (ipv6PrefixOf(state) === null ? 0 : 1 + Math.min(nodes, ipv6AddressesMax));
  return Math.min(domainsMax, Math.floor((dnsProviders[provider].recordsMax ?? Infinity) / records));
}

/** Why this node must keep serving for now. Null if DNS leads nobody to it, or no other node could take over. */
export function dnsObstacle(state: State, name: string): string | null {
  if (activeZone(state) === null) return null;
  const entrances = entrancesIn(state);
  const others = entrances.filter(({ node, isCordoned }) => node !== name && !isCordoned);
  if (others.length === 0) return null;
  const { advertised = [] } = get<ZoneRecord>(state, zoneRecordKey) ?? {};
  const own = [...entrances, ...ipv6EntrancesIn(state)].find(
    ({ node, address }) =>
      node === name && advertised.includes(address) && others.every((other) => other.address !== address),
  );
  return own === undefined ? null : `the address ${own.address} of node ${name} has yet to leave DNS and its caches`;
}
