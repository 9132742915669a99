// `shoal uninstall`: takes the peer out of its cluster and removes what `shoal install` and the peer created.
// The unit goes last, so the command can be repeated after a failure.
// A few empty directories in /run and /sys/fs/cgroup stay until the next boot.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { PeerStatus } from '../../../actors/member/status/status.ts';
import { readSettings } from '../../peer/settings.ts';
import { agreed } from '../../client/ask.ts';
import { closeFirewall } from '../../admin/firewall/host-firewall.ts';
import { containersLosingGpus, reloadDamage } from '../../host/gpu-reload.ts';
import { runningPeer } from '../../host/pid.ts';
import { removePeer } from '../../admin/machine/remove-peer.ts';
import { removeServiceConfig, removeServiceUnit } from '../../admin/service/service-files.ts';
import { ownedIn, removeIfEmpty } from '../../host/ownership.ts';
import { servicePaths } from '../../admin/service/service-unit.ts';
import {
  installedDirectory,
  requireSystemd,
  servicePid,
  systemctl,
  useServiceEnvironment,
} from '../../admin/service/systemd.ts';
import { askPeer, leaveCluster, stopService } from '../../admin/service/service-control.ts';
import { isOnlyCopy } from '../../admin/chores/site.ts';
import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import { parts } from '../../host/data-layout.ts';

export interface UninstallFlags {
  readonly keepData?: boolean;
  readonly deleteVolumes?: boolean;
  readonly force?: boolean;
  readonly yes?: boolean;
}

export async function uninstall(flags: UninstallFlags): Promise<void> {
  requireSystemd();
  const dir = installedDirectory();
  if (dir === null)
    return console.log('The service is not installed. `shoal reset` removes a peer that you ran by hand.');
  if (flags.keepData === true) {
    await stopService();
    console.log(
      `Kept the pods, their firewall rules, ${dir} and ${servicePaths.config}. \`shoal install\` brings the peer back.`,
    );
  } else await removeData(dir, flags);
  removeServiceUnit();
  const atRisk = await containersLosingGpus();
  // The service is stopped and disabled either way.
  if (atRisk.length === 0) await systemctl('daemon-reload');
  else console.log(`Left out \`systemctl daemon-reload\`, because that ${reloadDamage(atRisk)}.`);
  console.log('Removed the service.');
}

async function removeData(
  dir: string,
  { deleteVolumes = false, force = false, yes = false }: UninstallFlags,
): Promise<void> {
  const pid = runningPeer(dir),
    settings = readSettings(dir);
  if (pid !== null && pid !== (await servicePid())) {
    throw new Error(`the peer in ${dir} is running outside the service, as process ${pid}; stop it first`);
  }
  const isMember = settings?.membership === 'member';
  const canLeave = isMember && pid !== null;
  const status = canLeave && settings.role !== 'worker' ? await askPeer<PeerStatus>(dir, 'GET', 'status') : null;
  const isLast = status?.members.length === 1;
  console.log(`This deletes this node's pods, ${servicePaths.config}, and the keys and cluster state in ${dir}.`);
  console.log(deleteVolumes ? 'Its persistent volumes are deleted too.' : 'Its persistent volumes are kept.');
  if (isLast) console.log('This is the only member, so the whole cluster is lost.');
  else if (isMember && !canLeave) {
    console.log(
      `The peer is stopped, so it can't leave its cluster. Run \`shoal leave ${settings.name}\` there first.`,
    );
    const volumes = volumesIn(dir);
    for (const name of volumes) console.log(`This machine may have the only copy of the volume ${name}.`);
    if (volumes.length > 0 && !force) {
      throw new Error(
        'nothing was changed; run `systemctl start shoal` and try again, so that the cluster can check that data, or pass --force to give it up',
      );
    }
  }
  const dependencies = canLeave ? await dependenciesOn(dir, settings.name) : [];
  for (const { message } of dependencies.filter((each) => (isLast ? isOnlyCopy(each) : each.kind !== 'vote')))
    console.log(message);
  const abandons = !isLast && dependencies.some(({ kind }) => kind === 'local-data');
  if (abandons && !force) {
    throw new Error(
      `nothing was changed; keep that data in the cluster with \`shoal leave ${settings?.name} --move-claims\`, or pass --force to give it up`,
    );
  }
  if (!yes) await agreed('uninstall');

  if (canLeave && !isLast) await leaveCluster(dir, console.log, abandons);
  await stopService();
  useServiceEnvironment();
  await removePeer(dir, deleteVolumes);
  await closeFirewall(console.log);
  removeServiceConfig(console.log);
  for (const path of [join(dir, 'volumes'), dir]) removeIfEmpty(path);
}

/** A local volume is a directory with its name, and a replicated volume's copy is a file that begins with it. */
function volumesIn(dir: string): string[] {
  const files = ownedIn(dir, parts.volumes).flatMap((folder) => readdirSync(folder));
  return [...new Set(files.flatMap((file) => /^(pvc-[\da-f-]{36})(\.[\w-]+\.img)?$/.exec(file)?.[1] ?? []))];
}

/** None if the peer can't say. The cluster checks again when the peer asks to leave. */
const dependenciesOn = (dir: string, node: string): Promise<readonly Dependency[]> =>
  askPeer<{ items: Dependency[] }>(dir, 'GET', `dependencies/${node}`).then(
    ({ items }) => items,
    () => [],
  );
