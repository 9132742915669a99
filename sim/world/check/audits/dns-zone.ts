// Every record that cluster DNS must serve for a namespace, written out from the table in docs/guides/dns.md.

import { resources } from '../../../../cluster/objects/objects.ts';
import type { Service } from '../../../../cluster/objects/types.ts';
import type { DnsAnswer, DnsQuestion } from '../../../../cluster/ports/dns.ts';
import { nameOf, sorted } from '../facts/objects.ts';
import { slicesOf } from './services.ts';
import type { View } from '../facts/view.ts';

export interface ExpectedRecord extends DnsQuestion {
  readonly data: string;
  /** A peer leaves the record out while it considers this node dead. */
  readonly node?: string | undefined;
}

export function recordsOf(view: View, namespace: string): readonly ExpectedRecord[] {
  return view.list<Service>(resources.services, namespace).flatMap((service): readonly ExpectedRecord[] => {
    const name = `${nameOf(service)}.${namespace}.svc.cluster.local`;
    const { type, externalName = '', clusterIP = '', ports = [], publishNotReadyAddresses } = service.spec;
    if (type === 'ExternalName') return [{ name, type: 'CNAME', data: externalName }];
    const targets =
      clusterIP !== 'None'
        ? [{ host: name, address: clusterIP, ports, node: undefined }]
        : slicesOf(view, service).flatMap((slice) =>
            (slice.endpoints ?? [])
              .filter(({ conditions }) => conditions?.ready !== false)
              .map(({ addresses: [address = ''], hostname = address.replaceAll(/[.:]/g, '-'), nodeName }) => ({
                host: `${hostname}.${name}`,
                address,
                ports: slice.ports ?? [],
                node: publishNotReadyAddresses ? undefined : nodeName,
              })),
          );
    return targets.flatMap(({ host, address, ports: served, node }) => {
      const family = address.includes(':') ? 'AAAA' : 'A';
      return [
        { name, type: family, data: address, node },
        ...(host === name ? [] : [{ name: host, type: family, data: address }]),
        ...(family === 'A'
          ? [{ name: `${address.split('.').toReversed().join('.')}.in-addr.arpa`, type: 'PTR', data: host }]
          : []),
        ...served.flatMap(({ name: label, protocol = 'TCP', port }) =>
          [name, ...(label ? [`_${label}._${protocol.toLowerCase()}.${name}`] : [])].map((owner) => ({
            name: owner,
            type: 'SRV',
            data: `${host}:${port}`,
            node,
          })),
        ),
      ];
    });
  });
}

/** What is wrong with the answer of `node` about a name of this namespace, or null. */
export function wrongAnswer(
  view: View,
  namespace: string,
  node: string,
  question: DnsQuestion,
  answer: DnsAnswer,
): string | null {
  const all =
    question.type === 'PTR'
      ? view.list(resources.namespaces).flatMap((each) => recordsOf(view, nameOf(each)))
      : recordsOf(view, namespace);
  const named = all.filter(({ name }) => name === question.name);
  const [alias] = named.filter(({ type }) => type === 'CNAME');
  if (alias !== undefined) {
    return answer.records[0]?.data === alias.data ? null : `no CNAME; expected one to ${alias.data}`;
  }
  if (named.length === 0) {
    return answer.code === 'NXDOMAIN' || answer.forward !== undefined
      ? null
      : `${answer.code}; expected NXDOMAIN, since there is no such name`;
  }
  const expected = named.filter(({ type }) => type === question.type);
  const given = sorted(
    answer.records.map(({ data }) => (typeof data === 'string' ? data : `${data.target}:${data.port}`)),
  );
  const stray = given.find((data) => !expected.some((each) => each.data === data));
  const missing = expected.find((each) => (each.node ?? node) === node && !given.includes(each.data));
  if (stray !== undefined || missing !== undefined) return stray ?? `a list that lacks ${missing?.data}`;
  return answer.code === 'NOERROR' && (given.length > 0 || expected.length === 0)
    ? null
    : `${answer.code} and ${given.length} records; expected NOERROR and ${expected.length}`;
}
