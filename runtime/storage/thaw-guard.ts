// Thaws replicated volumes that a backup hook may have frozen. It is a process of its own, which acts when its input
// ends, and so also when the peer is killed.

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { volumeTaskLimits } from '../../cluster/limits/volume-tasks.ts';
import { toolEnvironment } from '../host/launcher.ts';

/** If the peer has died, a pre hook may still be running and freeze later, so the guard repeats for that long. */
const guardScript = `trap '' TERM INT HUP; limit=$1 left=$2; shift 2
[ "$(timeout "$limit" head -n 1)" != done ] || left=0
while :; do
  for volume; do
    for mount in "$volume".*/mount; do ! mountpoint -q "$mount" || fsfreeze --unfreeze "$mount"; done
  done
  [ $((left -= 1)) -ge 0 ] || exit 0
  sleep 1
done`;

/** Returns the function that thaws now. */
export function guardThaw(dir: string, volumes: readonly string[], hooksMs: number): () => void {
  if (volumes.length === 0) return () => {};
  const { holdMsMax, syncMsMax } = volumeTaskLimits;
  const seconds = [hooksMs + syncMsMax + holdMsMax, hooksMs].map((ms) => String(Math.ceil(ms / 1000)));
  const roots = volumes.map((volume) => join(dir, 'attachments', volume));
  const child = spawn('sh', ['-c', guardScript, 'shoal-thaw-guard', ...seconds, ...roots], {
    cwd: '/',
    env: toolEnvironment(),
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  child.on('error', () => {}).unref();
  child.stdin.on('error', () => {});
  return () => void child.stdin.end('done\n');
}
