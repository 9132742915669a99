// Runs the peer during one boot of a host, and restarts it as its systemd unit would.

import type { ChildProcess } from 'node:child_process';
import { servicePaths } from '../admin/service/service-unit.ts';
import { within } from '../client/waiting.ts';
import { allocatorSettings } from '../host/allocator.ts';
import { nodeFlags } from '../host/node-flags.ts';
import { attempt, hasExited, startDaemon } from './programs.ts';
import type { Prefix } from './programs.ts';
import { shoalEntry } from './root-files.ts';

export interface PeerService {
  /** Whether the peer runs or is about to be restarted. */
  isActive(): boolean;
  /** Whether a peer has exited in this boot. */
  hasExited(): boolean;
  isPaused(): boolean;
  start(): void;
  signal(name: 'STOP' | 'CONT'): Promise<void>;
  /** Resolves once the peer has exited. It stays down. `giveUp` ends the wait. */
  stop(name: 'TERM' | 'KILL', giveUp?: AbortSignal): Promise<void>;
  /** Leaves the peer as it is, and restarts it no more. */
  abandon(): void;
}

export interface PeerServiceOptions {
  readonly enter: Prefix;
  readonly logFile: string;
  readonly signal: AbortSignal;
  readonly extraNodeFlags: readonly string[];
  /** The arguments of `shoal` for the next start. */
  args(): readonly string[];
}

const restartDelayMs = 2_000;
/** After these exit codes the unit doesn't restart: the peer has left, or its flags are wrong. */
const finalCodes: readonly (number | null)[] = [0, 2];
/** The pods' grace period at a shutdown, and a margin. */
const stopTimeoutMs = 135_000;

const pidFile = '/run/shoal.pid';

/** The outer shell stays as the peer's parent, because `nsenter` would stop itself whenever its own child is stopped. */
const launchScript = `sh -c 'echo $$ >${pidFile}; exec "$@"' sh "$@"; code=$?; rm -f ${pidFile}; exit $code`;

export function createPeerService({ enter, logFile, signal, extraNodeFlags, args }: PeerServiceOptions): PeerService {
  let child: ChildProcess | null = null;
  let restart: NodeJS.Timeout | undefined;
  let isActive = false;
  let isPaused = false;
  let exits = 0;
  const isRunning = (): boolean => child !== null && !hasExited(child);

  function launch(): void {
    if (signal.aborted) return;
    const shoal = [process.execPath, ...nodeFlags, ...extraNodeFlags, shoalEntry, ...args()];
    const variables = { GLIBC_TUNABLES: allocatorSettings, NODE_COMPILE_CACHE: servicePaths.cache };
    child = startDaemon([...enter, 'sh', '-c', launchScript, 'sh', ...shoal], logFile, variables);
    child.on('exit', (code) => {
      exits += 1;
      isPaused = false;
      if (finalCodes.includes(code)) isActive = false;
      if (isActive) restart = setTimeout(launch, restartDelayMs).unref();
    });
  }

  /** From inside the host, where a pid can't be one of the computer's. A peer that has just started has no file yet. */
  async function send(name: string): Promise<void> {
    const kill = [...enter, 'sh', '-c', `read -r pid <${pidFile} && kill -${name} "$pid"`];
    const pace = { pollMs: 20, timeoutMs: stopTimeoutMs, signal };
    await within(pace, async () => !isRunning() || (await attempt(kill, { signal })).code === 0);
  }

  function abandon(): void {
    isActive = false;
    clearTimeout(restart);
  }

  async function stop(name: 'TERM' | 'KILL', giveUp = signal): Promise<void> {
    abandon();
    await send(name);
    if (name === 'TERM') await send('CONT');
    const hasStopped = await within({ pollMs: 20, timeoutMs: stopTimeoutMs, signal: giveUp }, () => !isRunning());
    if (hasStopped !== null) return;
    if (name === 'KILL') throw new Error("a peer doesn't end although it was killed");
    await stop('KILL');
  }

  return {
    isActive: () => isActive,
    hasExited: () => exits > 0,
    start() {
      if (isActive) return;
      isActive = true;
      launch();
    },
    isPaused: () => isPaused,
    async signal(name) {
      await send(name);
      isPaused = name === 'STOP' && isRunning();
    },
    stop,
    abandon,
  };
}
