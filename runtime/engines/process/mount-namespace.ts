// Gives a process container its volumes in a mount namespace. Without root, that takes a user namespace too.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { apiAccessPath } from '../../../cluster/objects/volumes.ts';
import type { ContainerMount } from '../../../cluster/ports.ts';
import { planBinds } from './mount-plan.ts';
import type { Bind } from './mount-plan.ts';
import { planInHelper } from './planner.ts';
import { findTool } from './shim.ts';
import { quoted } from './terminal.ts';
import { messageOf } from '../../../cluster/error-message.ts';
import { thawed } from '../../host/thawed.ts';

export interface MountNamespaces {
  /** The mounts that a container will get, or an error if it needs one that this node can't give it. */
  select(mounts: readonly ContainerMount[]): readonly ContainerMount[] | { readonly error: string };
}

const isRoot = (): boolean => process.geteuid?.() === 0;

interface TrialLimits {
  readonly timeoutMs: number;
  /** After a trial without an answer. A trial blocks the peer, so not every waiting container may start one. */
  readonly pauseMs: number;
}

/** Building a namespace takes milliseconds. */
const trialLimits: TrialLimits = { timeoutMs: 5_000, pauseMs: 8_000 };

type Trial =
  | { readonly outcome: 'works' }
  /** `unanswered`: it timed out, was killed or couldn't start, which says nothing about namespaces. */
  | { readonly outcome: 'refused' | 'unanswered'; readonly reason: string };

/** `dir` is the runtime's directory. */
export function openMountNamespaces(
  dir: string,
  log: (line: string) => void,
  limits: TrialLimits = trialLimits,
): MountNamespaces {
  let last: Trial | undefined;
  let repeatAtMs = 0;
  let warned = false;

  function check(needed: boolean): Trial {
    // A user namespace disables setuid programs, which is too high a price for mounts that nobody asked for.
    if (!isRoot() && !needed) return { outcome: 'refused', reason: 'the peer does not run as root' };
    if (last === undefined || (last.outcome === 'unanswered' && performance.now() >= repeatAtMs)) {
      last = tryNamespace(join(dir, 'trial'), limits.timeoutMs);
      repeatAtMs = performance.now() + limits.pauseMs;
    }
    return last;
  }

  return {
    select(mounts) {
      if (mounts.length === 0) return mounts;
      if (mounts.some(({ propagation }) => propagation === 'Bidirectional')) {
        return { error: 'Bidirectional mount propagation needs Docker' };
      }
      const needed = mounts.find(({ optional }) => optional !== true);
      const trial = check(needed !== undefined);
      // Processes keep the host's name, which only the host's own file resolves.
      if (trial.outcome === 'works')
        return mounts.filter(({ target, optional }) => target !== '/etc/hosts' || optional !== true);
      const { reason } = trial;
      if (trial.outcome === 'unanswered') {
        return { error: `the check for mount namespaces ${reason}, and will be repeated; the node may be overloaded` };
      }
      if (needed !== undefined) {
        const advice = isRoot() ? 'give it CAP_SYS_ADMIN' : 'run it as root, allow unprivileged user namespaces';
        const error =
          `can't mount ${needed.target}, because this peer can't create a mount namespace (${reason}); ` +
          `${advice}, or use Docker`;
        return { error };
      }
      if (!warned) log(`pods without volumes get no ServiceAccount token and keep the host's resolv.conf: ${reason}`);
      warned = true;
      return [];
    },
  };
}

/**
 * The command that runs its arguments with these mounts, in `cwd`. Each exec builds a namespace of its own from the
 * same plan, so it can't get ahead of the container's start.
 */
export function enterMounts(containerDir: string, mounts: readonly ContainerMount[], cwd: string): readonly string[] {
  const dir = join(containerDir, 'mounts');
  const script = join(dir, 'enter.sh');
  if (!existsSync(script)) writePlan(dir, planBinds(mounts, beginPlan(dir, mounts)), cwd);
  const user = isRoot() ? [] : ['--map-root-user'];
  return [findTool('unshare'), ...user, '--mount', '--propagation', 'slave', findTool('sh'), script];
}

/** Whether `enterMounts` would have to touch a volume. Optional mounts are files in the peer's own directories. */
export function needsPlan(containerDir: string, mounts: readonly ContainerMount[]): boolean {
  return mounts.some(({ optional }) => optional !== true) && !existsSync(join(containerDir, 'mounts', 'enter.sh'));
}

/** Makes the plan for `enterMounts` without blocking the peer. Resolves to why there can't be one, or to null. */
export async function planMounts(
  containerDir: string,
  mounts: readonly ContainerMount[],
  cwd: string,
  signal: AbortSignal,
): Promise<string | null> {
  signal.throwIfAborted();
  const dir = join(containerDir, 'mounts');
  const outcome = await planInHelper({ mounts, scratch: beginPlan(dir, mounts) }, signal);
  await thawed(dir);
  signal.throwIfAborted();
  if ('error' in outcome) return outcome.error;
  writePlan(dir, outcome.value, cwd);
  return null;
}

/** Returns a new directory for stand-ins, because the helper of a peer that was killed may still write to the last. */
function beginPlan(dir: string, mounts: readonly ContainerMount[]): string {
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(join(dir, 'root'), { recursive: true });
  if (isRoot() && mounts.some(({ target }) => target === apiAccessPath)) createSecretsDirectory();
  return mkdtempSync(join(dir, 'plan-'));
}

function writePlan(dir: string, planned: readonly Bind[], cwd: string): void {
  const binds = planned.map((bind) => ({ ...bind, target: join(dir, 'root', bind.target) }));
  writeFileSync(join(dir, 'fstab'), binds.map(fstabLine).join(''));
  writeFileSync(join(dir, 'enter.sh'), enterScript(dir, binds, cwd));
}

/** Every pod mounts a token. Without this directory all of /run would get a stand-in, and hide the sockets made there. */
function createSecretsDirectory(): void {
  try {
    mkdirSync('/var/run/secrets', 0o755);
  } catch {
    // It exists, or /run is read-only.
  }
}

function fstabLine({ source, target, mayVanish }: Bind): string {
  const escape = (path: string): string =>
    path.replace(/[ \t\r\n\\]/g, (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`);
  return `${escape(source)} ${escape(target)} none rbind${mayVanish === true ? ',nofail' : ''}\n`;
}

function enterScript(dir: string, binds: readonly Bind[], cwd: string): string {
  const run = (tool: string, ...args: string[]): string => [findTool(tool), ...args].map(quoted).join(' ');
  const root = join(dir, 'root');
  const ownUser = isRoot()
    ? ''
    : run('unshare', `--map-user=${process.geteuid?.()}`, `--map-group=${process.getegid?.()}`);
  return [
    'set -e',
    run('mount', '--no-mtab', '--all', '--fstab', join(dir, 'fstab')),
    // A remount keeps flags such as nosuid, which a user namespace may not drop.
    ...binds
      .filter(({ readOnly }) => readOnly)
      .map(({ target }) => run('mount', '--no-mtab', '-o', 'remount,bind,ro', target)),
    `cd ${quoted(root)}`,
    run('pivot_root', '.', '.'),
    run('umount', '--no-mtab', '--no-canonicalize', '--lazy', '.'),
    `cd ${quoted(cwd)}`,
    `exec ${ownUser} "$@"\n`,
  ].join('\n');
}

function tryNamespace(dir: string, timeoutMs: number): Trial {
  try {
    const [program = '', ...args] = enterMounts(dir, [], '/');
    const { status, signal, stderr, error } = spawnSync(program, [...args, findTool('env')], {
      env: {},
      encoding: 'utf8',
      timeout: timeoutMs,
    });
    if (status === 0) return { outcome: 'works' };
    if (status !== null) return { outcome: 'refused', reason: stderr.trim() };
    const isLate = (error as NodeJS.ErrnoException | undefined)?.code === 'ETIMEDOUT';
    return { outcome: 'unanswered', reason: isLate ? 'timed out' : `did not finish (${error?.message ?? signal})` };
  } catch (error) {
    return { outcome: 'refused', reason: messageOf(error) };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}
