// The replicated volumes that aren't healthy and the claims that await their data, as `shoal status` lists them.

import { pointRecords, setAsideAdvice } from '../../../../cluster/objects/records/backups/restore-points.ts';
import type { PointRecord } from '../../../../cluster/objects/records/backups/restore-points.ts';
import { amountText } from '../../../../cluster/objects/records/backups/task-progress.ts';
import { volumeEngineLimits } from '../../../../cluster/limits/volume-engine.ts';
import { claimText, isFinished } from '../../../../cluster/objects/records/backups/volume-task.ts';
import type { GroupedTask, VolumeTask } from '../../../../cluster/objects/records/backups/volume-task.ts';
import { volumeText } from '../../../../cluster/state/volumes/last-copies.ts';
import { allLeftovers, leftoverName, leftoversOf } from '../../../../cluster/state/volumes/leftovers.ts';
import type { VolumeHealth } from '../../../../cluster/state/volumes/replicated-volumes.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { volumeSummaries } from '../../../../cluster/state/volumes/volume-summaries.ts';
import { allTasks, groupedTasks, moveTargetOf } from '../../../../cluster/state/backups/volume-tasks.ts';
import { storageNodes } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageNode } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { Problem } from '../../../peer/status.ts';
import { formerMinCopiesAnnotation, minCopiesAnnotation } from '../../../../cluster/objects/kinds/replicated-class.ts';
import { claimKey, volumeKey } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import type { VolumeSummary } from '../../../../cluster/state/volumes/volume-listing.ts';
import { replicationFinder } from '../../dependencies/own-claims.ts';
import type { ReplicationFinder } from '../../dependencies/own-claims.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';
import { journalProblems } from './journal-problems.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { isWitness } from '../../../../cluster/state/nodes/servers.ts';

/** The worst come first. */
const severities = ['Unavailable', 'Damaged', 'Blocked', 'Degraded'] as const;

export function volumeProblems(state: State): Problem[] {
  const replicationOf = replicationFinder(state);
  const volumes = volumeSummaries(state)
    .filter(({ type, temporary }) => type === 'replicated' || !temporary)
    .map((volume) => (isSpare(state, volume, replicationOf) ? { ...volume, health: 'Degraded' as const } : volume));
  return [
    ...severities.flatMap((severity) =>
      volumes
        .filter((volume) => volume.health === severity && !isShrunkOnPurpose(state, volume))
        .map((volume): Problem => ({
          reason: `Volume${severity}`,
          subject: volumeText(volume).replace(' ', '/'),
          message:
            (volume.type === 'local' ? describeLocal(volume) : describe(state, volume)) + formerClaimText(volume),
        })),
    ),
    ...volumes.flatMap(dataInDoubt),
    ...repairedDisks(volumes),
    ...journalProblems(state),
    ...allTasks(state)
      .filter((task) => task.action === 'restore' && !isFinished(task) && !isPartOfGroup(state, task))
      .map((task): Problem => ({
        reason: 'VolumeRestoring',
        subject: `claim/${claimText(task.claim)}`,
        message: describeRestore(state, task),
      })),
    ...[...new Map(groupedTasks(state).map((task) => [task.group.id, task])).values()].map(unfinishedRestore),
    ...list<PointRecord>(state, pointRecords).flatMap((record) => dataSetAside(state, record)),
  ];
}

const formerClaimText = ({ formerClaim }: VolumeSummary): string =>
  formerClaim === undefined ? '' : ` It was the volume of the claim ${formerClaim}, which has been deleted.`;

function dataInDoubt(volume: VolumeHealth): Problem[] {
  const { doubt, claim, name } = volume;
  if (doubt === undefined || doubt.hasEnded) return [];
  const subject = volumeText(volume).replace(' ', '/');
  const checks = `the data, as with \`pg_amcheck\` or \`CHECK TABLE\`, and the disk of ${doubt.suspects.join(' and ')}`;
  const dismissal = `\`shoal volume dismiss ${claim ?? name}\``;
  if (doubt.endsAtMs !== undefined) {
    const message =
      `Some blocks of the ${volumeText(volume)} could not be verified. ${doubt.message} ` +
      `To be sure, check ${checks}. Once the blocks are saved, this warning ends at ${rfc3339(doubt.endsAtMs)}, or with ${dismissal}.`;
    return [{ reason: 'VolumeBlocksUnverified', subject, message }];
  }
  const message =
    `Data of the ${volumeText(volume)} may be damaged. ${doubt.message} Check ${checks}. ` +
    `If the data is damaged, restore a backup. Then run ${dismissal}.`;
  return [{ reason: 'VolumeDataInDoubt', subject, message }];
}

function repairedDisks(volumes: readonly VolumeHealth[]): Problem[] {
  return volumes.flatMap((volume) => {
    const nodes = volume.copies.filter(({ rewrittenBlocks }) => rewrittenBlocks).map(({ node }) => node);
    if (nodes.length === 0) return [];
    const message =
      `The ${volumeText(volume)} had unreadable sectors on ${nodes.join(' and ')}, which have been rewritten. ` +
      `The disk may be failing: check it, for example with \`smartctl -a\`. ` +
      `This warning ends when \`shoal volume compare ${volume.claim ?? volume.name}\` or the weekly comparison finds no more.`;
    return [{ reason: 'VolumeDiskRepaired' as const, subject: volumeText(volume).replace(' ', '/'), message }];
  });
}

/** Its owner accepted fewer copies when the cluster shrank, and every node has a good one. */
function isShrunkOnPurpose(state: State, { name, health, goodCopies, lostBlocks }: VolumeHealth): boolean {
  return (
    health === 'Degraded' &&
    lostBlocks === undefined &&
    get(state, volumeKey(name))?.metadata.annotations?.[formerMinCopiesAnnotation] !== undefined &&
    goodCopies >= list(state, resources.nodes).length
  );
}

/**
 * Whether this unavailable local volume belongs to one replica of a workload that has enough ready replicas on other
 * nodes. Losing such a volume causes no outage.
 */
function isSpare(state: State, volume: VolumeSummary, replicationOf: ReplicationFinder): boolean {
  if (volume.type !== 'local' || volume.health !== 'Unavailable' || volume.claim === null) return false;
  const [namespace = '', name = ''] = volume.claim.split('/');
  const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
  return claim !== null && replicationOf(claim, volume.primary ?? '') === 'sufficient';
}

function unfinishedRestore({ claim, group, phase }: GroupedTask): Problem {
  const progress =
    phase === 'holding'
      ? 'Its claims have switched, and their pods wait until its objects are set back.'
      : `It still has its old data, and keeps it if you run \`shoal volume restore ${claimText(claim)} --cancel\`.`;
  return {
    reason: 'VolumeRestoring',
    subject: `namespace/${claim.namespace}`,
    message: `The namespace ${claim.namespace} is being restored from ${group.backup}. ${progress} If \`shoal restore\` or \`shoal deploy --rollback --data\` was interrupted, run it again to finish.`,
  };
}

/** Its namespace's problem covers it, unless it has a failure to report. */
const isPartOfGroup = (state: State, { claim, message }: VolumeTask): boolean =>
  message === '' &&
  groupedTasks(state).some(
    (task) => task.claim.namespace === claim.namespace && moveTargetOf(task).name === claim.name,
  );

function dataSetAside(state: State, { namespace, points, setAside }: PointRecord): Problem[] {
  const point = points.find(({ name }) => name === setAside?.point);
  if (setAside === undefined || point === undefined) return [];
  // The mark is set before the volumes switch, and until then nothing has been replaced.
  const tasks = groupedTasks(state).filter(({ group }) => group.id === setAside.group);
  if (tasks.length > 0 && !tasks.some(({ phase }) => phase === 'holding')) return [];
  const cause = setAside.message && ` ${setAside.message.replace(/\.?$/, '.')}`;
  const message =
    `The data of ${namespace} was rolled back automatically.${cause} What it replaced is kept in the restore point ${point.name}. ` +
    setAsideAdvice(namespace, point);
  return [{ reason: 'DataSetAside', subject: `namespace/${namespace}`, namespace, message }];
}

function describeRestore(state: State, { claim, message }: VolumeTask): string {
  const replace = allTasks(state).find((task) => task.action === 'replace' && moveTargetOf(task).name === claim.name);
  const subject =
    replace === undefined
      ? `The claim ${claimText(claim)} is being restored, and its pods wait.`
      : `The claim ${claimText(replace.claim)} is being restored into a new volume.`;
  return `${subject}${message && ` The last attempt failed: ${message}.`}`;
}

function describeLocal(volume: VolumeHealth): string {
  if (volume.copies.some(({ state }) => state === 'Missing'))
    return `The data of the ${volumeText(volume)} is missing on ${volume.primary}. Mount the disk that holds it, or restore a backup.`;
  const loss = `The ${volumeText(volume)} has its only copy on ${volume.primary}, which is not ready`;
  return volume.health === 'Degraded'
    ? `${loss}, but enough other replicas of its pod are ready. Bring that node back, or replace that replica.`
    : `${loss}, so its pods can't run elsewhere. Bring that node back, or restore a backup.`;
}

function describe(state: State, volume: VolumeHealth): string {
  const { health, copies, goodCopies, wantedCopies, requiredCopies, cause = '' } = volume,
    target = volume.claim ?? volume.name,
    subject = `The ${volumeText(volume)}`;
  const leftovers = leftoversOf(state, volume.name).map(({ node }) => node);
  const salvage = `\`shoal volume salvage ${target}\``;
  if (volume.epoch === 0 && copies.length === 0) {
    // A node that hasn't joined may have a copy, so deleting the claim is never advised.
    return leftovers.length > 0
      ? `${subject} has no copy in use, but there are files of it on ${leftovers.join(', ')}. Start it from one with ${salvage}.`
      : `${subject} has no copy on any node of the cluster. Join a node that has one and run ${salvage}, or restore a backup that holds its contents.`;
  }
  const unconfirmed = copies.find((copy) => copy.state === 'Unconfirmed');
  if (unconfirmed !== undefined)
    return `${subject} is not in use, because ${cause}. To accept that, run \`shoal volume salvage ${target} --from ${unconfirmed.node}\`.`;
  if (health === 'Damaged')
    return `${subject} can't be used: ${sentence(cause)} Run \`shoal volume repair ${target}\`, which keeps a way back, or restore a backup.`;
  const hasNoGoodCopy = goodCopies === 0 && health === 'Unavailable';
  const causes = copies.filter((copy) => copy.state !== 'InSync').map(copyText);
  const effect =
    health === 'Degraded' || goodCopies >= requiredCopies
      ? ''
      : health === 'Blocked'
        ? `, so writes wait until it has ${requiredCopies}`
        : ", so it can't be used";
  return [
    `${subject} has ${goodCopies} of ${wantedCopies} good copies${effect}.`,
    ...(cause === '' ? [] : [sentence(cause.charAt(0).toUpperCase() + cause.slice(1))]),
    ...causes,
    ...exposure(volume),
    ...lossAdvice(volume),
    ...(copies.some(({ isUnreachable }) => isUnreachable) ? [portAdvice] : []),
    ...(hasNoGoodCopy ? salvageAdvice(state, volume) : []),
    // Don't advise freeing space if there is no good copy: it wouldn't help, and a prune would delete what a salvage
    // needs.
    ...(copies.length < wantedCopies && !hasNoGoodCopy ? [missingNodeAdvice(state)] : []),
    ...(health === 'Blocked' && goodCopies > 0 && goodCopies < requiredCopies ? [fewerCopiesAdvice(volume)] : []),
  ].join(' ');
}

function copyText({ node, state, message, progress }: VolumeHealth['copies'][number]): string {
  const amount = progress?.amount === undefined ? '' : ` (${amountText(progress.amount)})`;
  return `The copy on ${node} is ${state}${amount}${message && `: ${message}`}.`;
}

/** Says where the latest writes are, if only one node has them. */
function exposure({ health, copies, goodCopies, wantedCopies }: VolumeHealth): readonly string[] {
  const [only, other] = copies.filter(({ current }) => current);
  if (only === undefined || other !== undefined || wantedCopies === 1) return [];
  if (health === 'Degraded') return [`New writes are only on ${only.node}, and would be lost with its disk.`];
  return goodCopies === 0 && only.state === 'Offline'
    ? [`It waits for ${only.node}, which alone has its latest writes.`]
    : [];
}

function lossAdvice({ name, claim, copies, lostBlocks }: VolumeHealth): readonly string[] {
  if (lostBlocks === undefined) return [];
  const nodes = copies.filter(({ current }) => current).map(({ node }) => node);
  const absent = copies.filter(({ state }) => state === 'Offline').map(({ node }) => node);
  return [
    `Some of its sectors can't be read on ${nodes.join(' or ')}, and no other copy is known to have their latest contents.`,
    ...(absent.length > 0 ? [`First bring back ${absent.join(' and ')}, which may have them.`] : []),
    `Restore a backup, or replace them with zeros and keep the rest: \`shoal volume repair ${claim ?? name} --accept-loss\`.`,
  ];
}

/** Suggests a salvage command. It lists all leftover files, because the newest may not have the latest writes. */
function salvageAdvice(state: State, { name, claim, copies }: VolumeHealth): readonly string[] {
  const command = `shoal volume salvage ${claim ?? name}`;
  const files = leftoversOf(state, name).toSorted((a, b) => b.writtenAtMs - a.writtenAtMs);
  const names = files.map(leftoverName);
  const advice = names.length > 0 ? [`Its leftover files, newest first, are ${names.join(', ')}.`] : [];
  if (copies.some((copy) => copy.state === 'Stale' || copy.state === 'Resyncing'))
    advice.push(`If its good copies are lost, \`${command}\` starts it from an older one.`);
  else if (names.length > 0)
    advice.push(`If its good copies are lost, \`${command} --from ${names[0]}\` starts it from the first.`);
  return advice;
}

const portAdvice = `Check that TCP ports ${volumeEngineLimits.portFirst} to ${volumeEngineLimits.portLast} are open between these nodes, and that their disks work.`;
const sentence = (text: string): string => text.replace(/\.?$/, '.');

const fewerCopiesAdvice = ({ name, goodCopies }: VolumeHealth): string =>
  `To take writes with fewer copies, run \`kubectl annotate --overwrite pv ${name} ${minCopiesAnnotation}=${goodCopies}\`.`;

function missingNodeAdvice(state: State): string {
  const unfit = list<StorageNode>(state, storageNodes).find(
    ({ metadata, problem }) => problem !== null && !isWitness(state, metadata.name),
  );
  const prune = allLeftovers(state).length > 0 ? ', or make room with `shoal volume prune`' : '';
  return unfit === undefined
    ? `Add a node that has room for another${prune}.`
    : `${unfit.metadata.name} can't hold one: ${unfit.problem}.`;
}
