// What `shoal recover` says before it acts: what goes on, what may be lost, and what becomes of each volume.

import { styleText } from 'node:util';
import type { PeerStatus } from '../../../actors/peer/status.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { RecoveryFacts } from '../../../cluster/state/recovery.ts';
import { longestLog, lostMembers } from '../../admin/recover/survivors.ts';
import type { Survivor } from '../../admin/recover/survivors.ts';
import { nameOf } from '../../admin/recover/volumes.ts';
import type { VolumeOutlook } from '../../admin/recover/volumes.ts';
import { computer } from '../../client/computer.ts';
import { table } from '../../client/table.ts';
import { ageText } from '../terminal/age.ts';

export function logLines(survivors: readonly Survivor[], chosen: Survivor, facts: RecoveryFacts | null): string[] {
  const { name, lastIndex } = chosen.status;
  const rows = survivors.map(({ status }) => [
    status.name,
    String(status.term),
    `${status.lastTerm}/${status.lastIndex}`,
    String(status.applied),
    status.leaderlessMs === null ? 'not since it started' : `${Math.round(status.leaderlessMs / 1_000)} s ago`,
  ]);
  const lines = [
    table(['NAME', 'TERM', 'LAST ENTRY', 'APPLIED', 'HEARD A LEADER'], rows),
    '',
    `The cluster will continue from the log of ${name}, with ${survivors.map(({ status }) => status.name).join(', ')}.`,
  ];
  const lost = lostMembers(chosen, survivors).join(', ');
  if (lost !== '') {
    lines.push(
      `Writes that only ${lost} held will be lost: those after entry ${lastIndex}.`,
      `${lastContact(chosen.status, lost, facts)} Any later write may be missing, in volumes too.`,
      backupLine(chosen.status),
      `Nothing can stop ${lost} from here. A machine that still runs acts as a second cluster until it reaches this one.`,
      'If the cluster can be started again as it was, do that instead: it loses nothing.',
    );
  }
  const best = longestLog(survivors).status.name;
  if (best !== name)
    lines.push(styleText('red', `The log of ${best} is longer. Recovering through ${name} loses the extra entries.`));
  return lines;
}

/** Hearing a leader while far behind it doesn't count, because the copies are only as new as the state. */
function lastContact({ name, leaderlessMs }: PeerStatus, lost: string, facts: RecoveryFacts | null): string {
  const { ageMs = leaderlessMs, newestRecordAtMs = null } = facts ?? {};
  if (ageMs !== null) return `${name} last heard from ${lost} at ${momentText(computer().wallMs() - ageMs)}.`;
  const restarted = `${name} has not caught up with ${lost} since its own restart`;
  return newestRecordAtMs === null
    ? `${restarted}.`
    : `${restarted}. Its newest record is from ${momentText(newestRecordAtMs)}.`;
}

/** For a run that finds the cluster recovered. */
export function ageLine(facts: RecoveryFacts | null): string {
  if (facts?.recoveredAsOfMs === undefined) return 'The cluster has no record of how old their copies are.';
  return `The cluster last heard from those machines at ${momentText(facts.recoveredAsOfMs)}. Any later write may be missing.`;
}

export const refusalLines = (refusing: readonly string[]): string[] =>
  refusing.map((name) =>
    styleText(
      'red',
      `The address of ${name} refuses connections, so that machine seems to be on, and its pods may still run. Start its peer, or switch it off.`,
    ),
  );

export function backupLine({ backups = [] }: PeerStatus): string {
  const times = backups.flatMap(({ completeAtMs }) => completeAtMs ?? []);
  if (times.length === 0) return 'The cluster knows of no complete scheduled backup.';
  return `The newest complete backup is from ${momentText(Math.max(...times))}.`;
}

const momentText = (atMs: number): string => `${rfc3339(atMs)}, ${ageText(computer().wallMs() - atMs)} ago`;

export function volumeLines({ acceptable, doubtful, stranded }: VolumeOutlook): string[] {
  return [
    ...section(
      'These volumes have a copy that was last known to be in sync. Their pods wait until you accept it:',
      acceptable.map(({ volume, node }) => `${nameOf(volume)}, on ${node}`),
    ),
    ...section(
      'These volumes have no copy that is known to be the best. Their pods wait until you pick one, or restore a backup:',
      doubtful.map(({ volume, node }) =>
        node === undefined
          ? `${nameOf(volume)} has no copy on these members; see \`shoal volume\` afterwards`
          : `shoal volume salvage ${nameOf(volume)} --from ${node}`,
      ),
    ),
    ...section(
      'These local volumes exist only on a lost machine. Their pods wait until it joins again, or you restore a backup:',
      stranded.map((volume) => `${nameOf(volume)}, on ${volume.primary}`),
    ),
  ];
}

const section = (heading: string, items: readonly string[]): string[] =>
  items.length === 0 ? [] : ['', heading, ...items.map((item) => `  ${item}`)];
