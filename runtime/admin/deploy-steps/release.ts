// Takes a project from what is running to a plan: shows the changes, asks if it must, rolls them out and clears up.

import type { Deployment, KubeObject, Pod } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import { removePartialCopies } from '../compose/claim-place.ts';
import { unfinishedImportOf, unmark } from '../compose/import-marks.ts';
import { disown } from '../compose/owned-volumes.ts';
import { changesOf } from '../deploy/changes/changes.ts';
import type { Changes } from '../deploy/changes/changes.ts';
import { isNews, merged, remember } from '../deploy/live/choices.ts';
import { pathsInContainers } from '../deploy/container-data.ts';
import { changedExternals } from '../deploy/changes/externals.ts';
import { podsWithImagesOf, policyOf } from '../deploy/rollout/failure-policy.ts';
import type { FailureKind, Policy } from '../deploy/rollout/failure-policy.ts';
import { findIn, serviceOf, workloadsIn, wouldRestart, write } from '../deploy/live/installed.ts';
import { hasOneOff, migratingServices, orphansIn, updatedServices } from '../deploy/releases/migrations.ts';
import { monitor } from '../deploy/rollout/monitor.ts';
import { checkAllowed } from '../deploy/releases/operation.ts';
import type { CommandEvent } from '../deploy/releases/operation.ts';
import { shortUserName } from '../deploy/releases/origin.ts';
import { timeNow } from '../deploy/releases/release-store.ts';
import type { ReleaseStore } from '../deploy/releases/release-store.ts';
import { createReleaseWatch } from '../deploy/rollout/release-watch.ts';
import type { ReleaseWatch } from '../deploy/rollout/release-watch.ts';
import {
  currentUnits,
  deployedUnits,
  deploymentBegun,
  isSame,
  leftUnfinished,
  operationFailed,
  operationSucceeded,
  partBegun,
  partSucceeded,
  rollbackBegun,
  settledUnits,
  withEvent,
  withWatchedHosts,
  withWorkingHosts,
} from '../deploy/releases/releases.ts';
import type { Releases } from '../deploy/releases/releases.ts';
import type { Prepared } from '../deploy/prepare.ts';
import { refuse } from '../deploy/request.ts';
import { followersOf } from '../deploy/changes/restarts.ts';
import { rollOut } from '../deploy/rollout/rollout.ts';
import type { Failure } from '../deploy/rollout/rollout.ts';
import { withoutProfiles } from '../deploy/sources/record.ts';
import { claimsIn, isActive } from '../deploy/situation.ts';
import { startWorkload, stopWorkload } from '../deploy/live/stop.ts';
import { objectName } from '../deploy/translate/context.ts';
import { claimsNamedBy, guestsOf } from '../deploy/translate/deployed.ts';
import type { Project } from '../deploy/translate/project.ts';
import { runsIn } from '../deploy/translate/workload.ts';
import type { Unit } from '../deploy/translate/workload.ts';
import { computer } from '../../client/computer.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import { createProgress, waitNotices } from '../../client/progress.ts';
import { clearUp } from './clear-up.ts';
import { closeAndJoin, leaveNetworks, planClosing } from './closing.ts';
import type { DeployFlags } from './flags.ts';
import { askConsent, printPlan, withoutKnownDetails } from './plan.ts';
import { confirmLosses } from './protection.ts';
import { failureText, warn } from './report.ts';
import { checkPromisedRollback } from './rollback-promise.ts';
import { judgeSites } from './sites.ts';
import { isChecked, sitesToCheck, visitBefore } from '../deploy/rollout/site-checks.ts';
import type { CheckedSite, SiteVerdict } from '../deploy/rollout/site-checks.ts';
import {
  awaitEarlierCopies,
  planPoint,
  reportUpload,
  requiresPoint,
  settleDataRollback,
  takePlannedPoint,
} from './restore-point.ts';
import { cronJobsOf } from '../deploy/translate/schedules.ts';
import { pageHostsOf } from '../../../cluster/objects/network/site.ts';
import { findStrayDatabases } from './stray-databases.ts';
import { isServer } from '../../../cluster/objects/records/projects/servers.ts';

export interface NextRelease extends Pick<Prepared, 'plan' | 'whole' | 'facts' | 'readImage' | 'choices'> {
  readonly store: ReleaseStore;
  readonly project: Project;
  readonly unchanged?: Prepared['unchanged'];
  /** The services that are in the file, whatever their profile. */
  readonly inFile: readonly string[];
  /** Those that were found outside the project's namespace. */
  readonly risks: readonly string[];
  /** It only prepares for `shoal compose run`, whose command owns the standard output. */
  readonly isForRun?: boolean;
  /** Of the project's folder. */
  readonly commit?: string | undefined;
  /** The user has already seen the plan. */
  readonly isPlanShown?: boolean;
  /** For a rollback, the number of the release that it returns to. */
  readonly rollbackTo?: number;
  /** Services to remove although --prune isn't given, because a failed deployment has added them. */
  readonly discarded?: readonly string[] | undefined;
  /** Learns what the plan would take away, also in a dry run. */
  readonly onLosses?: (losses: readonly string[]) => void;
  /** Learns what the sites answer once the services are ready. */
  readonly onSitesChecked?: (verdicts: readonly SiteVerdict[]) => void;
}

interface Symptom {
  readonly text: string;
  readonly kind: FailureKind;
  /** The services that have failed. */
  readonly services: readonly string[];
  /** Null if every service became ready, and a site failed. */
  readonly rollout: Failure | null;
}

export interface ReleaseFailure extends Symptom {
  readonly sites: readonly CheckedSite[];
  readonly watch: ReleaseWatch;
  /** The services that may migrate data, and that this attempt has reached. */
  readonly migrations: readonly string[];
  /** Those of earlier attempts that were never finished or undone. */
  readonly earlierMigrations: readonly string[];
  /** The services of an earlier, unfinished deployment that this one has left alone. */
  readonly unfinished: readonly string[];
}

/** Resolves to null if the release runs, or for a dry run. Rejects if it is refused, or the cluster can't be asked. */
export async function release(client: Client, next: NextRelease, flags: DeployFlags): Promise<ReleaseFailure | null> {
  const { plan, store, inFile, isForRun = false } = next;
  const { namespace } = plan;
  const before = store.get();
  checkAllowed(before, commandOf(next, flags));
  const { changes, isUnchanged, isQuiet, halfFilled, risks } = await showChanges(client, next, flags);
  const { migrations, updated } = migrationsOf(next);
  // A required point covers every new image, since the file may lack a `depends_on`.
  const suspects = requiresPoint(next) ? updated : migrations;
  const growing = changes.growing.map(({ metadata }) => metadata.name);
  const plannedPoint = await planPoint(client, next, suspects, flags, growing);
  // An unfinished deployment stays unfinished, whatever becomes of other services or the dependencies of `compose run`.
  const unfinished = commandOf(next, flags) === 'deployPart' ? leftUnfinished(before, plan.units) : [];
  const policy = policyFor(next, flags);
  if (isDeployment(next))
    await checkPromisedRollback(
      client,
      next,
      { policy, migrations, unfinished, takesPoint: plannedPoint !== null },
      flags,
    );
  const closing = await planClosing(client, next, flags);
  await askForPlan(next, [...changes.losses, ...closing.losses], risks, flags);
  if (flags.dryRun === true) return null;
  await awaitEarlierCopies({ client, namespace }, growing, flags);
  await settleDataRollback({ client, namespace }, before);

  const units = unitsOf(next);
  const ownsOperation = isForRun ? before.operation === undefined : unfinished.length === 0;
  const attempt = { before, units, ownsOperation };
  // No service has started yet, so a command that ends here has migrated nothing.
  const attemptWith = (pointName: string | undefined): Releases =>
    begun(next, { ...attempt, migrations: [], pointName, awaitsPoint: pointName === undefined });
  const point = await takePlannedPoint(plannedPoint, store, attemptWith, flags);
  await prepareClaims(client, next, halfFilled, flags);
  await closeAndJoin(client, next, closing, before);
  const during = begun(next, { ...attempt, migrations, pointName: point });
  const sites = await saveWithSites(client, next, during, { isUnchanged, ownsOperation });
  const watch = createReleaseWatch(client, {
    units: plan.units,
    oldPods: oldPodsOf(next, before),
    sites: policy === 'data' ? sites.filter(({ ingress }) => isChecked(ingress)) : [],
  });

  async function fail(symptom: Symptom): Promise<ReleaseFailure> {
    const { text, rollout, kind } = symptom;
    const reached = plan.units.filter(({ workload }) => !rollout?.skipped.includes(workload.metadata.name));
    // A site that stalls may be migrating a database that the file doesn't tie to it, or even mention.
    const candidates = kind === 'stalled' && rollout === null ? updated : migrations;
    const own = candidates.filter((service) => reached.some(({ name }) => name === service));
    const earlierMigrations = before.operation?.migrated ?? [];
    const migrated = [...new Set([...earlierMigrations, ...own])];
    const reason = text.split('\n')[0] ?? '';
    if (ownsOperation) await store.save(operationFailed(withEnd(next, store.get(), reason), reason, migrated));
    return { ...symptom, sites, watch, migrations: own, earlierMigrations, unfinished };
  }

  await stopAbandonedJobs(client, next, before, flags);
  // The rollout ends only once the old pods have stopped, so the sites' checks wait only for the latest writes to spread.
  let reroutedAtMs = -Infinity;
  function onWritten(): void {
    reroutedAtMs = computer().nowMs();
  }
  const failure = await rollOutWithProgress(client, next, changes, { isQuiet, watch, onWritten }, flags);
  await reportUpload({ client, namespace }, point);
  if (failure !== null) return fail(await symptomOf(failure, namespace, flags));
  const isNew = ({ name }: Unit): boolean => !deployedUnits(before).some((unit) => unit.name === name);
  const strays = await findStrayDatabases(
    client,
    namespace,
    isDeployment(next) && next.facts.isProtected ? plan.units.filter(isNew) : [],
  );
  if (strays.length > 0) {
    const text = strays.map((stray) => stray.text).join('\n');
    return fail({ text, kind: 'broken', services: strays.map(({ service }) => service), rollout: null });
  }
  await forgetPulledImages(client, next);
  await writeSchedules(client, next);
  const own = { units, inFile: isDeployment(next) ? inFile : undefined };
  const verdicts: SiteVerdict[] = [];
  const succeeded = (): Releases =>
    withWatchedPages(operationSucceeded(withEnd(next, store.get()), { ...own, now: timeNow() }), verdicts);
  if (!isForRun) {
    await resumeStopped(client, next, changes, flags);
    const removed = await clearUp(client, next, ownsOperation ? succeeded() : store.get(), flags);
    if (removed.some(({ kind }) => kind !== 'Secret')) onWritten();
    const rerouted = sites.map((site) => ({ ...site, reroutedAtMs }));
    const broken = await checkRunning(client, next, { sites: rerouted, watch, seen: verdicts }, flags);
    if (broken !== null) return fail(broken);
    await leaveNetworks(client, next, flags);
  }
  if (unfinished.length > 0)
    warn(`the deployment of ${unfinished.join(', ')} is still unfinished; deploy the whole project, or roll it back`);
  if (!ownsOperation) {
    await store.save(partSucceeded(store.get(), plan.units));
    return null;
  }
  // Say so first: once the operation has ended, another `--rollback` undoes this one instead of finishing it.
  const ended = withoutProfiles(succeeded(), flags.unset ?? []);
  if (next.rollbackTo !== undefined) announceReturn(next.rollbackTo, ended);
  await store.save(ended);
  return null;
}

function announceReturn(target: number, { current }: Releases): void {
  const renewal = current === target ? '' : ` With today's values, it is release ${current}.`;
  computer().console.log(`Release ${target} runs again.${renewal}`);
}

const withEnd = ({ facts }: NextRelease, all: Releases, failure?: string): Releases =>
  withEvent(all, { at: timeNow(), user: shortUserName(facts.user), failure });

function withWatchedPages(all: Releases, verdicts: readonly SiteVerdict[]): Releases {
  const ingresses = currentUnits(all).flatMap(({ network }) => network.filter(({ kind }) => kind === 'Ingress'));
  const hosts = (ingresses as KubeObject[]).filter(isChecked).flatMap(pageHostsOf);
  return withWatchedHosts(all, hosts, new Map(verdicts.map(({ site, state }) => [site.host, state === 'answers'])));
}

async function askForPlan(
  { project, facts, isPlanShown, onLosses }: NextRelease,
  dropped: readonly string[],
  risks: readonly string[],
  flags: DeployFlags,
): Promise<void> {
  const losses = facts.isProtected ? [...dropped, ...risks] : [];
  onLosses?.(losses);
  if (flags.dryRun === true) return;
  // A plan that was shown has its consent already, or is that of an automatic rollback.
  const hasAgreed =
    isPlanShown !== true && (await confirmLosses({ project: project.name, losses, needsYes: risks.length > 0 }, flags));
  if (risks.length > 0 && flags.yes !== true && !hasAgreed) await askConsent();
}

const isDeployment = ({ rollbackTo, isForRun }: NextRelease): boolean => rollbackTo === undefined && isForRun !== true;

/** What a failure is asked to undo. Neither a rollback nor `compose run` undoes itself. */
export const policyFor = (next: NextRelease, { rollbackOnFailure = false }: DeployFlags): Policy =>
  isDeployment(next) ? policyOf(next.project, next.plan.units, rollbackOnFailure) : 'nothing';

/** Saves the operation with the hosts that answer now, and returns the sites to check after the rollout. */
async function saveWithSites(
  client: Client,
  { plan, facts, store, inFile, isForRun }: NextRelease,
  during: Releases,
  { isUnchanged, ownsOperation }: { isUnchanged: boolean; ownsOperation: boolean },
): Promise<CheckedSite[]> {
  const checksSites = isForRun !== true;
  const changesPods = during.operation !== undefined || !isUnchanged;
  const workingHosts = ownsOperation ? (during.operation?.workingHosts ?? []) : [];
  // These need no visit, which would hold up the rollback of a site that hangs.
  const withHistory = (site: CheckedSite): CheckedSite =>
    workingHosts.includes(site.host) && isChecked(site.ingress) ? { ...site, answeredBefore: true } : site;
  const sites = checksSites ? sitesToCheck({ ...facts, plan, inFile }, changesPods) : [];
  const visited = await visitBefore(client, sites.map(withHistory));
  const answering = visited.filter(({ answeredBefore }) => answeredBefore).map(({ host }) => host);
  await store.save(withWorkingHosts(during, answering));
  return visited;
}

/** The running pods, except those that an earlier attempt at this release has started. Those are still on trial. */
function oldPodsOf({ plan, facts: { pods }, unchanged = [] }: NextRelease, before: Releases): readonly Pod[] {
  if (before.operation === undefined) return pods;
  const settled = settledUnits(before);
  const onTrial = plan.units
    .filter((unit) => findIn(unchanged, unit.workload) && !settled.some((other) => isSame([other], [unit])))
    .flatMap((unit) => podsWithImagesOf(unit, pods));
  return pods.filter((pod) => !onTrial.includes(pod));
}

async function symptomOf(rollout: Failure, namespace: string, flags: DeployFlags): Promise<Symptom> {
  const text = await failureText(flags, namespace, rollout);
  return { text, kind: rollout.isStalled === true ? 'stalled' : 'broken', services: [rollout.service], rollout };
}

/** Checks the sites of a release that is ready. Where a rollback is asked for, also monitors its services. */
async function checkRunning(
  client: Client,
  next: NextRelease,
  { sites, watch, seen }: Pick<ReleaseFailure, 'sites' | 'watch'> & { seen: SiteVerdict[] },
  flags: DeployFlags,
): Promise<Symptom | null> {
  const rollsBack = policyFor(next, flags) !== 'nothing';
  function onChecked(verdicts: readonly SiteVerdict[]): void {
    seen.push(...verdicts);
    watch.noteVerdicts(verdicts);
    next.onSitesChecked?.(verdicts);
  }
  const options = { stallMs: rollsBack ? flags.timeout : undefined, onChecked };
  const early = await judgeSites(client, sites, flags, options);
  if (early !== null) return { ...early, rollout: null };
  const outcome = rollsBack ? await monitor(client, next.plan, watch, flags.timeout) : 'skipped';
  if (outcome === 'skipped') return null;
  if (outcome !== 'passed') return { ...(await symptomOf(outcome, next.plan.namespace, flags)), kind: 'late' };
  const working = sites.filter(({ answeredBefore }) => answeredBefore);
  const late = await judgeSites(client, working, flags, options);
  return late && { ...late, kind: late.kind === 'stalled' ? 'stalled' : 'late', rollout: null };
}

function commandOf({ rollbackTo, isForRun }: NextRelease, { services = [] }: DeployFlags): CommandEvent {
  if (rollbackTo !== undefined) return 'rollback';
  if (isForRun === true) return 'run';
  return services.length > 0 ? 'deployPart' : 'deploy';
}

/** Prints the plan, and rejects if it would destroy data. */
async function showChanges(client: Client, next: NextRelease, flags: DeployFlags) {
  const { plan, facts, project, isForRun = false } = next;
  // As in Compose, dependencies are not recreated for the services that were named.
  const recreated = plan.units
    .filter(
      ({ name }) => flags.forceRecreate && (!flags.services?.length || flags.services.map(objectName).includes(name)),
    )
    .map(({ workload }) => workload.metadata.name);
  const outdated = plan.units
    .filter(({ workload }) => changedExternals(workload, findIn(facts.installed, workload)).length > 0)
    .map(({ workload }) => workload.metadata.name);
  const changes = await compare(client, next, [...recreated, ...outdated], flags);
  const mounted = plan.units.flatMap(({ workload }) => claimsNamedBy(workload));
  const halfFilled = facts.installed.filter((each) => mounted.includes(each.metadata.name) && unfinishedImportOf(each));
  const risks = [...next.risks, ...changes.risks, ...halfFilled.flatMap((claim) => unfinishedImportOf(claim) ?? [])];
  const isUnchanged = changes.steps.every((step) => step.isUnchanged === true);
  const isQuiet = isForRun && risks.length === 0 && isUnchanged;
  const steps = flags.dryRun === true || risks.length > 0 ? changes.steps : changes.steps.map(withoutKnownDetails);
  const print = isForRun ? computer().console.error : computer().console.log;
  if (!isQuiet && next.isPlanShown !== true) printPlan(project.name, plan.namespace, steps, risks, print);
  refuse(changes.refusals);
  return { changes, isUnchanged, isQuiet, halfFilled, risks };
}

/**
 * `migrations` are the services that may migrate data. A one-off may do so even without volumes, in a database elsewhere.
 * `updated` are all that get a new version.
 */
function migrationsOf({ plan, facts, store, rollbackTo }: NextRelease): { migrations: string[]; updated: string[] } {
  const deployed = deployedUnits(store.get());
  if (rollbackTo !== undefined || deployed.length === 0) return { migrations: [], updated: [] };
  return {
    migrations: migratingServices(plan.units, deployed, facts.installed),
    updated: updatedServices(plan.units, deployed, facts.installed),
  };
}

async function prepareClaims(
  client: Client,
  { plan, facts, choices, rollbackTo }: NextRelease,
  halfFilled: readonly KubeObject[],
  flags: DeployFlags,
): Promise<void> {
  const { namespace } = plan;
  const workloads = plan.units.map(({ workload }) => workload);
  for (const claim of halfFilled) await unmark(client, claim);
  await removePartialCopies({ client, namespace, endpoint: endpointOf(flags) }, workloads, facts.installed);
  if (isNews(facts.choices, choices)) await remember(client, namespace, choices);
  const used = workloads.flatMap(claimsIn).map(({ claim }) => claim);
  const external = facts.installed.filter((each) => used.includes(each.metadata.name) && !findIn(plan.claims, each));
  if (rollbackTo === undefined) for (const claim of external) await disown(client, claim);
}

/** The units of the release: the plan's, and those that it leaves as they were. */
function unitsOf({ plan, whole, store, inFile, isForRun, rollbackTo }: NextRelease): readonly Unit[] {
  if (rollbackTo !== undefined) return whole.units;
  const others = settledUnits(store.get()).filter(
    ({ name }) => (isForRun === true || inFile.includes(name)) && !plan.units.some((unit) => runsIn(unit, name)),
  );
  return [...plan.units, ...others];
}

interface Attempt {
  readonly before: Releases;
  readonly units: readonly Unit[];
  readonly migrations: readonly string[];
  readonly pointName: string | undefined;
  readonly awaitsPoint?: boolean;
  readonly ownsOperation: boolean;
}

function begun(
  { plan, facts, rollbackTo, commit }: NextRelease,
  { before, units, migrations, pointName, awaitsPoint, ownsOperation }: Attempt,
): Releases {
  if (rollbackTo !== undefined) return rollbackBegun(before, rollbackTo);
  const orphans = orphansIn(facts.installed, currentUnits(before));
  const point = pointName === undefined ? undefined : { name: pointName, orphans };
  const origin = { user: shortUserName(facts.user), commit };
  const deployment = { units, migrations, point, awaitsPoint, origin, now: timeNow() };
  return ownsOperation ? deploymentBegun(before, deployment) : partBegun(before, { ...deployment, units: plan.units });
}

/** A one-off of the release that is being given up may still run, or start later, under the wrong release. */
async function stopAbandonedJobs(
  client: Client,
  next: NextRelease,
  before: Releases,
  flags: DeployFlags,
): Promise<void> {
  const command = commandOf(next, flags);
  if (command !== 'rollback' && (command !== 'deploy' || before.operation === undefined)) return;
  const units = unitsOf(next);
  for (const job of workloadsIn(next.facts.installed)) {
    if (job.kind !== 'Job' || !isActive(job) || hasOneOff(units, job)) continue;
    await stopWorkload(client, job, flags.timeout);
    computer().console.log(`${job.metadata.name}: stopped, because it belongs to another release`);
  }
}

async function rollOutWithProgress(
  client: Client,
  { plan, facts, unchanged = [], isForRun, rollbackTo }: NextRelease,
  changes: Changes & { forced: readonly string[] },
  { isQuiet, watch, onWritten }: { isQuiet: boolean; watch: ReleaseWatch; onWritten(): void },
  flags: DeployFlags,
): Promise<Failure | null> {
  const out = isForRun === true ? computer().process.stderr : computer().process.stdout;
  const progress = createProgress(out);
  const startMs = computer().nowMs();
  async function onPods(pods: readonly Pod[]): Promise<void> {
    const seconds = ((computer().nowMs() - startMs) / 1000).toFixed(1);
    const subject = rollbackTo === undefined ? 'the new release' : `release ${rollbackTo}`;
    for (const service of await watch.observe(pods))
      if (isForRun !== true) progress.note(`${service}: ${subject} takes requests after ${seconds} s`);
  }
  // A line that wraps can't be rewritten.
  const step = (text: string): void => progress.step(out.isTTY ? text.slice(0, (out.columns || 80) - 3) : text);
  // In a script, the standard error of a `run` that changes nothing is that of its command.
  const notice = waitNotices(out.isTTY === true);
  const failure = await rollOut(client, plan, {
    ...changes,
    installed: facts.installed,
    pods: facts.pods,
    unchanged,
    onPods,
    onWritten,
    timeoutMs: flags.timeout,
    done: isQuiet ? () => undefined : progress.done,
    step: isQuiet ? (text) => notice(computer().nowMs() - startMs, text) : step,
    warn: (text) => progress.note(`warning: ${text}`),
  });
  if (failure !== null && out.isTTY) out.write('\n');
  return failure;
}

/** Only once the services are ready, so that no command runs with the image of a release that never came up. */
async function writeSchedules(client: Client, { plan, unchanged = [] }: NextRelease): Promise<void> {
  for (const cronJob of plan.units.flatMap(cronJobsOf)) if (!findIn(unchanged, cronJob)) await write(client, cronJob);
}

async function forgetPulledImages(client: Client, { plan, facts, choices }: NextRelease): Promise<void> {
  const deployed = plan.units.flatMap(({ name, workload }) => [name, ...guestsOf(workload)]);
  const usedUp = { images: Object.fromEntries(deployed.map((name) => [name, undefined])) };
  if (isNews(merged(facts.choices, choices), usedUp)) await remember(client, plan.namespace, usedUp);
}

/** Starts the services outside the plan that a data rollback has stopped. */
async function resumeStopped(
  client: Client,
  { plan, facts, store, inFile }: NextRelease,
  { stopFirst }: Changes,
  flags: DeployFlags,
): Promise<void> {
  const { resumes = [], kind } = store.get().operation ?? {};
  const planned = plan.units.map(({ workload }) => workload);
  // After a data rollback, those that share a volume are as they were when the point was taken.
  const displaced = kind === 'dataRollback' ? [] : [...stopFirst.values()].flat();
  for (const workload of workloadsIn(facts.installed)) {
    if (!isServer(workload) || !resumes.includes(workload.metadata.name) || isActive(workload)) continue;
    const isPruned = flags.prune === true && !inFile.includes(serviceOf(workload) ?? '');
    if (isPruned || findIn(planned, workload) || findIn(displaced, workload)) continue;
    await startWorkload(client, workload as Deployment);
    computer().console.log(`${workload.metadata.name}: started again`);
  }
}

async function compare(
  client: Client,
  next: NextRelease,
  recreated: readonly string[],
  flags: DeployFlags,
): Promise<Changes & { forced: readonly string[] }> {
  const { plan, facts, project, readImage, inFile, unchanged = [] } = next,
    live = workloadsIn(facts.installed);
  const before = next.store.get();
  const restarting = new Set(recreated);
  await Promise.all(
    plan.units.map(async ({ workload }) => {
      const existing = findIn(live, workload);
      if (!isServer(workload) || existing === undefined || findIn(unchanged, workload)) return;
      if (await wouldRestart(client, workload, existing)) restarting.add(workload.metadata.name);
    }),
  );
  const isTouched = (workload: KubeObject): boolean =>
    !inFile.includes(serviceOf(workload) ?? '') || plan.units.some(({ name }) => name === serviceOf(workload));
  const looker = { endpoint: endpointOf(flags), pods: facts.pods, readImage };
  const inContainers = await Promise.all(
    live.filter(isTouched).map((workload) => {
      const [, service] =
        Object.entries(project.services).find(([name]) => objectName(name) === serviceOf(workload)) ?? [];
      return pathsInContainers(looker, workload, service);
    }),
  );
  const prune = flags.prune === true;
  const situation = {
    ...next,
    ...facts,
    before: deployedUnits(before),
    restarting,
    inContainers: inContainers.flat(),
    prune,
  };
  const forced = [...recreated];
  // Restart the dependent services that an unfinished deployment failed to restart. `compose run` skips this: it leaves
  // the deployment unfinished, so it would repeat the restarts on every call.
  const catchesUp = before.operation !== undefined && next.isForRun !== true;
  for (const { workload, dependency, isInPlan } of followersOf(situation, catchesUp)) {
    if (isInPlan) forced.push(workload);
    else
      warn(`services.${workload}.depends_on: it doesn't restart with ${dependency}, since this command leaves it out`);
  }
  return { ...changesOf({ ...situation, restarting: new Set([...restarting, ...forced]) }), forced };
}
