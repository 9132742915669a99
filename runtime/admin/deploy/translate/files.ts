// Secrets, configs and bind mounts. A service's files travel in one Secret that is named after its content, so that a
// change restarts the pods, and an earlier revision finds the files that it had.

import { posix, resolve } from 'node:path';
import { sameContent } from '../../../../cluster/canonical.ts';
import { keyWithOwner } from '../../../../cluster/objects/records/projects/file-owners.ts';
import { listAt, numberAt, textAt } from '../../../../cluster/objects/fields.ts';
import { hashOf, needsShoal, liveWorkloadOf, mayUseShoal, metadataOf, unlessEmpty } from './context.ts';
import type { LocalFile, Manifest, ServiceContext } from './context.ts';
import { copyTargetsOf, mountTargetsOf, notesOf, volumesPath } from './deployed.ts';
import type { Notes } from './deployed.ts';
import { accessOf, isOwnerId, namesOwner, openAccessOf } from './file-access.ts';
import type { AskedAccess } from './file-access.ts';
import { cleanPath, isSystemFolder, pathFrom } from './paths.ts';
import type { FileSource, FileUse, Mount } from './project.ts';
import { tieAdvice } from './placement.ts';

/** What a Secret holds. */
export const filesBytesMax = 2 ** 20;

export interface Mounted {
  readonly objects: readonly Manifest[];
  readonly volumes: readonly object[];
  readonly mounts: readonly object[];
  readonly copies?: Notes['copies'];
  readonly keepsModes?: Notes['keepsModes'];
}

interface Copy {
  readonly key: string;
  readonly target: string;
  readonly files: readonly LocalFile[];
  readonly asked?: AskedAccess;
  /** Its path on the user's computer. */
  readonly source?: string | undefined;
}

export function filesOf(context: ServiceContext): Mounted {
  const { service } = context;
  const uses = (['secrets', 'configs'] as const).flatMap((key) =>
    (service[key] ?? []).map((use) => ({
      key,
      use,
      source: context.project[key]?.[use.source] ?? {},
      target: posix.resolve(key === 'secrets' ? '/run/secrets' : '/', use.target ?? use.source),
    })),
  );
  const copies: Copy[] = [
    ...uses
      .filter(({ source }) => source.external !== true)
      .map(({ key, use, source, target }) => ({
        key,
        target,
        files: contentOf(context, key, source),
        asked: askedAccessOf(context, key, use),
        source: source.file,
      })),
    ...(service.volumes ?? []).filter(({ type }) => type === 'bind').map((mount) => bindOf(context, mount)),
  ];
  const targets = [
    ...[...uses, ...(service.volumes ?? [])].map(({ target }) => target),
    ...(service.tmpfs ?? []).map((text) => text.split(':')[0] ?? ''),
  ].map(cleanPath);
  const fileTargets = [...uses, ...copies.filter(({ files }) => files[0]?.path === '')].map(({ target }) => target);
  refuseLarge(context, copies);
  const keepsModes = copies.length > 0 && mayKeepModes(context, copies);
  const bare = inSecret(context, copies, keepsModes);
  const nested = targets.filter((each) => copies.some(({ target }) => each.startsWith(posix.join(target, '/'))));
  const whole = copies.map((copy) => withMountPoints(copy, targets, fileTargets));
  const copied = nested.length === 0 || runsWith(context, bare, nested) ? bare : inSecret(context, whole, keepsModes);
  const sources = copies.flatMap(({ target, source }) =>
    source === undefined ? [] : [[target, pathFrom(context.surroundings.directory, source)]],
  );
  const external = uses.filter(({ source }) => source.external === true);
  const externalVolumes = external.map(({ key, use, source: { name = use.source } }, index) => {
    const content = { items: [{ key: name, path: 'file' }], defaultMode: externalModeOf(context, key, use) };
    const object = name.toLowerCase().replaceAll('_', '-');
    context.warn(
      key,
      `${name} is the key "${name}" of the ${key === 'secrets' ? 'Secret' : 'ConfigMap'} ${object}, which you must create`,
    );
    return {
      name: `external-${index}`,
      ...(key === 'secrets'
        ? { secret: { secretName: object, ...content } }
        : { configMap: { name: object, ...content } }),
    };
  });
  return {
    objects: copied.objects,
    keepsModes: keepsModes || undefined,
    copies: unlessEmpty(Object.fromEntries(sources)),
    volumes: [...copied.volumes, ...externalVolumes],
    mounts: [
      ...copied.mounts,
      ...external.map(({ target }, index) => ({
        name: `external-${index}`,
        mountPath: target,
        subPath: 'file',
        readOnly: true,
      })),
    ],
  };
}

/**
 * Whether copied files may keep their original modes and owners. False if the service already runs with world-readable
 * copies, because it may depend on that access, and tightening the modes isn't worth a restart.
 */
function mayKeepModes(context: ServiceContext, copies: readonly Copy[]): boolean {
  const { name, surroundings } = context;
  const affected = copies.filter(({ files, asked = {} }) =>
    files.some((file) => !sameContent(accessOf(context, file, asked), openAccessOf(file, asked))),
  );
  function decline(reason: string): false {
    for (const { key, target } of affected)
      context.warn(key, `${target} loses its mode or owner, so every user in the container may read it; ${reason}`);
    return false;
  }
  if (!mayUseShoal(surroundings)) return decline(needsShoal);
  const live = liveWorkloadOf(surroundings, name);
  const runsOnOpenCopies =
    !notesOf(live)?.keepsModes && affected.some(({ target }) => copyTargetsOf(live).includes(target));
  if (runsOnOpenCopies && !surroundings.renews) return decline('--force-recreate changes that');
  for (const { key, target, files, asked = {} } of affected)
    if (files.every((file) => file.owner === undefined && accessOf(context, file, asked).owner === undefined))
      context.warn(
        key,
        `${target} is private to root; if the service reads it as another user, set \`user\` to that number, or let everyone read the file`,
      );
  return true;
}

/** Release 0.5.0 added no mount points. Where the engine has done without them, they are not worth a restart. */
function runsWith({ name, surroundings }: ServiceContext, { objects }: Mounted, targets: readonly string[]): boolean {
  const live = liveWorkloadOf(surroundings, name);
  return (
    !surroundings.renews &&
    targets.every((each) => mountTargetsOf(live).map(cleanPath).includes(each)) &&
    Boolean(numberAt(live, 'status.readyReplicas')) &&
    listAt(live, volumesPath).some((each) => textAt(each, 'secret.secretName') === objects[0]?.metadata.name)
  );
}

/** Not every engine can create a mount point inside a read-only copy. The mounts hide the files that this adds. */
function withMountPoints(copy: Copy, targets: readonly string[], fileTargets: readonly string[]): Copy {
  const top = posix.join(copy.target, '/'),
    inside = [...new Set(targets)].filter((each) => each.startsWith(top));
  const added = inside
    .filter((each) => !inside.some((other) => each.startsWith(`${other}/`)))
    .filter((each) => !copy.files.some(({ path }) => `${top}${path}/`.startsWith(`${each}/`)))
    .map((each) => `${each.slice(top.length)}${fileTargets.includes(each) ? '' : '/.keep'}`);
  return {
    ...copy,
    files: [...copy.files, ...added.map((path) => ({ path, data: new Uint8Array(), isExecutable: false }))],
  };
}

function refuseLarge(context: ServiceContext, copies: readonly Copy[]): void {
  const bytesOf = ({ files }: Copy): number => files.reduce((sum, { data }) => sum + data.length, 0);
  if (copies.reduce((sum, copy) => sum + bytesOf(copy), 0) > filesBytesMax) {
    const largest = copies.reduce((a, b) => (bytesOf(b) > bytesOf(a) ? b : a));
    context.refuse(
      largest.key,
      `a service's files may take 1 MiB together; copy ${largest.target} into the image instead`,
    );
  }
}

function inSecret(context: ServiceContext, copies: readonly Copy[], keepsModes: boolean): Mounted {
  if (copies.length === 0) return { objects: [], volumes: [], mounts: [] };
  const entries = copies.flatMap(({ files, asked = {} }, index) =>
    files.map((file, at) => {
      const { mode, owner } = keepsModes ? accessOf(context, file, asked) : openAccessOf(file, asked);
      return {
        item: { key: keyWithOwner(`${index}-${at}`, owner), path: posix.join(`${index}`, file.path), mode },
        base64: Buffer.from(file.data).toString('base64'),
      };
    }),
  );
  const secret = secretOf(context, 'files', {
    data: Object.fromEntries(entries.map(({ item, base64 }) => [item.key, base64])),
  });
  return {
    objects: [secret],
    volumes: [{ name: 'files', secret: { secretName: secret.metadata.name, items: entries.map(({ item }) => item) } }],
    mounts: copies.map(({ target }, index) => ({
      name: 'files',
      mountPath: target,
      subPath: `${index}`,
      readOnly: true,
    })),
  };
}

export function secretOf(context: ServiceContext, purpose: string, content: object): Manifest {
  const metadata = metadataOf(context, `-${purpose}-${hashOf(content)}`);
  return { apiVersion: 'v1', kind: 'Secret', metadata, immutable: true, ...content };
}

function contentOf(
  context: ServiceContext,
  key: string,
  { file, content, environment }: FileSource,
): readonly LocalFile[] {
  if (file !== undefined) return read(context, key, file);
  const text = environment === undefined ? (content ?? '') : context.surroundings.variable(environment);
  if (text === undefined) context.refuse(key, `set the variable ${environment}`);
  return [{ path: '', data: Buffer.from(text ?? ''), isExecutable: false }];
}

function askedAccessOf(context: ServiceContext, key: string, use: FileUse): AskedAccess {
  const { source, uid = '0', gid = '0' } = use;
  if (isOwnerId(uid) && isOwnerId(gid)) return use;
  context.warn(key, `the uid and gid of ${source} are ignored, since they are not numbers`);
  return use.mode === undefined ? {} : openAccessOf({ isExecutable: false }, use);
}

function externalModeOf(context: ServiceContext, key: string, use: FileUse): number | undefined {
  if (namesOwner(use)) context.warn(key, `${use.source} belongs to root, so every user in the container may read it`);
  return use.mode === undefined ? undefined : openAccessOf({ isExecutable: false }, use).mode;
}

function bindOf(context: ServiceContext, { source = '', target, read_only: isReadOnly, folder }: Mount): Copy {
  const masks = (context.service.volumes ?? []).filter((other) => other.type === 'volume' && !other.source);
  const mask = masks.find((other) => other.target.startsWith(posix.join(target, '/')));
  if (mask !== undefined) {
    context.refuse(
      'volumes',
      `${source} would hide the image's ${mask.target}; move mounts for development into a file that you don't deploy`,
      source,
    );
    return { key: 'volumes', target, files: [] };
  }
  const files = read(context, 'volumes', source, folder?.inner),
    isCopy = `${target} is a read-only copy of ${source}`;
  if (folder?.isInDoubt)
    context.warn(
      'volumes',
      `${isCopy}; if it holds data, make it a volume with \`shoal compose data import ${source}\`, and otherwise set x-shoal: {kind: config} on its mount`,
    );
  else if (folder?.isOldCopy)
    context.warn(
      'volumes',
      `${isCopy}, and doesn't show the files of the volume that it overlaps; --force-recreate mounts those`,
    );
  else if (isReadOnly !== true && files[0]?.path === '')
    context.warn('volumes', `${isCopy}; add :ro, or mount its folder if the service writes to it`);
  else if (isReadOnly !== true && isSystemFolder(resolve(source), context.surroundings.directory))
    context.warn('volumes', `${isCopy}; add :ro, or set x-shoal: {kind: data} on its mount`);
  return { key: 'volumes', target, files, source: folder?.isOldCopy ? undefined : source };
}

function read(
  context: ServiceContext,
  key: string,
  path: string,
  without: readonly string[] = [],
): readonly LocalFile[] {
  const found = context.surroundings.read(path, without);
  if (typeof found !== 'string' && found.length + without.length > 0) return found;
  const remedy = key === 'volumes' ? 'create it, or use a named volume for data' : 'create it';
  const isOutside = key === 'volumes' && !path.startsWith(context.surroundings.directory) && !path.endsWith('.sock');
  const problem = typeof found === 'string' ? found : `${path} is missing or has no files; ${remedy}`;
  context.refuse(
    key,
    isOutside ? `${problem}. If it is on a node, ${tieAdvice}, or set deploy.mode: global` : problem,
    path,
  );
  return [];
}
