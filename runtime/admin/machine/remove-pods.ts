// Stops and removes every container that the peer of a directory owns, the peer itself being down.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readSettings } from '../../peer/settings.ts';
import type { ContainersEvent, RuntimeCall, SandboxFact } from '../../../cluster/ports.ts';
import { openContainers } from '../../engines/containers.ts';
import { createNetworkIdentity } from '../../replication/libp2p/identity.ts';
import { removeTable, tableName } from '../../network/nftables.ts';
import { releaseHostTraffic } from '../../network/podnetwork/cleanup.ts';
import { findCsiLeftovers } from '../../storage/csi/removal.ts';
import { stopReplicatedVolumes } from '../../storage/replicated.ts';
import { removePodVolumes } from '../../storage/volumes.ts';
import { runtimeInUse } from '../../engines/choice.ts';
import { watchdogDir } from '../../engines/watchdog.ts';
import { readHeartbeat } from '../../engines/watchdog/records.ts';
import { watchdogLayout } from '../../host/data-layout.ts';
import { eraseFolder } from '../../host/ownership.ts';
import { isAlive, send } from '../../host/proc.ts';
import { clearScratch } from '../backup/drill-scratch.ts';
import { releaseKubeletDirs } from './kubelet-dirs.ts';

/** Resolves to false if containers or their volumes may be left. */
export async function removePods(dir: string, log: (line: string) => void): Promise<boolean> {
  const settings = readSettings(dir);
  if (settings === null || !existsSync(join(dir, 'identity.key'))) return true;
  const owner = await createNetworkIdentity(dir);
  await removeTableOf(dir);
  const waiting = new Map<string, (event: ContainersEvent) => void>();
  const containers = await openContainers({
    choice: runtimeInUse(settings), endpoint: settings.runtimeEndpoint,
    engine: settings.engine, dir: join(dir, 'runtime'), owner,
    hostIP: settings.hostIP, log: () => undefined,
    deliver: (event) => {
      if (event.type === 'runtime-done' || event.type === 'runtime-failed') waiting.get(event.op)?.(event);
    },
  });
  const call = (op: string, what: RuntimeCall): Promise<ContainersEvent> =>
    new Promise((done) => {
      waiting.set(op, done);
      containers.call(op, what);
    });
  async function remove(sandboxes: readonly SandboxFact[]): Promise<boolean> {
    const removed = await Promise.all(sandboxes.map(({ id }) => call(id, { call: 'remove-sandbox', id })));
    for (const event of removed) if (event.type === 'runtime-failed') log(`not removed: ${event.failure.message}`);
    return removed.every(({ type }) => type === 'runtime-done');
  }
  const found = await call('list', { call: 'list' });
  let isClean = false;
  if (found.type === 'runtime-done') {
    const sandboxes = found.list?.sandboxes ?? [];
    const csi = findCsiLeftovers(dir, log);
    isClean = await remove(sandboxes.filter(({ pod }) => csi.pods.has(pod.uid))) && await csi.unmount();
    isClean = await remove(sandboxes.filter(({ pod }) => !csi.pods.has(pod.uid))) && isClean;
  } else if (found.type === 'runtime-failed') {
    log(`its containers can't be listed: ${found.failure.message}`);
  }
  isClean &&= await removePodVolumes({ dir, engine: containers.files, log });
  isClean &&= await releaseKubeletDirs(dir, log);
  // Even if a pod is left, which would otherwise wait for ever for stores that are gone.
  isClean = await stopReplicatedVolumes(dir, log) && isClean;
  await clearScratch(dir).catch(({ message }: Error) => log(`can't remove the files of a drill: ${message}`));
  await containers.close();
  if (isClean) removeWatchdog(watchdogDir(join(dir, 'runtime'), owner));
  await containers.uninstall?.();
  return isClean;
}

/** Left alone, the fencing watchdog would run until the leases of the removed pods expire. */
function removeWatchdog(dir: string): void {
  const watchdog = readHeartbeat(dir)?.watchdog;
  if (watchdog !== undefined && isAlive(watchdog)) send(watchdog.pid, 'SIGTERM');
  eraseFolder(dir, watchdogLayout);
}

/** The routes of a peer that is down. */
export async function removeTableOf(dir: string): Promise<void> {
  if (existsSync(join(dir, 'identity.key'))) await removeTable(await createNetworkIdentity(dir));
}

/** Leaves the host's connections to Services to the peers that still run. */
export async function releaseTrafficOf(dir: string): Promise<void> {
  if (existsSync(join(dir, 'identity.key'))) await releaseHostTraffic(tableName(await createNetworkIdentity(dir)));
}

/** For callers that go on to erase the peer's identity, by which its containers are found. */
export async function removePodsOrFail(dir: string, log: (line: string) => void): Promise<void> {
  if (!await removePods(dir, log)) {
    throw new Error('some pods could not be removed; check that the container runtime is running, and try again');
  }
}
