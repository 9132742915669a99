// The answers that come from an image's configuration: to a pod that inspects it, and about its volumes.

import { imageConfigOf } from '../../../cluster/objects/records/images/image-config.ts';
import type { InspectedImage } from '../../../cluster/objects/records/images/image-config.ts';
import { imageRef } from './image-ref.ts';
import type { LocalImage } from './pod-images.ts';

/** It goes into the pod's status, and the image's author chooses its size. */
const charsMax = 16_384;

/** What an engine knows of a local image. */
export interface ImageDescription {
  readonly config: unknown;
  readonly repoDigests: readonly string[];
}

export function inspectedImageText({ name, ref }: LocalImage, { config, repoDigests }: ImageDescription): string {
  const inspected: InspectedImage = { config: imageConfigOf(config), ref: ref ?? imageRef(name, repoDigests) };
  const text = JSON.stringify(inspected);
  if (text.length > charsMax) throw new Error(`the configuration of ${name} has more than ${charsMax} characters`);
  return text;
}

export const imageVolumesText = ({ config }: ImageDescription): string => JSON.stringify(imageConfigOf(config).volumes);
