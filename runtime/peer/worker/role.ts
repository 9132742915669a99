// A worker's part of a peer. It has no API, no commit feed and no key of the cluster, and must not import the code
// for them.

import { promotedReason } from '../../../actors/peer/departures.ts';
import { createWorker } from '../../../actors/worker/worker.ts';
import type { Worker } from '../../../actors/worker/worker.ts';
import { atLevel } from '../../host/logging.ts';
import { alreadyJoined } from '../lifecycle.ts';
import type { Role, RoleContext } from '../role.ts';
import { createAccess } from './access.ts';
import type { WorkerAccess } from './access.ts';

export function prepareWorker({ dir, given, log }: RoleContext): Role {
  let access: WorkerAccess;
  return {
    network: { listen: [], hasFeed: false },
    acceptDisk({ snapshot, log: { entries } }) {
      const isEmpty = snapshot === null && entries.length === 0;
      if (!isEmpty && given.membership === 'member' && given.join !== null)
        throw alreadyJoined(dir, given.join.address);
    },
    identity: () => access.identity(),
    create({ settings, config, ports, recovery, lifecycle }) {
      const serving = Promise.withResolvers<void>();
      const worker: Worker = createWorker(ports, config, recovery, (event) => {
        if (event.type === 'stopped' && event.reason === promotedReason) {
          lifecycle.store({ promotion: worker.promotion() ?? undefined });
        }
        lifecycle.hear(event);
        if (event.type !== 'caught-up' && event.type !== 'isolated') return;
        serving.resolve();
        queueMicrotask(access.refresh);
      });
      access = createAccess({ dir, settings, worker, kubeletPort: config.kubelet?.port, warn: atLevel(log, 'warn') });
      return {
        peer: worker,
        serving: serving.promise,
        start: worker.start,
        deliver: worker.deliver,
        stopServing: access.close,
      };
    },
  };
}
