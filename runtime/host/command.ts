// Runs the host's networking tools.

import { spawnSync } from 'node:child_process';
import { podNetworkLimits } from '../../cluster/limits/pod-network.ts';
import { launch, toolEnvironment } from './launcher.ts';

/** Resolves with the program's output, or rejects with the start of its error message. */
export async function run(program: string, args: readonly string[], input: readonly string[] = []): Promise<string> {
  const { code, stdout, stderr } = await launch([program, ...args], input);
  if (code === 0) return stdout;
  const reason = stderr.trim().split('\n').slice(0, 2).join(' ').slice(0, 300);
  throw new Error(`${program}: ${reason || `exit code ${code}`}`);
}

/** Like `run`, for commands whose failure is an answer, such as listing something that may not exist. */
export function attempt(program: string, args: readonly string[]): Promise<string | null> {
  return run(program, args).catch(() => null);
}

/** Runs all commands in one process. A failure doesn't stop the later ones, but rejects at the end. */
export async function runBatch(program: 'ip' | 'bridge', commands: readonly string[]): Promise<void> {
  if (commands.length > 0) await run(program, ['-force', '-batch', '-'], commands);
}

export function succeeds(program: string, args: readonly string[]): boolean {
  const timeout = podNetworkLimits.commandTimeoutMs;
  return spawnSync(program, args, { env: toolEnvironment(), stdio: 'ignore', timeout }).status === 0;
}

export function isLinuxRoot(): boolean {
  return process.platform === 'linux' && process.getuid?.() === 0;
}
