// One worker in the real world: settings → ports → createWorker. It has no API, no commit feed and no key of the
// cluster, and must not import the code for them.

import { promotedReason } from '../../../actors/peer/departures.ts';
import { createWorker } from '../../../actors/worker/worker.ts';
import type { Worker } from '../../../actors/worker/worker.ts';
import { releaseMemoryWhenIdle } from '../../host/idle-memory.ts';
import { atLevel } from '../../host/logging.ts';
import { countBuffersWithHeap, exposeCollector, releaseStartupMemory } from '../../host/node-flags.ts';
import { protectFromOomKiller } from '../../host/oom-score.ts';
import { eraseFile, refuseForeignFiles, writeOwnFile } from '../../host/ownership.ts';
import { openDisk } from '../../replication/disk.ts';
import { createNetwork } from '../../replication/libp2p.ts';
import { loadIdentity } from '../../replication/libp2p/identity.ts';
import { createImageStore } from '../image-store.ts';
import { createInbox } from '../inbox.ts';
import { alreadyJoined, followLifecycle, notAMember } from '../lifecycle.ts';
import type { RunningPeer } from '../main.ts';
import { openNodeHost } from '../node-host.ts';
import { writeSettings } from '../settings.ts';
import type { Settings } from '../settings.ts';
import { createAccess } from './access.ts';

/** Starts the worker that lives in `dir`. `serving` resolves once it runs its pods. */
export async function startWorker(
  dir: string,
  given: Settings,
  log: (line: string) => void,
  hostProblem = (): string | null => null,
): Promise<RunningPeer> {
  countBuffersWithHeap();
  exposeCollector();
  protectFromOomKiller();
  const warn = atLevel(log, 'warn'),
    events = createInbox(),
    { deliver } = events,
    { encryptionKeyFile: keyFile } = given;
  refuseForeignFiles(dir, given);
  if (given.membership !== 'none' && given.membership !== 'member') throw notAMember(dir, given.membership);
  // The identity comes first, because it marks the directory as a peer's.
  await loadIdentity(dir, given);
  const disk = await openDisk(dir, deliver, { keepsReserve: true, ...(keyFile !== null && { keyFile }) });
  const {
      snapshot,
      log: { entries },
    } = disk.recovery,
    isEmpty = snapshot === null && entries.length === 0;
  if (!isEmpty && given.membership === 'member' && given.join !== null) throw alreadyJoined(dir, given.join.address);
  writeSettings(dir, given);
  const network = await createNetwork({
    dir,
    listen: [],
    hasFeed: false,
    isForwarded: given.hostIPSource === 'external',
    deliver,
  });
  const imageStore = createImageStore({
    dir,
    settings: given,
    state: () => worker.state(),
    identity: () => access.identity(),
    deliver,
    warn,
  });
  const host = await openNodeHost({ dir, given, peerId: network.peerId, imageStore, deliver, log }),
    { settings } = host;
  writeOwnFile(dir, 'pid', `${process.pid}\n`, { mode: 0o644 });

  const serving = Promise.withResolvers<void>(),
    lifecycle = followLifecycle(dir, settings, () => worker.state(), log);
  const ports = { ...host.ports, imageStore, network, disk: disk.port };
  releaseStartupMemory();
  const stopReleasingMemory = releaseMemoryWhenIdle();
  const worker: Worker = createWorker(ports, { ...host.config, hostProblem }, disk.recovery, (event) => {
    if (event.type === 'stopped' && event.reason === promotedReason)
      lifecycle.store({ promotion: worker.promotion() ?? undefined });
    lifecycle.hear(event);
    if (event.type !== 'caught-up' && event.type !== 'isolated') return;
    serving.resolve();
    queueMicrotask(access.refresh);
  });
  const access = createAccess({ dir, settings, worker, kubeletPort: host.config.kubelet?.port, warn });
  events.open(worker.deliver);
  worker.start();
  return {
    peer: worker,
    id: network.peerId,
    serving: serving.promise,
    ended: lifecycle.ended,
    async close() {
      worker.retire();
      await lifecycle.ended;
      events.shut();
      stopReleasingMemory();
      imageStore.close();
      await Promise.all([host.close(), access.close(), network.close()]);
      await disk.close();
      eraseFile(dir, 'pid');
    },
  };
}
