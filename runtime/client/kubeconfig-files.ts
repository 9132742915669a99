// Reads kubeconfig files and merges them as kubectl does: the first file to define a name wins.

import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { delimiter, dirname, resolve } from 'node:path';
import { at, listAt, textAt } from '../../cluster/objects/fields.ts';
import { readTextFile } from '../host/text-file.ts';
import { readYamlDocuments } from '../host/yaml-file.ts';

export interface Entry {
  readonly name: string;
  /** The file that defines it, which relative paths start from. */
  readonly path: string;
  /** Its position in that file's list. */
  readonly index: number;
  readonly fields: unknown;
}

export interface Context {
  readonly name: string;
  readonly cluster: Entry;
  readonly user: Entry | undefined;
  readonly namespace?: string;
}

export interface MergedKubeconfig {
  readonly clusters: readonly Entry[];
  readonly users: readonly Entry[];
  /** Of every context, whether or not its cluster is defined. */
  readonly contextNames: readonly string[];
  readonly currentContext: string | undefined;
  /** Those whose cluster is defined. */
  readonly contexts: readonly Context[];
  /** The current context by default. Throws an error that says what is missing. */
  context(name?: string): Context;
}

export function readKubeconfig(paths: readonly string[]): MergedKubeconfig {
  const files = paths.map((path) => ({ path, config: readConfig(path) }));
  const entries = (section: string): Entry[] =>
    files
      .flatMap(({ path, config }) =>
        listAt(config, `${section}s`).map((entry, index) => ({
          name: textAt(entry, 'name'),
          path,
          index,
          fields: at(entry, section),
        })),
      )
      .filter(({ name }, index, all) => all.findIndex((other) => other.name === name) === index);
  const [clusters, users, named] = [entries('cluster'), entries('user'), entries('context')];
  const find = (list: readonly Entry[], name: string): Entry | undefined => list.find((entry) => entry.name === name);
  const contexts = named.flatMap(({ name, fields }) => {
    const cluster = find(clusters, textAt(fields, 'cluster'));
    return cluster === undefined
      ? []
      : [{ name, cluster, user: find(users, textAt(fields, 'user')), namespace: textAt(fields, 'namespace') }];
  });
  const current = files.map(({ config }) => textAt(config, 'current-context')).find((name) => name !== '');
  const where = paths.join(delimiter);
  const advice = named.length === 0 ? '' : `; choose one with --context: ${named.map(({ name }) => name).join(', ')}`;

  function context(name = current): Context {
    if (name === undefined)
      throw new Error(`${where} has no ${named.length === 0 ? 'contexts' : 'current-context'}${advice}`);
    const entry = find(named, name),
      found = contexts.find((each) => each.name === name);
    if (entry === undefined) throw new Error(`${where} has no context "${name}"${advice}`);
    const lacks = (section: string): Error =>
      new Error(`${where} has no ${section} "${textAt(entry.fields, section)}", which the context "${name}" refers to`);
    if (found === undefined) throw lacks('cluster');
    if (found.user === undefined && textAt(entry.fields, 'user') !== '') throw lacks('user');
    return found;
  }

  return { clusters, users, contextNames: named.map(({ name }) => name), currentContext: current, contexts, context };
}

/** An empty file defines nothing, as for kubectl. */
function readConfig(path: string): unknown {
  if (!existsSync(path)) throw new Error(`the kubeconfig ${path} does not exist`);
  const bytes = readFileSync(path);
  const known = parsedFiles.get(path);
  if (known?.bytes.equals(bytes) === true) return known.config;
  const config = parseConfig(path);
  if (parsedFiles.size >= parsedFilesMax) parsedFiles.clear();
  parsedFiles.set(path, { bytes, config });
  return config;
}

/** By path. Each request reads the kubeconfig again, and parsing it would cost more than sending the request. */
const parsedFiles = new Map<string, { readonly bytes: Buffer; readonly config: unknown }>();
const parsedFilesMax = 64;

function parseConfig(path: string): unknown {
  const [config = null, ...more] = readYamlDocuments(path);
  if (typeof config !== 'object' || Array.isArray(config)) throw new Error(`${path} is not a kubeconfig`);
  if (more.length > 0) throw new Error(`${path} has ${more.length + 1} YAML documents; expected one`);
  return config;
}

/** From `FIELD-data`, or from the file that `FIELD` names. */
export function pemOf({ path, fields }: Entry, field: string): Buffer | undefined {
  const inline = textAt(fields, `${field}-data`),
    file = textAt(fields, field);
  if (inline !== '') return Buffer.from(inline, 'base64');
  return file === '' ? undefined : Buffer.from(readTextFile(resolve(dirname(path), file)));
}

export const isShoalAuthority = (base64: string): boolean => isSignedByShoal(Buffer.from(base64, 'base64'));

/** True for the CA itself too. */
export function isSignedByShoal(pem: Buffer | undefined): boolean {
  try {
    return pem !== undefined && new X509Certificate(pem).issuer.split('\n').includes('CN=shoal-ca');
  } catch {
    return false;
  }
}
