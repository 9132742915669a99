// `shoal add user@host…`: installs Shoal on machines over ssh, and makes them a cluster or upgrades them.

import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import type { Option } from 'commander';
import { shellWord } from '../../../cluster/shell-word.ts';
import { addLimits } from '../../../cluster/limits/add.ts';
import { runProgram } from '../../host/run-program.ts';
import { addMachines } from '../../admin/ssh/add.ts';
import type { Added } from '../../admin/ssh/add.ts';
import { connect, parseDestination } from '../../admin/ssh/connection.ts';
import type { Connection } from '../../admin/ssh/connection.ts';
import { findReleases } from '../../admin/ssh/releases.ts';
import { kubeconfigPath } from '../../admin/ssh/user-kubeconfig.ts';
import { readTextFile } from '../../host/text-file.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { askSecret, confirmed } from '../terminal/ask.ts';
import { describeRedundancy } from '../redundancy.ts';

export interface AddFlags {
  readonly cluster: string;
  readonly kubeconfig?: string;
  readonly worker?: boolean;
  readonly release?: string;
  readonly identity?: string;
  readonly sshConfig?: string;
  readonly sshOption?: readonly string[];
  readonly sudoPasswordFile?: string;
  readonly openFirewall: boolean;
  readonly yes?: boolean;
}

/** `given` holds the peer flags, which go to `shoal install` on each machine. */
export async function add(
  destinations: readonly string[],
  flags: AddFlags,
  given: ReadonlyMap<Option, readonly string[]>,
): Promise<void> {
  const typed = new Map([...given].map(([option, args]) => [option.name(), args]));
  const peerArguments = [...given].flatMap(([{ long, required, optional }, args]) =>
    args.map((arg) => (required || optional ? `${long}=${arg}` : `${long}`)),
  );
  refuseWrongCall(destinations, flags, typed);
  const { cluster, sudoPasswordFile } = flags,
    kubeconfig = resolve(flags.kubeconfig ?? kubeconfigPath(cluster));
  const password = sudoPasswordFile === undefined ? null : (readTextFile(sudoPasswordFile).split(/\r?\n/)[0] ?? '');
  async function sudoPassword(destination: string, attempt: number): Promise<string | null> {
    if (password !== null) return attempt === 1 ? password : null;
    return process.stdin.isTTY
      ? askSecret(`${attempt > 1 ? 'Try again. ' : ''}Password for sudo on ${destination}: `)
      : null;
  }
  const sshArguments = [
    ...(flags.sshConfig === undefined ? [] : ['-F', flags.sshConfig]),
    ...(flags.identity === undefined ? [] : ['-i', flags.identity]),
    ...(flags.sshOption ?? []).flatMap((option) => ['-o', option]),
  ];
  const connections: Connection[] = [];
  process.once('exit', () => connections.forEach((connection) => connection.close()));
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.once(signal, () => {
      console.error('\nshoal: interrupted; run the same command again to continue');
      process.exit(1);
    });
  }

  printResult(
    cluster,
    kubeconfig,
    await addMachines(destinations, {
      cluster,
      kubeconfig,
      peerArguments,
      worker: flags.worker === true,
      openFirewall: flags.openFirewall,
      runtime: typed.get('runtime')?.at(-1),
      dir: typed.get('dir')?.at(-1),
      releases: findReleases(flags.release),
      print: console.log,
      runLocally,
      confirm: async () => (flags.yes === true ? undefined : confirm()),
      async connect(destination) {
        const connection = await connect(destination, { sshArguments, sudoPassword });
        connections.push(connection);
        return connection;
      },
    }),
  );
}

function refuseWrongCall(
  destinations: readonly string[],
  { cluster }: AddFlags,
  typed: ReadonlyMap<string, readonly string[]>,
): void {
  const wrong = destinations.find((destination) => parseDestination(destination) === null);
  if (wrong !== undefined)
    throw new WrongCall(`${JSON.stringify(wrong)} is not a machine; expected user@host or user@host:port`);
  if (!/^\w[\w.-]*$/.test(cluster))
    throw new WrongCall('--cluster takes a name of letters, digits, dots, dashes and underscores');
  const single = ['name', 'node-ip'].find(
    (name) => typed.has(name) && !(name === 'node-ip' && typed.get(name)?.at(-1) === 'auto'),
  );
  if (single !== undefined && destinations.length > 1)
    throw new WrongCall(`--${single} fits one machine only; add them one by one`);
  if (typed.get('dir')?.at(-1)?.startsWith('/') === false)
    throw new WrongCall('--dir is a folder on the machines, so it must be an absolute path');
}

async function confirm(): Promise<void> {
  if (!process.stdin.isTTY) throw new WrongCall('nothing was changed: pass --yes to continue without confirmation');
  if (!(await confirmed('Continue?'))) throw new Error('nothing was changed');
}

async function runLocally(args: readonly string[]): Promise<string> {
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1, 2), ...args];
  const { code, output, errors } = await runProgram(command, { outputCharsMax: addLimits.outputMax });
  if (code !== 0) throw new Error(errors.trimEnd().replace(/^shoal: /, ''));
  return output.trimEnd();
}

function printResult(cluster: string, kubeconfig: string, { status, isCurrentContext, unreachable }: Added): void {
  console.log(
    `\n${status === null ? '' : `${describeRedundancy(status)}\n`}The context "${cluster}" is in ${kubeconfig}.`,
  );
  if (unreachable !== null) {
    throw new Error(
      `the machines are set up, but ${unreachable} does not answer from this computer; ` +
        "allow that port in the firewalls in between, or give the kubeconfig's cluster a proxy-url",
    );
  }
  const searched = (process.env['KUBECONFIG'] || join(homedir(), '.kube', 'config'))
    .split(delimiter)
    .filter((path) => existsSync(path));
  const isFound = searched.some((path) => resolve(path) === kubeconfig);
  console.log(
    [
      '',
      ...(isFound ? [] : [`export KUBECONFIG=${shellWord(kubeconfig)}`]),
      ...(isCurrentContext && (!isFound || searched.length === 1) ? [] : [`kubectl config use-context ${cluster}`]),
      'kubectl get nodes',
    ].join('\n  '),
  );
}
