// Gives one pod its CSI volumes. A volume that is already published needs neither its driver nor a quorum, so
// containers restart while those are away.

import { csiLimits } from '../../../../../cluster/limits/csi.ts';
import type { Pod } from '../../../../../cluster/objects/types.ts';
import type { CsiMount } from '../../../../../cluster/ports/csi.ts';
import type { CsiSource, SetUpCall, VolumeReply } from '../../../../../cluster/ports/volumes.ts';
import type { PeerServices } from '../../../../core/services.ts';
import { callVolumes } from '../calls.ts';
import { callCsi } from './calls.ts';
import type { CsiVolumes } from './node-volumes.ts';

export interface PodCsiMounts {
  /** Waits for a while if the volume is not published yet. */
  setUp(pod: Pod, call: SetUpCall, source: CsiSource, done: (reply: VolumeReply) => void): void;
  stop(): void;
}

interface Wait {
  readonly name: string;
  readonly timer: unknown;
  end(error: string | null): void;
}

/** `published` is called when a volume arrives after the pod has given up waiting for it. */
export function createPodCsiMounts(services: PeerServices, volumes: CsiVolumes, published: () => void): PodCsiMounts {
  const { clock } = services;
  /** At most one for each of the pod's volumes. */
  const waits = new Set<Wait>();
  const overdue = new Set<string>();
  let isStopped = false;

  function settled(name: string, error: string | null): void {
    if (isStopped) return;
    for (const wait of [...waits].filter((each) => each.name === name)) {
      waits.delete(wait);
      clock.clearTimeout(wait.timer);
      wait.end(error);
    }
    if (error !== null) overdue.add(name);
    else if (overdue.delete(name)) published();
  }

  function findMount({ volume }: CsiSource, pod: string, done: (mount: CsiMount | undefined) => void): void {
    callCsi(services, { call: 'list', volume }, (reply) => {
      if (!isStopped) done(reply.ok ? reply.mounts?.find((each) => each.pod === pod && each.isIntact) : undefined);
    });
  }

  return {
    setUp(pod, { fsGroup, ...call }, source, done) {
      const { name, volume, isBlock } = source;
      const end = (error: string | null): void =>
        findMount(source, call.pod, (mount) => {
          if (mount === undefined) return done({ ok: false, message: error ?? 'the volume is no longer mounted' });
          const host = { kind: 'host', path: mount.path, type: isBlock ? 'BlockDevice' : 'Directory' } as const;
          callVolumes(services, { ...call, source: host, ...(fsGroup && !mount.hasGroup && { fsGroup }) }, done);
        });
      overdue.delete(name);
      waits.add({
        name,
        end,
        timer: clock.setTimeout(() => settled(name, volumes.obstacle(volume)), csiLimits.mountPatienceMs),
      });
      volumes.use({ pod, source, settled: (error) => settled(name, error) });
      findMount(source, call.pod, (mount) => mount && settled(name, null));
    },
    stop() {
      isStopped = true;
      for (const { timer } of waits) clock.clearTimeout(timer);
    },
  };
}
