// What to ask the zone's name servers about a domain, and what their answers mean.

import { zoneLimits } from '../../../../cluster/limits/zone.ts';
import { ownershipName } from '../../../../cluster/objects/network/zone.ts';
import type { Verdict, ZoneSettings } from '../../../../cluster/objects/network/zone.ts';
import type { DnsAnswers, DnsQuestion } from '../../../../cluster/ports/acme.ts';

export interface Reading {
  /** Of the A and AAAA records that are marked as this cluster's. Sorted. */
  readonly addresses: readonly string[];
  /** Someone else's record that is in the way, such as "a CNAME record". */
  readonly foreign: string | null;
  /** Where its CNAME record leads. */
  readonly alias?: string;
}

const types = ['CNAME', 'A', 'AAAA'] as const;

/** A wildcard is read through a name that it covers. */
const sample = (host: string): string => host.replace('*', '_shoal-check');

/** An unused name next to the host. If both get the same answer, it comes from a wildcard above them. */
function neighbours(host: string, zone: string): readonly string[] {
  const base = host.replace('*.', '');
  return base === zone ? [] : [sample(base.replace(/^[^.]*/, '*'))];
}

export const questionsAbout = (host: string, { zone }: ZoneSettings): readonly DnsQuestion[] => [
  `TXT ${ownershipName(host)}`,
  ...(host.length > zoneLimits.ipv6HostCharsMax ? [] : [`TXT ${ownershipName(host, 'aaaa')}` as const]),
  `NS ${sample(host)}`,
  ...[sample(host), ...neighbours(host, zone)].flatMap((name) => types.map((type) => `${type} ${name}` as const)),
];

/** What the zone's answers say about a host. Null if a question went unanswered. `ours` are the cluster's addresses. */
export function readingOf(
  host: string,
  settings: ZoneSettings,
  answers: DnsAnswers,
  ours: readonly string[],
): Reading | null {
  if (questionsAbout(host, settings).some((question) => answers[question] === undefined)) return null;
  const values = (question: DnsQuestion): readonly string[] => answers[question]?.toSorted() ?? [];
  const [subzone] = values(`NS ${sample(host)}`);
  if (subzone !== undefined) return { addresses: [], foreign: `other name servers, by the NS record of ${subzone}` };
  const ownerOf = (type: 'a' | 'aaaa'): string | undefined =>
    /external-dns\/owner=([^,"]*)/.exec(values(`TXT ${ownershipName(host, type)}`).join())?.[1];
  const owner = ownerOf('a');
  const ownsIpv6 = ownerOf('aaaa') === settings.owner;
  const isOwn = owner === settings.owner;
  if (owner !== undefined && !isOwn) {
    return { addresses: [], foreign: `another cluster's records, marked by the TXT record ${ownershipName(host)}` };
  }
  const addresses = values(`A ${sample(host)}`);
  const isInherited = (type: (typeof types)[number]): boolean =>
    neighbours(host, settings.zone).some(
      (name) => values(`${type} ${name}`).join() === values(`${type} ${sample(host)}`).join(),
    );
  // A name under someone's wildcard may be in use. Only administrators can ask for a wildcard of their own.
  const mayOverride = host.startsWith('*') || addresses.some((address) => ours.includes(address));
  const type = types.find((each) => {
    if (values(`${each} ${sample(host)}`).length === 0 || (each === 'AAAA' && ownsIpv6)) return false;
    return isOwn ? each !== 'A' : !(mayOverride && isInherited(each));
  });
  const article = type && isInherited(type) ? 'a wildcard' : type === 'CNAME' ? 'a' : 'an';
  const [alias] = values(`CNAME ${sample(host)}`);
  return {
    addresses: [...(isOwn ? addresses : []), ...(ownsIpv6 ? values(`AAAA ${sample(host)}`) : [])].sort(),
    foreign: type === undefined ? null : `${article} ${type} record that Shoal didn't make`,
    ...(type && alias && { alias: alias.toLowerCase() }),
  };
}

export function judgeReading(host: string, reading: Reading | null, wanted: readonly string[]): Verdict {
  if (reading === null) return { host, fault: 'unreadable' };
  const { addresses, foreign } = reading;
  if (foreign !== null) {
    return {
      host,
      fault: 'blocked',
      detail: `It has ${foreign}. Use another domain or, if nothing else needs that record, delete it at the provider.`,
    };
  }
  if (wanted.length > 0 && addresses.join() === wanted.join()) return { host };
  const detail = `${host} has ${addresses.join(', ') || "no address of Shoal's"} instead of ${wanted.join(', ') || "a ready node's"}`;
  return { host, fault: 'stale', detail };
}
