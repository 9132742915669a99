// What `shoal add` does inside the cluster once its machines are there, so that the applications gain from them.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { claimText, isFinished } from '../../../cluster/objects/records/backups/volume-task.ts';
import { backupPath } from '../../../cluster/protocol/backups.ts';
import { applicationsOf, everything, shortfallOf } from './applications.ts';
import { refusesCopies } from '../../../cluster/objects/kinds/replicated-class.ts';
import { isWitnessedPair } from '../../../cluster/objects/records/nodes/witness.ts';
import { claimsAmong, dependenciesOn, insist, nodesOf, statusOf, volumesOf, waitFor } from './site.ts';
import type { Progress, ChoreContext } from './site.ts';
import type { Step } from './steps.ts';
import { missingCopy, moveClaims, pacedMoves, restoreMinimums, lowerForTwoServers } from './volumes.ts';
import { installedDns } from '../ingress/dns-installation.ts';
import { installedIngress, takeOverDns, updateIngress } from '../ingress/update.ts';
import { createWait } from '../ingress/wait.ts';
import type { Wait } from '../ingress/wait.ts';
import { thisRelease } from '../../../cluster/release.ts';
import type { DaemonSet } from '../../../cluster/objects/kinds/workloads.ts';
import { obstacleOf } from '../ingress/installation.ts';
import { ingressDaemonSet } from '../ingress/manifest.ts';
import { notifySecret } from '../../../cluster/objects/records/notifications.ts';
import { isLimitedToTwoCopies } from '../../../cluster/state/nodes/servers.ts';

export interface UpkeepOptions {
  readonly moveClaims?: boolean | undefined;
  readonly lowerMinCopies?: boolean | undefined;
  readonly resumeBackups?: boolean | undefined;
  readonly takeOverDns?: boolean | undefined;
}

/** What the machines' own steps are about to change. */
export interface Outlook {
  /** The release that each named node will run. */
  readonly versions: ReadonlyMap<string, string | undefined>;
  readonly removed: readonly string[];
  readonly isRestore: boolean;
  /** The nodes that will be witnesses. Without it, those that are now. */
  readonly witnesses?: readonly string[] | undefined;
}

export async function planUpkeep(
  site: ChoreContext,
  { versions, removed, isRestore, witnesses: planned }: Outlook,
  options: UpkeepOptions,
  move: (claim: string) => Promise<void>,
): Promise<Step[]> {
  const { members, workers = [], backups = [], problems = [] } = await statusOf(site);
  const witnesses = planned ?? members.filter(({ witness }) => witness).map(({ name }) => name);
  const staying = [...members, ...workers].filter(({ name }) => !removed.includes(name));
  const releases = new Map([...staying.map((peer) => [peer.name, peer.version] as const), ...versions]);
  const refusing = (await nodesOf(site)).filter(refusesCopies).map(({ metadata }) => metadata.name);
  const allServers = [...releases.keys()].filter((name) => !witnesses.includes(name));
  const servers = allServers.filter((name) => !refusing.includes(name)).length;
  const willBePair = isWitnessedPair(servers, releases.size - allServers.length);
  const isPlainPair = isLimitedToTwoCopies(servers);
  // Two servers alone stop with their voter whatever the volumes' class, so their claims move only when asked.
  const mayReplicate =
    servers >= replicatedLimits.copiesDefault || willBePair || (isPlainPair && options.moveClaims === true);
  const mayLower = willBePair || (isPlainPair && options.lowerMinCopies === true);
  // The manifests are this command's, so they fit only members of the same release.
  const isCurrent = members.every(({ name }) => !releases.has(name) || releases.get(name) === thisRelease.version);
  const paused = {
    backups: backups.some((schedule) => schedule.isPaused === true),
    notifications: problems.some(({ reason }) => reason === 'NotificationsPaused'),
  };
  if (options.resumeBackups === true && backups.length === 0)
    site.print('There is no backup schedule to resume; set one with `shoal backup schedule`.');
  return [
    ...(await restoreMinimums(site, servers)),
    ...(mayLower ? await lowerForTwoServers(site, options.lowerMinCopies) : []),
    ...(await replicateClaims(site, mayReplicate, options, move)),
    ...(isCurrent ? await ingressUpdate(site) : []),
    ...(isRestore || options.takeOverDns === true ? await dnsTakeover(site, options) : []),
    ...(isRestore || options.resumeBackups === true ? resumePaused(site, paused, options) : []),
  ];
}

async function replicateClaims(
  site: ChoreContext,
  mayReplicate: boolean,
  { moveClaims: isGiven }: UpkeepOptions,
  move: (claim: string) => Promise<void>,
): Promise<Step[]> {
  if (!mayReplicate) {
    if (isGiven === true) site.print('No claim is moved, because the cluster has too few servers.');
    return [];
  }
  return moveClaims(await unchosenClaims(site), pacedMoves(site, move), isGiven);
}

/** The claims that are local only because the cluster was small. */
async function unchosenClaims(site: ChoreContext): Promise<string[]> {
  const local = (await volumesOf(site)).volumes.filter(({ type, temporary }) => type === 'local' && !temporary);
  const claims: string[] = [];
  for (const node of new Set(local.flatMap(({ copies }) => copies.map((copy) => copy.node)))) {
    const dependencies = await dependenciesOn(site, node);
    claims.push(...claimsAmong(dependencies.filter(({ kind, isChosen }) => kind === 'local-data' && !isChosen)));
  }
  return claims.filter((claim) => local.some((volume) => volume.claim === claim));
}

function waitOf({ timing, print }: ChoreContext): Wait {
  const shown = new Set<string>();
  function step(line: string): void {
    if (!shown.has(line)) print(line);
    shown.add(line);
  }
  return createWait(timing.healthyTimeoutMs, { step, done: print });
}

async function ingressUpdate(site: ChoreContext): Promise<Step[]> {
  const installed = await installedIngress(site.api);
  if (installed === null) return [];
  if (!installed.isOutdated) return unfinishedIngressUpdate(site);
  const lines = [`update the ingress to this release's settings, with the image ${installed.image}`];
  return [{ lines, run: async () => void (await updateIngress(site.api, waitOf(site), site.print)) }];
}

/** Old pods keep serving while a new one can't start, so only this shows that an earlier run did not finish. */
async function unfinishedIngressUpdate(site: ChoreContext): Promise<Step[]> {
  const { status } = (await site.api.get<DaemonSet>(ingressDaemonSet)) ?? {};
  if ((status?.updatedNumberScheduled ?? 0) >= (status?.desiredNumberScheduled ?? 0)) return [];
  return [{ lines: [], run: () => waitOf(site)(() => obstacleOf(site.api), 'The ingress is up to date.') }];
}

async function dnsTakeover(site: ChoreContext, { takeOverDns: isGiven }: UpkeepOptions): Promise<Step[]> {
  const dns = await installedDns(site.api);
  if (dns?.isPaused !== true) return [];
  const action = `point the DNS records in ${dns.settings.zone} at these machines`;
  const consent = { flag: '--take-over-dns', isGiven, action };
  return [{ lines: [action], consent, run: async () => void (await takeOverDns(site.api, waitOf(site))) }];
}

/** One consent covers both, because both wait to learn that this cluster replaces the old one. */
function resumePaused(
  site: ChoreContext,
  paused: { readonly backups: boolean; readonly notifications: boolean },
  { resumeBackups: isGiven }: UpkeepOptions,
): Step[] {
  const actions = [
    ...(paused.backups ? ["resume the backup schedule, which writes to the old cluster's repository"] : []),
    ...(paused.notifications ? ["resume notifications, which go to the old cluster's URLs"] : []),
  ];
  if (actions.length === 0) return [];
  async function run(): Promise<void> {
    if (paused.notifications) {
      const { namespace, name } = notifySecret;
      await site.api.request('PATCH', `/api/v1/namespaces/${namespace}/secrets/${name}`, { data: { paused: null } });
      site.print('Notifications are sent again.');
    }
    if (paused.backups) {
      await site.api.request('PATCH', `${backupPath}/schedule`, { resume: true });
      site.print('Backups are scheduled again.');
    }
  }
  const lines = [
    ...(paused.backups ? ['resume the backup schedule'] : []),
    ...(paused.notifications ? ['resume notifications'] : []),
  ];
  return [{ lines, consent: { flag: '--resume-backups', isGiven, action: actions.join(', and ') }, run }];
}

/** Filling a claim takes as long as its data needs, so only a failure ends the wait. */
export async function awaitRestored(site: ChoreContext): Promise<void> {
  const open = async (): Promise<{ text: string; hasFailed: boolean } | undefined> =>
    (await volumesOf(site)).tasks
      .filter((task) => task.action === 'restore' && task.phase !== 'done')
      .map((task) => ({
        text: `claim ${claimText(task.claim)} is not restored yet${task.message && `: ${task.message}`}`,
        hasFailed: isFinished(task) || task.message !== '' || task.node === null,
      }))
      .sort((a, b) => Number(a.hasFailed) - Number(b.hasFailed))[0];
  while ((await waitFor(site, async () => (await open())?.text ?? null)) !== null) {
    const task = await open();
    if (task?.hasFailed === true) throw new Error(`${task.text}. See \`shoal volume\`, and run this command again.`);
  }
  await insist(site, () => missingCopy(site));
}

/** Gives new nodes a moment to get their copies and pods, so that the last words describe what lasts. */
export async function settle(site: ChoreContext, { moveClaims: isMoving }: UpkeepOptions): Promise<void> {
  if (isMoving === true) await insist(site, () => missingCopy(site));
  async function look(): Promise<string | Progress | null> {
    const { survival, survives } = await statusOf(site);
    // Only the owner can correct DNS.
    const passing = survival?.exceptions.find(
      ({ kind, subject }) => kind === 'image' || (kind === 'address' && !/^(domain|zone)\//.test(subject)),
    );
    return (
      (await missingCopy(site)) ??
      shortfallOf(await applicationsOf(site), everything) ??
      ((survives > 0 && passing?.message) || null)
    );
  }
  await waitFor(site, look, site.timing.settleMs * 3);
}
