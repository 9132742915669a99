// Runs a kubeconfig's credential plugin, and keeps what it prints until that expires.

import { spawnSync } from 'node:child_process';
import { dirname, resolve } from 'node:path';
import { at, listAt, textAt } from '../../cluster/objects/fields.ts';
import { isMissingProgram } from '../host/missing-program.ts';
import type { Entry } from './kubeconfig-files.ts';

export interface PluginCredentials {
  readonly token: string;
  readonly cert: Buffer | undefined;
  readonly key: Buffer | undefined;
}

export interface ExecPlugin {
  /** `cluster` is passed to plugins that ask for it. */
  credentials(user: Entry, cluster: object): PluginCredentials;
  forget(): void;
}

/** Long enough for a person to sign in with a browser. */
const timeoutMs = 5 * 60_000;

export function createExecPlugin(): ExecPlugin {
  let cached: { readonly credentials: PluginCredentials; readonly untilMs: number } | null = null;
  return {
    credentials(user, cluster) {
      if (cached !== null && Date.now() < cached.untilMs) return cached.credentials;
      const status = run(user, cluster);
      const pem = (key: string): Buffer | undefined =>
        textAt(status, key) === '' ? undefined : Buffer.from(textAt(status, key));
      const credentials = {
        token: textAt(status, 'token'),
        cert: pem('clientCertificateData'),
        key: pem('clientKeyData'),
      };
      cached = { credentials, untilMs: Date.parse(textAt(status, 'expirationTimestamp')) || Infinity };
      return credentials;
    },
    forget() {
      cached = null;
    },
  };
}

/** Returns the `status` of the ExecCredential. */
function run({ name, path, fields }: Entry, cluster: object): unknown {
  const exec = at(fields, 'exec'),
    command = textAt(exec, 'command'),
    mode = textAt(exec, 'interactiveMode');
  const failure = (why: string): Error =>
    new Error(`${path}: the credential plugin "${command}" of user "${name}" ${why}`);
  if (command === '') throw new Error(`${path}: the credential plugin of user "${name}" has no command`);
  const interactive = mode !== 'Never' && process.stdin.isTTY === true;
  if (mode === 'Always' && !interactive) throw failure('needs a terminal');
  const spec = { interactive, ...(at(exec, 'provideClusterInfo') === true ? { cluster } : {}) };
  const env = {
    ...process.env,
    ...Object.fromEntries(listAt(exec, 'env').map((entry) => [textAt(entry, 'name'), textAt(entry, 'value')])),
    KUBERNETES_EXEC_INFO: JSON.stringify({ kind: 'ExecCredential', apiVersion: textAt(exec, 'apiVersion'), spec }),
  };
  const { error, status, signal, stdout } = spawnSync(
    command.includes('/') ? resolve(dirname(path), command) : command,
    listAt(exec, 'args').map(String),
    { stdio: [interactive ? 'inherit' : 'ignore', 'pipe', 'inherit'], encoding: 'utf8', timeout: timeoutMs, env },
  );
  if (error !== undefined) {
    if (isMissingProgram(error, env)) throw failure(`is not installed. ${textAt(exec, 'installHint')}`.trim());
    throw failure(`failed (${(error as NodeJS.ErrnoException).code})`);
  }
  if (status !== 0) throw failure(`failed with ${signal ?? `exit code ${status}`}`);
  const printed = at(parsed(stdout), 'status');
  if (textAt(printed, 'token') === '' && textAt(printed, 'clientCertificateData') === '') {
    throw failure('printed no ExecCredential with a token or a certificate');
  }
  return printed;
}

/** The parser's message would quote the output, which may be a secret. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
