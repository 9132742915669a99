// `shoal ingress middlewares`: shows or replaces the middlewares that every project's labels may name.

import { readFile } from 'node:fs/promises';
import { guardOf } from '../../../cluster/objects/network/site-middlewares.ts';
import type { Client } from '../../../sdk/client.ts';
import {
  parseSharedMiddlewares,
  projectsUsing,
  readSharedMiddlewares,
  writeSharedMiddlewares,
} from '../../admin/ingress/shared-middlewares.ts';
import type { SharedMiddlewares } from '../../admin/ingress/shared-middlewares.ts';
import { confirmed } from '../../client/ask.ts';

export async function showMiddlewares(client: Client): Promise<void> {
  const middlewares = await readSharedMiddlewares(client);
  const width = Math.max(0, ...middlewares.keys().map((name) => name.length));
  const lines = [...middlewares].map(
    ([name, all]) => `${name.padEnd(width)}  ${all.map(({ kind }) => kind).join(', ')}`,
  );
  console.log(lines.join('\n') || 'No middleware is shared.');
}

export async function replaceMiddlewares(client: Client, file: string, hasConsent: boolean): Promise<void> {
  const { middlewares, notes } = parseSharedMiddlewares(await readFile(file, 'utf8'));
  for (const note of new Set(notes)) console.error(`Warning: ${note}`);
  const losses = await lossesOf(client, await readSharedMiddlewares(client), middlewares);
  if (losses.length > 0) {
    console.log(['This needs your consent:', ...losses].join('\n  '));
    if (!hasConsent && !(await confirmed('Replace the middlewares?')))
      throw new Error('nothing was changed; to go ahead, pass --yes');
  }
  await writeSharedMiddlewares(client, middlewares);
  await showMiddlewares(client);
}

async function lossesOf(client: Client, before: SharedMiddlewares, after: SharedMiddlewares): Promise<string[]> {
  const losses: string[] = [];
  for (const [name, old] of before) {
    const kept = after.get(name)?.map(guardOf);
    const lost = old.flatMap((each) => guardOf(each) ?? []).filter((guard) => kept?.includes(guard) !== true);
    const projects = kept === undefined || lost.length > 0 ? await projectsUsing(client, name) : [];
    if (projects.length === 0) continue;
    const effect = kept === undefined ? 'would answer everyone with 503' : `would lose their ${lost.join(' and ')}`;
    losses.push(`the sites of ${projects.join(', ')} that have ${name} ${effect}`);
  }
  return losses;
}
