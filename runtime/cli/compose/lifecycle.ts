// `shoal compose stop`, `start`, `restart` and `down`.

import { hostsOf } from '../../../cluster/objects/network/ingress.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import { claimNamesOf } from '../../../cluster/objects/kinds/storage.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { endRestore } from '../../admin/backup/points.ts';
import { refuseContainerLosses } from '../../admin/compose/container-data.ts';
import type { Fate } from '../../../cluster/objects/kinds/kept-volumes.ts';
import { fatesOf, markDeletion } from '../../admin/compose/deleted-volumes.ts';
import { canUndelete, fateText } from '../../admin/compose/fate-text.ts';
import { prepareFreshFiles } from '../../admin/compose/fresh-files.ts';
import { startServices, stopServices, withDependencies, withFollowers } from '../../admin/compose/lifecycle.ts';
import { listOneOffs, removePod } from '../../admin/compose/one-off-pod.ts';
import { warnOfOtherProject } from './other-project.ts';
import { isFolderVolume, isOwnedVolume } from '../../admin/compose/owned-volumes.ts';
import { labelsOf, openProject, refuseUnfinishedImports, servicesOf } from '../../admin/compose/project.ts';
import type { LiveProject, LiveService, ProjectFlags } from '../../admin/compose/project.ts';
import { isProtectedProject } from '../../admin/compose/protection.ts';
import { isOurs, kinds, listInstalled, podKind, serviceOf } from '../../admin/deploy/live/installed.ts';
import { domainLoss, serviceLoss } from '../../admin/deploy/changes/losses.ts';
import { checkAllowed } from '../../admin/deploy/releases/operation.ts';
import { openReleases } from '../../admin/deploy/releases/release-store.ts';
import type { ReleaseStore } from '../../admin/deploy/releases/release-store.ts';
import { projectRemoved } from '../../admin/deploy/releases/releases.ts';
import { isWorthAwaiting, mayRun } from '../../admin/deploy/live/stop.ts';
import { objectName } from '../../admin/deploy/translate/context.ts';
import { claimsNamedBy } from '../../admin/deploy/translate/deployed.ts';
import { computer } from '../../client/computer.ts';
import { within } from '../../client/waiting.ts';
import { confirmLosses } from '../../admin/deploy-steps/protection.ts';
import { warn } from '../../admin/deploy-steps/report.ts';
import { createProgress } from '../../client/progress.ts';
import { locked } from './terminal.ts';
import type { CronJob } from '../../../cluster/objects/kinds/job.ts';
import { listSchedules, setSuspended, stopSchedules } from '../../admin/deploy/live/schedules.ts';

export interface StopFlags extends ProjectFlags {
  /** In seconds. */
  readonly timeout?: number;
  readonly yes?: boolean;
}

export interface DownFlags extends StopFlags {
  readonly volumes?: boolean;
  readonly removeOrphans?: boolean;
  readonly confirm?: string;
}

const done = (text: string): void => createProgress().done(text);
/** A claim goes within seconds of its last pod. */
const claimGoneMsMax = 60_000;

/** Without names: the services of the file, or without a file all of them. */
async function chosen(project: LiveProject, names: readonly string[]): Promise<LiveService[]> {
  const wanted = names.length > 0 ? names : Object.keys(project.file?.services ?? {});
  return (await servicesOf(project, wanted)).filter(({ workloads }) => workloads.length > 0);
}

async function notDeployedText(project: LiveProject, names: readonly string[]): Promise<string> {
  if (names.length > 0) return `${names.join(', ')} is not deployed`;
  const others = (await servicesOf(project)).map(({ name }) => name);
  if (others.length === 0) return `the project ${project.name} is not deployed`;
  return `no service of the file is deployed, and this command leaves ${others.join(', ')} alone unless you name them`;
}

async function changing(
  command: string,
  names: readonly string[],
  flags: ProjectFlags,
  work: (project: LiveProject, services: LiveService[]) => Promise<void>,
): Promise<void> {
  const project = await openProject(flags);
  if ((await chosen(project, names)).length === 0) {
    const text = await notDeployedText(project, names);
    if (command === 'stop') return computer().console.error(text);
    throw new Error(`${text}; run \`shoal compose up\``);
  }
  const event = command === 'stop' ? 'stop' : 'start';
  await locked(project, command, event, async (held) => work(held, await chosen(held, names)));
}

const podMatesOf = (services: readonly LiveService[]): Set<string> =>
  new Set(
    services
      .flatMap(({ workloads }) => workloads.flatMap(labelsOf))
      .filter((other) => !services.some(({ label }) => label === other)),
  );

async function halt(
  project: LiveProject,
  services: readonly LiveService[],
  flags: DownFlags,
  schedules: readonly CronJob[] = [],
  report = done,
): Promise<void> {
  if (flags.yes !== true && flags.volumes !== true)
    await refuseContainerLosses(project, services, "If they don't matter, pass --yes.");
  for (const { name, pods } of services) {
    const own = pods[0]?.spec.terminationGracePeriodSeconds ?? Infinity;
    if ((flags.timeout ?? 0) > own)
      computer().console.error(
        `warning: ${name} gets only ${own} s to stop; raise its stop_grace_period to give it longer`,
      );
  }
  for (const other of podMatesOf(services))
    warn(`${other} stops too, because services that share a network share a pod`);
  // A run may need the services until it has stopped.
  await stopSchedules(project, schedules);
  await stopServices(project, services, { graceSeconds: flags.timeout, done: report });
}

export const stop = (names: readonly string[], flags: StopFlags): Promise<void> =>
  changing('stop', names, flags, async (project, services) => {
    await halt(project, services, flags, await schedulesOf(project, services));
  });

const schedulesOf = (project: LiveProject, services: readonly LiveService[]): Promise<CronJob[]> =>
  listSchedules(
    project,
    services.map(({ label }) => label),
  );

async function startWithSchedules(project: LiveProject, services: readonly LiveService[]): Promise<void> {
  await startServices(project, services, done);
  await setSuspended(project.client, await schedulesOf(project, services), false);
}

export const start = (names: readonly string[], flags: ProjectFlags): Promise<void> =>
  changing('start', names, flags, async (project, services) => {
    const all = await withDependencies(project, services);
    const refresh = await prepareFreshFiles(
      project,
      all.filter(({ pods }) => !pods.some(isWorthAwaiting)),
      warn,
    );
    await refresh();
    await startWithSchedules(project, all);
  });

export const restart = (names: readonly string[], flags: StopFlags & { readonly deps?: boolean }): Promise<void> =>
  changing('restart', names, flags, async (project, named) => {
    const services = flags.deps === false ? named : await withFollowers(project, named);
    await refuseUnfinishedImports(project, services);
    const refresh = await prepareFreshFiles(project, services, warn);
    await halt(project, services, flags);
    await refresh();
    await startWithSchedules(project, services);
  });

export async function down(names: readonly string[], flags: DownFlags): Promise<void> {
  const project = await openProject(flags);
  await servicesOf(project, names);
  if (!(await listInstalled(project.client, project.namespace)).some(isOurs))
    return computer().console.error(`the project ${project.name} is not deployed`);
  await locked(project, 'down', 'stop', (held) => takeDown(held, names, flags));
}

async function takeDown(project: LiveProject, names: readonly string[], flags: DownFlags): Promise<void> {
  const { client, namespace, file } = project;
  const all = await servicesOf(project),
    installed = await listInstalled(client, namespace);
  const everyName = flags.removeOrphans === true && file !== null ? await project.allServices() : null;
  const asked = (names.length > 0 ? names : Object.keys(file?.services ?? {})).map(objectName);
  const isRemoved = (label: string): boolean =>
    asked.includes(label) ||
    (names.length === 0 && file === null) ||
    everyName?.map(objectName).includes(label) === false;
  const services = all.filter(({ label }) => isRemoved(label)),
    staying = all.filter(({ label }) => !isRemoved(label));
  const [mate] = podMatesOf(services);
  if (mate !== undefined) throw new Error(`${mate} shares a pod with these services; name it too`);
  const removesAll = flags.volumes === true && staying.length === 0;
  const isProtected = await isProtectedProject(client, namespace);
  // A rollback may need the Secrets, and they tell a protected project's next deployment which values it lacks. That
  // deployment deletes those that nothing names.
  const keepsSecrets = !removesAll || isProtected;
  const store = await openReleases(client, namespace, project.name);
  if (flags.volumes === true) checkAllowed(store.get(), removesAll ? 'remove' : 'replaceData');
  const labels = new Set([...asked, ...services.map(({ label }) => label)]);
  const theirs = services.flatMap(({ workloads }) => workloads.flatMap(claimsNamedBy));
  const claims = installed.filter(
    (each) =>
      flags.volumes === true &&
      each.kind === kinds.claim.kind &&
      isOwnedVolume(each, file, labels) &&
      (names.length === 0 || theirs.includes(each.metadata.name)),
  );
  const fates = await fatesOf(client, namespace, claims, !isProtected);
  const losses = isProtected ? lossesOfDown(services, installed, fates) : [];
  if (isProtected) await warnOfOtherProject(project, flags);
  await confirmLosses({ project: project.name, losses }, flags);

  // `--confirm` has skipped the list of losses, but these can't be undone.
  for (const [name, fate] of fates)
    if (isProtected && !canUndelete(fate) && fate.is !== 'empty')
      computer().console.error(`Deleting the volume ${name}: ${fateText(fate, 0)}.`);

  const schedules = (await listSchedules(project)).filter((each) => isRemoved(serviceOf(each) ?? ''));
  await halt(project, services, flags, schedules, () => undefined);
  for (const cronJob of schedules) await client.delete(cronJob);
  if (removesAll) await forgetReleases(project, store);
  if (staying.length === 0) for (const pod of await listOneOffs(client, namespace)) await removePod(client, pod);
  for (const object of installed) {
    const label = serviceOf(object);
    if (!isOurs(object) || label === undefined || !isRemoved(label) || object.kind === kinds.claim.kind) continue;
    if (object.kind !== kinds.secret.kind || !keepsSecrets) await client.delete(object);
  }
  for (const { name } of services) done(`${name}: removed`);
  if (names.length === 0 && staying.length > 0)
    computer().console.error(
      `Still there, but not in the file or not in an active profile: ${staying.map(({ name }) => name).join(', ')}. ` +
        'Pass --remove-orphans or --profile.',
    );
  if (flags.volumes !== true) return;
  await deleteClaims(project, claims, staying, fates);
  if (staying.length === 0) mentionKeptFolders(namespace, installed);
}

/** Compose leaves a mounted folder alone too, but here its data is out of sight. */
function mentionKeptFolders(namespace: string, installed: readonly KubeObject[]): void {
  for (const claim of installed.filter((each) => each.kind === kinds.claim.kind && isFolderVolume(each))) {
    const { name } = claim.metadata;
    computer().console.error(
      `The volume ${name} stays, because it holds a mounted folder. To delete it, run \`kubectl -n ${namespace} delete pvc ${name}\`.`,
    );
  }
}

function lossesOfDown(
  services: readonly LiveService[],
  installed: readonly KubeObject[],
  fates: ReadonlyMap<string, Fate>,
): string[] {
  const sites = installed.filter(
    (each) =>
      each.kind === kinds.ingress.kind && isOurs(each) && services.some(({ label }) => label === serviceOf(each)),
  );
  return [
    ...sites.flatMap(hostsOf).map(domainLoss),
    ...services.map(({ name }) => serviceLoss(name)),
    ...[...fates].map(([name, fate]) => `the volume ${name} would be deleted; ${fateText(fate, computer().wallMs())}`),
  ];
}

/** Comes before the Secrets are deleted, so that no rollback leads to a release that lacks them. */
async function forgetReleases(project: LiveProject, store: ReleaseStore): Promise<void> {
  if (store.get().operation?.kind === 'dataRollback') {
    await endRestore(project, 'cancel');
    await endRestore(project, 'open');
  }
  await store.save(projectRemoved(store.get()));
}

/** A claim that is deleted while in use would go the moment that its pod restarts, so those stay. */
async function deleteClaims(
  { client, namespace }: LiveProject,
  claims: readonly KubeObject[],
  staying: readonly LiveService[],
  fates: ReadonlyMap<string, Fate>,
): Promise<void> {
  const { items: pods } = await client.list<Pod>(podKind, { namespace });
  const atMs = computer().wallMs();
  let isAnyKept = false;
  for (const claim of claims) {
    const { name } = claim.metadata;
    const user =
      staying.find(({ workloads }) => workloads.flatMap(claimsNamedBy).includes(name))?.name ??
      pods.find((pod) => mayRun(pod) && claimNamesOf(pod).includes(name))?.metadata.name;
    if (user !== undefined) {
      computer().console.error(`The volume ${name} stays, because ${user} uses it.`);
      continue;
    }
    const fate = fates.get(name) as Fate;
    await markDeletion(client, claim, fate, rfc3339(atMs));
    await client.delete(claim);
    const isGone = async (): Promise<boolean> => (await client.get(claim)) === null;
    if (!(await within({ pollMs: 300, timeoutMs: claimGoneMsMax }, isGone)))
      throw new Error(`the volume ${name} is not deleted yet; see \`kubectl -n ${namespace} describe pvc ${name}\``);
    done(`volume ${name}: deleted; ${fateText(fate, atMs)}`);
    if (canUndelete(fate)) isAnyKept = true;
  }
  if (isAnyKept) computer().console.log('`shoal compose data undelete` brings the data back.');
}
