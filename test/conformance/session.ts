// A user's shell for the commands of `commands.ts`: on a cluster of three peers, through one that does not
// lead, in a directory that holds the files of test/data/kubectl.
//
// What always holds: a command's output is told as a terminal would show it, with steady names for what is
// new in every run (`steady.ts`); one that hangs is ended.

import { spawn } from 'node:child_process';
import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Deployment } from '../../cluster/objects/types.ts';
import { until } from '../e2e/cluster.ts';
import type { Cluster, TestPeer } from '../e2e/cluster.ts';
import { paths } from '../e2e/workloads.ts';
import { freePort } from '../ports.ts';
import { parts } from './commands.ts';
import type { Command, Part } from './commands.ts';
import { steady } from './steady.ts';

/** What became of a command. */
export interface Ran {
  readonly command: Command;
  readonly code: number;
  /** With steady names, without the last line's end. */
  readonly output: string;
  /** Empty where its exit status and its output are as expected. */
  readonly wrong: string;
  readonly ms: number;
}

export interface RanPart { readonly part: Part; readonly ran: readonly Ran[] }

const hangsAfterMs = 60_000, settlesInMs = 60_000;

/** Runs all of them, in order. `program`: which kubectl. */
export async function runCommands(
  cluster: Cluster, program: string, each: (ran: Ran) => void = () => undefined,
): Promise<readonly RanPart[]> {
  const leader = await cluster.leader();
  const peer = cluster.peers.find((other) => other !== leader) ?? leader;
  const shell = openShell(cluster, peer, program), all: RanPart[] = [];
  for (const part of parts) {
    for (const line of part.before) {
      const { code, output } = await shell(line);
      if (code !== 0) throw new Error(`${line}: exit ${code}: ${output}`);
    }
    const ran: Ran[] = [];
    for (const command of part.commands) {
      if (command.settled === true) await settled(peer);
      const start = performance.now(), { code, output } = await shell(command.line);
      const text = steady(output, command.sorted === true), ms = performance.now() - start;
      ran.push({ command, code, output: text, ms, wrong: wrong(command, code, text) });
      each(ran.at(-1) as Ran);
    }
    all.push({ part, ran });
  }
  return all;
}

function wrong({ says, fails, code = fails === undefined ? 0 : 1, notYet }: Command,
  exit: number, output: string): string {
  if (notYet !== undefined) return '';
  if (exit !== code) return `exit ${exit} instead of ${code}`;
  return says.test(output) ? '' : `does not match ${String(says)}`;
}

type Shell = (line: string) => Promise<{ readonly code: number; readonly output: string }>;

function openShell(cluster: Cluster, peer: TestPeer, program: string): Shell {
  const dir = join(cluster.dir, 'work'), programs = join(cluster.dir, 'programs');
  cpSync(fileURLToPath(new URL('../data/kubectl', import.meta.url)), dir, { recursive: true });
  mkdirSync(programs);
  if (program !== 'kubectl') symlinkSync(resolve(program), join(programs, 'kubectl'));
  return async (line) => {
    const port = String(await freePort());
    const { code, output } = await run(line, dir, {
      ...process.env, PATH: `${programs}${delimiter}${process.env['PATH'] ?? ''}`,
      KUBECONFIG: peer.kubeconfig,
      KUBECACHEDIR: join(cluster.dir, 'work-cache'), PORT: port,
    });
    return { code, output: output.replaceAll(port, '$PORT').replaceAll(dir, '$PWD') };
  };
}

function run(line: string, cwd: string, env: NodeJS.ProcessEnv): ReturnType<Shell> {
  return new Promise((done, fail) => {
    // A group of its own: what it started is ended with it.
    const child = spawn('sh', ['-c', `exec 2>&1\n${line}`],
      { cwd, env, detached: true, stdio: ['ignore', 'pipe', 'inherit'] });
    const parts: Buffer[] = [], timer = setTimeout(() => {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
    }, hangsAfterMs);
    child.stdout.on('data', (data: Buffer) => parts.push(data));
    child.on('error', fail);
    child.on('close', (code, signal) => {
      clearTimeout(timer);
      const output = Buffer.concat(parts).toString();
      const end = signal === null ? '' : `\nended after ${hangsAfterMs} ms`;
      done({ code: code ?? -1, output: `${output}${end}` });
    });
  });
}

async function settled(peer: TestPeer): Promise<void> {
  await until('d1 is rolled out', async () => {
    const { spec, status } = await peer.api.json<Deployment>('GET', `${paths.deployments}/d1`);
    const pods = await peer.api.pods('app=d1');
    return status?.updatedReplicas === spec.replicas && status?.availableReplicas === spec.replicas
      && pods.length === spec.replicas;
  }, settlesInMs);
}
