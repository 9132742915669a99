// Checks a deployment from a visitor's side, by comparing each site's HTTP response before and after the deployment.

import { sameContent } from '../../../../cluster/canonical.ts';
import { messageOf } from '../../../../cluster/error-message.ts';
import { routesOf } from '../../../../cluster/objects/network/ingress.ts';
import {
  checkOff,
  guardsOf,
  hasOptions,
  hasPassword,
  pageHostsOf,
  pagesPath,
  passwordAnnotation,
  siteCheckAnnotation,
  siteFailedAnnotation,
} from '../../../../cluster/objects/network/site.ts';
import type { PageAnswer } from '../../../../cluster/objects/network/site.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';
import { ApiError, nullIfMissing } from '../../../../sdk/client.ts';
import type { Client } from '../../../../sdk/client.ts';
import { until } from '../../../client/waiting.ts';
import type { Clock } from '../../../client/waiting.ts';
import { findIn, isOurs, serviceOf, workloadsIn } from '../live/installed.ts';
import type { Situation } from '../situation.ts';
import { runsIn } from '../translate/workload.ts';
import { isServer, wantsNoPods } from '../../../../cluster/objects/records/projects/servers.ts';

export interface CheckedSite {
  readonly host: string;
  /** The site's Ingress after the deployment. */
  readonly ingress: KubeObject;
  /** The Ingress that serves the host before the deployment. */
  readonly oldIngress: KubeObject | undefined;
  readonly answeredBefore?: boolean;
  /** When the command last changed what requests reach, on the monotonic clock (default: just now). */
  readonly reroutedAtMs?: number;
  /** What came between the two visits, as a verdict calls it (default: `this deployment`). */
  readonly occasion?: string;
}

export interface SiteVerdict {
  readonly site: CheckedSite;
  /**
   * `broken`: answers 5xx, but worked before the deployment. `failing`: answers 5xx, and isn't known to have worked.
   * `open`: lacks one of its guards. `stalled`: worked before, and hangs or answers 503 where that is a failure.
   * A loop of redirects counts like a 5xx.
   */
  readonly state: 'answers' | 'maintenance' | 'broken' | 'stalled' | 'failing' | 'open' | 'silent' | 'unserved';
  readonly text: string;
  readonly isLoop?: boolean;
  /** A guard has answered, so the application wasn't checked. */
  readonly isTurnedAway?: true | undefined;
  /** Some of the requests got a good answer. */
  readonly hasAnswered?: boolean;
}

/**
 * How long to retry a failing site. An application may need time after its port opens, and Traefik to load a change.
 */
const patienceMs = 30_000;
/** How long to retry a result that would only cause a warning. */
const briefPatienceMs = 5_000;
const pollMs = 1_000;
/** Poll a broken site slowly, so that our requests don't push the cause of the error out of the tail of its log. */
const brokenPollMs = 6_000;
/** The time from a change of the routes to the first check, so that no answer comes by the old ones. */
const settleMs = 500;
const quietTries = 7;
const visitsAtOnce = 8;
const triesBefore = 3;
/** Where a rollback is asked for, a site that mostly fails must not pass by one lucky answer. */
const answersInRow = 5;

const annotationOf = (ingress: KubeObject | undefined, key: string): string | undefined =>
  ingress?.metadata.annotations?.[key];
export const isChecked = (ingress: KubeObject): boolean => annotationOf(ingress, siteCheckAnnotation) !== checkOff;
const hasFailed = ({ oldIngress }: CheckedSite): boolean =>
  annotationOf(oldIngress, siteFailedAnnotation) !== undefined;

/**
 * Lists the sites to check. Sites of services that aren't being deployed are included, because a migration or a
 * database update can break them too.
 */
export function sitesToCheck(
  { plan, installed, inFile }: Pick<Situation, 'plan' | 'installed' | 'inFile'>,
  changesPods: boolean,
): CheckedSite[] {
  const old = installed.filter((object) => object.kind === 'Ingress' && isOurs(object));
  const runs = (workload: object): boolean => isServer(workload) && !wantsNoPods(workload);
  const planned = plan.units
    .filter(({ workload }) => runs(workload))
    .flatMap(({ network }) => network.filter(({ kind }) => kind === 'Ingress')) as unknown as KubeObject[];
  const untouched = old.filter((ingress) => {
    const service = serviceOf(ingress) ?? '';
    if (!inFile.includes(service) || plan.units.some((unit) => runsIn(unit, service))) return false;
    return workloadsIn(installed).some((workload) => serviceOf(workload) === service && runs(workload));
  });
  const optionsOf = (ingress: KubeObject | undefined): unknown =>
    [siteCheckAnnotation, passwordAnnotation].map((key) => annotationOf(ingress, key) ?? '');
  const isChanged = ({ ingress, oldIngress }: CheckedSite): boolean =>
    oldIngress === undefined ||
    oldIngress !== findIn(old, ingress) ||
    !sameContent(optionsOf(ingress), optionsOf(oldIngress));
  const all = [...planned, ...untouched];
  const isGuarded = (host: string): boolean =>
    all.some((ingress) => pageHostsOf(ingress).includes(host) && (hasPassword(ingress) || hasOptions(ingress)));
  return [...new Set(all.flatMap(pageHostsOf))]
    .map((host) => ({ host, ingress: frontOf(all, host) as KubeObject, oldIngress: frontOf(old, host) }))
    .filter(
      (site) =>
        isGuarded(site.host) || (isChecked(site.ingress) && (changesPods || isChanged(site) || hasFailed(site))),
    );
}

/** Of the Ingresses that share a host, the one with its front page. */
function frontOf(ingresses: readonly KubeObject[], host: string): KubeObject | undefined {
  const serving = ingresses.filter((each) => pageHostsOf(each).includes(host));
  return (
    serving.find((each) => routesOf(each).some((route) => route.host === host && route.path === '/')) ?? serving[0]
  );
}

/** Records which sites answer before the deployment. Each attempt goes through a different node. */
export function visitBefore(client: Client, sites: readonly CheckedSite[]): Promise<CheckedSite[]> {
  return inBatches(sites, async (site) => {
    if (site.answeredBefore === true || site.oldIngress === undefined || !isChecked(site.ingress)) return site;
    for (let tries = 0; tries < triesBefore; tries++) {
      const answer = await visit(client, site);
      if (answer?.hasBackend !== true) break;
      if (answer.status !== null && answer.status < 500 && answer.isLoop !== true)
        return { ...site, answeredBefore: true };
    }
    return site;
  });
}

/**
 * Checks the sites after the deployment, and annotates failing Ingresses so that the cluster keeps checking them. With
 * `stallMs`, a site that worked before may hang or answer 503 for that long, and is then `stalled`.
 */
export async function visitAfter(
  client: Client,
  sites: readonly CheckedSite[],
  clock: Clock,
  step: (text: string) => void,
  stallMs?: number,
): Promise<SiteVerdict[]> {
  const deadlineMs = stallMs === undefined ? undefined : clock.nowMs() + stallMs;
  const verdicts = await inBatches(sites, (site) => awaitVerdict(client, site, clock, step, deadlineMs));
  for (const [ingress, own] of Map.groupBy(verdicts, ({ site }) => site.ingress)) {
    const mark = (value: string | null): Promise<unknown> =>
      client.patch(ingress, { metadata: { annotations: { [siteFailedAnnotation]: value } } }).catch(nullIfMissing);
    if (own.some(({ state }) => ['broken', 'stalled', 'failing'].includes(state))) await mark(rfc3339(clock.wallMs()));
    else if (own.some(({ site }) => hasFailed(site)) && own.every(({ state }) => state === 'answers')) await mark(null);
  }
  return verdicts;
}

async function awaitVerdict(
  client: Client,
  site: CheckedSite,
  clock: Clock,
  step: (text: string) => void,
  deadlineMs: number | undefined,
): Promise<SiteVerdict> {
  const unsettledMs = site.reroutedAtMs === undefined ? settleMs : site.reroutedAtMs + settleMs - clock.nowMs();
  if (site.answeredBefore === true && unsettledMs > 0) await clock.sleep(unsettledMs);
  let tries = 0;
  let pauseMs = pollMs;
  let stalledMs = 0;
  let hasAnswered = false;
  const isStrict = deadlineMs !== undefined && site.answeredBefore === true;

  /** Only a 500 overturns a good answer. Other errors may come from one node's proxy, or from a rate limit. */
  async function sample(): Promise<PageAnswer | null> {
    const first = await visit(client, site);
    if (!isStrict || !isWorking(first)) return first;
    hasAnswered = true;
    for (let count = 1; count < answersInRow; count++) {
      const next = await visit(client, site);
      if (next?.status === 500) return next;
    }
    return first;
  }

  return until({ pollMs: () => pauseMs, clock }, async (waitedMs) => {
    const answer = await sample();
    const verdict = { ...judge(site, answer, isStrict), hasAnswered };
    if (verdict.state === 'stalled') {
      // A site that has finished a long migration gets the usual time to recover from errors.
      stalledMs = waitedMs();
      if (stalledMs >= briefPatienceMs && clock.nowMs() >= (deadlineMs ?? 0)) return verdict;
    } else if (waitedMs() - stalledMs >= patienceFor(verdict, answer)) return verdict;
    tries += 1;
    if (tries === quietTries) step(`Waiting, because ${verdict.text}.`);
    pauseMs = ['broken', 'stalled'].includes(verdict.state) && tries >= quietTries ? brokenPollMs : pollMs;
    return undefined;
  });
}

function patienceFor({ site, state }: SiteVerdict, answer: PageAnswer | null): number {
  if (state === 'broken' || state === 'open') return patienceMs;
  if (state === 'silent' && site.answeredBefore === true) return patienceMs;
  if (answer?.status === 404 && !answer.isRouted) return patienceMs;
  // Retry a 401 briefly, because Traefik may still be using the site's previous password.
  if (answer?.status === 401 && hasPassword(site.ingress) && isChecked(site.ingress)) return briefPatienceMs;
  return state === 'answers' || state === 'unserved' ? 0 : briefPatienceMs;
}

export function describeAnswer({ host }: CheckedSite, answer: PageAnswer | null): string {
  if (answer?.isLoop === true) return `https://${host}${answer.path} redirects in a loop`;
  const redirect = answer?.redirectedTo === undefined ? '' : ` redirects to ${answer.redirectedTo}, which`;
  const url = `https://${host}${answer?.path ?? '/'}${redirect}`;
  const status = answer?.status ?? null;
  return status === null
    ? `${url} gives no answer (${answer?.error ?? 'nothing serves it'})`
    : `${url} answers with status ${status}`;
}

function judge(site: CheckedSite, answer: PageAnswer | null, failsOnStall: boolean): SiteVerdict {
  const found = describeAnswer(site, answer);
  const regression = `${found}, but worked before ${site.occasion ?? 'this deployment'}`;
  const status = answer?.status ?? null;
  if (failsOnStall && answer !== null && isStalled(answer)) return { site, state: 'stalled', text: regression };
  const gap = gapIn(site, answer);
  if (gap !== null) return { site, state: 'open', text: gap };
  if (answer === null) return { site, state: 'unserved', text: found };
  if (status === null) return { site, state: 'silent', text: `${found}, so its page was not checked` };
  const isLoop = answer.isLoop === true;
  if (status < 500 && !isLoop) return { site, state: 'answers', text: found, isTurnedAway: answer.isTurnedAway };
  if (status === 503 && answer.hasBackend) return { site, state: 'maintenance', text: `${found}, as in maintenance` };
  if (site.answeredBefore !== true) return { site, state: 'failing', text: found };
  return { site, state: 'broken', isLoop, text: regression };
}

/** How the site fails to keep its guards, if it does. A guard before the password may stop the check first. */
function gapIn(site: CheckedSite, answer: PageAnswer | null): string | null {
  if (answer?.guardFault !== undefined) return answer.guardFault;
  if (hasPassword(site.ingress) && answer?.asksForPassword !== true && answer?.isTurnedAway !== true)
    return `${describeAnswer(site, answer)}, where it should ask for the password`;
  const [guard] = guardsOf(site.ingress);
  if (guard === undefined || answer?.hasGuards === true || answer?.asksForPassword === true) return null;
  return `${describeAnswer(site, answer)}, so its ${guard} could not be checked`;
}

/** A 504 is how a proxy in front of the application reports that it hangs. */
const isStalled = ({ status, hasBackend }: PageAnswer): boolean =>
  status === null || status === 504 || (status === 503 && hasBackend);

/** Whether the application answered, and not with a server error. */
export function isWorking(answer: PageAnswer | null): boolean {
  if (answer === null || answer.status === null || answer.isLoop === true) return false;
  return answer.status < 500 && (answer.status !== 404 || answer.isRouted);
}

/** Whether the answer shows that the site is broken, and not merely slow, in maintenance or out of reach. */
export function isServerError(answer: PageAnswer | null): boolean {
  const status = answer?.status ?? 0;
  return status >= 500 && status !== 503 && status !== 504;
}

/** Has the cluster request the site's page. Null if Shoal's ingress doesn't serve the site. */
export async function visit(client: Client, { host, ingress }: CheckedSite): Promise<PageAnswer | null> {
  try {
    return await client.request<PageAnswer>('GET', `${pagesPath}/${ingress.metadata.namespace}/${host}`);
  } catch (error) {
    if (error instanceof ApiError && error.code === 404) return null;
    return { path: '/', status: null, error: messageOf(error), isRouted: true, hasBackend: true };
  }
}

export async function inBatches<T>(
  sites: readonly CheckedSite[],
  work: (site: CheckedSite) => Promise<T>,
): Promise<T[]> {
  const results: T[] = [];
  for (let from = 0; from < sites.length; from += visitsAtOnce)
    results.push(...(await Promise.all(sites.slice(from, from + visitsAtOnce).map(work))));
  return results;
}
