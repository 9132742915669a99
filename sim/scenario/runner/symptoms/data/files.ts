// Checks that a container's replacement still finds its files, by comparing their mounts and their path settings.

import { expand } from '../../../../../actors/agents/pod/env.ts';
import { runsDurableDatabase } from '../../../../../cluster/objects/kinds/pod-data.ts';
import type { Container, PodSpec } from '../../../../../cluster/objects/types.ts';
import { programOf, settingsOf, valuesIn } from '../../../file/surroundings/settings.ts';
import type { DataOf, Setting } from '../../../file/surroundings/settings.ts';
import type { CauseKind } from '../../cause.ts';
import { isWithin, joined, resolve } from './mounts.ts';
import type { Location, Mount, Store } from './mounts.ts';

/** A container in one version of the manifests. */
export interface Reader {
  readonly spec: PodSpec;
  readonly container: Container;
  readonly mounts: readonly Mount[];
  readonly dataOf: DataOf;
}

/** A mount of persistent storage, on which the program is assumed to have written files. */
export type Mark = Mount & { readonly store: Store };

export interface Loss {
  readonly kind: CauseKind;
  /** The rest of a sentence that begins with the workload's kind and name. */
  readonly text: string;
  readonly inDoubt: boolean;
  /** The container's field that is at fault. */
  readonly field: 'volumeMounts' | 'env' | 'args';
  readonly detail: string;
}

export interface Stores {
  /** Whether `store` has the files that were written to `marked`, because it is the same storage or a copy of it. */
  holds(store: Store | undefined, marked: Store): boolean;
  /** Whether someone may have populated the store by means that the manifests don't show. */
  mayBeFilled(store: Store | undefined): boolean;
}

export function lossAt(mark: Mark, before: Reader, after: Reader, stores: Stores): Loss | undefined {
  const { path, store, folder } = mark;
  const loss = (kind: CauseKind, text: string, inDoubt: boolean): Loss => {
    return { kind, text, inDoubt, field: 'volumeMounts', detail: path };
  };
  const found = resolve(after.mounts, path);
  if (found !== undefined && isSamePlace(found, mark, stores)) {
    const isLocked = found.isReadOnly && !mark.isReadOnly;
    return isLocked
      ? loss('mount-read-only', `can no longer write to ${path}: the mount is read-only`, true)
      : undefined;
  }
  const holder = after.mounts.find((each) => stores.holds(each.store, store) && isWithin(folder, each.folder));
  const newPath = holder && joined(holder.path, folder.slice(holder.folder.length));
  if (newPath !== undefined && isToldOf(newPath, mark, before, after)) return undefined;
  if (found !== undefined && stores.holds(found.store, store)) {
    const what =
      store.type === 'claim' || store.type === 'claim-template' ? 'mountPath and subPath' : 'volume and its mount';
    const text = `no longer finds its files at ${path}: its ${what} lead to ${found.folder} in ${store.title}, and they are in ${folder}`;
    return loss('folder-changed', text, false);
  }
  if (newPath !== undefined && found?.store === undefined) {
    const text = `finds ${path} empty: its files are now at ${newPath}, and no variable or argument says so`;
    // The loss is uncertain if the program has changed, because the new one may use the new path by default.
    return loss('mount-moved', text, programOf(before.container) !== programOf(after.container));
  }
  if (found === undefined && mark.isReadOnly) return undefined;
  const mayBeFilled = stores.mayBeFilled(found?.store);
  const what = found?.store ? `reads ${path} from ${found.store.title}` : `starts with an empty ${path}`;
  return loss('volume-replaced', `${what}: the data stays in ${store.title}`, mayBeFilled);
}

function isSamePlace(found: Location | undefined, { store, folder }: Location, stores: Stores): boolean {
  return store !== undefined && found?.folder === folder && stores.holds(found.store, store);
}

/**
 * Whether the new version's settings point the program to the moved files: either to the mount's new path, or to the
 * new path of a folder that the old settings named.
 */
function isToldOf(newPath: string, mark: Mark, before: Reader, after: Reader): boolean {
  const old = namedPaths(before).map(({ path }) => path);
  const inside = old.filter((path) => isWithin(path, mark.path));
  const expected = [newPath, ...inside.map((path) => joined(newPath, path.slice(mark.path.length)))];
  const isNew = ({ key, path }: NamedPath): boolean =>
    !namedPaths(before).some((each) => each.key === key && each.path === path);
  return namedPaths(after).some((each) => expected.includes(each.path) && isNew(each));
}

interface NamedPath {
  readonly source: Setting['source'];
  readonly key: string;
  readonly path: string;
}

const pathPattern = /(?<![\w./:$)}*-])\/[\w.-][\w./-]*|(?<=(?:file|sqlite):\/{0,3})\/[\w.-][\w./-]*/g;

function namedPaths({ spec, container, dataOf }: Reader): NamedPath[] {
  const settings = settingsOf(spec, [container], dataOf);
  const variables = new Map(
    settings.flatMap(({ source, name, value }) => (source === 'variable' ? [[name, value]] : [])),
  );
  return settings.flatMap((setting) => {
    const value = expand(setting.value, (name) => variables.get(name));
    const paths = valuesIn({ ...setting, value }, pathPattern);
    return paths.map(({ key, value: path }) => ({ source: setting.source, key, path: joined(path) }));
  });
}

const dataKey = /data|stor(e|age)|db|wal|volume|(^|[_.-])(dir|directory|folder|path|root)$/i;
const scratchKey = /log|te?mp|cache|conf|cert|plugin|sock|pid|backup|^(LD_\w+|PATH)$/i;
/** Matches the names of settings that override a program's data directory, such as `PGDATA` or `data-dir`. */
const dataFolderKey = /data([_.-]?(dir|directory|path))?$/i;

/** Finds path settings that used to point to stored files, and now point elsewhere. */
export function settingLosses(marks: readonly Mark[], before: Reader, after: Reader, stores: Stores): Loss[] {
  const old = namedPaths(before).filter(({ key }) => key !== '' && !scratchKey.test(key));
  const current = namedPaths(after).filter(({ key }) => key !== '' && !scratchKey.test(key));
  const written = marks.filter(({ isReadOnly }) => !isReadOnly);
  const loss = ({ source, key }: NamedPath, text: string, inDoubt: boolean): Loss => {
    return { kind: 'path-setting', text, inDoubt, field: source === 'variable' ? 'env' : 'args', detail: key };
  };
  const changed = old.flatMap((named) => {
    const { source, key, path } = named;
    const place = resolve(before.mounts, path);
    const mark = written.find((each) => each.volume === place?.volume && isWithin(path, each.path));
    if (place === undefined || mark === undefined || !(dataKey.test(key) || path === mark.path)) return [];
    const leadsThere = (each: NamedPath): boolean => isSamePlace(resolve(after.mounts, each.path), place, stores);
    const successors = current.filter((each) => each.key === key);
    const [successor] = successors;
    if (successors.some(leadsThere)) return [];
    if (successor === undefined) {
      const isLeftToDefault = dataFolderKey.test(key) && path !== mark.path && !current.some(leadsThere);
      return isLeftToDefault ? loss(named, `may not find its files in ${path}: ${key} no longer names it`, true) : [];
    }
    const cover = successor.path === path ? resolve(after.mounts, path) : undefined;
    if (cover !== undefined)
      return loss(
        named,
        `no longer finds its files in ${path}: the volume ${cover.volume} is mounted over them`,
        !dataKey.test(key),
      );
    const isCertain = source !== 'file' && dataKey.test(key) && successor.path !== path;
    const text = `is told by ${key} to use ${successor.path}, which doesn't have the files that it wrote to ${path}`;
    return loss(named, text, !isCertain);
  });
  const [main] = written;
  const added = current.flatMap((named) => {
    const { source, key, path } = named;
    const isKnown = old.some((each) => each.key === key || each.path === path);
    if (main === undefined || source === 'file' || isKnown || !dataFolderKey.test(key)) return [];
    const place = resolve(after.mounts, path);
    if (written.some((mark) => isSamePlace(place, mark, stores))) return [];
    const around = written.find((mark) => isWithin(path, mark.path));
    // The loss is certain only inside a database's `/data` mount. Elsewhere, the new setting may just repeat the
    // image's default.
    const wasDataFolder = around?.path.endsWith('/data') === true && isDatabase(before);
    const text = `is now told by ${key} to use ${path}, which is empty if it kept its files in ${(around ?? main).path}`;
    return loss(named, text, !wasDataFolder);
  });
  return [...changed, ...added];
}

export const isDatabase = ({ container }: Reader): boolean => runsDurableDatabase({ containers: [container] });
