// Notices edits to a folder that has become a volume. Under Compose they would reach the service, and here they don't.

import { lstatSync, readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import type { Client } from '../../../../sdk/client.ts';
import { readChoices, remember } from '../live/choices.ts';
import { kinds } from '../live/installed.ts';
import { folderOf } from './nested-claims.ts';
import { claimsIn } from '../situation.ts';
import type { ClusterFacts } from '../surroundings.ts';
import { notesOf } from '../translate/deployed.ts';
import { isPlaceholder } from '../translate/folders.ts';
import { spelled } from '../translate/paths.ts';

/** A folder may hold millions of files, and those that people edit are near its top. */
const entriesMax = 2000;

/** Returns a warning for each of the workloads' folders that has new edits. Each edit is reported once. */
export async function localEdits(
  client: Client,
  namespace: string,
  directory: string,
  workloads: readonly unknown[],
  known?: Pick<ClusterFacts, 'installed' | 'choices'>,
): Promise<string[]> {
  const mounted = workloads.flatMap(claimsIn).map(({ claim }) => claim);
  if (mounted.length === 0) return [];
  const [items, { editsSeenMs = {} }] = await Promise.all([
    known?.installed.filter(({ kind }) => kind === kinds.claim.kind) ??
      client.list<KubeObject>(kinds.claim, { namespace }).then((list) => list.items),
    known?.choices ?? readChoices(client, namespace),
  ]);
  const copied = workloads
    .flatMap((each) => Object.values(notesOf(each)?.copies ?? {}))
    .map((path) => resolve(directory, path));
  const warnings = new Map<string, string>();
  for (const claim of items) {
    const { name, creationTimestamp = '' } = claim.metadata,
      folder = folderOf(claim);
    if (folder === undefined || !mounted.includes(name)) continue;
    const file = changedFileIn(resolve(directory, folder), editsSeenMs[name] ?? Date.parse(creationTimestamp), copied);
    if (file !== undefined)
      warnings.set(
        name,
        `${spelled(join(folder, file))} has changed here, but the services see the volume ${name} instead of that folder. ` +
          'Copy the file with `shoal compose cp`; if no service writes to the folder, set x-shoal: {kind: config} on its mount',
      );
  }
  if (warnings.size > 0) await markEditsSeen(client, namespace, [...warnings.keys()]);
  return [...warnings.values()];
}

export const markEditsSeen = (client: Client, namespace: string, claims: readonly string[]): Promise<void> =>
  remember(client, namespace, { editsSeenMs: Object.fromEntries(claims.map((claim) => [claim, Date.now()])) });

/** `copied` are the paths of configuration, which does follow edits. */
function changedFileIn(root: string, sinceMs: number, copied: readonly string[]): string | undefined {
  const paths = [''];
  for (const path of paths) {
    if (copied.includes(join(root, path))) continue;
    try {
      const stats = lstatSync(`${root}/${path}`);
      if (stats.isFile() && stats.mtimeMs > sinceMs && stats.mtimeMs <= Date.now() && !isPlaceholder({ path }))
        return path;
      const names = stats.isDirectory() && paths.length < entriesMax ? readdirSync(join(root, path)) : [];
      paths.push(...names.slice(0, entriesMax - paths.length).map((name) => join(path, name)));
    } catch {
      // The user hasn't edited what is missing or unreadable.
    }
  }
  return undefined;
}
