// Tells systemd about the daemons of a peer's volumes, so that a shutdown ends them after the pods and in bounded time.
//
// There are two units, which last as long as any daemon does. A shutdown stops them after the peer and the engine:
//
//     NAME.service   has no process. Stopping it runs a command that unmounts whatever is still mounted.
//     NAME.scope     holds the daemons, and stops last. It uses SIGKILL, because a daemon that has lost a connection
//                    answers SIGTERM by waiting for it.
//
// A daemon moves into the scope after its start, so a failover never waits for systemd. The daemons of an earlier
// release move in the same way.

import { rmSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { messageOf } from '../../../cluster/error-message.ts';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { runTool } from '../../host/command.ts';
import { replaceFile } from '../../host/replace-file.ts';
import { vpnUnits } from '../../host/vpn-units.ts';
import { readText, runningDaemons } from './daemon.ts';
import { runDirectory } from './paths.ts';

export interface ScopeOptions {
  /** systemd runs it whenever the units stop, so it must do nothing unless the host is shutting down. */
  readonly stopCommand: readonly string[];
  warn(message: string): void;
}

/** Returns a function that moves the running daemons into the scope, in the background. */
export function createScope(dir: string, { stopCommand, warn }: ScopeOptions): () => void {
  const name = unitNameOf(dir);
  const run = runDirectory(dir);
  const service = serviceText(resolve(dir), stopCommand);
  let isMoving = false;
  let isRequested = false;
  let hasWarned = false;

  async function moveDaemons(): Promise<void> {
    const pids = runningDaemons(run);
    const outside = pids.filter((pid) => !readText(`/proc/${pid}/cgroup`).includes(`/${name}.scope\n`));
    if (outside.length === 0) return;
    const move = ['-c', moveScript, `${name}.scope`, ...outside.map(String)];
    if ((await runTool('sh', move)).ok) return;
    replaceFile(serviceFileOf(name), service, { mode: 0o644, durable: false });
    const { ok, error } = await runTool('systemd-run', [...scopeFlags(name), 'sh', ...move]);
    if (!ok) throw new Error(error);
  }

  async function moveWhileRequested(): Promise<void> {
    isMoving = true;
    while (isRequested) {
      isRequested = false;
      try {
        await moveDaemons();
        hasWarned = false;
      } catch (error) {
        if (!hasWarned) warn(`can't start ${name}.scope, so a shutdown may be slow: ${messageOf(error)}`);
        hasWarned = true;
      }
    }
    isMoving = false;
  }

  return () => {
    isRequested = true;
    if (!isMoving) void moveWhileRequested();
  };
}

export function removeScopeFiles(dir: string): void {
  rmSync(serviceFileOf(unitNameOf(dir)), { force: true });
}

const unitNameOf = (dir: string): string => `shoal-volumes-${basename(runDirectory(dir))}`;
const serviceFileOf = (name: string): string => `/run/systemd/system/${name}.service`;

/** Fails if there is no such scope, but not if a process has ended. The second pattern is for cgroup v1. */
const moveScript = [
  'found=false',
  'for file in /sys/fs/cgroup/system.slice/"$0"/cgroup.procs /sys/fs/cgroup/*/system.slice/"$0"/cgroup.procs',
  'do [ -e "$file" ] || continue',
  'found=true',
  'for pid; do echo "$pid" >"$file" || [ ! -e "/proc/$pid" ] || exit; done',
  'done',
  '$found',
].join('; ');

function scopeFlags(name: string): string[] {
  const properties = [
    `Wants=${name}.service`,
    `Before=${name}.service`,
    'KillSignal=SIGKILL',
    `TimeoutStopSec=${volumeEngineLimits.exitTimeoutMs}ms`,
    // Otherwise `systemctl stop 'shoal*'` would take the disks from running pods.
    'RefuseManualStop=yes',
    // This lets the peer add processes, and keeps an out-of-memory kill of one from stopping the rest.
    'Delegate=yes',
    'TasksMax=infinity',
  ];
  return [
    '--scope',
    '--quiet',
    '--collect',
    `--unit=${name}`,
    '--slice=system.slice',
    "--description=Daemons of Shoal's replicated volumes",
    ...properties.map((property) => `--property=${property}`),
  ];
}

const serviceText = (dir: string, stopCommand: readonly string[]): string => `# Written by Shoal's peer.
[Unit]
Description=Mounts of Shoal's replicated volumes
Before=shoal.service docker.service containerd.service
# systemd itself unmounts the volumes once remote-fs.target has stopped, and would wait for a stalled one.
After=network.target network-online.target remote-fs.target
After=${vpnUnits()}
RequiresMountsFor=${quoted(join(dir, 'volumes'))}
StopWhenUnneeded=yes
IgnoreOnIsolate=yes

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStop=-:${stopCommand.map(quoted).join(' ')}
TimeoutStopSec=${volumeEngineLimits.shutdownMs}ms
`;

const quoted = (word: string): string => JSON.stringify(word).replaceAll('%', '%%');
