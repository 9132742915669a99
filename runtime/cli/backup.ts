// `shoal backup`, by hand and on a peer's schedule.

import { backupLimits } from '../../cluster/limits/backup.ts';
import { localVolumeOf, storage } from '../../cluster/objects/storage.ts';
import type { PersistentVolume } from '../../cluster/objects/storage.ts';
import { rfc3339 } from '../../cluster/objects/time.ts';
import { list } from '../../cluster/state/query.ts';
import type { State } from '../../cluster/state/state.ts';
import { readBackup, writeBackup } from '../admin/backup/file.ts';
import type { Backup, Summary } from '../admin/backup/file.ts';
import { createKeyFile, readKeyFile } from '../admin/backup/key.ts';
import { obstacles } from '../admin/backup/obstacles.ts';
import { isHeldByPod } from '../admin/backup/restored-state.ts';
import { savedNodes } from '../admin/backup/saved-nodes.ts';
import { createSchedule } from '../admin/backup/schedule.ts';
import type { Schedule } from '../admin/backup/schedule.ts';
import type { BackupSettings } from '../peer/settings.ts';
import { openClient } from '../client/requests.ts';
import type { ClientFlags } from '../client/requests.ts';
import { table } from './status.ts';

export interface KeyFlags { readonly keyFile: string }

const volumesNote = 'The contents of volumes are not included. See "Volumes" in docs/backup.md.';

export async function save(file: string, flags: ClientFlags & KeyFlags): Promise<void> {
  const { objects, revision } = await download(file, flags);
  console.log(`Saved ${objects} objects at revision ${revision} to ${file}.\n${volumesNote}`);
}

export async function verify(file: string, { keyFile }: KeyFlags): Promise<void> {
  console.log(describeBackup(file, await readBackup(file, await readKeyFile(keyFile))));
}

export async function keygen(file: string): Promise<void> {
  await createKeyFile(file);
  console.log(`Created ${file}. Keep a copy away from the cluster: without it, no backup can be restored.`);
}

async function download(file: string, flags: ClientFlags & KeyFlags): Promise<Summary> {
  return writeBackup(file, await readKeyFile(flags.keyFile), () => openClient(flags).stream('/shoal/v1/backup'));
}

export function describeBackup(file: string, { createdAt, state }: Backup): string {
  const rows = localVolumes(state).map(({ claim, node, directory }) => [claim, node, directory]);
  return [
    `${file} is intact: ${state.objects.size} objects at revision ${state.revision}, saved ${rfc3339(createdAt.getTime())}.`,
    volumesNote,
    ...rows.length === 0 ? [] : [
      'Each local volume needs a node of the same name, with its data copied into --dir before that node starts:',
      table(['CLAIM', 'NODE', 'DIRECTORY'], rows),
    ],
    ...section('A node that joins under its old name gets these back:', ['NODE', 'LABELS', 'TAINTS'], nodeRows(state)),
    ...section('These pods ran, but will wait until you create what they need:', ['POD', 'MISSING'],
      obstacles(state).map(({ pod, missing }) => [pod, missing])),
    ...section('These claims were being deleted while a pod used them. A restore keeps them:', ['CLAIM'],
      list(state, storage.claims).filter((claim) => isHeldByPod(state, claim))
        .map(({ metadata }) => [`${metadata.namespace}/${metadata.name}`])),
  ].join('\n');
}

const section = (title: string, head: string[], rows: string[][]): string[] =>
  rows.length === 0 ? [] : [title, table(head, rows)];

function nodeRows(state: State): string[][] {
  return savedNodes(state).flatMap(({ metadata, labels, taints }) => {
    const labelTexts = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
    const taintTexts = taints.map(({ key, value, effect }) => `${key}${value ? `=${value}` : ''}:${effect}`);
    if (labelTexts.length + taintTexts.length === 0) return [];
    return [[metadata.name, labelTexts.join(',') || '-', taintTexts.join(',') || '-']];
  });
}

/** `directory` is relative to the peer's. */
export function localVolumes(state: State): { claim: string; node: string; directory: string }[] {
  return list<PersistentVolume>(state, storage.volumes).flatMap((volume) => {
    const local = localVolumeOf(volume), { claimRef } = volume.spec;
    const claim = claimRef === undefined ? '-' : `${claimRef.namespace}/${claimRef.name}`;
    return local === null ? [] : [{ claim, node: local.node, directory: `volumes/${local.handle}` }];
  });
}

/** Runs until the process ends. The peer is a client of its own API, so its backups are audited like any other. */
export function startBackups(
  settings: BackupSettings, peer: { dir: string; name: string; id: string }, log: (line: string) => void,
): Schedule {
  const schedule = createSchedule({
    ...settings, log,
    // With the ID in it, a new and empty cluster on this machine never prunes the backups of the old one.
    prefix: `shoal-${peer.name}-${peer.id.slice(-8)}-`,
    save: (path) => download(path, { dir: peer.dir, keyFile: settings.keyFile }),
  });
  const check = (): void => void schedule.check(Date.now());
  setInterval(check, Math.min(settings.intervalMs / 4, backupLimits.checkMs)).unref();
  check();
  return schedule;
}
