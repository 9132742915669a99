// `shoal token`: bootstrap tokens, kept as Kubernetes keeps them: Secrets in kube-system; and the keys of
// ServiceAccounts' tokens.

import type { PeerStatus } from '../../../actors/member/status/status.ts';
import { secretFromToken, tokenFromSecret } from '../../../cluster/join.ts';
import type { Secret } from '../../../cluster/objects/types.ts';
import { humanDuration } from '../../../cluster/objects/values/time.ts';
import { workerTokenIn, workerTokenSecret } from '../../../cluster/workers/tokens.ts';
import { nullIfMissing } from '../../../sdk/client.ts';
import { computer } from '../../client/computer.ts';
import { within } from '../../client/waiting.ts';
import { joinTokenText, readJoinToken } from '../../peer/join-token.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { virtualJoinAddress } from '../status/floating-ips.ts';
import { openClient, createIn } from '../../client/requests.ts';
import type { RawClient, ClientFlags } from '../../client/requests.ts';
import type { OutputFlag } from '../../../sdk/output-option.ts';
import { twoCopiesText, witnessTrustText } from '../../../cluster/objects/records/nodes/witness.ts';

const home = '/api/v1/namespaces/kube-system', path = `${home}/secrets`, newClusterMs = 10_000;
const alphabet = 'abcdefghijklmnopqrstuvwxyz0123456789';

export async function createToken(flags: ClientFlags & { readonly ttl: number; readonly worker?: boolean; readonly witness?: boolean }): Promise<void> {
  // Only administrators may read the status.
  const client = openClient(flags), status = await client.json<PeerStatus>('GET', '/shoal/v1/status').catch(() => null);
  const token = await makeToken(client, flags.ttl, flags.worker, flags.witness), address = status && virtualJoinAddress(status);
  // Scripts take the token from the standard output.
  computer().console.log(token);
  if (flags.witness === true) computer().console.error(`${witnessTrustText('that joins')} ${twoCopiesText}`);
  if (address !== null) computer().console.error(`On the new machine, run: shoal join ${address} --token ${process.stdout.isTTY ? token : 'TOKEN'}`);
}

/** Makes a token, good for `ttlMs`, and returns its text. */
export async function makeToken(client: RawClient, ttlMs: number, isWorker = false, isWitness = false): Promise<string> {
  const draw = (length: number): string => Array.from({ length },
    () => alphabet[computer().randomInt(alphabet.length)]).join('');
  const token = { id: draw(6), secret: draw(16) }, secret = (isWorker ? workerTokenSecret : secretFromToken)(token, computer().wallMs() + ttlMs);
  // A cluster that has just begun makes its namespaces a moment after it serves.
  await within({ pollMs: 50, timeoutMs: newClusterMs }, async () => (await client.send('GET', home)).status !== 404);
  await createIn(client, path, secret);
  return joinTokenText({ ...token, isWorker, isWitness });
}

export async function listTokens(flags: ClientFlags & OutputFlag): Promise<void> {
  const { items } = await openClient(flags).json<{ items: Secret[] }>('GET',
    `${path}?fieldSelector=type%3Dbootstrap.kubernetes.io%2Ftoken`);
  const tokens = items.flatMap((item) => {
    const forMembers = tokenFromSecret(item), token = forMembers ?? workerTokenIn(item);
    return token === null ? [] : [{ id: token.id, expiresAtMs: token.expiresAtMs, admits: forMembers === null ? 'workers' : 'members' }];
  });
  if (flags.output === 'json') return computer().console.log(JSON.stringify(tokens, null, 2));
  computer().console.log(['ID'.padEnd(10), 'EXPIRES IN'.padEnd(14), 'ADMITS'].join(''));
  for (const { id, expiresAtMs, admits } of tokens) {
    computer().console.log(id.padEnd(10) + humanDuration(expiresAtMs - computer().wallMs()).padEnd(14) + admits);
  }
}

/** `given`: the token or its id. Its secret is never said again, whatever is wrong. */
export async function deleteToken(given: string, flags: ClientFlags): Promise<void> {
  const id = readJoinToken(given)?.id ?? given;
  if (!/^[a-z0-9]{6}$/.test(id)) {
    throw new WrongCall('expected a token or its six-character ID; `shoal token list` shows the IDs');
  }
  const client = openClient(flags);
  const secretPath = `${path}/bootstrap-token-${id}`;
  // If the answer to a deletion is lost, its repeat finds nothing. That must not look like a mistyped ID.
  const existed = (await client.send('GET', secretPath)).status === 200;
  await client.json('DELETE', secretPath).catch(existed ? nullIfMissing : undefined);
  computer().console.log(`token ${id} revoked`);
}

/** `shoal token rotate-keys`: another key signs ServiceAccount tokens from now on. */
export async function rotateKeys(flags: ClientFlags): Promise<void> {
  const { kid, dropped } = await openClient(flags)
    .json<{ kid: string; dropped: string[] }>('POST', '/shoal/v1/rotate-token-keys');
  computer().console.log(`key ${kid} signs ServiceAccount tokens from now on; tokens signed by earlier keys remain valid`);
  for (const old of dropped) computer().console.log(`key ${old} was removed, and all tokens that it signed are revoked`);
}
