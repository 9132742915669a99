// Finds kubeconfig files and merges them as kubectl does: the first file to define a name wins.

import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { at, listAt, textAt } from '../../cluster/objects/fields.ts';
import { workerKubeconfig } from '../host/data-layout.ts';
import { defaultDir } from '../host/default-dir.ts';
import { readYamlDocuments } from '../host/yaml-file.ts';

export interface KubeconfigFlags {
  readonly kubeconfig?: string;
  /** A peer's directory, or that of `shoal dev`: its kubeconfig is used. */
  readonly dir?: string;
  readonly context?: string;
  /** Instead of the context's: another peer of the same cluster. */
  readonly server?: string;
  /** Also use ~/.kube/config and $HTTPS_PROXY, for a command that also works on Kubernetes. */
  readonly orKubectl?: boolean;
}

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
    return cluster === undefined ? [] : [{ name, cluster, user: find(users, textAt(fields, 'user')) }];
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
  const [config = null, ...more] = readYamlDocuments(path);
  if (typeof config !== 'object' || Array.isArray(config)) throw new Error(`${path} is not a kubeconfig`);
  if (more.length > 0) throw new Error(`${path} has ${more.length + 1} YAML documents; expected one`);
  return config;
}

/** The flags lead to a worker's directory, and to no kubeconfig. */
class OnlyWorker extends Error {
  readonly dir: string;
  constructor(dir: string) {
    super(`${dir} holds a worker, which has no administrator's kubeconfig; run this on a member, or pass --kubeconfig`);
    this.dir = dir;
  }
}

/** The directory of the worker that the flags lead to, if they lead to no kubeconfig. */
export function localWorker(flags: KubeconfigFlags): string | null {
  try {
    findKubeconfigs(flags);
    return null;
  } catch (error) {
    if (error instanceof OnlyWorker) return error.dir;
    throw error;
  }
}

export function findKubeconfigs({ kubeconfig, dir, context, orKubectl }: KubeconfigFlags): [string, ...string[]] {
  if (kubeconfig !== undefined) return [kubeconfig];
  if (dir !== undefined) {
    if (existsSync(join(dir, 'kubeconfig'))) return [join(dir, 'kubeconfig')];
    if (existsSync(workerKubeconfig(dir))) throw new OnlyWorker(dir);
    throw new Error(`no readable kubeconfig in ${dir}; --dir takes the directory of a member or of \`shoal dev\``);
  }
  // If none of the named files exists, the defaults would lead to another cluster.
  const named = (process.env['KUBECONFIG'] ?? '').split(delimiter).filter((path) => path !== '');
  const kubectls = join(homedir(), '.kube', 'config'),
    defaults = ['.shoal/kubeconfig', join(defaultDir(), 'kubeconfig'), ...(orKubectl ? [kubectls] : [])];
  const candidates = named.length > 0 ? named : defaults;
  const [first, ...rest] = candidates.filter((path) => existsSync(path));
  if (first !== undefined) return named.length > 0 ? [first, ...rest] : [first];
  if (named.length === 0 && leadsToShoal(kubectls, context)) return [kubectls];
  if (named.length === 0 && existsSync(workerKubeconfig(defaultDir()))) throw new OnlyWorker(defaultDir());
  throw new Error(
    named.length > 0
      ? `$KUBECONFIG names ${named.join(' and ')}, which does not exist`
      : "no kubeconfig found; name one with --kubeconfig, or a peer's directory with --dir",
  );
}

/** As after `shoal add`. A context of any other cluster is none of Shoal's business. */
function leadsToShoal(path: string, name: string | undefined): boolean {
  if (!existsSync(path)) return false;
  const { contexts, currentContext } = readKubeconfig([path]),
    context = contexts.find((each) => each.name === (name ?? currentContext));
  return isShoalAuthority(textAt(context?.cluster.fields, 'certificate-authority-data'));
}

export function isShoalAuthority(base64: string): boolean {
  try {
    return new X509Certificate(Buffer.from(base64, 'base64')).subject.split('\n').includes('CN=shoal-ca');
  } catch {
    return false;
  }
}
