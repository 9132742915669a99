// `shoal reset`: removes a stopped peer from this machine, along with anything that earlier peers left behind.

import { existsSync, readdirSync, realpathSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import Dockerode from 'dockerode';
import { withApiVersion } from '../engines/docker/api-version.ts';
import { findEngine } from '../engines/docker/discovery.ts';
import { isAbandoned, removeAbandoned } from '../network/podnetwork/cleanup.ts';
import { isLinuxRoot } from '../host/command.ts';
import { mountsWithin } from '../storage/volumes/mounts.ts';
import { readSettings } from '../peer/settings.ts';
import { abandonedContainers } from '../admin/abandoned.ts';
import { agreed } from './ask.ts';
import { eraseIdentity, eraseSecrets } from '../admin/erase.ts';
import { runningPeer } from '../admin/pid.ts';
import { removePodsOrFail } from '../admin/remove-pods.ts';
import { tableName } from '../network/podnetwork/names.ts';

export interface ResetFlags {
  readonly dir: string;
  readonly deleteVolumes?: boolean;
  readonly yes?: boolean;
}

export async function reset(flags: ResetFlags): Promise<void> {
  const dir = resolve(flags.dir), pid = runningPeer(dir);
  if (pid !== null) throw new Error(`the peer in ${dir} is running as process ${pid}; stop it first`);
  const settings = readSettings(dir);
  // Other programs have a settings.json too.
  const holdsPeer = existsSync(join(dir, 'identity.key')) || settings?.membership === 'left';
  const volumes = flags.deleteVolumes === true ? ', and its persistent volumes' : '';
  console.log(holdsPeer ? `This deletes the pods, keys and cluster state of the peer in ${dir}${volumes}.`
    : `There is no peer in ${dir}.`);
  if (isLinuxRoot()) console.log('The containers and network rules of all stopped peers on this machine are removed.');
  if (flags.yes !== true) await agreed('reset');

  if (holdsPeer) await removePeer(realpathSync(dir), flags.deleteVolumes === true);
  if (isLinuxRoot()) await removeLeftovers(settings?.runtimeEndpoint);
  console.log('Done. Use `shoal join` to join a cluster, or `shoal start` to create one.');
  if (settings?.membership === 'member') {
    console.log(`If its cluster lists ${settings.name} as dead, run \`shoal leave ${settings.name}\` there.`);
  }
}

/** Deletes only what a peer creates: the directory may hold other files. */
export async function removePeer(dir: string, deleteVolumes: boolean): Promise<void> {
  await removePodsOrFail(dir, console.log);
  const volumes = join(dir, 'volumes');
  for (const path of [join(dir, 'runtime'), join(dir, 'pods'), ...deleteVolumes ? [volumes] : []]) {
    const [mounted] = await mountsWithin(path);
    if (mounted !== undefined) throw new Error(`${mounted} is still mounted; unmount it and try again`);
    rmSync(path, { recursive: true, force: true });
  }
  eraseSecrets(dir);
  for (const name of ['pid', 'lock', 'settings.json']) rmSync(join(dir, name), { force: true });
  eraseIdentity(dir);
  if (existsSync(volumes) && readdirSync(volumes).length > 0) console.log(`Kept the persistent volumes in ${volumes}.`);
}

async function removeLeftovers(containerdSocket: string | undefined): Promise<void> {
  if ('version' in await findEngine([undefined])) {
    const docker = withApiVersion(new Dockerode());
    const ids = [...(await abandonedContainers(docker)).values()].flat();
    for (const id of ids) await docker.getContainer(id).remove({ force: true, v: true });
    if (ids.length > 0) console.log(`Removed ${ids.length} containers of earlier peers.`);
  }
  const containerd = await import('../engines/containerd/leftovers.ts');
  const pods = await containerd.removeLeftovers(containerdSocket, (owner) => isAbandoned(tableName(owner)));
  if (pods) console.log(`Removed ${pods} pods of earlier peers from containerd.`);
  await removeAbandoned('', console.log);
}
