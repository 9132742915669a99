// `shoal token`: bootstrap tokens, kept as Kubernetes keeps them: Secrets in kube-system; and the keys of
// ServiceAccounts' tokens.

import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PeerStatus } from '../../actors/replication/status.ts';
import { parseToken, secretFromToken, tokenFromSecret } from '../../cluster/join.ts';
import type { Secret } from '../../cluster/objects/types.ts';
import { humanDuration } from '../../cluster/objects/time.ts';
import { WrongCall } from './arguments.ts';
import { virtualJoinAddress } from './floating-ips.ts';
import { openClient } from '../client/requests.ts';
import type { Client, ClientFlags } from '../client/requests.ts';

const home = '/api/v1/namespaces/kube-system', path = `${home}/secrets`, newClusterMs = 10_000;
const alphabet = 'abcdefghijklmnopqrstuvwxyz0123456789';

export async function createToken(flags: ClientFlags & { readonly ttl: number }): Promise<void> {
  const client = openClient(flags), token = await makeToken(client, flags.ttl);
  console.log(token);
  // Only administrators may read the status. Scripts take the token from the standard output.
  const address = await client.json<PeerStatus>('GET', '/shoal/v1/status').then(virtualJoinAddress, () => null);
  if (address !== null) console.error(`On the new machine, run: shoal join ${address} --token ${process.stdout.isTTY ? token : 'TOKEN'}`);
}

/** Makes a token, good for `ttlMs`, and returns its text. */
export async function makeToken(client: Client, ttlMs: number): Promise<string> {
  const draw = (length: number): string => Array.from({ length },
    () => alphabet[randomInt(alphabet.length)]).join('');
  const token = { id: draw(6), secret: draw(16) }, secret = secretFromToken(token, Date.now() + ttlMs);
  // A cluster that has just begun makes its namespaces a moment after it serves.
  for (const deadlineMs = performance.now() + newClusterMs; ; await sleep(50)) {
    const { status } = await client.send('GET', home);
    if (status !== 404 || performance.now() > deadlineMs) break;
  }
  await client.json('POST', path, secret);
  return `${token.id}.${token.secret}`;
}

export async function listTokens(flags: ClientFlags): Promise<void> {
  const { items } = await openClient(flags).json<{ items: Secret[] }>('GET',
    `${path}?fieldSelector=type%3Dbootstrap.kubernetes.io%2Ftoken`);
  console.log(['ID'.padEnd(10), 'EXPIRES IN'].join(''));
  for (const item of items) {
    const token = tokenFromSecret(item);
    if (token !== null) console.log(`${token.id.padEnd(10)}${humanDuration(token.expiresAtMs - Date.now())}`);
  }
}

/** `given`: the token or its id. Its secret is never said again, whatever is wrong. */
export async function deleteToken(given: string, flags: ClientFlags): Promise<void> {
  const id = parseToken(given)?.id ?? given;
  if (!/^[a-z0-9]{6}$/.test(id)) {
    throw new WrongCall('expected a token or its six-character ID; `shoal token list` shows the IDs');
  }
  await openClient(flags).json('DELETE', `${path}/bootstrap-token-${id}`);
  console.log(`token ${id} revoked`);
}

/** `shoal token rotate-keys`: another key signs ServiceAccount tokens from now on. */
export async function rotateKeys(flags: ClientFlags): Promise<void> {
  const { kid, dropped } = await openClient(flags)
    .json<{ kid: string; dropped: string[] }>('POST', '/shoal/v1/rotate-token-keys');
  console.log(`key ${kid} signs ServiceAccount tokens from now on; tokens signed by earlier keys remain valid`);
  for (const old of dropped) console.log(`key ${old} was removed, and all tokens that it signed are revoked`);
}
