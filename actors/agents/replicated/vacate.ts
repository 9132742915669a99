// Ends the containers that still use a replicated volume's mount.

import type { StorageReply } from '../../../cluster/ports/replicated-storage.ts';
import type { PeerServices } from '../../core/services.ts';
import type { ContainersCommand } from './view.ts';

/** Succeeds if none of the pods' containers is left. Killed ones are restarted by the kubelet, on the next mount. */
export function vacate(
  services: PeerServices,
  { pods, kill }: ContainersCommand,
  done: (reply: StorageReply) => void,
): void {
  services.runtime({ call: 'list' }, (result) => {
    if (!result.ok) return done({ ok: false, message: result.failure.message });
    const running =
      result.list?.containers.filter(({ pod, state }) => pods.includes(pod.uid) && state === 'running') ?? [];
    if (running.length === 0) return done({ ok: true });
    if (kill) for (const { id } of running) services.runtime({ call: 'stop-container', id, graceMs: 0 }, () => {});
    done({ ok: false, message: 'containers still use the volume' });
  });
}
