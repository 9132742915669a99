// Runs the schedule of a peer's flags. The peer is a client of its own API, so its backups are audited like any other.

import { backupLimits } from '../../../cluster/limits/backup.ts';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { backupPath } from '../../../cluster/protocol/backups.ts';
import type { ResultReport } from '../../../cluster/protocol/backups.ts';
import { openClient } from '../../client/requests.ts';
import type { BackupSettings } from '../../peer/settings.ts';
import { notesOf, notesWithoutRepository, saveContents } from './contents.ts';
import type { Contents } from './contents.ts';
import { incompletePath } from './directory.ts';
import { writeBackup } from './file.ts';
import { readKeyFile } from './key.ts';
import { repositoryAt } from './repository.ts';
import { createSchedule, IncompleteBackup } from './schedule.ts';
import type { Schedule } from './schedule.ts';

/** Runs until the process ends. */
export function startBackups(
  settings: BackupSettings,
  peer: { dir: string; name: string; id: string },
  log: (line: string) => void,
): Schedule {
  const send = async (report: ResultReport): Promise<unknown> =>
    openClient({ dir: peer.dir }).send('POST', `${backupPath}/results`, report);
  let notes: ReturnType<typeof notesOf> = {};
  const schedule = createSchedule({
    ...settings,
    log,
    // With the ID in it, a new and empty cluster on this machine never prunes the backups of the old one.
    prefix: `shoal-${peer.name}-${peer.id.slice(-8)}-`,
    hasContents: settings.repository !== undefined,
    async save(path) {
      notes = {};
      const contents = await save(path, peer.dir, settings);
      // The file is written by now, and counts even if the peer can no longer list the claims.
      notes = contents
        ? notesOf(contents)
        : await notesWithoutRepository(openClient({ dir: peer.dir })).catch(() => ({}));
      if (contents?.missing !== undefined) throw new IncompleteBackup(contents.missing.join('; '));
    },
    // Without a quorum, only the log and the metrics have the result.
    report: (startedAtMs, outcome) =>
      void send({ node: peer.name, startedAtMs, ...outcome, ...notes }).catch(() => null),
  });
  const check = (): void => void schedule.check(Date.now());
  setInterval(check, Math.min(settings.intervalMs / 4, backupLimits.checkMs)).unref();
  check();
  return schedule;
}

async function save(
  path: string,
  dir: string,
  { keyFile, repository: location }: BackupSettings,
): Promise<Contents | undefined> {
  const client = openClient({ dir });
  const key = await readKeyFile(keyFile);
  const repository = location === undefined ? undefined : repositoryAt(location, null, {}, key);
  const contents =
    repository && (await saveContents(client, { repository, pauseMsMax: volumeTaskLimits.pauseMsDefault }));
  const missing = contents?.missing ?? [];
  await writeBackup(missing.length === 0 ? path : incompletePath(path), key, () => client.stream(backupPath), contents);
  return contents;
}
