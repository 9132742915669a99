// A user's computer: it has project folders, and runs Docker Compose and `shoal compose` in them.

import { spawnSync } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Output } from '../cluster.ts';
import { shoalCommand } from '../host-cluster.ts';
import { hostsObstacle } from '../hosts.ts';
import type { Namespace } from '../hosts.ts';

export interface Tool {
  run(args: readonly string[], input?: string): Promise<Output>;
  /** Returns the trimmed output, and throws if the command fails. */
  ok(...args: readonly string[]): Promise<string>;
  spawn(...args: readonly string[]): ChildProcess;
}

export interface ProjectFolder {
  readonly dir: string;
  readonly compose: Tool;
  readonly shoal: Tool;
  /** Objects are written as JSON, which is YAML too. */
  write(files: Readonly<Record<string, string | object>>): void;
}

const composeCommand = [['docker', 'compose'], ['docker-compose']].find(
  ([program = '', ...args]) => spawnSync(program, [...args, 'version']).status === 0,
);

/** Why these tests can't run here, or null if they can. */
export const composeObstacle = (): string | null =>
  hostsObstacle() ?? (composeCommand === undefined ? 'this needs Docker Compose' : null);

type Register = (name: string, body: () => Promise<void>) => void;

/** Skips the tests where they can't run, unless SHOAL_DOCKER is `required`. */
export function needingCompose(test: Register & { skip(name: string): void }): Register {
  const obstacle = composeObstacle();
  if (obstacle === null) return test;
  if (process.env['SHOAL_DOCKER'] === 'required')
    return (name) => test(name, () => Promise.reject(new Error(obstacle)));
  console.log(`SKIP ${obstacle}`);
  return (name) => test.skip(name);
}

export function projectFolder(
  host: Namespace,
  kubeconfig: string,
  name: string,
  shoal: readonly string[] = shoalCommand,
): ProjectFolder {
  const dir = join(host.dir, 'projects', name);
  function tool(command: readonly string[]): Tool {
    const inside = ['env', `--chdir=${dir}`, `KUBECONFIG=${kubeconfig}`, 'NO_COLOR=1', ...command];
    return {
      run: (args, input) => host.run([...inside, ...args], input),
      ok: (...args) => host.ok([...inside, ...args]),
      spawn: (...args) => host.spawn([...inside, ...args]),
    };
  }
  return {
    dir,
    compose: tool(composeCommand ?? []),
    shoal: tool([...shoal, 'compose']),
    write(files) {
      for (const [path, content] of Object.entries(files)) {
        mkdirSync(dirname(join(dir, path)), { recursive: true });
        writeFileSync(join(dir, path), typeof content === 'string' ? content : JSON.stringify(content));
      }
    },
  };
}
