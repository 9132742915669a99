// The credentials that `docker login` stored for the peer's user, in config.json or with a credential helper.

import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { decodeBase64Text } from '../../../cluster/api/resources/shared/base64.ts';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import { authsOf, credentialsFor, dockerHub, registryOf } from '../../../cluster/objects/kinds/docker-config.ts';
import type { RegistryCredential } from '../../../cluster/objects/kinds/docker-config.ts';
import { at, fieldsOf, textAt } from '../../../cluster/objects/fields.ts';
import { runProgram } from '../../host/run-program.ts';
import { isSilence } from './pull-failures.ts';
import { messageOf, statusOf } from './errors.ts';

export interface HostCredentials {
  readonly credentials: readonly RegistryCredential[];
  /** Reported only if the pull fails, because a public image needs no credentials. They never quote a secret. */
  readonly problems: readonly string[];
}

/** Tries the pod's credentials, then the host's, then none. If all fail, the error's `attempts` are the failures. */
export async function pullWithCredentials<Result>(
  image: string,
  ofPod: readonly RegistryCredential[],
  pullAs: (credential: RegistryCredential | null) => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  const errors: unknown[] = [];
  async function* candidates(): AsyncGenerator<RegistryCredential | null> {
    yield* ofPod;
    const host = await hostCredentials(image);
    yield* [...host.credentials, null];
    errors.push(...host.problems);
  }
  for await (const credential of candidates()) {
    signal?.throwIfAborted();
    try {
      return await pullAs(credential);
    } catch (error) {
      errors.push(error);
      // A silent registry would cost each of the others the same wait.
      if (isSilence(error)) break;
    }
  }
  const [cause] = errors;
  throw Object.assign(new Error([...new Set(errors.map(messageOf))].join('; '), { cause }), {
    attempts: errors,
    statusCode: statusOf(cause),
  });
}

/** Reads the configuration on every call, so that a login takes effect without a restart. */
export async function hostCredentials(image: string): Promise<HostCredentials> {
  let credentials: RegistryCredential[] = [];
  try {
    const config = await readConfig();
    credentials = credentialsFor(image, authsOf(config), decodeBase64Text).slice(0, volumeLimits.pullCredentialsMax);
    const server = serverAddress(image);
    const helper = fieldsOf(at(config, 'credHelpers'))[server] ?? at(config, 'credsStore');
    if (typeof helper === 'string' && helper !== '') credentials.unshift(...(await askHelper(helper, server)));
    return { credentials, problems: [] };
  } catch (error) {
    return { credentials, problems: [`can't read the node's registry credentials: ${(error as Error).message}`] };
  }
}

/** The name under which Docker stores the credentials of the image's registry. */
export function serverAddress(image: string): string {
  const registry = registryOf(image);
  return registry === dockerHub ? 'https://index.docker.io/v1/' : registry;
}

async function readConfig(): Promise<unknown> {
  const path = join(process.env['DOCKER_CONFIG'] || join(homedir(), '.docker'), 'config.json');
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return '';
    throw error;
  });
  return parseSecretJson(text, path);
}

async function askHelper(helper: string, server: string): Promise<RegistryCredential[]> {
  const program = `docker-credential-${helper}`;
  const timeoutMs = volumeLimits.credentialHelperTimeoutMs;
  const { code, output, timedOut } = await runProgram([program, 'get'], { input: [server], timeoutMs });
  if (code !== 0 && output.includes('credentials not found')) return [];
  if (code !== 0) throw new Error(`${program} ${timedOut ? 'timed out' : `failed (${code})`}`);
  const answer = parseSecretJson(output, `the output of ${program}`);
  const username = textAt(answer, 'Username');
  const secret = textAt(answer, 'Secret');
  if (secret === '') return [];
  return [
    username === '<token>' ? { username: '', password: '', identityToken: secret } : { username, password: secret },
  ];
}

/** The parser's own error would quote the text. */
function parseSecretJson(text: string, what: string): unknown {
  try {
    return JSON.parse(text.trim() || '{}');
  } catch {
    throw new Error(`${what} is not valid JSON in UTF-8`);
  }
}
