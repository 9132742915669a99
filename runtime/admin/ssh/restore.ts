// `shoal add --restore`: the first machine's peer comes from a backup, and the others join it as usual.

import { withoutCredentials } from '../../../cluster/objects/records/backups/volume-task.ts';
import { shellWord } from '../../../cluster/shell-word.ts';
import { sharesAuthority } from './api-servers.ts';
import type { Connection } from './connection.ts';
import { hasJoined } from './plan.ts';
import type { BackupSource } from './plan.ts';
import { inScratchFolder, locked } from './provision.ts';
import { memberOf } from './session.ts';
import type { Session } from './session.ts';

/** Refuses to restore over or beside a running cluster, and lets the new one take the lost one's place in the kubeconfig. */
export function prepareRestore(session: Session, { repository }: BackupSource): void {
  const { machines, saved, local, options } = session;
  const joined = machines.filter(({ survey }) => hasJoined(survey));
  const founder = joined.find(
    ({ survey }) => survey.settings?.restoredFrom === withoutCredentials(repository.location),
  );
  if (joined[0] !== undefined && founder === undefined) {
    throw new Error(
      `${joined[0].connection.destination} is in a cluster, and --restore needs empty machines. ` +
        'To bring data back into a running cluster, use `shoal restore --namespace`.',
    );
  }
  if (founder !== undefined && founder.survey.settings?.isRestoring !== true)
    founder.report('it was restored from this repository before, and keeps its present data');
  const ca = (founder && memberOf(founder))?.access.ca ?? '';
  if (saved === null || sharesAuthority(saved.ca, ca)) return;
  if (local.length > 0) {
    throw new Error(
      `the cluster "${options.cluster}" in ${options.kubeconfig} may still be running; ` +
        'stop its machines first, or give the restored one another name with --cluster. ' +
        `If it is gone, run \`kubectl config delete-context ${options.cluster}\`.`,
    );
  }
  options.print(
    `The cluster "${options.cluster}" does not answer, so the restored one takes its place in ${options.kubeconfig}.`,
  );
  session.saved = null;
}

/** The secrets travel on standard input, and are kept in memory only while the command runs. */
export async function restorePeer(
  machine: Connection,
  command: readonly string[],
  { repository, key, choice }: BackupSource,
  report: (line: string) => void,
): Promise<void> {
  const variables = {
    ...repository.environment,
    RESTIC_REPOSITORY: repository.location,
    RESTIC_PASSWORD: repository.password,
    // Leaves out the advice for those who restore by hand.
    SHOAL_IN_CHORE: '1',
  };
  const secrets = [
    ...Object.entries(variables).map(([name, value]) => `export ${name}=${shellWord(value)}`),
    `echo ${key.toString('base64')} | base64 -d >"$work/key"`,
  ];
  const restore = [...command, ...choice, '--no-start'].map(shellWord).join(' ');
  await machine.run(locked(inScratchFolder(`eval "$(cat)"; ${restore} --key-file "$work/key"`)), {
    input: [secrets.join('\n')],
    onLine: report,
  });
}
