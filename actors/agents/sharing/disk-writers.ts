// Finds the pods that write to the disk of the node's local claims, and keeps the history of what they take of it.

import { sharingLimits } from '../../../cluster/limits/sharing.ts';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import { claimKey, localVolumeOf, volumeKey } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume } from '../../../cluster/objects/kinds/storage.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { DiskSpacePort, OpenFile, SpaceUnit } from '../../../cluster/ports/disk-space.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { writtenClaimsOf } from '../../../cluster/state/volumes/enforced-sizes.ts';
import type { HostServices, PeerServices } from '../../core/services.ts';
import type { PodContext } from '../pod/context.ts';
import { runningIn } from '../pressure/memory-tracker.ts';
import { withOpenFiles, withSample } from './disk-growth.ts';
import type { Series, Writer } from './disk-growth.ts';

export interface WriterMeter {
  /** Begins to measure these pods. Open files are listed at once, and each claim is walked when its turn comes. */
  sample(pods: readonly PodContext[], isUrgent: boolean): void;
  writers(pods: readonly PodContext[]): Writer[];
}

/** The handles of the local claims that the pod may write to. */
export function localClaimsOf(state: State, pod: Pod): string[] {
  return writtenClaimsOf(pod).flatMap((name) => {
    const claim = get(state, claimKey(pod.metadata.namespace, name));
    const volume = claim && get<PersistentVolume>(state, volumeKey(textAt(claim, 'spec.volumeName')));
    return (volume && localVolumeOf(volume)?.handle) ?? [];
  });
}

interface Walked {
  sizes: Series;
  isWalking: boolean;
  /** Walks of a large claim are spaced out, so that they don't keep the disk busy. */
  restsUntilMs: number;
}

/** `measured` is called whenever there are new figures. */
export function createWriterMeter(
  services: PeerServices,
  host: HostServices,
  port: DiskSpacePort,
  unit: SpaceUnit,
  measured: () => void,
): WriterMeter {
  const claims = new Map<string, Walked>();
  /** The claims that wait for a walk, by handle. */
  const due = new Set<string>();
  let openFiles: readonly OpenFile[] = [];
  let fileSizes = new Map<string, Series>();
  let isListing = false;
  const handlesOf = ({ pod }: PodContext): string[] => localClaimsOf(services.state(), pod);
  const containersOf = (facts: PodContext): string[] => runningIn(facts).map(({ id }) => id);
  const sizesOf = (files: readonly OpenFile[]): Series[] =>
    [...new Set(files.map(({ id }) => id))].map((id) => fileSizes.get(id) ?? []);

  function listOpenFiles(pods: readonly PodContext[]): void {
    const atMs = services.nowMs();
    isListing = true;
    const op = host.expect('diskSpace', sharingLimits.callTimeoutMs, (reply) => {
      isListing = false;
      openFiles = reply?.files ?? [];
      fileSizes = withOpenFiles(fileSizes, openFiles, atMs);
      measured();
    });
    port.listOpenFiles(op, pods.flatMap(containersOf));
  }

  function startWalks(): void {
    for (const handle of due) {
      if ([...claims.values()].filter(({ isWalking }) => isWalking).length >= sharingLimits.walksMax) return;
      due.delete(handle);
      const claim = claims.get(handle);
      if (claim !== undefined) walk(handle, claim);
    }
  }

  function walk(handle: string, claim: Walked): void {
    const atMs = services.nowMs();
    claim.isWalking = true;
    const op = host.expect('diskSpace', volumeLimits.callTimeoutMs, (reply) => {
      claim.isWalking = false;
      claim.restsUntilMs = atMs + (services.nowMs() - atMs) / sharingLimits.walkTimeShareMax;
      if (reply?.used !== undefined) claim.sizes = withSample(claim.sizes, { atMs, amount: reply.used });
      startWalks();
      measured();
    });
    port.walkClaim(op, handle, unit);
  }

  return {
    sample(pods, isUrgent) {
      const handles = new Set(pods.flatMap(handlesOf));
      for (const handle of claims.keys()) if (!handles.has(handle)) claims.delete(handle);
      for (const handle of handles) {
        const claim = claims.get(handle) ?? { sizes: [], isWalking: false, restsUntilMs: 0 };
        claims.set(handle, claim);
        if (!claim.isWalking && (isUrgent || services.nowMs() >= claim.restsUntilMs)) due.add(handle);
      }
      startWalks();
      if (unit === 'bytes' && !isListing) listOpenFiles(pods);
    },
    writers: (pods) =>
      pods.map((facts) => {
        const containers = containersOf(facts);
        const own = openFiles.filter(({ container }) => containers.includes(container));
        return {
          uid: facts.pod.metadata.uid,
          claims: handlesOf(facts).map((handle) => claims.get(handle)?.sizes ?? []),
          files: sizesOf(own),
          ephemeralFiles: sizesOf(own.filter(({ isEphemeral }) => isEphemeral)),
        };
      }),
  };
}
