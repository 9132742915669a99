// `shoal reset`: removes a stopped peer from this machine, along with anything that earlier peers left behind.

import { resolve } from 'node:path';
import { removeLeftovers } from '../../admin/machine/leftovers.ts';
import { runningPeer } from '../../host/pid.ts';
import { removePeer } from '../../admin/machine/remove-peer.ts';
import { isLinuxRoot } from '../../host/command.ts';
import { holdsPeer } from '../../host/ownership.ts';
import { readSettings } from '../../peer/settings.ts';
import { agreed } from '../../client/ask.ts';

export interface ResetFlags {
  readonly dir: string;
  readonly deleteVolumes?: boolean;
  readonly yes?: boolean;
}

export async function reset(flags: ResetFlags): Promise<void> {
  const dir = resolve(flags.dir),
    pid = runningPeer(dir);
  if (pid !== null) throw new Error(`the peer in ${dir} is running as process ${pid}; stop it first`);
  const settings = holdsPeer(dir) ? readSettings(dir) : null;
  const volumes = flags.deleteVolumes === true ? ', and its persistent volumes' : '';
  console.log(
    holdsPeer(dir)
      ? `This deletes the pods, keys and cluster state of the peer in ${dir}${volumes}.`
      : `There is no peer in ${dir}.`,
  );
  if (isLinuxRoot()) console.log('The containers and network rules of all stopped peers on this machine are removed.');
  if (flags.yes !== true) await agreed('reset');

  await removePeer(dir, flags.deleteVolumes === true);
  if (isLinuxRoot()) await removeLeftovers(settings?.runtimeEndpoint, console.log);
  console.log('Done. Use `shoal add` or `shoal join` to join a cluster, or `shoal start` to create one.');
  if (settings?.membership === 'member') {
    console.log(`If its cluster lists ${settings.name} as dead, run \`shoal leave ${settings.name}\` there.`);
  }
}
