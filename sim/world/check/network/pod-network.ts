// Checks that pod addresses are unique and that Services send traffic only to pods that are ready for it.

import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { resources, serviceNameLabel } from '../../../../cluster/objects/objects.ts';
import type { EndpointSlice, Node } from '../../../../cluster/objects/types.ts';
import type { SandboxFact } from '../../../../cluster/ports/containers.ts';
import type { Route } from '../../../../cluster/ports/traffic.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { Report } from '../oracle.ts';

/** Follows the committed changes. Pods draw from their node's subnet, so subnets must be distinct and fixed. */
export function createSubnetCheck(report: Report): (changes: readonly Change[]) => void {
  const holders = new Map<string, string>();
  return (changes) => {
    for (const { type, key, object, previous, revision } of changes) {
      if (splitKey(key).resource !== resources.nodes) continue;
      const { name } = object.metadata;
      const subnet = (object as Node).spec?.podCIDR,
        before = (previous as Node | null)?.spec?.podCIDR;
      if (before !== undefined && before !== subnet) {
        report('unique-pod-addresses', `node ${name} lost its pod subnet ${before} at revision ${revision}`);
      }
      if (subnet === undefined) continue;
      const holder = holders.get(subnet) ?? name;
      if (holder !== name) {
        report(
          'unique-pod-addresses',
          `${holder} and ${name} both have the pod subnet ${subnet} at revision ${revision}`,
        );
      }
      if (type === 'DELETED') holders.delete(subnet);
      else holders.set(subnet, name);
    }
  };
}

/** Names two running sandboxes on different nodes that have one address, or returns null. */
export function sharedAddress(
  machines: readonly { readonly name: string; readonly sandboxes: readonly SandboxFact[] }[],
): string | null {
  const nodes = new Map<string, string>();
  for (const { name, sandboxes } of machines) {
    for (const { ip, pod } of sandboxes.filter(({ running }) => running)) {
      const other = nodes.get(ip) ?? name;
      if (other !== name) return `pod ${pod.name} on ${name} shares the address ${ip} with a pod on ${other}`;
      nodes.set(ip, name);
    }
  }
  return null;
}

function fallsBack(state: State, { namespace = '', labels }: EndpointSlice['metadata']): boolean {
  const service = get(state, objectKey(resources.services, namespace, labels?.[serviceNameLabel] ?? ''));
  return service?.metadata.annotations?.['shoal.dev/unready-fallback'] === 'true';
}

/**
 * Names a backend that a peer routes to although the peer's state shows it as neither ready nor draining, or returns
 * null. A Service may opt in to using unready backends as a fallback. The `counted-as-is` invariant separately checks
 * that an endpoint is ready only if its pod was.
 */
export function unreadyBackend(state: State, routes: readonly Route[]): string | null {
  const allowed = new Set<string>();
  for (const { metadata, endpoints = [] } of list<EndpointSlice>(state, resources.endpointSlices)) {
    const hasFallback = fallsBack(state, metadata);
    for (const { addresses, conditions } of endpoints) {
      const isDraining = conditions?.serving === true && conditions.terminating === true;
      const isFallback = hasFallback && conditions?.terminating !== true;
      if (conditions?.ready === false && !isDraining && !isFallback) continue;
      for (const ip of addresses) allowed.add(`${metadata.namespace}/${metadata.labels?.[serviceNameLabel]} ${ip}`);
    }
  }
  for (const { name, backends, local } of routes) {
    const [service] = name.split(':');
    const wrong = [...backends, ...(local?.backends ?? [])].find(({ ip }) => !allowed.has(`${service} ${ip}`));
    if (wrong !== undefined) return `${name} to ${wrong.ip}, which is not a ready endpoint`;
  }
  return null;
}
