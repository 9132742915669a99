// Removes unused images, least recently used first. The runtime lists only those that this peer pulled.

import { imageLimits } from '../../../cluster/limits/images.ts';
import { spareLimits } from '../../../cluster/limits/spare-images.ts';
import { containersOf } from '../../../cluster/objects/kinds/pod-containers.ts';
import { isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import type { ImageFact } from '../../../cluster/ports.ts';
import type { PressureReading, Supply } from '../../../cluster/ports/pressure.ts';
import { get, podsOnNode } from '../../../cluster/state/query.ts';
import { pullsImages, sparesOnNode } from '../../../cluster/state/images/spare-images.ts';
import type { PeerServices } from '../../core/services.ts';
import type { PodContext } from '../pod/context.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { roomAbove } from './conditions.ts';
import { parseImageName } from '../../../cluster/objects/records/images/image-name.ts';
import { imageKey } from '../../../cluster/objects/records/images/stored-images.ts';

export interface ImageCollector {
  /** Starts a collection if the images' disk is above the high threshold. */
  observe(disk: Supply | undefined): void;
  /** Removes old builds and spares that are no longer wanted, and other spares before the disk comes under pressure. */
  reviewSpares(reading: PressureReading): void;
  /** Removes every unused image. The eviction manager tries this before it evicts a pod. */
  removeAll(done: () => void): void;
}

export function createImageCollector(
  services: PeerServices,
  pods: () => readonly PodContext[],
  warn: (reason: string, message: string) => void,
): ImageCollector {
  const { high, low } = services.self.kubelet?.imageGc ?? imageLimits.thresholds;
  const isEnabled = high < 100;
  // When each kind of collection last ended. Infinity while one runs, so that no second one starts.
  let collectedMs = -Infinity;
  let reviewedMs = services.nowMs();

  /** Whether the cluster no longer asks this node to keep the image as a spare. */
  function isUnwanted({ names }: ImageFact): boolean {
    const spares = sparesOnNode(services.state(), services.self.name);
    return !spares.some(({ images }) => images.some(({ image }) => names.includes(image)));
  }

  /** Whether the image is unwanted and has long been unused. A stale state may not show who wants it. */
  function isExpired(image: ImageFact): boolean {
    if (services.isStale?.() === true) return false;
    return services.wallMs() - image.usedAtMs > spareLimits.unwantedAgeMs && isUnwanted(image);
  }

  /** Whether the image is a deployment's build that the image store has dropped, so that no revision leads back to it. */
  function isOldBuild({ isLoaded, names }: ImageFact): boolean {
    if (isLoaded !== true) return false;
    return names.every((name) => {
      const digest = parseImageName(name)?.digest;
      return typeof digest === 'string' && get(services.state(), imageKey(digest)) === null;
    });
  }

  /** Whether a review of spares may remove the image. */
  function mayRemove(image: ImageFact, isShortOfRoom: boolean): boolean {
    if (image.isSpare) return isShortOfRoom || isExpired(image);
    return isEnabled && isOldBuild(image) && isExpired(image);
  }

  /** Whether the image was just used, or a container or a pod of this node needs it. No collection removes it then. */
  function isNeeded({ id, names, usedAtMs, isSpare }: ImageFact): boolean {
    if (!isSpare && services.wallMs() - usedAtMs < imageLimits.ageMsMin) return true;
    if (pods().some(({ containers }) => containers.some(({ fact, gone }) => !gone && fact.imageId === id))) return true;
    const assigned = podsOnNode(services.state(), services.self.name);
    return assigned.some((pod) => !isEnded(pod) && imagesOf(pod).some((image) => names.includes(image)));
  }

  /** Frees up to `bytes`, from the images that `mayGo` allows. */
  function collect(bytes: number, mayGo: (image: ImageFact) => boolean, done: () => void): void {
    services.runtime({ call: 'list-images' }, (result) => {
      if (!result.ok) warn('ImageGCFailed', `Failed to list images: ${result.failure.message}`);
      const images = result.ok ? (result.images ?? []).filter(mayGo) : [];
      remove(
        images.toSorted((a, b) => a.usedAtMs - b.usedAtMs || (a.id < b.id ? -1 : 1)),
        bytes,
        done,
      );
    });
  }

  // Each image is checked just before its removal, because pods arrive meanwhile.
  function remove(images: readonly ImageFact[], bytes: number, done: () => void): void {
    const at = images.findIndex((each) => !isNeeded(each));
    const image = images[at];
    if (image === undefined || bytes <= 0) return done();
    services.runtime({ call: 'remove-image', id: image.id }, (result) => {
      if (!result.ok) warn('ImageGCFailed', `Failed to remove image ${image.names[0]}: ${result.failure.message}`);
      remove(images.slice(at + 1), result.ok ? bytes - image.sizeBytes : bytes, done);
    });
  }

  return {
    observe(disk) {
      if (!isEnabled || disk?.capacity === undefined || services.nowMs() - collectedMs < imageLimits.intervalMs) return;
      const used = disk.capacity - disk.available;
      if (used < (disk.capacity * high) / 100) return;
      collectedMs = Infinity;
      collect(used - (disk.capacity * low) / 100, isUnwanted, () => {
        collectedMs = services.nowMs();
      });
    },
    reviewSpares(reading) {
      const missingBytes = -roomAbove(reading, spareLimits.dropBelow);
      const isShortOfRoom = missingBytes > 0;
      const pauseMs = isShortOfRoom ? spareLimits.retryMsMin : imageLimits.intervalMs;
      if (services.nowMs() - reviewedMs < pauseMs || !pullsImages(services.self.nodeInfo)) return;
      reviewedMs = Infinity;
      collect(
        isShortOfRoom ? missingBytes : Infinity,
        (image) => mayRemove(image, isShortOfRoom),
        () => void (reviewedMs = services.nowMs()),
      );
    },
    removeAll: (done) => (isEnabled ? collect(Infinity, () => true, done) : done()),
  };
}

const imagesOf = (pod: Pod): readonly string[] => [
  ...containersOf(pod).map(({ image }) => image),
  ...(pod.spec.volumes ?? []).map((volume) => textAt(volume, 'image.reference')),
];
