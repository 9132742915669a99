// The image store's HTTP API. RBAC and the audit log see its paths as resources of the group images.shoal.dev.
//
//     GET    images                               list        an ImageList; with ?all, also the namespaces' own images
//     POST   images/REPO?held                     create      {digests} → HeldLayers
//     POST   images/REPO?missing                  create      {blobs} → MissingBlobs
//     POST   images/REPO?blob=DIGEST&size=N       create      the blob, compressed with zstd → {node}
//     POST   images/REPO                          create      NewImage → ImageSummary
//     POST   images/REPO?digest=DIGEST            create      → ImageSummary, to follow its copies
//     POST   images/REPO?digest=DIGEST&tag=TAG    create      {manifests}; points the tag, and their digests, at the image
//     DELETE images/REPO?tag=TAG or ?digest=…     delete      with &force even if pods use it
//     GET    blobs/DIGEST?size=N                  get         between nodes: a stored blob
//     GET    blobs/DIGEST?size=N&sender=NAME      get         between nodes: whether that namespace has uploaded it
//     GET    offers/NAME, exports/NAME            get         between nodes: an image pulled from a registry
//
// Below namespaces/NAME/, the `images` routes work on that namespace's own images, and need the rights to its pods.

import type { Build, CopyFailure, ImageBlob } from '../objects/records/images/stored-images.ts';

export const imageApi = '/apis/images.shoal.dev/v1/';

export const imagesPath = (namespace?: string): string =>
  `${imageApi}${namespace === undefined ? '' : `namespaces/${encodeURIComponent(namespace)}/`}images`;

export const repositoryPath = (repository: string, namespace?: string): string =>
  `${imagesPath(namespace)}/${encodeURIComponent(repository)}`;

export const isImagesRoute = (path: string): boolean =>
  path.startsWith(imageApi) && /^(namespaces\/[^/]+\/)?images/.test(path.slice(imageApi.length));

/** The body of such a request stays unread until it is authorized, and then streams to disk. */
export const isBlobUpload = (target: string): boolean => isImagesRoute(target) && target.includes('?blob=');

/** Holds fingerprints of the credentials that a pod could pull with. Unlike the query, it stays out of the audit log. */
export const credentialsHeader = 'x-shoal-credentials';

/** An authorized request that needs this node's disk or engine. `sender` is a confined namespace. */
export type ImageTransfer =
  | { readonly type: 'missing'; readonly blobs: readonly ImageBlob[]; readonly sender?: string | undefined }
  | { readonly type: 'upload' | 'download' | 'receipt'; readonly blob: ImageBlob; readonly sender?: string | undefined }
  | { readonly type: 'offer' | 'export'; readonly name: string; readonly credentials: readonly string[] };

/** Those of the layers asked about that a push needn't send, and so needn't export. */
export interface HeldLayers {
  readonly layers: readonly ImageBlob[];
}

export interface MissingBlobs {
  /** The node that answered. It has those of the other blobs that no stored image has. */
  readonly node: string;
  readonly missing: readonly ImageBlob[];
}

export interface NewImage {
  readonly builds: readonly Build[];
  readonly uploadedTo: readonly string[];
}

export interface ImageSummary {
  readonly digest: string;
  readonly namespace?: string;
  readonly repository: string;
  readonly tags: readonly { readonly name: string; readonly pushedAt: string; readonly pushedBy: string }[];
  readonly createdAt: string;
  readonly platforms: readonly string[];
  /** Uncompressed. */
  readonly sizeBytes: number;
  /** The reachable nodes that have a copy. */
  readonly copies: readonly string[];
  readonly copiesWanted: number;
  /** The reachable nodes that are still making theirs. */
  readonly pending: readonly string[];
  readonly failures: readonly CopyFailure[];
}

export interface PushedImage extends ImageSummary {
  /** How many copies the nodes that are up can hold. */
  readonly copiesPossible: number;
}

export interface ImageList {
  readonly items: readonly ImageSummary[];
}
