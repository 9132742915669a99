// What to ask the zone's name servers about a domain, and what their answers mean.

import { ownershipName } from '../../../../cluster/objects/network/zone.ts';
import type { Verdict, ZoneSettings } from '../../../../cluster/objects/network/zone.ts';
import type { DnsAnswers, DnsQuestion } from '../../../../cluster/ports/acme.ts';

export interface Reading {
  /** Of the A records that are marked as this cluster's. Sorted. */
  readonly addresses: readonly string[];
  /** Someone else's record that is in the way, such as "a CNAME record". */
  readonly foreign: string | null;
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
  ...[sample(host), ...neighbours(host, zone)].flatMap((name) => types.map((type) => `${type} ${name}` as const)),
];

/** Null if a question went unanswered. */
export function readingOf(host: string, settings: ZoneSettings, answers: DnsAnswers): Reading | null {
  if (questionsAbout(host, settings).some((question) => answers[question] === undefined)) return null;
  const values = (question: DnsQuestion): readonly string[] => answers[question]?.toSorted() ?? [];
  const [, owner] = /external-dns\/owner=([^,"]*)/.exec(values(`TXT ${ownershipName(host)}`).join()) ?? [];
  const isOwn = owner === settings.owner;
  if (owner !== undefined && !isOwn) {
    return { addresses: [], foreign: `another cluster's records, marked by the TXT record ${ownershipName(host)}` };
  }
  const type = types.find((each) => {
    const found = values(`${each} ${sample(host)}`).join();
    if (found === '') return false;
    return isOwn
      ? each !== 'A'
      : neighbours(host, settings.zone).every((name) => values(`${each} ${name}`).join() !== found);
  });
  return {
    addresses: isOwn ? values(`A ${sample(host)}`) : [],
    foreign: type === undefined ? null : `${type === 'CNAME' ? 'a' : 'an'} ${type} record that Shoal didn't make`,
  };
}

export function judgeReading(host: string, reading: Reading | null, wanted: readonly string[]): Verdict {
  if (reading === null) return { host, fault: 'unreadable' };
  const { addresses, foreign } = reading;
  if (foreign !== null) {
    return { host, fault: 'blocked', detail: `It has ${foreign}. Delete that at the provider, or use another domain.` };
  }
  if (wanted.length > 0 && addresses.join() === wanted.join()) return { host };
  const detail = `${host} has ${addresses.join(', ') || "no address of Shoal's"} instead of ${wanted.join(', ') || "a ready node's"}`;
  return { host, fault: 'stale', detail };
}
