// Reads the bodies of requests to the image store. Only checked fields are kept, since they enter the log.

import { imageStoreLimits } from '../../limits/image-store.ts';
import { at, listAt, numberAt, textAt } from '../../objects/fields.ts';
import { isSha256 } from '../../objects/records/images/image-name.ts';
import { nameError } from '../../objects/values/names.ts';
import type { Build, ImageBlob } from '../../objects/records/images/stored-images.ts';
import type { NewImage } from '../../protocol/image-store.ts';
import type { ApiRequest } from '../../protocol/request.ts';
import { badRequest, isProblem } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { parseBody } from '../decoding/body.ts';

const { layersMax, platformsMax, layerBytesMax, documentBytesMax, manifestsMax, manifestLengthMax } = imageStoreLimits;
/** Behind a load balancer, each blob may reach another node. */
const uploadNodesMax = 16;

export function readNewImage(request: ApiRequest): NewImage | Problem {
  const body = bodyOf(request);
  if (isProblem(body)) return body;
  const given = listAt(body, 'builds'),
    builds = given.flatMap((each) => readBuild(each) ?? []);
  if (builds.length === 0 || builds.length < given.length || builds.length > platformsMax) {
    return badRequest(
      `an image needs 1 to ${platformsMax} builds, each with a Linux platform, a config and up to ${layersMax} layers`,
    );
  }
  if (new Set(builds.map(({ platform }) => platform)).size < builds.length)
    return badRequest('an image has one build for each platform');
  const uploadedTo = listAt(body, 'uploadedTo'),
    isNode = (name: unknown): name is string => typeof name === 'string' && nameError(name, 'subdomain') === null;
  if (uploadedTo.length > uploadNodesMax || !uploadedTo.every(isNode)) {
    return badRequest(`"uploadedTo" must list up to ${uploadNodesMax} names of nodes`);
  }
  return { builds: builds.sort((a, b) => (a.platform < b.platform ? -1 : 1)), uploadedTo };
}

export function readBlobList(request: ApiRequest): readonly ImageBlob[] | Problem {
  const body = bodyOf(request);
  if (isProblem(body)) return body;
  const countMax = (layersMax + 1) * platformsMax;
  return (
    readBlobs(at(body, 'blobs'), countMax) ??
    badRequest(`"blobs" must list up to ${countMax} sha256 digests with their sizes`)
  );
}

export function readDigests(request: ApiRequest): readonly string[] | Problem {
  const body = bodyOf(request);
  if (isProblem(body)) return body;
  const digests = at(body, 'digests');
  const isDigest = (each: unknown): each is string => typeof each === 'string' && isSha256(each);
  if (Array.isArray(digests) && digests.length <= layersMax * platformsMax && digests.every(isDigest)) return digests;
  return badRequest(`"digests" must list up to ${layersMax * platformsMax} sha256 digests`);
}

/** Optional: earlier clients send none. */
export function readManifests(request: ApiRequest): readonly string[] {
  return listAt(bodyOf(request), 'manifests')
    .slice(0, manifestsMax)
    .filter((text): text is string => typeof text === 'string' && text.length <= manifestLengthMax);
}

export function readBlob(value: unknown): ImageBlob | null {
  const digest = textAt(value, 'digest'),
    size = numberAt(value, 'size') ?? -1;
  return isSha256(digest) && Number.isInteger(size) && size >= 0 && size <= layerBytesMax ? { digest, size } : null;
}

function readBlobs(value: unknown, countMax: number): ImageBlob[] | null {
  if (!Array.isArray(value) || value.length > countMax) return null;
  const blobs = value.flatMap((each) => readBlob(each) ?? []);
  return blobs.length === value.length ? blobs : null;
}

function readBuild(value: unknown): Build | null {
  const platform = textAt(value, 'platform'),
    config = readBlob(at(value, 'config')),
    layers = readBlobs(at(value, 'layers'), layersMax);
  const isValid = /^linux(\/[\w.]{1,32}){1,2}$/.test(platform) && config !== null && config.size <= documentBytesMax;
  return isValid && layers !== null ? { platform, config, layers } : null;
}

function bodyOf({ body, headers }: ApiRequest): unknown {
  const parsed = parseBody(body, headers['content-type']);
  return isProblem(parsed) ? parsed : parsed.value;
}
