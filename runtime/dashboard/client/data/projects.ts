// Builds the dashboard's view of a project: its services, its addresses and its overall status.

import type { DomainStatus } from '../../../../cluster/objects/network/domain.ts';
import type { ClaimView, ProblemView, ProjectView, ServiceView } from '../../../../cluster/protocol/dashboard.ts';
import { asKnown, isTrouble, markOfProblem, unknown } from './health.ts';
import type { Marked, ShownApplication, View } from './view.ts';

export interface ShownProject extends ProjectView, Marked {
  readonly services: readonly ShownApplication[];
  readonly addresses: readonly Address[];
  readonly claims: readonly ClaimView[];
  /** Worst first, without advice. */
  readonly problems: readonly ProblemView[];
}

export interface Address extends Marked {
  readonly text: string;
  /** Set if a browser can open the address. */
  readonly url?: string;
  readonly cause: string;
}

const domainMarks: Record<DomainStatus['state'], Marked> = {
  Serving: { status: 'Answers', tone: 'good' },
  Checking: { status: 'Checking', tone: 'idle' },
  NotChecked: { status: 'Not checked', tone: 'idle' },
  Waiting: { status: 'Not ready yet', tone: 'warn' },
  Failing: { status: 'Fails', tone: 'bad' },
};
const outageMarks = {
  down: { status: 'Fails', tone: 'bad', cause: 'its service or the ingress has no working pod' },
  partial: { status: 'May be failing', tone: 'warn', cause: 'a service of the project has no working pod' },
} as const;
export const isHealthyClaim = ({ status }: ClaimView): boolean => ['Healthy', 'Bound', 'Unused'].includes(status);
/** How many nodes to list for a published port. Every node serves it, so a few are enough. */
const hostsMax = 3;

export function shownProject(view: View, project: ProjectView): ShownProject {
  const isOwn = ({ namespace }: { namespace: string }): boolean => namespace === project.namespace;
  const services = view.applications.filter((each) => isOwn(each) && each.service !== undefined);
  const routes = (view.workloads.ingresses ?? [])
    .filter(isOwn)
    .flatMap((ingress) => ingress.routes.map(({ host }) => [host, ingress.cause] as const));
  const unvisited = [...new Map(routes)].filter(([host]) => !project.domains.some((domain) => domain.host === host));
  const addresses = [
    ...project.domains.map(domainAddress),
    ...unvisited.map(([host, cause]) => uncheckedAddress(host || 'Port 80 of every node', cause)),
    ...(view.workloads.services ?? [])
      .filter((each) => isOwn(each) && each.type === 'LoadBalancer')
      .flatMap(portAddresses),
  ].map((address) => ({ ...address, ...asKnown(address, view.isOutdated) }));
  const problems = view.problems.filter(isOwn).filter(isTrouble);
  const parts = { services, addresses, claims: view.claims.filter(isOwn), problems };
  const isScheduled = view.applications.some((each) => isOwn(each) && each.isScheduled);
  return { ...project, ...parts, ...markOf(parts, isScheduled, view.isOutdated) };
}

function domainAddress(domain: DomainStatus): Address {
  const { host, state, isSecure, message } = domain;
  const url = `${isSecure ? 'https' : 'http'}://${host}`;
  const mark = outageMarkOf(domain) ?? { ...domainMarks[state], cause: message };
  return { text: host, ...(!host.includes('*') && { url }), ...mark };
}

/**
 * Null if there is no outage, or `state` already reports a failure. `state` doesn't reflect whether the site's database
 * is down, and isn't updated while the cluster has no quorum.
 */
export const outageMarkOf = ({ state, outage }: DomainStatus): (Marked & { cause: string }) | null =>
  outage === undefined || state === 'Failing' || state === 'Waiting' ? null : outageMarks[outage];

/** An address that the cluster doesn't probe. It shows as not checked, unless `cause` says why it isn't served. */
const uncheckedAddress = (text: string, cause: string): Address => ({
  text,
  cause,
  ...(cause === '' ? domainMarks.NotChecked : { status: 'Not served', tone: 'warn' }),
});

function portAddresses({ ports, external, cause }: ServiceView): Address[] {
  return ports.map((text) => {
    const port = `${text.replace(/[:/].*/, '')}${text.endsWith('/UDP') ? '/udp' : ''}`;
    const hosts = external.slice(0, hostsMax).map((host) => (host.includes(':') ? `[${host}]` : host));
    return uncheckedAddress(hosts.map((host) => `${host}:${port}`).join(', ') || `Port ${port}`, cause);
  });
}

function markOf(
  { services, addresses, claims, problems }: Pick<ShownProject, 'services' | 'addresses' | 'claims' | 'problems'>,
  isScheduled: boolean,
  isOutdated: boolean,
): Marked {
  const isIdle = services.every(({ tone }) => tone === 'idle');
  // The addresses of a stopped project lead nowhere, as its owner wants.
  const parts = isIdle ? [] : [...services, ...addresses];
  const tones = [...parts, ...problems.map(markOfProblem)].map(({ tone }) => tone);
  if (tones.includes('bad')) return { status: 'Failing', tone: 'bad' };
  if (isOutdated) return unknown;
  if (tones.includes('warn') || (!isIdle && !claims.every(isHealthyClaim)))
    return { status: 'Needs attention', tone: 'warn' };
  if (!isIdle) return { status: 'Running', tone: 'good' };
  // A service that exists only for its scheduled commands has no replicas, and `stop` suspends those commands.
  if (isScheduled) return { status: 'Runs on a schedule', tone: 'idle' };
  const isStopped = services.length > 0 && services.every(({ desired, outcome }) => desired === 0 || outcome);
  return { status: isStopped ? 'Stopped' : 'No running services listed', tone: 'idle' };
}
