// What the compose commands share about the user's terminal: its streams, Ctrl-C, and the project's lock.

import { spawnSync } from 'node:child_process';
import { withProjectLock } from '../../admin/deploy/live/lock.ts';
import type { LiveProject } from '../../admin/compose/project.ts';
import type { CommandEvent } from '../../admin/deploy/releases/operation.ts';
import { requireOwnNamespace } from '../../admin/deploy/live/history.ts';
import { claimNamespace, requireAllowed } from '../../admin/deploy/releases/release-store.ts';
import { namespaceOf } from '../../admin/deploy/translate/translate.ts';
import { computer } from '../../client/computer.ts';
import type { Streams } from '../../client/remote-command.ts';

export interface StreamFlags {
  readonly interactive?: boolean;
  /** False with -T. */
  readonly TTY?: boolean;
  readonly tty?: boolean;
}

/** As in Compose, a program gets a terminal if this command has one. */
export const wantsTerminal = ({ TTY, tty }: StreamFlags): boolean =>
  TTY !== false && tty !== false && process.stdin.isTTY && process.stdout.isTTY;

export async function withStreams<T>(flags: StreamFlags, work: (streams: Streams) => Promise<T>): Promise<T> {
  const { stdin, stdout, stderr } = process,
    terminal = wantsTerminal(flags) ? stdout : undefined;
  if (terminal) {
    stdin.setRawMode(true);
    // Node's raw mode still turns "\n" into "\r\n", which garbles full-screen programs. Leaving it undoes this too.
    spawnSync('stty', ['-opost'], { stdio: ['inherit', 'ignore', 'ignore'] });
  }
  try {
    return await work({ stdin: flags.interactive === false ? undefined : stdin, stdout, stderr, terminal });
  } finally {
    if (terminal && !stdin.destroyed) stdin.setRawMode(false);
    stdin.destroy();
  }
}

/** Aborts at the first Ctrl-C, so that the command can clean up. The second ends it at once. */
export function interruption(): AbortSignal {
  const controller = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    computer().process.on(name, () =>
      controller.signal.aborted ? computer().process.exit(130) : controller.abort(new Error('interrupted')),
    );
  return controller.signal;
}

/** Runs `work` under the project's lock, if its operation allows that. `event` is what the command is to the chart. */
export const locked = <T>(
  project: LiveProject,
  command: string,
  event: CommandEvent,
  work: (locked: LiveProject) => Promise<T>,
): Promise<T> =>
  withProjectLock(
    project.endpoint,
    project.namespace,
    { holder: `shoal compose ${command}`, waiting: (text) => computer().console.error(text) },
    async (client) => {
      await requireAllowed(client, project.namespace, event);
      return work({ ...project, client });
    },
  );

/** Like `locked`, for a setting that may come before the project's first deployment. */
export async function withOwnNamespace<T>(
  project: LiveProject,
  command: string,
  work: (locked: LiveProject) => Promise<T>,
): Promise<T> {
  const { client, name, namespace } = project;
  if ((await client.get(namespaceOf(project))) === null) {
    await client.apply(namespaceOf(project));
    // A mistyped name would otherwise look like a success.
    computer().console.error(`The project ${name} didn't exist, so it was created. Nothing is deployed in it yet.`);
  }
  return locked(project, command, 'copy', async (held) => {
    await requireOwnNamespace(held.client, name, namespace);
    await claimNamespace(held.client, namespace, name);
    return work(held);
  });
}
