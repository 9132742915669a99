// Calls to the engine of replicated volumes.

import { replicatedLimits } from '../../../../cluster/limits/replicated-volumes.ts';
import type { StorageCall, StorageReply } from '../../../../cluster/ports/replicated-storage.ts';
import type { PeerServices } from '../../../core/services.ts';

const transfers: readonly StorageCall['call'][] = [
  'publish',
  'resync',
  'compare',
  'vote',
  'scan',
  'refresh-table',
  'save-blocks',
];
const longCalls: readonly StorageCall['call'][] = ['tick', 'start-front', 'format', 'mount', 'grow', 'flush', 'detach'];

export function callEngine(
  { host }: PeerServices,
  call: StorageCall,
  done: (reply: StorageReply) => void,
  timeoutMs: number = timeoutMsOf(call),
): void {
  if (host?.ports.replicatedStorage === undefined)
    return done({ ok: false, message: 'this peer has no engine for replicated volumes' });
  const op = host.expect('replicatedStorage', timeoutMs, (reply) =>
    done(
      reply !== null && 'ok' in reply
        ? reply
        : { ok: false, message: `the storage engine did not answer "${call.call}" in time` },
    ),
  );
  host.ports.replicatedStorage.call(op, call);
}

function timeoutMsOf({ call }: StorageCall): number {
  if (transfers.includes(call)) return replicatedLimits.transferTimeoutMs;
  return longCalls.includes(call) ? replicatedLimits.longCallTimeoutMs : replicatedLimits.callTimeoutMs;
}
