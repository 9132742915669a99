// Runs scripts as root on another machine, through the user's own `ssh` and its configuration.
// Secrets and files travel on standard input, never in a command line.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import { shellWord } from '../../../cluster/shell-word.ts';
import { addLimits } from '../../../cluster/limits/add.ts';
import { eraseFolder } from '../../host/ownership.ts';
import { runProgram } from '../../host/run-program.ts';
import type { ProgramResult } from '../../host/run-program.ts';
import type { Connection, ConnectionOptions, Streams } from '../../client/ssh.ts';
import { ConnectionLost } from '../chores/steps.ts';

export type { Connection, ConnectionOptions };

/** ssh itself failed, so the script may or may not have run. */
export { ConnectionLost };

/** A login shell may print things of its own before this line. */
const marker = '-- shoal --';
const sshFailed = 255;

/** Returns ssh's arguments for `[user@]host[:port]` or an ssh:// URL, or null if it is neither. */
export function parseDestination(text: string): string[] | null {
  const [, user = '', rest = ''] = /^(?:ssh:\/\/)?([\p{L}\d_][\p{L}\p{M}\w.@\\+$-]*@)?([^@]+)$/iu.exec(text) ?? [];
  // An IPv6 address needs its brackets only before a port.
  const [, bracketed, plain, port] =
    /^(?:\[([\da-f:.]+(?:%[\w.-]+)?)\]|([\p{L}\d_][\p{L}\p{M}\w.+-]*))(?::(\d{1,5}))?$/iu.exec(
      isIPv6(rest) ? `[${rest}]` : rest,
    ) ?? [];
  const host = bracketed ?? plain;
  if (host === undefined || Number(port ?? 22) < 1 || Number(port ?? 22) > 65_535) return null;
  return [...(port === undefined ? [] : ['-p', port]), '--', user + host];
}

export async function connect(
  destination: string,
  { sshArguments, sudoPassword }: ConnectionOptions,
): Promise<Connection> {
  const target = parseDestination(destination);
  if (target === null)
    throw new Error(`${JSON.stringify(destination)} is not a machine; expected user@host or user@host:port`);
  // A socket's path must be short, which $TMPDIR may not be.
  const folder = mkdtempSync('/tmp/shoal-ssh-');
  // One shared connection, so that ssh asks for a passphrase once. Of two values for an option, ssh takes the first.
  const options = [
    `ControlPath=${join(folder, 'socket')}`,
    'ControlMaster=auto',
    'ControlPersist=900',
    'RemoteCommand=none',
    'ClearAllForwardings=yes',
    'ConnectTimeout=30',
    'ServerAliveInterval=15',
    'ServerAliveCountMax=8',
  ];
  const shared = ['-T', ...options.flatMap((option) => ['-o', option])];
  const common = [...sshArguments, ...shared];
  const ssh: Ssh = async (command, streams) => {
    const result = await runProgram(['ssh', ...common, ...target, command], {
      ...streams,
      outputCharsMax: addLimits.outputMax,
    });
    return { ...result, output: tidy(result.output), errors: tidy(result.errors) };
  };
  function disconnect(): void {
    spawnSync('ssh', ['-o', `ControlPath=${join(folder, 'socket')}`, '-O', 'exit', ...(target ?? [])], {
      stdio: 'ignore',
    });
  }
  let lastTryMs = -Infinity;
  async function reconnect(): Promise<boolean> {
    if (performance.now() - lastTryMs < addLimits.loginIntervalMs) return false;
    lastTryMs = performance.now();
    disconnect();
    // Send keep-alives more often, to notice a reboot sooner. The total timeout stays at 120 s, as for the first login.
    const quick = ['ServerAliveInterval=3', 'ServerAliveCountMax=40'].flatMap((option) => ['-o', option]);
    // A machine that is down takes the whole timeout, and the chore must keep renewing its lock meanwhile.
    const login = spawn('ssh', [...sshArguments, ...quick, ...shared, ...(target ?? []), 'true'], { stdio: 'ignore' });
    return once(login, 'exit').then(
      ([code]) => code === 0,
      () => false,
    );
  }
  function close(): void {
    disconnect();
    eraseFolder(folder, [{ name: /^socket/, holds: 'file' }]);
  }

  try {
    // The shared connection outlives this ssh and may keep its standard error, so that is not a pipe.
    const login = spawnSync('ssh', [...common, ...target, 'true'], { stdio: ['ignore', 'ignore', 'inherit'] });
    if (login.error !== undefined) throw new Error(`cannot run ssh (${login.error.message}); install OpenSSH's client`);
    if (login.status !== 0)
      throw new Error(
        `cannot log in; check that \`ssh ${[...sshArguments, ...target].filter((word) => word !== '--').join(' ')}\` works`,
      );
    const hostname = /^hostname (.+)$/m.exec((await runProgram(['ssh', ...common, '-G', ...target])).output)?.[1] ?? '';
    const root = await becomeRoot(ssh, (attempt) => sudoPassword(destination, attempt));
    return {
      destination,
      hostname,
      reconnect,
      close,
      run: (script, given = {}) => runScript(ssh, root, script, given),
    };
  } catch (error) {
    close();
    throw error;
  }
}

/** ssh ends its own messages with CRLF. */
const tidy = (text: string): string => text.replace(/\r\n?/g, '\n').trimEnd();

type Ssh = (command: string, options?: Streams) => Promise<ProgramResult>;

interface Root {
  /** Goes before a command. */
  readonly prefix: string;
  /** Goes before its input. */
  readonly password: string;
}

async function becomeRoot(ssh: Ssh, passwordFor: (attempt: number) => Promise<string | null>): Promise<Root> {
  // With -k, sudo never relies on an earlier password. It would otherwise leave ours unread, for the script to find.
  const { output, errors } = await ssh(
    `sh -c ${shellWord(
      'if [ "$(id -u)" = 0 ]; then echo root; elif ! command -v sudo >/dev/null; ' +
        'then echo missing; elif sudo -kn sh -c true; then echo free; else echo password; fi',
    )}`,
  );
  const access = output.split('\n').at(-1);
  if (access === 'root') return { prefix: '', password: '' };
  if (access === 'free') return { prefix: 'sudo -n ', password: '' };
  if (access === 'missing') throw new Error('sudo is not installed; log in as root, or install it');
  if (access !== 'password') throw new Error(`cannot run a shell: ${errors || output}`);

  const prefix = "sudo -kS -p '' ";
  let refusal = 'sudo needs a password; run this in a terminal, pass --sudo-password-file, or log in as root';
  for (let attempt = 1; attempt <= addLimits.passwordAttempts; attempt++) {
    const given = await passwordFor(attempt);
    if (given === null) break;
    const password = `${given}\n`,
      answer = await ssh(`LC_ALL=C ${prefix}sh -c true`, { input: [password] });
    if (answer.code === 0) return { prefix, password };
    if (!/try again|incorrect password|authentication failed/i.test(answer.errors))
      throw new Error(`sudo refused: ${answer.errors}`);
    refusal = 'sudo did not accept the password';
  }
  throw new Error(refusal);
}

async function runScript(ssh: Ssh, root: Root, script: string, { input = [], onLine }: Streams): Promise<string> {
  const whole = `echo ${shellWord(marker)}; set -e; cd /; export PATH="$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin"\n${script}`;
  let hasBegun = false;
  const { code, output, errors } = await ssh(`${root.prefix}sh -c ${shellWord(whole)}`, {
    input: (async function* () {
      yield root.password;
      yield* input;
    })(),
    onLine(line) {
      if (hasBegun) onLine?.(line);
      hasBegun ||= line.endsWith(marker);
    },
  });
  if (code === 0) return output.slice(output.indexOf(marker) + marker.length + 1);
  if (code === sshFailed || code === null)
    throw new ConnectionLost(`the connection was lost${errors === '' ? '' : `: ${errors}`}`);
  // Whoever follows the lines has seen all but needs the last as the reason.
  const reason = onLine === undefined ? errors : (errors.split('\n').at(-1) ?? '');
  throw new Error(reason.replace(/^shoal: /, '') || `a command failed with exit code ${code}`);
}
