// Judges an answer for a Service's addresses against the state of the peer that gave it.

import { objectKey } from '../../../../cluster/ids.ts';
import { resources, serviceNameLabel } from '../../../../cluster/objects/objects.ts';
import type { EndpointSlice, Service } from '../../../../cluster/objects/types.ts';
import type { DnsAnswer } from '../../../../cluster/ports/dns.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';

/** What is wrong with the answer of `node` for a Service of the default namespace, or null. */
export function wrongDnsAnswer(state: State, node: string, name: string, answer: DnsAnswer): string | null {
  const given = answer.records.map(({ data }) => String(data));
  const expected = expectedAddresses(state, name);
  const code = expected.size > 0 ? 'NOERROR' : 'NXDOMAIN';
  if (answer.code !== code) return `${answer.code}; expected ${code}`;
  const stray = given.find((address) => !expected.has(address));
  if (stray !== undefined) return `${stray}, which is neither its cluster IP nor a ready endpoint`;
  if (expected.size > 0 && given.length === 0) return 'no address';
  // A peer may consider any other node dead, but never its own.
  const missing = [...expected].find(([address, on]) => on === node && !given.includes(address));
  return missing === undefined ? null : `a list that lacks the local endpoint ${missing[0]}`;
}

/** Each address with the node that it is on. */
function expectedAddresses(state: State, name: string): ReadonlyMap<string, string | undefined> {
  const clusterIP = get<Service>(state, objectKey(resources.services, 'default', name))?.spec.clusterIP;
  if (clusterIP !== 'None') return new Map(clusterIP ? [[clusterIP, undefined]] : []);
  const ready = list<EndpointSlice>(state, resources.endpointSlices, 'default')
    .filter(({ metadata }) => metadata.labels?.[serviceNameLabel] === name)
    .flatMap(({ endpoints = [] }) => endpoints.filter(({ conditions }) => conditions?.ready === true));
  return new Map(ready.flatMap(({ addresses, nodeName }) => addresses.map((address) => [address, nodeName])));
}
