// The two forms of `shoal restore --namespace` that replace only volume data: going back to a restore point, and
// refreshing a copied namespace with `--refresh`.

import { basename } from 'node:path';
import { shoalKey } from '../../../cluster/objects/keys.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { PointSummary } from '../../../cluster/protocol/restore-points.ts';
import type { Client } from '../../../sdk/client.ts';
import { requestFor, tasksPath } from '../../admin/backup/claim-restore.ts';
import { gapLines } from '../../admin/backup/gaps.ts';
import { switchClaims } from '../../admin/backup/namespace-switch.ts';
import type { OpenedBackup } from '../../admin/backup/open.ts';
import { endRestore, preparePoint, switchToPoint } from '../../admin/backup/points.ts';
import { projectClient } from '../../admin/deploy/live/client.ts';
import { readOriginal } from '../../admin/deploy/live/history.ts';
import { kinds } from '../../admin/deploy/live/installed.ts';
import { withProjectLock } from '../../admin/deploy/live/lock.ts';
import { checkAllowed } from '../../admin/deploy/releases/operation.ts';
import { readReleases } from '../../admin/deploy/releases/release-store.ts';
import { pointToKeep } from '../../admin/deploy/releases/releases.ts';
import { namespaceOf } from '../../admin/deploy/translate/translate.ts';
import { computer } from '../../client/computer.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import type { Endpoint } from '../../client/kubeconfig.ts';
import { openClient, patient } from '../../client/requests.ts';
import { agreed } from '../../client/ask.ts';
import { prepareAfterRefresh } from './after-refresh.ts';
import type { NamespaceRestoreFlags } from './namespace-restore.ts';
import { confirmRestore, describePoint, takeUndoPoint } from '../../admin/backup/point-restore.ts';
import { withRestoreLock } from '../volume/restore-lock.ts';

export const copiedFromAnnotation = shoalKey('copied-from');

export async function restorePoint(
  endpoint: Endpoint,
  point: PointSummary,
  flags: NamespaceRestoreFlags,
): Promise<void> {
  const { namespace, only } = flags;
  const present = await claimNames(projectClient(endpoint), namespace);
  const claims = restorableClaims(point, present, only);
  computer().console.log(describePoint(point, present, only));
  computer().console.log(
    'A point holds only data, so the services stay as they are now. `shoal deploy --rollback --data` returns both.',
  );
  await confirmRestore(namespace, flags);
  await withProjectLock(
    endpoint,
    namespace,
    { holder: 'shoal restore', waiting: computer().console.error },
    async (locked) => {
      const scope = { client: locked, namespace };
      const releases = await readReleases(locked, namespace);
      checkAllowed(releases, 'replaceData');
      await switchToPoint(scope, point.name, {
        claims: only,
        print: computer().console.log,
        // Copy first, because a Job that starts while the undo point is being taken isn't waited for.
        prepare: async () => void (await preparePoint(scope, claims)),
        beforeSwitch: () => takeUndoPoint(scope, claims, pointToKeep(releases)),
      });
      await endRestore(scope, 'open');
    },
  );
  computer().console.log(
    `Restored the data of ${namespace}. Its pods are starting; see \`shoal compose -p ${namespace} ps\`.`,
  );
}

/** The claims that the point can go back into. Throws if there is none, or if `only` names another. */
function restorableClaims(point: PointSummary, present: readonly string[], only?: readonly string[]): string[] {
  const restorable = point.claims.filter((claim) => present.includes(claim));
  if (restorable.length === 0)
    throw new Error(
      `the restore point ${point.name} has ${point.claims.join(', ')}, which the project no longer has. ` +
        'Pass --key-file to bring them back with the objects of a backup. ' +
        'If no backup has them, deploy the project so that they exist, and run this again',
    );
  const stranger = only?.find((claim) => !restorable.includes(claim));
  if (stranger !== undefined)
    throw new Error(`--only: "${stranger}" is not among the volumes that can go back: ${restorable.join(', ')}`);
  return restorable.filter((claim) => only?.includes(claim) ?? true);
}

/** Throws unless `target` is a copy of `source`, so that swapped arguments can't overwrite the original's data. */
export async function requireCopy(client: Client, source: string, target: string): Promise<void> {
  const origin = await originOf(client, target);
  if (origin === source) return;
  if (origin === null) throw new Error(`there is no namespace ${target}; leave out --refresh to create the copy`);
  const refusal = `nothing was changed, because ${target} is not a copy of ${source}`;
  if ((await originOf(client, source)) === target)
    throw new Error(`${refusal}, but its original. To refresh the copy, pass --namespace ${target} --as ${source}`);
  throw new Error(
    `${refusal}. If the data of ${target} may be overwritten, say so with ` +
      `\`kubectl annotate --overwrite namespace ${target} ${copiedFromAnnotation}=${source}\``,
  );
}

/**
 * The namespace that this one was copied from: undefined if it isn't a copy, and null if it doesn't exist. Before
 * release 0.7.0, only the project's history recorded the origin.
 */
async function originOf(client: Client, namespace: string): Promise<string | null | undefined> {
  const found = await client.get<KubeObject>(namespaceOf({ namespace }));
  if (found === null) return null;
  return found.metadata.annotations?.[copiedFromAnnotation] ?? (await readOriginal(client, namespace))?.namespace;
}

export async function refreshCopy(
  client: Client,
  opened: OpenedBackup,
  target: string,
  flags: NamespaceRestoreFlags,
): Promise<void> {
  const { namespace: source } = flags;
  const { title, backup, contents, lost } = opened;
  const present = await claimNames(client, target);
  const saved = contents?.claims.filter(({ namespace }) => namespace === source).map(({ name }) => name) ?? [];
  const broken = present.find(
    (name) =>
      lost.includes(`claim ${source}/${name}`) || contents?.failed?.some(({ claim }) => claim === `${source}/${name}`),
  );
  if (broken !== undefined)
    throw new Error(`${title} lacks the data of ${source}/${broken}; choose another with --backup`);
  const shared = present.filter((name) => saved.includes(name));
  if (shared.length === 0) throw new Error(`${title} has no claim of ${source} that ${target} has too`);
  const restores = await Promise.all(
    shared.map((name) => requestFor(opened, `${source}/${name}`, `${target}/${name}`, true)),
  );
  const request = { action: 'restore-group', backup: `${basename(title)} of ${source}`, restores } as const;
  await patient(openClient(flags)).json('POST', tasksPath, { ...request, dryRun: true });

  computer().console.log(`${title}, written at ${rfc3339(backup.createdAt.getTime())}, has namespace ${source}.`);
  for (const name of present)
    computer().console.log(
      `  ${target}/${name} ${shared.includes(name) ? `gets the data of ${source}/${name}` : 'keeps its data'}`,
    );
  for (const name of saved.filter((each) => !shared.includes(each)))
    computer().console.log(`  ${source}/${name} is left out, because ${target} has no such claim`);
  for (const line of gapLines(contents?.gaps, source)) computer().console.log(line);
  if (flags.yes !== true) await agreed(target, `The data of ${target} will be replaced. ${source} doesn't change. `);
  const finish = await prepareAfterRefresh(endpointOf(flags), target, flags.hook);
  await withRestoreLock(flags, target, (locked) =>
    switchClaims(patient(locked), request, null, computer().console.log),
  );
  computer().console.log(`${target} has the data of ${source}, and keeps its own settings and domains.`);
  await finish();
}

export const claimNames = async (client: Client, namespace: string): Promise<string[]> =>
  (await client.list(kinds.claim, { namespace })).items.map(({ metadata }) => metadata.name);
