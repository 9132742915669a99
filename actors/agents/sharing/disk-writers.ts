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
import { writtenClaimsOf, writtenVolumesOf } from '../../../cluster/state/volumes/enforced-sizes.ts';
import { sum } from '../../../cluster/sum.ts';
import type { HostServices, PeerServices } from '../../core/services.ts';
import type { PodContext } from '../pod/context.ts';
import { runningIn } from '../pressure/memory-tracker.ts';
import { newFileMsMax, withOpenFiles, withSample } from './disk-growth.ts';
import type { Series, Writer } from './disk-growth.ts';

export interface WriterMeter {
  /** Begins to measure these pods. Open files are listed at once, and each claim is walked when its turn comes. */
  sample(pods: readonly PodContext[], isUrgent: boolean): void;
  /** Only lists the open files, and counts what the pods have written. */
  list(pods: readonly PodContext[]): void;
  /** Whether one of these pods has a container that no listing has covered. */
  hasNewContainer(pods: readonly PodContext[]): boolean;
  /** Short writes escape a single listing, so this looks longer at the pods that may be filling a folder of the node. */
  watch(pods: readonly PodContext[]): void;
  writers(pods: readonly PodContext[]): Writer[];
  /** Whether the pod has written lately, even if it hasn't grown. Only the meter of bytes knows. */
  hasWritten(uid: string): boolean;
}

/** The handles of the local claims that the pod may write to. */
export const localClaimsOf = (state: State, pod: Pod): string[] =>
  claimedVolumesOf(state, pod).flatMap((volume) => localVolumeOf(volume)?.handle ?? []);

/** The node's own folders that the pod may write to, as absolute paths. */
function nodeFoldersOf(state: State, pod: Pod): string[] {
  const sources = [...writtenVolumesOf(pod), ...claimedVolumesOf(state, pod).map(({ spec }) => spec)];
  const paths = sources.map((source) => textAt(source, 'hostPath.path') || textAt(source, 'local.path'));
  return [...new Set(paths.filter(isNodeFolder))];
}

const isNodeFolder = (place: string): boolean => place.startsWith('/');

function claimedVolumesOf(state: State, pod: Pod): PersistentVolume[] {
  return writtenClaimsOf(pod).flatMap((name) => {
    const claim = get(state, claimKey(pod.metadata.namespace, name));
    return (claim && get<PersistentVolume>(state, volumeKey(textAt(claim, 'spec.volumeName')))) ?? [];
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
  /** Claims by their handle, and the node's folders by their path. */
  const places = new Map<string, Walked>();
  /** The places that wait for a walk. */
  const due = new Set<string>();
  /** The bytes that each container has written. */
  let written = new Map<string, Series>();
  /** For each container, the roots of the mounts in which it had a new file open, and when that was last seen. */
  let createdIn = new Map<string, Map<string, number>>();
  let openFiles: readonly OpenFile[] = [];
  let fileSizes = new Map<string, Series>();
  /** By pod UID, so that it outlasts a container that has crashed on the full disk. */
  const wroteAtMs = new Map<string, number>();
  let isListing = false;
  let isWatching = false;
  const handlesOf = ({ pod }: PodContext): string[] => localClaimsOf(services.state(), pod);
  const containersOf = (facts: PodContext): string[] => runningIn(facts).map(({ id }) => id);
  const sizesOf = (files: readonly OpenFile[]): Series[] =>
    [...new Set(files.map(({ id }) => id))].map((id) => fileSizes.get(id) ?? []);

  const filesOf = (facts: PodContext): OpenFile[] =>
    openFiles.filter(({ container }) => containersOf(facts).includes(container));
  const writtenBy = (facts: PodContext): Series[] => containersOf(facts).map((id) => written.get(id) ?? []);
  const walkedSizes = (place: string): Series => places.get(place)?.sizes ?? [];

  /** A media library can be huge, so the folders of a pod that has hardly written are not walked. */
  function foldersOf(facts: PodContext): string[] {
    const total = sum(writtenBy(facts).map((series) => series.at(-1)?.amount ?? 0));
    return total < sharingLimits.growthMin.bytes / 4 ? [] : nodeFoldersOf(services.state(), facts.pod);
  }

  /** A count of written bytes doesn't say where they went, and a steady database rewrites its log all day. */
  function createsFilesIn(facts: PodContext, folder: string): boolean {
    const seen = containersOf(facts).flatMap((id) => [...(createdIn.get(id) ?? [])]);
    // The root is a path within the file system, which may itself be mounted anywhere.
    return seen.some(
      ([root, atMs]) =>
        folder.replace(/\/+$/, '').endsWith(root) && services.nowMs() - atMs < sharingLimits.growthWindowMs,
    );
  }

  function noteNewFiles(files: readonly OpenFile[], atMs: number): void {
    for (const { container, mountRoot, ageMs } of files)
      if (ageMs < newFileMsMax) createdIn.get(container)?.set(mountRoot, atMs);
  }

  function hasGrown(folder: string): boolean {
    const [before, last] = walkedSizes(folder).slice(-2);
    return before !== undefined && last !== undefined && last.amount > before.amount;
  }

  function watch(pods: readonly PodContext[]): void {
    const suspects = pods.filter((facts) =>
      foldersOf(facts).some((folder) => hasGrown(folder) && !createsFilesIn(facts, folder)),
    );
    if (isWatching || suspects.length === 0) return;
    isWatching = true;
    const op = host.expect('diskSpace', sharingLimits.callTimeoutMs, (reply) => {
      isWatching = false;
      noteNewFiles(reply?.files ?? [], services.nowMs());
      measured();
    });
    port.watchOpenFiles(op, suspects.flatMap(containersOf), sharingLimits.watchMs);
  }

  function listOpenFiles(pods: readonly PodContext[]): void {
    if (isListing) return;
    const atMs = services.nowMs();
    const containers = pods.flatMap(containersOf);
    isListing = true;
    const op = host.expect('diskSpace', sharingLimits.callTimeoutMs, (reply) => {
      isListing = false;
      openFiles = reply?.files ?? [];
      fileSizes = withOpenFiles(fileSizes, openFiles, atMs);
      createdIn = new Map(containers.map((id) => [id, createdIn.get(id) ?? new Map<string, number>()]));
      // A small file may be a journal, which only a watch can tell.
      noteNewFiles(
        openFiles.filter(({ bytes }) => bytes >= sharingLimits.listedFileBytesMin),
        atMs,
      );
      const totals = Object.entries(reply?.written ?? {});
      written = new Map(totals.map(([id, amount]) => [id, withSample(written.get(id) ?? [], { atMs, amount })]));
      noteWrites(pods, atMs);
      measured();
    });
    port.listOpenFiles(op, containers);
  }

  function noteWrites(pods: readonly PodContext[], atMs: number): void {
    for (const [uid, lastMs] of wroteAtMs) if (atMs - lastMs > sharingLimits.growthWindowMs) wroteAtMs.delete(uid);
    for (const facts of pods) {
      const sizes = [...sizesOf(filesOf(facts)), ...handlesOf(facts).map(walkedSizes)];
      // As with an engine in a virtual machine, whose processes can't be seen.
      const isUnknown = containersOf(facts).some((id) => createdIn.has(id) && !written.has(id));
      if (isUnknown || [...writtenBy(facts), ...sizes].some(hasJustChanged))
        wroteAtMs.set(facts.pod.metadata.uid, atMs);
    }
  }

  function startWalks(): void {
    for (const place of due) {
      if ([...places.values()].filter(({ isWalking }) => isWalking).length >= sharingLimits.walksMax) return;
      due.delete(place);
      const walked = places.get(place);
      if (walked !== undefined) walk(place, walked);
    }
  }

  function walk(place: string, walked: Walked): void {
    const atMs = services.nowMs();
    walked.isWalking = true;
    const op = host.expect('diskSpace', volumeLimits.callTimeoutMs, (reply) => {
      walked.isWalking = false;
      walked.restsUntilMs = atMs + (services.nowMs() - atMs) / sharingLimits.walkTimeShareMax;
      if (reply?.used !== undefined) walked.sizes = withSample(walked.sizes, { atMs, amount: reply.used });
      startWalks();
      measured();
    });
    if (isNodeFolder(place)) port.walkNodeFolder(op, place);
    else port.walkClaim(op, place, unit);
  }

  return {
    watch,
    list: listOpenFiles,
    hasNewContainer: (pods) => pods.flatMap(containersOf).some((id) => !createdIn.has(id)),
    hasWritten: (uid) => wroteAtMs.has(uid),
    sample(pods, isUrgent) {
      const wanted = new Set([...pods.flatMap(handlesOf), ...pods.flatMap(foldersOf)]);
      for (const place of places.keys()) if (!wanted.has(place)) places.delete(place);
      for (const place of wanted) {
        const walked = places.get(place) ?? { sizes: [], isWalking: false, restsUntilMs: 0 };
        places.set(place, walked);
        if (!walked.isWalking && (isUrgent || services.nowMs() >= walked.restsUntilMs)) due.add(place);
      }
      startWalks();
      if (unit === 'bytes') listOpenFiles(pods);
    },
    writers: (pods) =>
      pods.map((facts) => {
        const own = filesOf(facts);
        return {
          uid: facts.pod.metadata.uid,
          claims: handlesOf(facts).map(walkedSizes),
          folders: foldersOf(facts)
            .filter((folder) => createsFilesIn(facts, folder))
            .map(walkedSizes),
          written: writtenBy(facts),
          files: sizesOf(own),
          ephemeralFiles: sizesOf(own.filter(({ isEphemeral }) => isEphemeral)),
        };
      }),
  };
}

function hasJustChanged(series: Series): boolean {
  const [before, last] = series.slice(-2);
  return before !== undefined && last !== undefined && last.amount !== before.amount;
}
