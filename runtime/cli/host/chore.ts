// What `shoal add`, `reboot` and `leave` share: ssh's flags, the questions, and the last words.

import { resolve } from 'node:path';
import type { Command } from 'commander';
import { addLimits } from '../../../cluster/limits/add.ts';
import { connect, parseDestination } from '../../admin/ssh/connection.ts';
import type { Connection } from '../../admin/ssh/connection.ts';
import { kubeconfigPath } from '../../admin/ssh/user-kubeconfig.ts';
import { readTextFile } from '../../host/text-file.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { askSecret, confirmed } from '../../client/ask.ts';
import { describeRedundancy } from '../redundancy.ts';
import type { ClusterStatus } from '../../admin/chores/health.ts';
import type { SessionOptions } from '../../admin/ssh/session.ts';
import { computer } from '../../client/computer.ts';
import { chooseContext, clusterNameOf, targetLine, withoutTargetLine } from '../../client/kubeconfig-choice.ts';

export interface SshFlags {
  readonly identity?: string;
  readonly sshConfig?: string;
  readonly sshOption?: readonly string[];
  readonly sudoPasswordFile?: string;
}

export interface ChoreFlags extends SshFlags {
  readonly cluster: string;
  readonly kubeconfig?: string;
  readonly yes?: boolean;
}

/**
 * Settles which cluster a chore acts on. Unlike other commands, `add` and `reboot` default to the cluster named
 * `shoal`. This turns --context into --cluster, or warns if the others would choose another cluster.
 */
export function settleTarget(command: Command): void {
  const { context, cluster, kubeconfig } = command.opts<ChoreFlags & { context?: string }>();
  if (context !== undefined) return void command.setOptionValue('cluster', clusterNameOf(context));
  const common = command.getOptionValueSource('cluster') === 'default' ? commonChoice(kubeconfig) : null;
  if (common === null || common.name === cluster) return;
  computer().console.error(
    `Warning: this command works on the cluster "${cluster}", but \`shoal status\` would choose "${common.name}" in ${common.path}. Pass --cluster to choose.`,
  );
}

function commonChoice(kubeconfig: string | undefined): { name: string; path: string } | null {
  try {
    const { context } = chooseContext(
      { onlyReads: true, ...(kubeconfig !== undefined && { kubeconfig }) },
      () => undefined,
    );
    return { name: clusterNameOf(context.name), path: context.cluster.path };
  } catch {
    // There is no cluster yet, or no single one.
    return null;
  }
}

export function sessionOptions(destinations: readonly string[], flags: ChoreFlags): SessionOptions {
  const { cluster, yes } = flags;
  if (!/^\w[\w.-]*$/.test(cluster))
    throw new WrongCall('--cluster takes a name of letters, digits, dots, dashes and underscores');
  const connect = connector(destinations, flags);
  const kubeconfig = resolve(flags.kubeconfig ?? kubeconfigPath(cluster));
  computer().console.error(targetLine(cluster, kubeconfig));
  return {
    cluster,
    connect,
    kubeconfig,
    print: computer().console.log,
    runLocally,
    confirm: async () => (yes === true ? undefined : confirm()),
    ask: questioner(yes),
  };
}

/** `--yes` asks nothing, and agrees to nothing that has a flag of its own. */
export const questioner = (yes: boolean | undefined): SessionOptions['ask'] =>
  yes !== true && computer().process.stdin.isTTY ? confirmed : undefined;

/** The connections are closed when the command ends or is interrupted. */
export function connector(destinations: readonly string[], flags: SshFlags): SessionOptions['connect'] {
  const wrong = destinations.find((destination) => parseDestination(destination) === null);
  if (wrong !== undefined)
    throw new WrongCall(`${JSON.stringify(wrong)} is not a machine; expected user@host or user@host:port`);
  const { sudoPasswordFile } = flags;
  const password = sudoPasswordFile === undefined ? null : (readTextFile(sudoPasswordFile).split(/\r?\n/)[0] ?? '');
  async function sudoPassword(destination: string, attempt: number): Promise<string | null> {
    if (password !== null) return attempt === 1 ? password : null;
    return computer().process.stdin.isTTY
      ? askSecret(`${attempt > 1 ? 'Try again. ' : ''}Password for sudo on ${destination}: `)
      : null;
  }
  const sshArguments = [
    ...(flags.sshConfig === undefined ? [] : ['-F', flags.sshConfig]),
    ...(flags.identity === undefined ? [] : ['-i', flags.identity]),
    ...(flags.sshOption ?? []).flatMap((option) => ['-o', option]),
  ];
  const connections: Connection[] = [];
  computer().process.once('exit', () => connections.forEach((connection) => connection.close()));
  adviseOnInterruption();

  return async (destination) => {
    const { connectSsh = connect } = computer();
    const connection = await connectSsh(destination, { sshArguments, sudoPassword });
    connections.push(connection);
    return connection;
  };
}

const problemsMax = 10;

/** The cluster's problems, and what it survives. */
export function describeOutcome(status: ClusterStatus): string {
  const redundancy = describeRedundancy(status);
  const problems = (status.problems ?? [])
    .map(({ message }) => message)
    .filter((message) => !redundancy.includes(message));
  return [
    ...problems.slice(0, problemsMax).map((message) => `Problem: ${message}`),
    ...(problems.length > problemsMax ? ['`shoal status` lists more problems.'] : []),
    redundancy,
  ].join('\n');
}

export async function confirm(): Promise<void> {
  if (!computer().process.stdin.isTTY)
    throw new WrongCall('nothing was changed: pass --yes to continue without confirmation');
  if (!(await confirmed('Continue?'))) throw new Error('nothing was changed');
}

async function runLocally(args: readonly string[]): Promise<string> {
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1, 2), ...args];
  const { code, output, errors } = await computer().runProgram(command, { outputCharsMax: addLimits.outputMax });
  if (code !== 0)
    throw new Error(
      withoutTargetLine(errors)
        .trimEnd()
        .replace(/^shoal: /, ''),
    );
  return output.trimEnd();
}

export function adviseOnInterruption(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    computer().process.once(signal, () => {
      computer().console.error('\nshoal: interrupted; run the same command again to continue');
      computer().process.exit(1);
    });
  }
}
