// Collects Kubernetes objects from files, folders and inline values, and remembers where each came from.

import { createHmac, randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { isatty } from 'node:tty';
import { isAbsolute, join } from 'node:path';
import { z } from 'zod';
import { limits } from '../../../cluster/limits.ts';
import { at, fieldsOf, withAt, withoutAt } from '../../../cluster/objects/fields.ts';
import { decodeText } from '../../../cluster/objects/values/text.ts';
import type { YamlPath } from '../../../cluster/objects/values/yaml.ts';
import type { ObjectInput } from '../../../sdk/client.ts';
import { BadInput } from '../../world/artefact.ts';
import { check, locator, readBytes, readDocuments } from './read.ts';
import type { Locate } from './read.ts';
import { withAddress } from './secret-addresses.ts';

export interface Manifest {
  readonly object: ObjectInput;
  /** As it was written, with the identity and owners that it had in another cluster. */
  readonly original?: ObjectInput;
  readonly locate: Locate;
  /** Where a field stands. Absent for an object that no file holds. */
  readonly placeOf?: (path: YamlPath) => Place;
  /** No `---` separates it from the object before, whose keys it overwrites. */
  readonly hidesObject?: boolean;
  /** It has been fitted to a cluster with stand-ins. */
  readonly isAdapted?: boolean;
  /** The manifests only expect it. */
  readonly isStandIn?: boolean;
}

export interface Place {
  /** Absent for standard input. */
  readonly file?: string;
  readonly line: number;
  /** From Helm's `# Source:` comment. The line is one of the rendered output, and not of this file. */
  readonly template?: string;
}

export const placeText = ({ file, line, template }: Place): string =>
  file === undefined ? (template ?? `standard input:${line}`) : `${file}:${line}`;

export const isDumped = ({ original }: Manifest): boolean => Boolean(original?.metadata.uid);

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
    const found = filesAt(isAbsolute(entry) ? entry : join(baseDir, entry), locate([i])).flatMap((file) =>
      parseManifests(readBytes(file), file),
    );
    if (found.length === 0) throw new BadInput(`${locate([i])}: ${entry} contains no Kubernetes objects`);
    return found;
  });
}

/** The files and folders that a flag names. `-` is standard input. */
export function readInputs(paths: readonly string[], flag: string, stdin?: Uint8Array): Manifest[] {
  return paths.flatMap((path) => {
    if (path !== '-') return collectManifests([path], '.', () => flag);
    const found = parseManifests(stdin ?? readStandardInput(flag));
    if (found.length === 0) throw new BadInput(`${flag}: standard input contains no Kubernetes objects`);
    return found;
  });
}

function readStandardInput(flag: string): Uint8Array {
  if (isatty(0)) throw new BadInput(`${flag} - reads standard input; pipe manifests into it`);
  return readFileSync(0);
}

/**
 * For a scenario's `manifests`. It keeps its place for stories. Scenarios get saved, so a Secret keeps only digests,
 * and the addresses of Services.
 */
export function inline({ object, original = object, locate }: Manifest): { apiVersion: string; kind: string } {
  const copy = { ...original, $source: locate([]).split(': ')[0] };
  if (object.kind !== 'Secret') return copy;
  const sizeOf = (field: string, encoding: 'base64' | 'utf8'): number =>
    Object.values(fieldsOf(at(object, field))).reduce<number>(
      (sum, value) => sum + Buffer.byteLength(String(value), encoding),
      0,
    );
  // Measure the Secret before its values are replaced by digests, so that the API still rejects an oversized one.
  const isTooLarge = sizeOf('data', 'base64') + sizeOf('stringData', 'utf8') > limits.configDataBytesMax;
  const digests = (field: string, encoding: 'base64' | 'utf8'): [string, string][] =>
    Object.entries(fieldsOf(at(object, field))).map(([key, value]) => {
      const digest = createHmac('sha256', digestKey)
        .update(String(value ?? ''), encoding)
        .digest('hex');
      const bytes = Buffer.from(String(value), encoding);
      // Some types of Secret must hold JSON, so the digest is JSON only if the value is.
      const text = isJson(bytes.toString()) ? JSON.stringify({ digest }) : withAddress(digest, key, bytes.toString());
      return [key, btoa(isTooLarge ? text.padEnd(bytes.length) : text)];
    });
  const { 'kubectl.kubernetes.io/last-applied-configuration': _, ...annotations } = original.metadata.annotations ?? {};
  const data = Object.fromEntries([...digests('data', 'base64'), ...digests('stringData', 'utf8')]);
  return withAt(withAt(withoutAt(copy, 'stringData'), 'data', data), 'metadata.annotations', annotations);
}

function isJson(text: string): boolean {
  try {
    return JSON.parse(text) !== undefined;
  } catch {
    return false;
  }
}

/** Without it, a weak password could be guessed from its digest. */
const digestKey = randomBytes(16);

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

/** What Helm prints before the manifests when it downloads a chart or its dependencies. */
const helmLog = /^(Pulled: |Hang tight |Getting updates |Saving \d+ charts)(.*\r?\n(?!.*apiVersion)){1,500}?(?=---)/gm;

/** Turns JSON objects that follow each other, as `jq` prints them, into YAML documents on the same lines. */
function splitJsonStream(text: string): string {
  if (!/^\s*\{/.test(text) || /^---/m.test(text)) return text;
  // The pattern also matches strings, so that it skips the braces in them.
  return text.replace(/"[^"\\\n]*(?:\\.[^"\\\n]*)*"|\}\s*(?=\{)/g, (match) => {
    if (match.startsWith('"')) return match;
    const lineEnds = match.replace(/[^\n]/g, '') || '\n';
    return `}${lineEnds}--- `;
  });
}

function parseManifests(bytes: Uint8Array, file?: string): Manifest[] {
  const text = decodeText(bytes)?.replace(helmLog, (log) => log.replace(/.+/g, ''));
  const documents = readDocuments(
    file ?? 'standard input',
    text === undefined ? bytes : Buffer.from(splitJsonStream(text)),
  );
  let current: string | undefined;
  const templates = (text ?? '')
    .split(/\r\n?|\n/)
    .map(
      (line) =>
        (current = line.startsWith('---')
          ? undefined
          : (/^# Source: (\S+\/templates\/.*\S)/.exec(line)?.[1] ?? current)),
    );
  return documents.flatMap((document) => {
    const isTwice = (key: string): boolean => document.duplicates.some(({ path }) => path.join() === key);
    const hidesObject = isTwice('kind') && isTwice('metadata');
    const template = templates[document.lineOf(['kind']) - 1];
    const placeOf = (path: YamlPath): Place => ({
      ...(file && { file }),
      line: document.lineOf(path),
      ...(template && { template }),
    });
    return unpack(
      document.value,
      locator((path) => placeText(placeOf(path))),
      placeOf,
    ).map((each) => (hidesObject ? { ...each, hidesObject } : each));
  });
}

function unpack(value: unknown, locate: Locate, placeOf?: Manifest['placeOf']): Manifest[] {
  const { kind, items } = (value ?? {}) as { kind?: unknown; items?: unknown };
  if (String(kind).endsWith('List') && Array.isArray(items)) {
    return items.flatMap((item, i) =>
      unpack(item, (path) => locate(['items', i, ...path]), placeOf && ((path) => placeOf(['items', i, ...path]))),
    );
  }
  const { $source, ...object } = check(value, envelope, locate) as ObjectInput & { $source?: unknown };
  // The output of `kubectl get -o yaml` carries the identity that the object had in another cluster.
  const { uid, resourceVersion, managedFields, ownerReferences, ...metadata } = object.metadata;
  return [
    {
      object: { ...object, metadata },
      original: object,
      locate: typeof $source === 'string' ? locator(() => $source) : locate,
      ...(placeOf && { placeOf }),
    },
  ];
}
