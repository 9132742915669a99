// Resolves a Service's bare name for a pod that expects Docker's resolver. Programs such as nginx use no search path.

import { dockerResolverAnnotation, isMarked } from '../../../cluster/objects/records/projects/compose-annotations.ts';
import { clusterDomain } from '../../../cluster/objects/kinds/pod-dns.ts';
import type { DnsAnswer, DnsQuestion } from '../../../cluster/ports/dns.ts';
import { podsAt } from './egress.ts';
import type { DnsClient } from './egress.ts';
import { lookup } from './zone.ts';
import type { Zone } from './zone.ts';

/**
 * Answers a short name for a pod that resolves names as in Docker. Null unless the name is that of a Service, or one of
 * its aliases, in the pod's namespace.
 */
export function lookupShortName(zone: Zone, { name, type }: DnsQuestion, client: DnsClient): DnsAnswer | null {
  if (name === '' || name.endsWith(`.${clusterDomain}`)) return null;
  const pod = podsAt(zone.state, client).find((each) => isMarked(each, dockerResolverAnnotation));
  if (pod === undefined) return null;
  const full = `${name}.${pod.metadata.namespace}.svc.${clusterDomain}`,
    answer = lookup(zone, { name: full, type });
  if (answer.code !== 'NOERROR') return null;
  return { ...answer, records: answer.records.map((record) => (record.name === full ? { ...record, name } : record)) };
}
