// Decides which mounted folders are data, which lives in a volume, and which are configuration, which is copied.
//
// The evidence, strongest first: `x-shoal` on a mount, a volume that the cluster holds, the user's answer, whether any
// service may write there, whether it can be copied, and the image's VOLUME. Services of every profile count.

import { basename, posix, resolve } from 'node:path';
import { at } from '../../../../cluster/objects/fields.ts';
import { hashOf, objectName } from './context.ts';
import type { FolderKind, LocalFile, Surroundings } from './context.ts';
import { copyTargetsOf, dataMountsOf, notesOf } from './deployed.ts';
import { cleanPath, isBelow, isSystemFolder, pathFrom } from './paths.ts';
import { hasNodeFiles } from './placement.ts';
import { isUnnamed } from './project.ts';
import type { ComposeService, Folder, Mount, Project } from './project.ts';

export interface Folders {
  of(path: string): Folder;
  /** The claim that the cluster has for this very folder. */
  claimOf(path: string): string | undefined;
}

interface Bind {
  readonly path: string;
  readonly name: string;
  readonly service: ComposeService;
  readonly mount: Mount;
  /** The service's workload in the cluster. */
  readonly live: unknown;
}

/** `adoptable` are the claims of release 0.4.0 that no named volume has taken. */
export function foldersOf(project: Project, surroundings: Surroundings, adoptable: readonly string[]): Folders {
  const { directory, claims, read, workloads = [] } = surroundings;
  const binds = Object.entries({ ...surroundings.otherServices, ...project.services }).flatMap(([name, service]) => {
    const live = workloads.find(({ metadata }) => metadata.name === objectName(name));
    return (service.volumes ?? [])
      .filter((mount) => mount.type === 'bind' && !isOfNode(service, mount, surroundings))
      .map((mount): Bind => ({ path: resolve(mount.source ?? ''), name, service, mount, live }));
  });
  const bindsOf = (path: string): Bind[] => binds.filter((each) => each.path === path),
    held = heldFolders(binds, surroundings, new Set(adoptable));
  const filesAt = (path: string): readonly LocalFile[] =>
    [read(path)].flat().filter((each) => typeof each !== 'string');
  const isCopied = ({ live, mount }: Bind): boolean => copyTargetsOf(live).includes(mount.target);
  const wasCopied = (path: string): boolean =>
    filesAt(path).length > 0 &&
    bindsOf(path).some((bind) => isCopied(bind) && notesOf(bind.live)?.copies?.[bind.mount.target] === undefined);

  function settingOf(path: string): FolderKind | undefined {
    const settings = bindsOf(path).flatMap(({ mount }) => ('x-shoal' in mount ? [at(mount['x-shoal'], 'kind')] : []));
    return settings.includes('config') ? 'config' : settings.length > 0 ? 'data' : undefined;
  }

  function decisionOn(path: string): FolderKind | undefined {
    if (filesAt(path)[0]?.path === '') return 'config';
    const isVolume = held.has(path) || surroundings.asVolume?.(path) === true;
    return settingOf(path) ?? (isVolume ? 'data' : surroundings.answers?.get(pathFrom(directory, path)));
  }

  function evidenceOn(path: string): FolderKind | undefined {
    const writers = bindsOf(path).filter(({ mount }) => mount.read_only !== true),
      isFolder = surroundings.isFolder?.(path) === true;
    if (writers.length === 0 || isSystemFolder(path, directory)) return 'config';
    const files = read(path);
    // An unnamed volume inside it, such as node_modules, marks source code.
    const isMasked = writers.some(({ service, mount }) =>
      service.volumes?.some((other) => isUnnamed(other) && other.target.startsWith(posix.join(mount.target, '/'))),
    );
    if (typeof files === 'string') return isFolder && !isMasked ? 'data' : 'config';
    // What was deployed as a copy and is missing now is missing from this checkout.
    if (files.every(isPlaceholder)) return !isFolder && writers.some(isCopied) ? 'config' : 'data';
    if (isMasked) return 'config';
    const isAtVolume = writers.some(({ name, mount }) =>
      surroundings.configOf?.(name)?.volumes.map(cleanPath).includes(cleanPath(mount.target)),
    );
    return isAtVolume ? 'data' : undefined;
  }

  // Sorted, so that a folder comes before those inside it.
  const data = [...new Set([...binds.map(({ path }) => path), ...held.keys()])]
    .filter((path) => (decisionOn(path) ?? (wasCopied(path) ? 'config' : evidenceOn(path))) === 'data')
    .sort();

  function holderOf(path: string): string | undefined {
    const around = data.filter((each) => each === path || isBelow(path, each));
    return around.findLast((each) => held.has(each)) ?? around[0];
  }

  function of(path: string): Folder {
    const holder = settingOf(path) === 'config' ? undefined : holderOf(path),
      claim = claims.get(held.get(holder ?? '') ?? '');
    // A volume of release 0.5.0 has files of its own where the inner ones would be mounted.
    const inner = claim && !claim.hasInner ? [] : data.filter((each) => isBelow(each, path) && holderOf(each) === each);
    const decision = decisionOn(path),
      isInDoubt = decision === undefined && evidenceOn(path) !== 'config';
    if (holder === undefined && inner.length === 0)
      return { inner, isInDoubt, isOldCopy: isInDoubt && wasCopied(path) && evidenceOn(path) === 'data' };
    if (wasCopied(path) && decision !== 'data' && surroundings.renews !== true) return { inner: [], isOldCopy: true };
    return { holder, inner, isInDoubt: holder === undefined && isInDoubt };
  }

  return { of, claimOf: (path) => held.get(path) };
}

/** The claims of folders by their paths, also of those that have left the file. */
function heldFolders(
  binds: readonly Bind[],
  { directory, claims }: Surroundings,
  adoptable: Set<string>,
): Map<string, string> {
  const held = new Map<string, string>();
  for (const [claim, { source = '', pathHash }] of claims) {
    const exact = binds.find(({ path, mount }) => [hashOf(path), hashOf(mount.source)].includes(pathHash ?? ''))?.path;
    const path = exact ?? resolve(directory, source.slice('folder:'.length));
    if (exact !== undefined || (source.startsWith('folder:') && !held.has(path))) held.set(path, claim);
  }
  for (const { path, mount, live } of binds) {
    if (held.has(path) || !isBelow(path, directory)) continue;
    const usual = objectName(`folder-${pathFrom(directory, path).replaceAll('/', '-')}`),
      mounted = dataMountsOf(live).find(({ target }) => cleanPath(target) === cleanPath(mount.target))?.claim ?? '';
    // Release 0.4.0 sometimes took a parent for the project's folder, which made the name longer.
    const wasThisFolder = mounted.startsWith('folder-') && mounted.endsWith(usual.slice('folder'.length));
    const claim = [...(wasThisFolder ? [mounted] : []), usual].find((each) => adoptable.delete(each));
    if (claim !== undefined) held.set(path, claim);
  }
  return held;
}

/** A service that is global or tied to a node gets its node's files at an absolute path outside the project. */
export const isOfNode = (
  service: ComposeService,
  { source = '' }: Mount,
  { absolutePaths, directory }: Surroundings,
): boolean =>
  hasNodeFiles(service) &&
  absolutePaths?.has(source) === true &&
  !source.endsWith('.sock') &&
  resolve(source) !== directory &&
  !isBelow(source, directory);

export const isPlaceholder = ({ path }: Pick<LocalFile, 'path'>): boolean =>
  /^\.(gitkeep|keep|gitignore|placeholder|empty)$/.test(basename(path));
