// The routes of the image store (protocol/image-store.ts). They record images and tags in the log, and hand
// whatever needs an image's data to the node.

import { objectKey } from '../../ids.ts';
import { limits } from '../../limits.ts';
import { imageStoreLimits } from '../../limits/image-store.ts';
import { fullName, hexOfDigest, isSha256, parseImageName, shortName } from '../../objects/records/images/image-name.ts';
import type { ImageName } from '../../objects/records/images/image-name.ts';
import { createOp, deleteOp, newborn, resources, updateOp } from '../../objects/objects.ts';
import { mapImages } from '../../objects/kinds/pod-images.ts';
import type { Pod } from '../../objects/types.ts';
import {
  blobId,
  blobsOf,
  digestOfBuilds,
  imageKey,
  imageTags,
  storedImages,
  tagKey,
  tagObjectName,
} from '../../objects/records/images/stored-images.ts';
import type { ImageBlob, ImageTag, StoredImage } from '../../objects/records/images/stored-images.ts';
import { rfc3339 } from '../../objects/values/time.ts';
import { credentialsHeader, imageApi, isImagesRoute } from '../../protocol/image-store.ts';
import type { HeldLayers, ImageTransfer } from '../../protocol/image-store.ts';
import type { ApiContext, ApiRequest, ApiResponse, ApiResult } from '../../protocol/request.ts';
import { badRequest, failure, isProblem, methodNotAllowed, noSuchPath, problem } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { digestNeededBy, formerAfterPush } from '../../state/images/image-revisions.ts';
import {
  confinementOf,
  holdersOf,
  imageNamed,
  imagesIn,
  reachableNodes,
  tagsIn,
  usesByPods,
  usesByWorkloads,
} from '../../state/images/images.ts';
import type { ImageUse } from '../../state/images/images.ts';
import { get, list } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import type { Op } from '../../state/types.ts';
import { sameContent } from '../../canonical.ts';
import { pathSegments } from '../model/path.ts';
import { flag } from '../model/query.ts';
import type { Query } from '../model/query.ts';
import { plainJson, respond } from '../output/output.ts';
import { aliasOps } from './image-aliases.ts';
import { readBlob, readBlobList, readDigests, readManifests, readNewImage } from './image-requests.ts';
import { imageList, imageListFor, pushStatus } from './image-summaries.ts';
import { quantityValue } from '../../objects/quantity.ts';
import { previewNamed } from '../../state/projects/previews.ts';

interface Asking {
  readonly request: ApiRequest;
  readonly query: Query;
  readonly state: State;
  readonly context: ApiContext;
  /** Whose images are meant. Without it, the shared ones. */
  readonly namespace?: string | undefined;
}
type Answer = ApiResult | ApiResponse | Problem;

/** Nodes fetch data from each other without a quorum too. It is verified by digest, so it can't be stale. */
export const isBetweenNodes = (path: string): boolean => path.startsWith(imageApi) && !isImagesRoute(path);

/** The request is already authorized. */
export function imageRequest(asking: Asking): Answer {
  const {
    request: { method, path },
    query,
    state,
  } = asking;
  const segments = pathSegments(path)?.slice(3) ?? [],
    namespace = segments[0] === 'namespaces' ? segments[1] : undefined;
  const [resource, name, ...rest] = segments.slice(namespace === undefined ? 0 : 2);
  if (rest.length > 0 || (namespace !== undefined && resource !== 'images')) return noSuchPath();
  if (resource === 'images') {
    if (name === undefined) {
      if (method !== 'GET') return methodNotAllowed();
      return json(namespace === undefined && query.has('all') ? imageList(state) : imageListFor(state, namespace));
    }
    if (method !== 'POST' && method !== 'DELETE') return methodNotAllowed();
    const target = targetOf(name, query);
    if (isProblem(target)) return target;
    return (method === 'POST' ? push : remove)({ ...asking, namespace }, target);
  }
  if (name === undefined || !['blobs', 'offers', 'exports'].includes(resource ?? '')) return noSuchPath();
  if (method !== 'GET') return methodNotAllowed();
  if (resource === 'blobs')
    return blobTransfer(query.has('sender') ? 'receipt' : 'download', name, query, query.get('sender'));
  const credentials = String(asking.request.received?.[credentialsHeader] ?? '')
    .split(',')
    .filter((each) => each !== '');
  return transfer({ type: resource === 'offers' ? 'offer' : 'export', name, credentials });
}

/** Only the full spelling is accepted, so that a role's `resourceNames` can't be evaded. */
function targetOf(repository: string, query: Query): ImageName | Problem {
  const tag = query.get('tag') ?? null,
    digest = query.get('digest') ?? null;
  const name = parseImageName(`${repository}:${tag ?? 'latest'}`);
  if (name?.repository !== repository || name.digest !== null || name.tag !== (tag ?? 'latest')) {
    return badRequest('expected a repository in full, such as docker.io/library/app, and a valid tag');
  }
  return digest === null || isSha256(digest)
    ? { repository, tag, digest }
    : badRequest('a digest is sha256: and 64 hex digits');
}

function push(asking: Asking, { repository, tag, digest }: ImageName): Answer {
  const { request, query, state, namespace } = asking;
  if (namespace !== undefined && get(state, objectKey(resources.namespaces, '', namespace)) === null)
    return problem(404, 'NotFound', `there is no namespace "${namespace}"`);
  if (repository.startsWith('shoal.dev/'))
    return badRequest('names under shoal.dev/ are reserved for built-in images; choose another');
  if (request.query.startsWith('blob='))
    return blobTransfer('upload', query.get('blob') ?? '', query, senderOf(asking));
  if (query.has('held')) return heldLayers(asking);
  if (query.has('missing')) return missingBlobs(asking);
  if (digest === null) return createImage(asking, repository);
  const image = get<StoredImage>(state, imageKey(digest));
  if (image === null || image.namespace !== namespace)
    return problem(404, 'NotFound', `image ${digest} is not in the store; push it again`);
  return tag === null ? json(pushStatus(state, image)) : setTag(asking, repository, tag, image);
}

function blobTransfer(type: 'upload' | 'download' | 'receipt', digest: string, query: Query, sender?: string): Answer {
  const size = query.get('size') ?? '',
    blob = readBlob({ digest, size: /^\d+$/.test(size) ? Number(size) : null });
  return blob === null
    ? badRequest('a blob needs a sha256 digest and a size in bytes')
    : transfer({ type, blob, sender });
}

/** Layers are stored once, so knowing a digest must not be enough for a confined namespace. */
const senderOf = ({ state, namespace = '' }: Asking): string | undefined =>
  confinementOf(state, namespace) !== undefined ? namespace : undefined;

/** The blobs that the sender can't already read in an image of its own or a shared one. */
function unprovenOf(asking: Asking, blobs: readonly ImageBlob[]): readonly ImageBlob[] {
  const sender = senderOf(asking);
  if (sender === undefined) return [];
  const readable = imagesIn(asking.state).filter(
    ({ namespace = sender, unproven }) => namespace === sender && !unproven?.length,
  );
  const ids = new Set(blobsOf(readable.flatMap(({ builds }) => builds)).map(blobId));
  return blobs.filter((blob) => !ids.has(blobId(blob)));
}

/** A reported copy proves the sizes of an image's layers. */
function heldLayers(asking: Asking): Answer {
  const digests = readDigests(asking.request);
  if (isProblem(digests)) return digests;
  const wanted = new Set(digests);
  const reachable = reachableNodes(asking.state);
  const copied = imagesIn(asking.state).filter(({ copies }) => copies.some((node) => reachable.has(node)));
  const held = blobsOf(copied.flatMap(({ builds }) => builds)).filter(({ digest }) => wanted.has(digest));
  const unproven = new Set(unprovenOf(asking, held));
  return json({ layers: held.filter((blob) => !unproven.has(blob)) } satisfies HeldLayers);
}

function missingBlobs(asking: Asking): Answer {
  const { request, state } = asking,
    blobs = readBlobList(request),
    reachable = reachableNodes(state);
  if (isProblem(blobs)) return blobs;
  const excess = beyondPreview(asking, blobs);
  if (excess !== null) return excess;
  const unproven = new Set(unprovenOf(asking, blobs));
  return transfer({
    type: 'missing',
    sender: senderOf(asking),
    blobs: blobs.filter((blob) => unproven.has(blob) || !holdersOf(state, blob).some((node) => reachable.has(node))),
  });
}

/** The image has no tag yet, so no pod gets it before it has its copies. */
function createImage(asking: Asking, repository: string): Answer {
  const { request, state, context, namespace } = asking,
    given = readNewImage(request);
  if (isProblem(given)) return given;
  const digest = digestOfBuilds(given.builds, namespace),
    stored = get<StoredImage>(state, imageKey(digest));
  const unproven = unprovenOf(asking, blobsOf(given.builds)).map(blobId);
  const pushed = {
    ...given,
    ...((unproven.length > 0 || stored?.unproven) && { unproven }),
    repository,
    touchedAt: rfc3339(context.nowWallMs),
    failures: [],
  };
  if (stored !== null) {
    // A node verifies the list of layers before it reports a copy.
    if (stored.copies.length > 0 && !sameContent(stored.builds, given.builds)) {
      return badRequest(`these layers are not those of image ${digest}`);
    }
    const image = { ...stored, ...pushed };
    return command([updateOp(storedImages, stored, image)], pushStatus(state, image));
  }
  const full = lackOfRoom(imagesIn(state), 'images', namespace) ?? beyondPreview(asking, blobsOf(given.builds));
  if (full !== null) return full;
  const image: StoredImage = newborn(
    {
      apiVersion: 'shoal.dev/v1',
      kind: 'Image',
      metadata: { name: hexOfDigest(digest) },
      digest,
      ...(namespace !== undefined && { namespace }),
      ...pushed,
      assigned: [],
      copies: [],
    },
    { uid: context.uid(), nowWallMs: context.nowWallMs },
  );
  return command([createOp(storedImages, image)], pushStatus(state, image));
}

function setTag(
  { request, state, context, namespace }: Asking,
  repository: string,
  tag: string,
  image: StoredImage,
): Answer {
  const reference = `${repository}:${tag}`;
  if (image.copies.length === 0) return problem(409, 'Conflict', `no node has a copy of ${image.digest} yet`);
  const stored = get<ImageTag>(state, tagKey(reference, namespace)),
    now = rfc3339(context.nowWallMs);
  const full = stored === null ? lackOfRoom(tagsIn(state), 'tags', namespace) : null;
  if (full !== null) return full;
  const history =
    stored === null || stored.digest === image.digest ? {} : { former: formerAfterPush(state, stored, now) };
  const fields = {
    reference,
    digest: image.digest,
    ...(namespace !== undefined && { namespace }),
    pushedAt: now,
    pushedBy: request.user.name,
    ...history,
  };
  const birth = { uid: context.uid(), nowWallMs: context.nowWallMs };
  const tagging =
    stored !== null
      ? updateOp(imageTags, stored, { ...stored, ...fields })
      : createOp(
          imageTags,
          newborn(
            {
              apiVersion: 'shoal.dev/v1',
              kind: 'ImageTag',
              metadata: { name: tagObjectName(reference, namespace) },
              ...fields,
            },
            birth,
          ),
        );
  const replaced =
    stored === null || stored.digest === image.digest ? null : get<StoredImage>(state, imageKey(stored.digest));
  // Writing the image too makes this conflict with its removal, so that a tag never points at nothing.
  const touches = [image, ...(replaced === null ? [] : [replaced])].map((each) => touch(each, now));
  // An alias would apply in every namespace.
  const pins =
    namespace === undefined
      ? aliasOps(state, context, { repository, image, manifests: readManifests(request) })
      : pinWaitingPods(state, namespace, reference, image.digest);
  return command([tagging, ...touches, ...pins], {
    name: reference,
    digest: image.digest,
    replaced: replaced?.digest ?? null,
  });
}

/** Admission couldn't pin the pods that were created before the first push. */
function pinWaitingPods(state: State, namespace: string, reference: string, digest: string): Op[] {
  const pin = (image: string): string => {
    const name = parseImageName(image);
    return name !== null && fullName(name) === reference ? `${image}@${digest}` : image;
  };
  return list<Pod>(state, resources.pods, namespace)
    .flatMap((pod) => {
      const pinned = pod.status?.phase === 'Pending' ? mapImages(pod, pin) : pod;
      return pinned === pod ? [] : updateOp(resources.pods, pod, pinned);
    })
    .slice(0, limits.collectedPerCommand);
}

/** A tag takes its image along unless that has other tags, or a pod or a revision needs it. A digest takes all its tags. */
function remove({ query, state, context, namespace }: Asking, name: ImageName): Answer {
  const image = name.tag === null && name.digest === null ? null : imageNamed(state, name, namespace),
    shown = shortName(fullName(name));
  if (image === null) return problem(404, 'NotFound', `image "${shown}" is not in the store; see \`shoal image list\``);
  if (image.namespace !== namespace)
    return problem(
      404,
      'NotFound',
      `image "${shown}" was not pushed for ${namespace === undefined ? 'all namespaces' : `namespace ${namespace}`}; see \`shoal image list\``,
    );
  const tags = tagsIn(state).filter(({ digest }) => digest === image.digest);
  const removed = tags.filter(({ reference }) => name.digest !== null || reference === fullName(name));
  const foreign = removed.find(({ reference }) => parseImageName(reference)?.repository !== name.repository);
  if (foreign !== undefined)
    return problem(409, 'Conflict', `${shown} is also tagged ${shortName(foreign.reference)}; remove that tag first`);
  if (tags.length === 0 && image.repository !== name.repository) {
    return problem(404, 'NotFound', `that image was pushed to ${shortName(image.repository)}; remove it by that name`);
  }
  const uses = usesByPods(state),
    pinned = [...uses, ...usesByWorkloads(state)].filter((use) => digestNeededBy(state, use) === image.digest);
  const removedNames = new Set(removed.map(({ reference }) => reference));
  // A namespace's pods are pinned, but their successors need the tag.
  const needsTag = ({ user, name: used }: ImageUse): boolean =>
    namespace === undefined
      ? removedNames.has(fullName(used))
      : user.metadata.namespace === namespace && removedNames.has(fullName({ ...used, digest: null }));
  const [broken] = [...uses.filter(needsTag), ...(name.digest === null ? [] : pinned)];
  if (broken !== undefined && !flag(query, 'force')) {
    const { namespace: home, name: user } = broken.user.metadata,
      kind = uses.includes(broken) ? 'pod' : broken.user.kind;
    return problem(
      409,
      'Conflict',
      `${kind} ${home}/${user} uses ${shown} and could not restart without it; delete the ${kind}, or use --force`,
    );
  }
  const deletes = removed.length === tags.length && (name.digest !== null || pinned.length === 0);
  const last = deletes ? deleteOp(storedImages, image) : touch(image, rfc3339(context.nowWallMs));
  return command([...removed.map((tag) => deleteOp(imageTags, tag)), last], {
    untagged: [...removedNames],
    deleted: deletes ? image.digest : null,
  });
}

/** The generation grows, because an update that changes nothing would keep the revision. */
function touch(image: StoredImage, touchedAt: string): Op {
  const metadata = { ...image.metadata, generation: (image.metadata.generation ?? 0) + 1 };
  return updateOp(storedImages, image, { ...image, metadata, touchedAt });
}

function command(ops: readonly Op[], answer: object): ApiResult {
  const render: Extract<ApiResult, { type: 'command' }>['pending']['render'] = (outcome) => {
    if (outcome.ok) return json(answer);
    const isRace = ['Conflict', 'AlreadyExists', 'NotFound'].includes(outcome.refusal.reason);
    return isRace ? 'retry' : failure(500, 'InternalError', outcome.refusal.message);
  };
  return { type: 'command', ops, pending: { render } };
}

function lackOfRoom(
  records: readonly (StoredImage | ImageTag)[],
  what: 'images' | 'tags',
  namespace?: string,
): Problem | null {
  const max = imageStoreLimits[`${what}Max`],
    share = max * imageStoreLimits.namespaceShare;
  const full = (holder: string, limit: number): Problem =>
    problem(403, 'Forbidden', `${holder} holds its limit of ${limit} ${what}; remove some with \`shoal image remove\``);
  if (records.length >= max) return full('the store', max);
  const hasItsShare = namespace !== undefined && records.filter((each) => each.namespace === namespace).length >= share;
  return hasItsShare ? full(`namespace ${namespace}`, share) : null;
}

/** A preview's images may take as much as its volumes. A layer counts once, and not at all if a shared image has it. */
function beyondPreview({ state, namespace = '' }: Asking, added: readonly ImageBlob[]): Problem | null {
  const preview = previewNamed(state, namespace);
  if (preview === null) return null;
  const blobsIn = (owner: string | undefined): readonly ImageBlob[] =>
    blobsOf(imagesIn(state).flatMap((image) => (image.namespace === owner ? image.builds : [])));
  const sizes = new Map([...blobsIn(namespace), ...added].map((blob) => [blobId(blob), blob.size]));
  for (const blob of blobsIn(undefined)) sizes.delete(blobId(blob));
  const bytes = [...sizes.values()].reduce((sum, size) => sum + size, 0);
  if (bytes <= (quantityValue(preview.storage) ?? 0)) return null;
  const message = `the images of the preview ${namespace} would take more than its ${preview.storage}; close it and open it again`;
  return problem(403, 'Forbidden', message);
}

const transfer = (request: ImageTransfer): ApiResult => ({ type: 'image-transfer', transfer: request });
const json = (value: object): ApiResponse => respond(200, JSON.stringify(value), plainJson);
