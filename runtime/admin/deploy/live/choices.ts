// What commands have settled for later ones, in a ConfigMap, so that it holds on every computer.

import { textAt } from '../../../../cluster/objects/fields.ts';
import { parseImageName } from '../../../../cluster/objects/records/images/image-name.ts';
import { choicesRecordName } from '../../../../cluster/objects/records/projects/protection.ts';
import type { Client } from '../../../../sdk/client.ts';
import { managedByLabel, manager, objectName } from '../translate/context.ts';
import type { FolderKind, Manifest } from '../translate/context.ts';
import type { Project } from '../translate/project.ts';

export interface Choices {
  /** The user's answers, by the path from the project's folder. */
  readonly folders?: Readonly<Record<string, FolderKind>>;
  /**
   * By service, the `TAG@DIGEST` that it gets when it is next deployed with that tag. This stands in for the tags in
   * Docker, which a pull moves for all services at once.
   */
  readonly images?: Readonly<Record<string, string | undefined>>;
  /** By tag, the ID of a local build that a pull has superseded. */
  readonly superseded?: Readonly<Record<string, string | undefined>>;
  /** The repositories whose images come from their registry although the file can also build them. */
  readonly published?: Readonly<Record<string, true | undefined>>;
  /** By claim, when its folder was last imported or exported, or an edit to it was reported. */
  readonly editsSeenMs?: Readonly<Record<string, number>>;
  /** Hashes of the last deployment's warnings about the file. */
  readonly warned?: readonly number[] | undefined;
  /** The commands of 0.10.0 and 0.11.0 protect a project only if this is true. */
  readonly isProtected?: boolean | undefined;
  /** Where the project has been deployed from, oldest first. */
  readonly checkouts?: readonly CheckoutId[] | undefined;
  /** The number of the last release before another checkout took the project over. */
  readonly takenOverAfter?: number | undefined;
  /** The number of the last release before the project closed. Those up to it haven't recorded their shared networks. */
  readonly closedAfter?: number | undefined;
}

/** Whoever may view the project can read these, so names are hashed. */
export type CheckoutId = RepositoryId | FolderId;

export interface RepositoryId {
  /** Of the owner and name of one of its remotes. */
  readonly repository: string;
  /** Of the project's folder, from the repository's root. */
  readonly path: string;
}

/** For a folder without Git, or without a remote. */
interface FolderId {
  /** Of the computer's name and the folder's path. */
  readonly folder: string;
}

const recordIn = (namespace: string): Manifest => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name: choicesRecordName, namespace, labels: { [managedByLabel]: manager } },
});

export async function readChoices(client: Client, namespace: string): Promise<Choices> {
  return JSON.parse(textAt(await client.get(recordIn(namespace)), 'data.choices') || '{}') as Choices;
}

/** An entry that is undefined is forgotten. */
export async function remember(client: Client, namespace: string, changes: Choices): Promise<void> {
  const before = await readChoices(client, namespace);
  if (!isNews(before, changes)) return;
  await client.apply({ ...recordIn(namespace), data: { choices: JSON.stringify(merged(before, changes)) } });
}

export const isNews = (before: Choices, changes: Choices): boolean =>
  JSON.stringify(merged(before, changes)) !== JSON.stringify(merged(before, {}));

export const merged = (a: Choices, b: Choices): Choices => ({
  ...a,
  folders: { ...a.folders, ...b.folders },
  images: { ...a.images, ...b.images },
  superseded: { ...a.superseded, ...b.superseded },
  published: { ...a.published, ...b.published },
  editsSeenMs: { ...a.editsSeenMs, ...b.editsSeenMs },
  warned: b.warned ?? a.warned,
  checkouts: b.checkouts ?? a.checkouts,
  takenOverAfter: b.takenOverAfter ?? a.takenOverAfter,
  closedAfter: b.closedAfter ?? a.closedAfter,
  isProtected: b.isProtected ?? a.isProtected,
});

/** What a pull of `TAG@DIGEST` settles. `localId` is that of the image with this tag in the user's Docker. */
export function afterPull(services: Project['services'], pinned: string, localId: string | undefined): Choices {
  const [tag = ''] = pinned.split('@'),
    users = Object.keys(services).filter((name) => services[name]?.image === tag);
  return {
    images: Object.fromEntries(users.map((name) => [objectName(name), pinned])),
    superseded: { [tag]: localId },
  };
}

export const repositoryOf = (image: string): string => parseImageName(image)?.repository ?? image;
