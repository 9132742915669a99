// Calls to the user's Docker through its socket. A `docker` command for each would take longer than the work, and
// could be given a password only through a file.

import { once } from 'node:events';
import { request } from 'node:http';
import type { IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import { textAt } from '../../../cluster/objects/fields.ts';
import { succeed } from '../deploy/succeed.ts';

export interface CallOptions {
  /** For the registry that Docker is to contact. */
  readonly login?: object;
  readonly signal?: AbortSignal;
}

/** Resolves with the answer's last JSON value. A push or a pull answers with one for each step. */
export type LocalEngine = (method: string, path: string, options?: CallOptions) => Promise<unknown>;

/** Docker reports a transfer's progress several times a second. */
const silenceMsMax = 15_000;

/** The engine of the current Docker context. Null if it has no socket on this computer. */
export async function findLocalEngine(): Promise<LocalEngine | null> {
  const command = ['docker', 'context', 'inspect', '--format', '{{.Endpoints.docker.Host}}'];
  const host = await succeed(command).catch(() => null);
  const socketPath = /^unix:\/\/(.+)$/.exec(host?.output.trim() ?? '')?.[1];
  return socketPath === undefined ? null : (...args) => call(socketPath, ...args);
}

async function call(socketPath: string, method: string, path: string, options: CallOptions = {}): Promise<unknown> {
  const { login, signal } = options;
  // Docker wants the URL alphabet, with padding.
  const encoded = Buffer.from(JSON.stringify(login ?? {})).toBase64({ alphabet: 'base64url' });
  const headers = { 'x-registry-auth': encoded };
  const outgoing = request({ socketPath, method, path, headers, signal, agent: false, timeout: silenceMsMax });
  outgoing.on('timeout', () => outgoing.destroy(new Error('Docker does not answer'))).on('error', () => undefined);
  try {
    const [response] = (await once(outgoing.end(), 'response')) as [IncomingMessage];
    const hasFailed = (response.statusCode ?? 0) >= 300;
    let last: unknown;
    for await (const line of createInterface({ input: response }).on('error', () => undefined)) {
      last = JSON.parse(line);
      if (hasFailed || textAt(last, 'errorDetail.message') !== '') throw new Error(`Docker refused ${path}: ${line}`);
    }
    if (hasFailed) throw new Error(`Docker refused ${path}`);
    return last;
  } finally {
    outgoing.destroy();
  }
}
