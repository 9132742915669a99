// Hands the code that a rig's first peer has compiled to all later ones, which halves the time that they take to start.
// It is copied, so that no host can write to a folder of the computer.

import { existsSync } from 'node:fs';
import { servicePaths } from '../admin/service/service-unit.ts';
import type { Host } from './host.ts';
import { run } from './programs.ts';
import type { Prefix } from './programs.ts';

/** Does nothing if `archive` exists already. */
export async function saveCompileCache(host: Host, archive: string): Promise<void> {
  if (existsSync(archive)) return;
  // With exit code 1, tar says that the peer has changed a file meanwhile. Node checks each before it uses it.
  const pack = [...enter(host), 'sh', '-c', 'tar -C "$0" -cf - . || [ $? = 1 ]', servicePaths.cache];
  await run("save the peer's compile cache", ['sh', '-c', 'exec "$@" >"$0"', archive, ...pack]);
}

/** Does nothing if there is no `archive` yet. The copy is synced, so that it outlasts a power cut. */
export async function restoreCompileCache(host: Host, archive: string): Promise<void> {
  if (!existsSync(archive)) return;
  const unpack = [...enter(host), 'sh', '-ec', 'mkdir -p "$0"; tar -C "$0" -xf -; sync -f "$0"', servicePaths.cache];
  await run("restore the peer's compile cache", ['sh', '-c', 'exec "$@" <"$0"', archive, ...unpack]);
}

function enter(host: Host): Prefix {
  const boot = host.currentBoot();
  if (boot === null) throw new Error(`the host ${host.name} is off`);
  return boot.enter;
}
