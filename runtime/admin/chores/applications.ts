// Checks that the applications and domains that worked before a chore work after it.

import { subjectOf } from '../../../cluster/objects/kinds/applications.ts';
import type { ControllerName } from '../../../cluster/objects/kinds/applications.ts';
import { describeDomain } from '../../client/domains.ts';
import { visitPages } from './pages.ts';
import type { VisitedPage } from './pages.ts';
import { clause, statusOf, waitFor } from './site.ts';
import type { ChoreContext } from './site.ts';
import { countWorkloads } from './workloads.ts';
import type { Served } from '../../../cluster/objects/records/nodes/chores.ts';

/** A workload with its pods, or a domain or a site's page, which counts as one. */
interface Part {
  readonly ready: number;
  readonly wanted: number;
  /** The minimum number of ready pods that the application needs to serve. */
  readonly needed: number;
  readonly description: string;
  /** The workload whose pods are counted. Absent for a domain or a page. */
  readonly workload?: ControllerName;
  readonly lacksCertificate?: boolean;
}

/** By subject, as in a problem: `deployment/NAMESPACE/NAME`, `domain/HOST` or `page/HOST`. */
export type Applications = ReadonlyMap<string, Part>;

/** What served before a chore, by subject. */
export type Baseline = ReadonlyMap<string, Omit<Served, 'subject'>>;

/**
 * Returns how many ready pods to wait for in the application `subject`, provided that it wants that many replicas.
 * `needed` is the fewest ready pods with which the application can serve.
 */
export type Expectation = (subject: string, needed: number, lacksCertificate?: boolean) => number;

/** For when nothing is known of what served before. Certificates outlast a restore, so a domain without one had none. */
export const everything: Expectation = (_, needed, lacksCertificate) => (lacksCertificate === true ? 0 : needed);
export const nothing: Expectation = () => 0;

/** Expects every application that was serving in `before` to serve again. */
export const asBefore =
  (before: Baseline): Expectation =>
  (subject, needed) =>
    Math.min(needed, before.get(subject)?.ready ?? 0);

/** Expects every application to have as many ready pods as in `before`. */
export const everyPodAsBefore =
  (before: Baseline): Expectation =>
  (subject) =>
    before.get(subject)?.ready ?? 0;

/** What serves now, including the sites' pages. */
export async function baselineOf(site: ChoreContext): Promise<Applications> {
  const parts = await readinessOf(site);
  const { quorum, domains = [] } = await statusOf(site);
  const reachable = domains.filter(
    ({ state, lacksCertificate }) => quorum && (state !== 'Failing' || lacksCertificate),
  );
  const pages = await visitPages(
    site,
    reachable.map(({ host }) => host),
  );
  return withPages(
    parts,
    pages.filter(({ works }) => works),
  );
}

/** Keeps a long wait from pushing the cause of an error out of the tail of a site's log. */
const brokenPagePolls = 5;
/** Each try goes through another node, and one node's proxy may be out of reach. */
const pageTriesMax = 3;

/** Reads each application's readiness. Once all are as in `before`, also requests the pages that worked then. */
export async function applicationsOf(site: ChoreContext, before?: Baseline | null): Promise<Applications> {
  const parts = await readinessOf(site, before);
  if (!before || shortfallOf(parts, asBefore(before)) !== null) return parts;
  const hosts = [...before.keys()].flatMap((subject) => /^page\/(.+)/.exec(subject)?.[1] ?? []);
  const pages = await visitPages(site, hosts, pageTriesMax);
  if (pages.some(({ works }) => !works)) await site.clock.sleep(brokenPagePolls * site.timing.pollMs);
  return withPages(parts, pages);
}

function withPages(parts: Applications, pages: readonly VisitedPage[]): Applications {
  const all = new Map(parts);
  for (const { host, works, description } of pages)
    all.set(`page/${host}`, { ready: Number(works), wanted: 1, needed: 1, description });
  return all;
}

/** Operator-managed pods that have disappeared since `before` count as missing. */
async function readinessOf(site: ChoreContext, before?: Baseline | null): Promise<Applications> {
  const known = [...(before?.values() ?? [])].flatMap(({ workload, ...part }) =>
    workload === undefined ? [] : { ...part, workload },
  );
  const parts = new Map<string, Part>();
  for (const count of await countWorkloads(site, known)) {
    const { kind, namespace, name } = count.workload;
    const description = `${kind} ${namespace}/${name} has ${count.ready} of ${count.wanted} pods ready.`;
    parts.set(subjectOf(count.workload), { ...count, description });
  }
  const { domains = [] } = await statusOf(site);
  // Only a site that was stopped on purpose fails without an outage.
  for (const domain of domains) {
    const isStopped = domain.state === 'Failing' && domain.outage === undefined;
    parts.set(`domain/${domain.host}`, {
      ready: Number((domain.stateWithoutPage ?? domain.state) === 'Serving'),
      wanted: Number(domain.state !== 'NotChecked' && !isStopped),
      needed: 1,
      lacksCertificate: domain.lacksCertificate === true,
      description: describeDomain(domain),
    });
  }
  return parts;
}

export function shortfallOf(applications: Applications, expected: Expectation): string | null {
  const short = [...applications].find(
    ([subject, { ready, wanted, needed, lacksCertificate }]) =>
      ready < Math.min(wanted, expected(subject, needed, lacksCertificate)),
  );
  return short?.[1].description ?? null;
}

/** A chore has stopped because an application that served before no longer does. */
export class BrokenApplication extends Error {}

export async function insistOnApplications(site: ChoreContext, expected: Expectation, before: Baseline): Promise<void> {
  const shortfall = await waitFor(site, async () => shortfallOf(await applicationsOf(site, before), expected));
  if (shortfall !== null) throw new BrokenApplication(`stopped waiting, because ${clause(shortfall)}.`);
}

const linesMax = 20;

/** Prints what works and what doesn't, and rejects if something that is expected doesn't come back. */
export async function checkApplications(
  site: ChoreContext,
  expected: Expectation,
  before?: Baseline | null,
): Promise<void> {
  let found: Applications = new Map();
  const shortfall = await waitFor(site, async () =>
    shortfallOf((found = await applicationsOf(site, before)), expected),
  );
  const workloads = [...found].filter(([, { workload }]) => workload !== undefined);
  const domains = [...found].filter(([subject]) => subject.startsWith('domain/'));
  const brokenPages = [...found].filter(([subject, { ready }]) => subject.startsWith('page/') && ready === 0);
  const unready = workloads.filter(([, { ready, wanted }]) => ready < wanted);
  if (workloads.length > 0) site.print(`Workloads ready: ${workloads.length - unready.length} of ${workloads.length}.`);
  const shown = [...unready, ...brokenPages, ...domains].map(([, part]) => part).toSorted((a, b) => a.ready - b.ready);
  for (const { description } of shown.slice(0, linesMax)) site.print(description);
  if (shown.length > linesMax) site.print(`${shown.length - linesMax} more are not shown; see \`shoal status\`.`);
  if (shortfall !== null)
    throw new BrokenApplication(`the changes were made, but ${clause(shortfall)}. See \`shoal status\`.`);
}
