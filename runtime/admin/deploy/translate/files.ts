// Secrets, configs and bind mounts. A service's files travel in one Secret that is named after its content, so that a
// change restarts the pods, and an earlier revision finds the files that it had.

import { posix } from 'node:path';
import { hashOf, metadataOf } from './context.ts';
import type { LocalFile, Manifest, ServiceContext } from './context.ts';
import type { FileSource, FileUse, Mount } from './project.ts';
import { tieAdvice } from './placement.ts';

/** What a Secret holds. */
export const filesBytesMax = 2 ** 20;

export interface Mounted {
  readonly objects: readonly Manifest[];
  readonly volumes: readonly object[];
  readonly mounts: readonly object[];
}

interface Copy {
  readonly key: string;
  readonly target: string;
  readonly files: readonly LocalFile[];
  readonly mode?: number | undefined;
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
  const copied = inSecret(context, [
    ...uses
      .filter(({ source }) => source.external !== true)
      .map(({ key, use, source, target }) => ({
        key,
        target,
        files: contentOf(context, key, source),
        mode: modeOf(context, key, use),
      })),
    ...(service.volumes ?? []).filter(({ type }) => type === 'bind').map((mount) => bindOf(context, mount)),
  ]);
  const external = uses.filter(({ source }) => source.external === true);
  const externalVolumes = external.map(({ key, use, source: { name = use.source } }, index) => {
    const content = { items: [{ key: name, path: 'file' }], defaultMode: modeOf(context, key, use) };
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

function inSecret(context: ServiceContext, copies: readonly Copy[]): Mounted {
  if (copies.length === 0) return { objects: [], volumes: [], mounts: [] };
  const bytesOf = ({ files }: Copy): number => files.reduce((sum, { data }) => sum + data.length, 0);
  if (copies.reduce((sum, copy) => sum + bytesOf(copy), 0) > filesBytesMax) {
    const largest = copies.reduce((a, b) => (bytesOf(b) > bytesOf(a) ? b : a));
    context.refuse(
      largest.key,
      `a service's files may take 1 MiB together; copy ${largest.target} into the image instead`,
    );
  }
  const entries = copies.flatMap(({ files, mode }, index) =>
    files.map(({ path, data, isExecutable }, at) => ({
      // Root owns the copies, so every user may read them unless the file sets a mode.
      item: { key: `${index}-${at}`, path: posix.join(`${index}`, path), mode: mode ?? (isExecutable ? 0o555 : 0o444) },
      base64: Buffer.from(data).toString('base64'),
    })),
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

function modeOf(
  context: ServiceContext,
  key: string,
  { source, mode, uid = '0', gid = '0' }: FileUse,
): number | undefined {
  if (mode === undefined) return undefined;
  const bits = (typeof mode === 'string' ? Number.parseInt(mode, 8) : mode) & 0o777;
  if (uid === '0' && gid === '0') return bits;
  context.warn(key, `${source} belongs to root, so every user in the container may read it`);
  return bits | ((bits & 0o500) >> 6);
}

function bindOf(context: ServiceContext, { source = '', target, read_only: isReadOnly }: Mount): Copy {
  const masks = (context.service.volumes ?? []).filter((other) => other.type === 'volume' && !other.source);
  const mask = masks.find((other) => other.target.startsWith(posix.join(target, '/')));
  if (mask !== undefined) {
    context.refuse(
      'volumes',
      `${source} would hide the image's ${mask.target}; move mounts for development into a file that you don't deploy`,
    );
    return { key: 'volumes', target, files: [] };
  }
  if (isReadOnly !== true)
    context.warn(
      'volumes',
      `${target} is a read-only copy of ${source}; add :ro, or make a folder of data a volume with \`shoal compose data import ${source}\``,
    );
  return { key: 'volumes', target, files: read(context, 'volumes', source) };
}

function read(context: ServiceContext, key: string, path: string): readonly LocalFile[] {
  const found = context.surroundings.read(path);
  if (typeof found !== 'string' && found.length > 0) return found;
  const remedy = key === 'volumes' ? 'create it, or use a named volume for data' : 'create it';
  const isOutside = key === 'volumes' && !path.startsWith(context.surroundings.directory) && !path.endsWith('.sock');
  const problem = typeof found === 'string' ? found : `${path} is missing or has no files; ${remedy}`;
  context.refuse(key, isOutside ? `${problem}. If it is on a node, ${tieAdvice}` : problem);
  return [];
}
