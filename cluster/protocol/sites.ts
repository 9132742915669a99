// Builds the headline that says which sites are down. The status, the dashboard and notifications all begin with it.

import type { DomainStatus } from '../objects/network/domain.ts';

export type SiteState = Pick<DomainStatus, 'host' | 'outage'>;

/** The most sites that a headline names. A longer list would crowd out the rest of the message. */
export const sitesNamedMax = 3;

export const downSites = (sites: readonly SiteState[]): string[] =>
  sites.filter(({ outage }) => outage === 'down').map(({ host }) => host);

const impairedSites = (sites: readonly SiteState[]): string[] =>
  sites.filter(({ outage }) => outage === 'partial').map(({ host }) => host);

/** Names the sites with an outage, without a final full stop. Null if no outage is known. */
export const sitesHeadline = (sites: readonly SiteState[]): string | null => headlineOf(sites, named);

/** Like `sitesHeadline`, but counts the sites instead of naming them, so it contains no user input. */
export const sitesCount = (sites: readonly SiteState[]): string | null =>
  headlineOf(sites, ({ length }) => (length === 1 ? '1 site' : `${length} sites`));

function headlineOf(sites: readonly SiteState[], describe: (hosts: readonly string[]) => string): string | null {
  const down = downSites(sites);
  const impaired = impairedSites(sites);
  const clauses: string[] = [];
  if (down.length > 0) clauses.push(`${describe(down)} ${down.length === 1 ? 'is' : 'are'} down`);
  if (impaired.length > 0) clauses.push(`${describe(impaired)} may be failing`);
  return clauses.length === 0 ? null : clauses.join('; ');
}

function named(hosts: readonly string[]): string {
  const names = hosts.slice(0, sitesNamedMax);
  if (hosts.length > names.length) names.push(`${hosts.length - names.length} more`);
  return names.length === 1 ? names.join() : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
}
