// Collects Kubernetes objects from files, folders and inline values, and remembers where each came from.

import { readdirSync, statSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { z } from 'zod';
import type { ObjectInput } from '../../sdk/client.ts';
import { BadInput } from '../world/artefact.ts';
import { check, locator, readDocuments } from './file.ts';
import type { Locate } from './file.ts';

export interface Manifest {
  readonly object: ObjectInput;
  /** As it was written, with the identity and owners that it had in another cluster. */
  readonly original?: ObjectInput;
  readonly locate: Locate;
}

export const manifestList = z.array(
  z.union(
    [z.string().min(1), z.looseObject({ apiVersion: z.string(), kind: z.string() })],
    'expected a file, a folder or a Kubernetes object',
  ),
);

/** Just enough to address the object. The API server validates the rest. */
const envelope = z.looseObject({
  apiVersion: z.string().regex(/^([\w.-]+\/)?[\w-]+$/, 'expected a version, such as v1 or apps/v1'),
  kind: z.string(),
  metadata: z.looseObject({ name: z.string().optional(), namespace: z.string().nullish() }),
});

export function collectManifests(entries: readonly unknown[], baseDir: string, locate: Locate): Manifest[] {
  return entries.flatMap((entry, i) => {
    if (typeof entry !== 'string') return unpack(entry, (path) => locate([i, ...path]));
    const found = filesAt(isAbsolute(entry) ? entry : join(baseDir, entry), locate([i])).flatMap(readManifests);
    if (found.length === 0) throw new BadInput(`${locate([i])}: ${entry} contains no Kubernetes objects`);
    return found;
  });
}

function filesAt(path: string, place: string): string[] {
  try {
    if (!statSync(path).isDirectory()) return [path];
    return readdirSync(path)
      .filter((name) => /^[^.].*\.(ya?ml|json)$/.test(name))
      .sort()
      .map((name) => join(path, name));
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new BadInput(`${place}: cannot read ${path}: ${code === 'ENOENT' ? 'no such file or folder' : message}`);
  }
}

const readManifests = (file: string): Manifest[] =>
  readDocuments(file).flatMap((document) =>
    unpack(
      document.value,
      locator((path) => `${file}:${document.lineOf(path)}`),
    ),
  );

function unpack(value: unknown, locate: Locate): Manifest[] {
  const { kind, items } = (value ?? {}) as { kind?: unknown; items?: unknown };
  if (String(kind).endsWith('List') && Array.isArray(items)) {
    return items.flatMap((item, i) => unpack(item, (path) => locate(['items', i, ...path])));
  }
  const object = check(value, envelope, locate) as ObjectInput;
  // The output of `kubectl get -o yaml` carries the identity that the object had in another cluster.
  const { uid, resourceVersion, managedFields, ownerReferences, ...metadata } = object.metadata;
  return [{ object: { ...object, metadata }, original: object, locate }];
}
