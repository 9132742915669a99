// `shoal volume`: lists volumes with their copies, compares those, and moves a local claim to a replicated volume.

import { amountText } from '../../../cluster/objects/records/backups/task-progress.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import { awaitedPodText, claimText, isFinished } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { MoveTask, TaskPhase } from '../../../cluster/objects/records/backups/volume-task.ts';
import { usedPercent } from '../../../cluster/objects/records/volumes/volume-use.ts';
import { leftoverName } from '../../../cluster/state/volumes/leftovers.ts';
import type { Leftover } from '../../../cluster/state/volumes/leftovers.ts';
import { volumesPath } from '../../../cluster/state/volumes/volume-listing.ts';
import type { TaskRequest, VolumeList, VolumeSummary } from '../../../cluster/state/volumes/volume-listing.ts';
import { openClient } from '../../client/requests.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { followTask, listVolumes, watchVolumes } from '../../client/volume-tasks.ts';
import { agreed } from '../../client/ask.ts';
import { table } from '../../client/table.ts';
import { cancelTask } from './restore-lock.ts';
import { computer } from '../../client/computer.ts';
import type { WriteGuard } from '../../client/transport.ts';
import { transferText } from '../../../cluster/objects/records/backups/task-progress.ts';
import { transfersOf } from '../../../cluster/state/backups/volume-tasks.ts';
import { progressPrinter } from '../../client/progress-lines.ts';
import { deletedAdvice, deletedTable, formerClaimOf } from './volume-deleted.ts';

interface ClaimFlags extends ClientFlags {
  readonly namespace: string;
}
export interface ListFlags extends ClaimFlags {
  readonly output: 'text' | 'json';
}
export type CompareFlags = ListFlags;
export interface MoveFlags extends ClaimFlags {
  readonly class?: string;
  readonly size?: string;
  readonly cancel?: boolean;
  readonly yes?: boolean;
}

const qualified = (claim: string, { namespace }: ClaimFlags): string =>
  claim.includes('/') ? claim : `${namespace}/${claim}`;
const sizeText = (bytes: number): string =>
  bytes > 0 && bytes % 2 ** 30 === 0 ? `${bytes / 2 ** 30}Gi` : mebibytes(bytes);

/** A volume that has no claim goes by its own name. */
const isNamed = ({ claim, name }: VolumeSummary, given: string, flags: ClaimFlags): boolean =>
  claim === qualified(given, flags) || name === given;

export function volumeOf({ volumes }: VolumeList, given: string, flags: ClaimFlags): VolumeSummary {
  const found = volumes.find((each) => isNamed(each, given, flags));
  if (found !== undefined) return found;
  throw new Error(
    `there is no bound local or replicated claim ${qualified(given, flags)}; \`shoal volume\` lists them`,
  );
}

export async function list(claim: string | undefined, flags: ListFlags): Promise<void> {
  const all = await listVolumes(openClient(flags));
  const deleted = (all.deleted ?? []).filter(
    (each) => claim === undefined || claim === each.name || qualified(claim, flags) === formerClaimOf(each),
  );
  const isGone = claim !== undefined && deleted.length > 0 && !all.volumes.some((each) => isNamed(each, claim, flags));
  const chosen = claim === undefined || isGone ? [] : [volumeOf(all, claim, flags)];
  const volumes = claim === undefined ? all.volumes : chosen;
  const tasks = all.tasks.filter(
    (task) => !isFinished(task) && (claim === undefined || claimText(task.claim) === volumes[0]?.claim),
  );
  const leftovers = (all.leftovers ?? []).filter(({ volume }) => claim === undefined || volume === volumes[0]?.name);
  const shown = { volumes, tasks, leftovers, deleted };
  computer().console.log(flags.output === 'json' ? JSON.stringify(shown, null, 2) : page(shown));
  if (claim === undefined || flags.output === 'json') return;
  const choices = { 'The data journal': volumes[0]?.dataJournal, 'Write-through': volumes[0]?.writeThrough };
  for (const [subject, choice] of Object.entries(choices))
    if (choice) computer().console.log(`${subject} is ${onOrOff(choice.enabled)}: ${choice.reason}.`);
}

const onOrOff = (isOn: boolean): string => (isOn ? 'on' : 'off');

function copyText({ node, state, progress }: VolumeSummary['copies'][number]): string {
  const isBeside = progress?.of === 'comparison' && state !== 'Comparing';
  const amount = progress?.amount === undefined ? '' : `: ${amountText(progress.amount)}`;
  const work = progress === undefined ? '' : `${isBeside ? 'comparing ' : ''}${progress.percent}%${amount}`;
  const words = [state === 'InSync' ? '' : state, work].filter((word) => word !== '');
  return words.length === 0 ? node : `${node} (${words.join(isBeside ? ', ' : ' ')})`;
}

export function leftoverTable(files: readonly Leftover[], volumes: readonly VolumeSummary[]): string {
  const rows = files.map((file) => [
    leftoverName(file),
    sizeText(file.sizeBytes),
    rfc3339(file.writtenAtMs),
    volumes.find(({ name }) => name === file.volume)?.claim ?? '-',
    file.isBeingDeleted ? 'Deleting' : file.current ? 'Retained' : 'Unused',
  ]);
  return table(['LEFTOVER FILE', 'SIZE', 'LAST WRITTEN', 'CLAIM', 'STATE'], rows);
}

const leftoverAdvice = '`shoal volume salvage` starts a claim from such a file, and `shoal volume prune` deletes it.';

function page({ volumes, tasks, leftovers = [], deleted = [] }: Omit<VolumeList, 'nodes'>): string {
  const sorted = volumes.toSorted((a, b) => ((a.claim ?? a.name) < (b.claim ?? b.name) ? -1 : 1));
  const rows = sorted.map((volume) => [
    volume.claim ?? volume.name,
    volume.storageClass,
    sizeText(volume.sizeBytes),
    volume.use ? `${mebibytes(volume.use.usedBytes)} (${usedPercent(volume.use)}%)` : '-',
    volume.health,
    `${volume.goodCopies}/${volume.wantedCopies}`,
    volume.attachedTo ?? '-',
    volume.copies.map(copyText).join(', ') || '-',
    volume.writeThrough ? onOrOff(volume.writeThrough.enabled) : '-',
  ]);
  return [
    rows.length === 0
      ? 'There are no local or replicated volumes.'
      : table(['CLAIM', 'CLASS', 'SIZE', 'USED', 'HEALTH', 'GOOD', 'MOUNTED ON', 'COPIES', 'WRITE-THROUGH'], rows),
    ...sorted.flatMap(({ claim, name, cause }) => (cause === undefined ? [] : `- ${claim ?? name}: ${cause}`)),
    ...sorted.flatMap(({ claim, name, copies }) =>
      copies
        .filter(({ message }) => message !== '')
        .map(({ node, message }) => `- ${claim ?? name}, copy on ${node}: ${message}`),
    ),
    ...sorted.flatMap(({ claim, name, notice }) => (notice === undefined ? [] : `- ${claim ?? name}: ${notice}`)),
    ...sorted.flatMap(({ name, formerClaim }) => (formerClaim ? `- ${name} was the volume of ${formerClaim}` : [])),
    ...tasks.map(({ action, claim, phase, node, message }) =>
      action === 'replace'
        ? `- ${claimText(claim)}: a restore in place is ${phase === 'holding' ? 'waiting for `shoal restore --namespace` to finish' : phase}`
        : `- ${claimText(claim)}: ${action} is ${node === null ? 'waiting for a node' : `${phase} on ${node}`}${message && `; last failure ${message}`}`,
    ),
    ...transfersOf(tasks).map((transfer) => `- ${transferText(transfer)}`),
    ...(deleted.length === 0 ? [] : ['', deletedTable(deleted), deletedAdvice]),
    ...(leftovers.length === 0 ? [] : ['', leftoverTable(leftovers, volumes), leftoverAdvice]),
  ].join('\n');
}

export async function compare(claim: string, flags: CompareFlags): Promise<void> {
  const client = openClient(flags),
    { name, type, copies: known } = volumeOf(await listVolumes(client), claim, flags);
  if (type === 'local') throw new Error(`${claim} is a local claim, which has only one copy`);
  if (known.filter(({ state }) => state === 'InSync' || state === 'Suspect').length < 2)
    throw new Error(`${claim} has fewer than two good copies; see \`shoal volume\``);
  const { id } = await client.json<{ id: string }>('POST', `${volumesPath}/compare`, { volume: name });
  const { comparison, primary, copies } = await watchVolumes(client, (found) => {
    const volume = volumeOf(found, name, flags),
      current = volume.comparison;
    if (current?.id !== id) throw new Error('another comparison has replaced this one; try again');
    return current.state === 'done' || current.state === 'failed' ? { ...volume, comparison: current } : undefined;
  });
  if (comparison.state === 'failed') throw new Error(`the comparison failed: ${comparison.message}`);
  const rows = copies
    .filter(({ node }) => node !== primary)
    .map(({ node, state }) => {
      const result = comparison.results.find((each) => each.node === node);
      if (result === undefined) return [node, `not compared (${state})`, '-'];
      return [
        node,
        result.differingBytes === 0 ? 'equal' : `differs in ${result.differingBytes} bytes`,
        sizeText(result.skippedBytes),
      ];
    });
  computer().console.log(
    flags.output === 'json'
      ? JSON.stringify({ volume: name, primary, results: comparison.results, verdict: comparison.verdict }, null, 2)
      : table(['COPY', `COMPARED WITH ${primary}`, 'SKIPPED (WRITTEN MEANWHILE)'], rows),
  );
  if (comparison.results.every(({ differingBytes }) => differingBytes === 0)) return;
  const { outvoted = [], undecidedBytes = 0, unreadable } = comparison.verdict ?? {};
  if (unreadable !== undefined)
    throw new Error(
      `there are unreadable sectors on ${Object.keys(unreadable).join(' and ')}, which Shoal now rewrites from ` +
        'another copy if it can; check the disk, and see `shoal status`',
    );
  throw new Error(
    outvoted.length > 0 && undecidedBytes === 0
      ? `the copies differ: the others outvote that on ${outvoted.join(' and ')}, which is being repaired; check its disk`
      : 'the copies differ; see `shoal volume` and docs/guides/replicated-volumes.md',
  );
}

const steps: Partial<Record<TaskPhase, string>> = {
  preparing: 'Creating the new volume.',
  stopping: 'Stopping the pods that use the claim.',
  running: 'Copying and verifying the files.',
  copied: 'Switching the claim to the new volume.',
};

function stepOf({ phase, precopy, awaitedPod }: MoveTask): string | undefined {
  if (awaitedPod !== undefined && phase === 'preparing') return awaitedPodText(awaitedPod);
  if (precopy !== undefined && phase === 'preparing') return 'Copying and verifying the files while the pods run.';
  if (precopy !== undefined && phase === 'running') return 'Copying and verifying what has changed since.';
  return steps[phase];
}

export async function move(given: string, flags: MoveFlags, guard?: WriteGuard): Promise<void> {
  const client = openClient(flags, guard),
    found = await listVolumes(client),
    volume = volumeOf(found, given, flags);
  const claim = volume.claim ?? qualified(given, flags);
  const begun = found.tasks.find(
    (task): task is MoveTask => task.action === 'move' && claimText(task.claim) === claim && !isFinished(task),
  );
  if (volume.type === 'replicated') return computer().console.log(`${claim} is already on a replicated volume.`);
  if (flags.cancel === true) {
    if (begun === undefined) return computer().console.log(`${claim} is not being moved.`);
    const task = await cancelTask(flags, begun);
    return computer().console.log(
      task.phase === 'done' ? 'Too late: the move has finished.' : `Cancelled. ${claim} keeps its local volume.`,
    );
  }
  const request: TaskRequest = {
    action: 'move',
    claim,
    ...(flags.class && { className: flags.class }),
    ...(flags.size && { size: flags.size }),
  };
  if (begun === undefined && flags.yes !== true) {
    await client.json('POST', `${volumesPath}/tasks`, { ...request, dryRun: true });
    await agreed(claim, `The pods that use ${claim} will be down while its busy files are copied. `);
  }
  const task = begun ?? (await client.json<MoveTask>('POST', `${volumesPath}/tasks`, request));
  computer().console.log(
    'The move goes on if you interrupt this command. Run it again to follow it, or with --cancel.',
  );
  const printProgress = progressPrinter();
  let shown: string | undefined;
  await followTask(client, task, (current) => {
    const step = stepOf(current);
    if (step !== shown && step !== undefined) computer().console.log(step);
    shown = step;
    printProgress(transfersOf([current]));
  }).catch((error: Error) => {
    const advice = error.message.includes('No space left') ? ' Pass a larger --size.' : '';
    throw new Error(`${claim} was not moved: ${error.message}.${advice}`);
  });
  computer().console.log(
    `Moved ${claim} to the class ${task.className}. Its old data stays on ${task.node} until you run:\n\n` +
      `  kubectl patch pv ${task.source} -p '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}'`,
  );
}
