// Takes an image's name apart, and spells it in full or as Docker shows it.

import { dockerHub, fullRepository } from '../../kinds/docker-config.ts';
import { isImageReference } from '../../values/image-reference.ts';

export interface ImageName {
  /** In full, such as `docker.io/library/nginx`. */
  readonly repository: string;
  /** `latest` if the name has neither a tag nor a digest. */
  readonly tag: string | null;
  readonly digest: string | null;
}

/** The limit of Docker and of registries. */
const repositoryLengthMax = 255;

/** Splits an image's name into its parts. Null if `text` is not an image's name. */
export function parseImageName(text: string): ImageName | null {
  if (!isImageReference(text)) return null;
  const [name = '', digest = null] = text.split('@');
  const repository = fullRepository(name),
    tag = /:([^/:]+)$/.exec(name)?.[1] ?? (digest === null ? 'latest' : null);
  // A host that is only marked by its capitals would turn into a path on Docker Hub.
  const isStable = fullRepository(repository) === repository;
  return isStable && repository.length <= repositoryLengthMax ? { repository, tag, digest } : null;
}

/** What the name stands for. As in a pull, a digest overrides a tag. */
export const fullName = ({ repository, tag, digest }: ImageName): string =>
  digest === null ? `${repository}:${tag}` : `${repository}@${digest}`;

/** The shortest spelling of a full name or repository, such as `nginx:1`. */
export function shortName(full: string): string {
  const spellings = [`${dockerHub}/library/`, `${dockerHub}/`]
    .filter((prefix) => full.startsWith(prefix))
    .map((prefix) => full.slice(prefix.length));
  return spellings.find((short) => fullRepository(short) === fullRepository(full)) ?? full;
}

export const isSha256 = (text: string): boolean => /^sha256:[0-9a-f]{64}$/.test(text);

export const hexOfDigest = (digest: string): string => digest.slice(digest.indexOf(':') + 1);

/** Where an OCI archive or folder keeps the blob. */
export const blobPath = (digest: string): string => `blobs/sha256/${hexOfDigest(digest)}`;
