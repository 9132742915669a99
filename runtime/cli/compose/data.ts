// `shoal compose data import` and `export`: decides what moves where, asks, and stops the services meanwhile.

import { existsSync, readdirSync } from 'node:fs';
import { sameContent } from '../../../cluster/canonical.ts';
import { at, fieldsOf, textAt, withAt } from '../../../cluster/objects/fields.ts';
import { claimNamesOf } from '../../../cluster/objects/kinds/storage.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { bytesText } from '../../../cluster/objects/values/amounts.ts';
import { withClaimPlace } from '../../admin/compose/claim-place.ts';
import { refuseContainerLosses } from '../../admin/compose/container-data.ts';
import { importAnnotation, mark, unmark } from '../../admin/compose/import-marks.ts';
import { startServices, stopServices } from '../../admin/compose/lifecycle.ts';
import { dockerContainers } from '../../admin/compose/local-places.ts';
import { bringImagesHome, deployedViews, imagesInCompose } from '../../admin/compose/moving-images.ts';
import { oneOffLabel } from '../../admin/compose/one-off-pod.ts';
import {
  create,
  exists,
  homeOf,
  outsideOf,
  placeOf,
  refuseNetworkVolume,
  refuseWriters,
  titleOf,
} from '../../admin/compose/outside.ts';
import type { Outside } from '../../admin/compose/outside.ts';
import { checkArchive, transfer, UnfinishedCommit } from '../../admin/compose/places.ts';
import type { Place } from '../../admin/compose/places.ts';
import { openProject, servicesOf, unfinishedImports } from '../../admin/compose/project.ts';
import type { LiveProject, LiveService, ProjectFlags } from '../../admin/compose/project.ts';
import { projectVolumes } from '../../admin/compose/volumes.ts';
import type { ProjectVolume } from '../../admin/compose/volumes.ts';
import { warnOfOtherProject } from './other-project.ts';
import { isProtectedProject } from '../../admin/compose/protection.ts';
import { remember } from '../../admin/deploy/live/choices.ts';
import { namespaceFor } from '../../admin/deploy/live/history.ts';
import { claimNamespace } from '../../admin/deploy/releases/release-store.ts';
import { kinds, podKind } from '../../admin/deploy/live/installed.ts';
import { markEditsSeen } from '../../admin/deploy/changes/local-edits.ts';
import { isInside, overlaps } from '../../admin/deploy/changes/nested-claims.ts';
import { mayRun } from '../../admin/deploy/live/stop.ts';
import type { Manifest } from '../../admin/deploy/translate/context.ts';
import { claimsNamedBy, containerIn } from '../../admin/deploy/translate/deployed.ts';
import { folderQuestion } from '../../admin/deploy-steps/plan.ts';
import { confirmLosses } from '../../admin/deploy-steps/protection.ts';
import { warn } from '../../admin/deploy-steps/report.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { confirmed } from '../../client/ask.ts';
import { createProgress } from '../../client/progress.ts';
import { interruption, locked } from './terminal.ts';
import { messageOf } from '../../../cluster/error-message.ts';
import type { CronJob } from '../../../cluster/objects/kinds/job.ts';
import { listSchedules, setSuspended, stopSchedules } from '../../admin/deploy/live/schedules.ts';
import { refuseStrayDatabases } from '../../admin/compose/stray-databases.ts';
import { isServer, wantsNoPods } from '../../../cluster/objects/records/projects/servers.ts';

export interface DataFlags extends ProjectFlags {
  readonly yes?: boolean;
  readonly confirm?: string;
  readonly live?: boolean;
}

interface Move {
  readonly volume: ProjectVolume;
  readonly outside: Outside;
}

/** The standard output may carry an archive. */
const progress = createProgress(process.stderr);

export async function importData(
  name: string | undefined,
  source: string | undefined,
  flags: DataFlags,
): Promise<void> {
  const project = await openProject(flags, true),
    containers = await dockerContainers();
  if (name === undefined) await refuseStrayDatabases(project, containers);
  const moves: (Move & { place: Place })[] = [];
  // One volume from this computer is no reason to change the image of a service that is deployed.
  const keeping =
      name === undefined ? [] : (await deployedViews(project)).flat().map((each) => textAt(containerIn(each), 'name')),
    choices = source === undefined ? await imagesInCompose(project, containers, keeping) : {};
  const ask = name === undefined ? folderQuestion(flags) : undefined;
  const { volumes, leftOut } = await projectVolumes(project, flags, name, { choices, ask });
  leftOut.forEach(progress.note);
  for (const volume of volumes) {
    const outside = source === undefined ? homeOf(project, volume, containers) : outsideOf(source, 'read');
    if (outside === null || !(await exists(outside))) {
      const text = `${volume.names[0]}: ${outside === null ? 'Docker has no container with it' : `there is no ${titleOf(outside)}`}`;
      if (name !== undefined) throw new Error(text);
      if (!volume.isOptional) progress.note(`${text}, so it is left out`);
      continue;
    }
    if (flags.live !== true) refuseWriters(outside, containers, 'or pass --live to copy files that may be changing');
    if (outside.type === 'archive') await checkArchive(outside.path);
    moves.push({ volume, outside, place: await placeOf(outside, 'read') });
  }
  if (moves.length === 0) throw new Error('there is nothing to import');
  await moving(project, 'import', moves, async ({ held, signal, pause, inClaim }) => {
    const { client, namespace } = held,
      existing = await claimNames(held);
    const claimOf = ({ claim: name }: ProjectVolume): Manifest => ({ ...kinds.claim, metadata: { name, namespace } });
    const markAs = (volume: ProjectVolume): Promise<void> => mark(client, claimOf(volume), volume.names[0] ?? '');

    if ((await namespaceFor(client, held.name)) !== namespace)
      throw new Error(`another project has just taken the namespace ${namespace}; run this again`);
    // The record keeps a project with a similar name from taking these volumes for its own.
    await claimNamespace(client, namespace, held.name);

    // Every question comes before the first change.
    const isProtected = await isProtectedProject(client, namespace);
    if (isProtected && existing.size > 0) await warnOfOtherProject(held, flags);
    const empty: ProjectVolume[] = [];
    for (const { volume, place } of moves.filter((each) => existing.has(each.volume.claim)))
      await inClaim(volume, async (target) => {
        const { entries = 0, usedBytes = 0 } = (await target.measure()) ?? {};
        if (entries === 0) return void empty.push(volume);
        const fromNothing = (await place.measure())?.entries === 0 ? `, and ${place.name} is empty` : '';
        const text = `${target.name} holds ${bytesText(usedBytes)}${fromNothing}. Its files will be replaced.`;
        const losses = isProtected ? [text] : [];
        if (!(await confirmLosses({ project: held.name, losses, needsYes: true }, flags))) await agree(flags, text);
      });
    for (const volume of empty) await markAs(volume);
    for (const { claim, manifest, names } of moves.map(({ volume }) => volume)) {
      if (manifest === undefined) continue;
      const annotations = { ...fieldsOf(at(manifest, 'metadata.annotations')), [importAnnotation]: names[0] };
      if (existing.has(claim)) await client.apply(manifest);
      else await client.create(withAt(manifest, 'metadata.annotations', annotations));
    }

    for (const [index, { volume, place }] of moves.entries())
      await inClaim(volume, async (target) => {
        const usage = await place.measure(),
          { entries = 0, freeBytes = 0 } = (await target.measure()) ?? {};
        if (usage !== null && usage.usedBytes > freeBytes)
          throw new Error(
            `${place.name} takes ${bytesText(usage.usedBytes)}, and ${target.name} has ${bytesText(freeBytes)} free` +
              `${entries > 0 ? ' beside its present files' : ''}; ${target.advice?.full}`,
          );
        await pause();
        async function commit(): Promise<void> {
          // From here on, the old data of the other volumes no longer matches this one's.
          for (const later of moves.slice(index)) await markAs(later.volume);
          await target.commit();
          await unmark(client, claimOf(volume));
        }
        await copy(place, { ...target, commit }, usage?.usedBytes, signal);
      });
    await remember(client, namespace, choices);
  });
}

export async function exportData(
  name: string | undefined,
  target: string | undefined,
  flags: DataFlags,
): Promise<void> {
  const project = await openProject(flags, true),
    containers = await dockerContainers();
  const existing = await claimNames(project),
    moves: Move[] = [];
  const { volumes, all, leftOut } = await projectVolumes(project, flags, name),
    toMerge: string[] = [];
  leftOut.forEach(progress.note);
  // Writing a folder replaces those inside it, so their volumes go along.
  const inner = all.filter(
    (each) =>
      target === undefined &&
      existing.has(each.claim) &&
      volumes.some((outer) => isInside(each.manifest, outer.manifest)),
  );
  for (const volume of new Set([...volumes, ...inner])) {
    if (!existing.has(volume.claim)) {
      if (name !== undefined) throw new Error(`the volume ${name} does not exist in the cluster`);
      continue;
    }
    const rival = all.find((outer) => existing.has(outer.claim) && overlaps(volume.manifest, outer.manifest));
    let home = homeOf(project, volume, containers);
    if (rival?.home.type === 'folder') {
      home = { type: 'folder', path: `${rival.home.path}.${volume.claim}` };
      if (target === undefined)
        toMerge.push(
          `the volumes of ${rival.names[0]} and ${volume.names[0]} each have their own files for ${volume.names[0]}. Those of the second are now in ${home.path}; merge them by hand`,
        );
    }
    const outside = target === undefined ? home : outsideOf(target, 'write');
    if (outside === null && volume.isOptional && name === undefined) {
      progress.note(`${volume.names[0]}: Docker has no container with it, so it is left out`);
      continue;
    }
    if (outside === null)
      throw new Error(
        `Docker has no container for ${volume.names[0]}; run \`docker compose create\`, or name a target`,
      );
    const isHome = home?.type === 'folder' && outside.type === 'folder' && home.path === outside.path;
    if (
      outside.type === 'folder' &&
      !isHome &&
      existsSync(outside.path) &&
      readdirSync(outside.path).some((each) => each !== '.shoal-import')
    )
      throw new Error(`the ${titleOf(outside)} is not empty; name a new folder or an archive`);
    refuseWriters(outside, containers, 'and try again');
    await refuseNetworkVolume(outside);
    moves.push({ volume, outside });
  }
  if (moves.length === 0) throw new Error(`the project ${project.name} has no volumes in the cluster`);
  await moving(project, 'export', moves, async ({ held, signal, pause, inClaim, users }) => {
    const doubts = await unfinishedImports(
      held,
      moves.map(({ volume }) => volume.claim),
    );
    if (doubts.length > 0) throw new Error(doubts.join('\n'));
    const occupied: string[] = [];
    for (const { outside } of moves)
      if ((await isThere(outside)) && ((await (await placeOf(outside, 'read')).measure())?.entries ?? 1) > 0)
        occupied.push(`the ${titleOf(outside)}`);
    if (occupied.length > 0)
      await agree(
        flags,
        `${occupied.join(', ')} ${occupied.length > 1 ? 'hold' : 'holds'} other data, which will be replaced.`,
      );
    if (flags.live !== true) {
      const names = users.map((each) => each.name);
      if (names.length > 0)
        await agree(flags, `${names.join(', ')} will be down while the files are copied (--live avoids that).`);
      await pause();
    }
    for (const { volume, outside } of moves)
      await inClaim(volume, async (source) => {
        if (!(await isThere(outside))) await create(project, volume, outside);
        await copy(source, await placeOf(outside, 'write'), (await source.measure())?.usedBytes, signal);
      });
  });
  if (name === undefined) (await bringImagesHome(project, containers, progress.done)).forEach(warn);
  if (toMerge.length > 0) throw new Error(toMerge.join('\n'));
}

const isThere = async (outside: Outside): Promise<boolean> =>
  (outside.type !== 'archive' || outside.path !== '-') && exists(outside);

interface Session {
  readonly held: LiveProject;
  readonly signal: AbortSignal;
  /** The services that `pause` would stop. */
  readonly users: readonly LiveService[];
  /** Stops the users of all volumes at once, so that their data belongs together. */
  pause(): Promise<void>;
  inClaim(volume: ProjectVolume, work: (place: Place) => Promise<void>): Promise<void>;
}

async function moving(
  project: LiveProject,
  verb: string,
  moves: readonly Move[],
  work: (session: Session) => Promise<void>,
): Promise<void> {
  await locked(project, `data ${verb}`, verb === 'import' ? 'replaceData' : 'copy', async (held) => {
    const signal = interruption(),
      claims = moves.map(({ volume }) => volume.claim);
    const usesOne = (names: readonly string[]): boolean => names.some((name) => claims.includes(name));
    const users = (await servicesOf(held)).filter(
      ({ workloads, pods }) =>
        usesOne(workloads.flatMap(claimsNamedBy)) &&
        (pods.some(mayRun) || workloads.some((each) => isServer(each) && !wantsNoPods(each))),
    );
    let isPaused = false;
    const suspended: CronJob[] = [];
    async function resume(): Promise<void> {
      if (isPaused) await startServices(held, users, progress.done);
      await setSuspended(held.client, suspended, false);
    }
    async function pause(): Promise<void> {
      if (isPaused) return;
      suspended.push(...(await setSuspended(held.client, await listSchedules(held), true)));
      const { items } = await held.client.list<Pod>(podKind, { namespace: held.namespace });
      const known = new Set(users.flatMap(({ pods }) => pods.map(({ metadata }) => metadata.uid)));
      const other = items.find(
        (pod) =>
          mayRun(pod) &&
          usesOne(claimNamesOf(pod)) &&
          !known.has(pod.metadata.uid) &&
          pod.metadata.labels?.[oneOffLabel] !== 'data',
      );
      if (other !== undefined)
        throw new Error(`the pod ${other.metadata.name} uses the volume; stop it, and try again`);
      await refuseContainerLosses(held, users, 'Then run this command again.');
      // A run that only talks to the database would go on with other data than it began with.
      if (verb === 'import') await stopSchedules(held, await listSchedules(held));
      isPaused = true;
      await stopServices(held, users, progress);
    }
    const inClaim: Session['inClaim'] = async ({ claim, names, user, gpuPlacement }, use) =>
      withClaimPlace(
        held,
        {
          claim,
          user,
          gpuPlacement,
          signal,
          title: `the volume ${names[0]}`,
          existing: await claimNames(held),
          waiting: progress.step,
        },
        use,
      );
    try {
      await work({ held, signal, pause, inClaim, users });
      const folders = moves.filter(
        ({ volume, outside }) => outside.type === 'folder' && sameContent(outside, volume.home),
      );
      await markEditsSeen(
        held.client,
        held.namespace,
        folders.map(({ volume }) => volume.claim),
      );
    } catch (error) {
      if (process.stderr.isTTY) console.error();
      const isWhole = await unfinishedImports(held, claims).then(
        ({ length }) => length === 0,
        () => false,
      );
      if (isWhole) await resume();
      if (isWhole || verb === 'export' || error instanceof WrongCall) throw error;
      const stopped =
        (isPaused && users.length > 0) || suspended.length > 0 ? `, and then \`shoal compose start\`` : '';
      throw new Error(`${messageOf(error)}\nThe import is not finished. Run this command again${stopped}.`);
    }
    await resume();
  });
}

async function copy(source: Place, target: Place, total: number | undefined, signal: AbortSignal): Promise<void> {
  const everyMs = process.stderr.isTTY ? 250 : 10_000;
  let shownMs = performance.now();
  const bytes = await transfer(source, target, signal, (done) => {
    if (performance.now() - shownMs < everyMs) return;
    shownMs = performance.now();
    progress.step(
      `${target.name}: ${bytesText(done)}${total !== undefined && total >= done ? ` of ${bytesText(total)}` : ''}`,
    );
  }).catch((error: Error) => {
    if (error instanceof UnfinishedCommit) throw error;
    throw new Error(`${error.message}\nThe files in ${target.name} were not replaced.`);
  });
  progress.done(`Copied ${source.name} to ${target.name} (${bytesText(bytes)}).`);
}

async function agree({ yes }: DataFlags, text: string): Promise<void> {
  if (yes === true) return;
  if (!process.stdin.isTTY || !process.stdout.isTTY) throw new WrongCall(`${text} Pass --yes to go on.`);
  if (!(await confirmed(`${text[0]?.toUpperCase()}${text.slice(1)} Go on?`))) throw new Error('cancelled');
}

async function claimNames({ client, namespace }: LiveProject): Promise<Set<string>> {
  const { items } = await client.list(kinds.claim, { namespace });
  return new Set(items.filter(({ metadata }) => !metadata.deletionTimestamp).map(({ metadata }) => metadata.name));
}
