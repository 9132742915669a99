// `shoal uninstall`: takes the peer out of its cluster and removes what `shoal install` and the peer created.
// The unit goes last, so the command can be repeated after a failure.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PeerStatus } from '../../actors/replication/status.ts';
import { readSettings } from '../peer/settings.ts';
import { agreed } from './ask.ts';
import { openLocalClient } from '../client/requests.ts';
import { runningPeer } from '../admin/pid.ts';
import { removePeer } from '../admin/remove-peer.ts';
import { removeServiceConfig, removeServiceUnit } from '../admin/service-files.ts';
import { removeIfEmpty } from '../host/ownership.ts';
import { serviceName, servicePaths } from '../admin/service-unit.ts';
import { installedDirectory, requireSystemd, servicePid, systemctl, useServiceEnvironment } from '../admin/systemd.ts';

export interface UninstallFlags {
  readonly keepData?: boolean;
  readonly deleteVolumes?: boolean;
  readonly yes?: boolean;
}

/** Enough for another member to catch up and take over this one's vote. */
const leaveTimeoutMs = 120_000;
const leavePollMs = 200;

export async function uninstall(flags: UninstallFlags): Promise<void> {
  requireSystemd();
  const dir = installedDirectory();
  if (dir === null) return console.log('The service is not installed. `shoal reset` removes a peer that you ran by hand.');
  if (flags.keepData === true) {
    await stopService();
    console.log(`Kept the pods, ${dir} and ${servicePaths.config}. \`shoal install\` brings the peer back.`);
  } else await removeData(dir, flags);
  removeServiceUnit();
  await systemctl('daemon-reload');
  console.log('Removed the service.');
}

async function removeData(dir: string, { deleteVolumes = false, yes = false }: UninstallFlags): Promise<void> {
  const pid = runningPeer(dir), settings = readSettings(dir);
  if (pid !== null && pid !== await servicePid()) {
    throw new Error(`the peer in ${dir} is running outside the service, as process ${pid}; stop it first`);
  }
  const isMember = settings?.membership === 'member';
  const status = isMember && pid !== null ? await askPeer<PeerStatus>(dir, 'GET', 'status') : null;
  const isLast = status?.members.length === 1;
  console.log(`This deletes this node's pods, ${servicePaths.config}, and the keys and cluster state in ${dir}.`);
  console.log(deleteVolumes ? 'Its persistent volumes are deleted too.' : 'Its persistent volumes are kept.');
  if (isLast) console.log('This is the only member, so the whole cluster is lost.');
  else if (isMember && status === null) {
    console.log(`The peer is stopped, so it can't leave its cluster. Run \`shoal leave ${settings.name}\` there first.`);
  }
  if (!yes) await agreed('uninstall');

  if (status !== null && !isLast) await leaveCluster(dir);
  await stopService();
  useServiceEnvironment();
  await removePeer(dir, deleteVolumes);
  removeServiceConfig(console.log);
  for (const path of [join(dir, 'volumes'), dir]) removeIfEmpty(path);
}

/** The API only accepts the request. Stopping a voter before its removal commits could cost the quorum. */
async function leaveCluster(dir: string): Promise<void> {
  console.log((await askPeer<{ message: string }>(dir, 'POST', 'leave', {})).message);
  const timeout = AbortSignal.timeout(leaveTimeoutMs);
  while (readSettings(dir)?.membership !== 'left') {
    if (timeout.aborted) throw new Error('the peer has not left its cluster yet; check `shoal status` and try again');
    await sleep(leavePollMs);
  }
}

async function askPeer<T>(dir: string, method: string, route: string, body?: unknown): Promise<T> {
  try {
    return await openLocalClient(dir).json<T>(method, `/shoal/v1/${route}`, body);
  } catch (error) {
    throw new Error(`the peer can't leave its cluster: ${(error as Error).message}; `
      + 'to uninstall anyway, run `systemctl stop shoal` first', { cause: error });
  }
}

async function stopService(): Promise<void> {
  await systemctl('disable', '--now', serviceName);
  // Otherwise systemd lists a failed unit even after its file is gone. It rejects this for a unit that it has unloaded.
  await systemctl('reset-failed', serviceName).catch(() => undefined);
}
