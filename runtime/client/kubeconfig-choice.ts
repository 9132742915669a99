// Decides which cluster a command talks to. kubectl's current context is often somebody else's cluster, so Shoal's
// commands use such a context only if `--context` names it.

import { existsSync, readdirSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { workerKubeconfig } from '../host/data-layout.ts';
import { defaultDir } from '../host/default-dir.ts';
import { runningPeer } from '../host/pid.ts';
import { computer } from './computer.ts';
import { isSignedByShoal, pemOf, readKubeconfig } from './kubeconfig-files.ts';
import type { Context, Entry, MergedKubeconfig } from './kubeconfig-files.ts';

export interface KubeconfigFlags {
  readonly kubeconfig?: string;
  /** A peer's directory, or that of `shoal dev`: its kubeconfig is used. */
  readonly dir?: string;
  readonly context?: string;
  /** A cluster's name in the kubeconfig. Unlike `context`, it allows failing over to the cluster's other peers. */
  readonly cluster?: string;
  /** Set for a command that changes the cluster, which then names it on standard error. */
  readonly namesTarget?: boolean;
  /** Set for a command that changes nothing. Only such a command turns from a stopped `shoal dev` to another cluster. */
  readonly onlyReads?: boolean;
  /** Instead of the context's: another peer of the same cluster. */
  readonly server?: string;
  /** For the library: in a file that the flags or $KUBECONFIG name, the current context may be any cluster's. */
  readonly anyCluster?: boolean;
  /** Like `anyCluster`, and also use ~/.kube/config and $HTTPS_PROXY, for a command that also works on Kubernetes. */
  readonly orKubectl?: boolean;
}

export interface Choice {
  readonly paths: readonly string[];
  readonly config: MergedKubeconfig;
  readonly context: Context;
}

type Notify = (line: string, topic?: string) => void;

/** `notify` gets the remarks on the choice. */
export function chooseContext(flags: KubeconfigFlags, notify: Notify = mention): Choice {
  const choice = findContext(flags, notify);
  if (flags.namesTarget === true)
    notify(targetLine(clusterNameOf(choice.context.name), choice.context.cluster.path), 'target');
  return choice;
}

/** `shoal add` names its contexts CLUSTER and CLUSTER/NODE. */
export const clusterNameOf = (context: string): string => context.replace(/\/.*/, '');

export const targetLine = (cluster: string, path: string): string => `Cluster: ${cluster} (${path})`;

/** For a chore that reports the failure of a command it ran, and has named the cluster already. */
export const withoutTargetLine = (errors: string): string => errors.replace(/^Cluster: .*\n/m, '');

function findContext(flags: KubeconfigFlags, notify: Notify): Choice {
  const paths = findKubeconfigs(flags, notify),
    config = readKubeconfig(paths),
    where = paths.join(delimiter);
  if (flags.context === undefined && flags.cluster !== undefined)
    return { paths, config, context: config.context(mainContextOf(flags.cluster, config, where)) };
  const isNamed = (flags.kubeconfig ?? flags.dir) !== undefined || filesInEnvironment().length > 0;
  const takesAny = flags.context !== undefined || flags.orKubectl === true || (flags.anyCluster === true && isNamed);
  const current = config.contexts.find(({ name }) => name === config.currentContext);
  if (takesAny || (current !== undefined && isShoalContext(current)))
    return { paths, config, context: config.context(flags.context) };

  const [only, ...others] = shoalClusters(config);
  if (only === undefined) {
    throw new Error(
      `the context "${config.context().name}" of ${where} is not a Shoal cluster; name another file with --kubeconfig. ` +
        'If it is one behind a proxy, name it with --context',
    );
  }
  if (others.length > 0) {
    const names = [only, ...others].map(({ name }) => name).join(', ');
    throw new Error(`the current context of ${where} is not a Shoal cluster; choose one with --context: ${names}`);
  }
  if (current !== undefined)
    notify(`Using the context "${only.name}", because "${current.name}" is not a Shoal cluster.`);
  return { paths, config, context: config.context(only.name) };
}

/** The context of that name, or else the first one that leads to a cluster of that name, as for kubectl. */
function mainContextOf(cluster: string, config: MergedKubeconfig, where: string): string {
  const { contexts } = config;
  const found = contexts.find(({ name }) => name === cluster) ?? contexts.find((each) => each.cluster.name === cluster);
  if (found !== undefined) return found.name;
  const names = shoalClusters(config).map(({ name }) => name);
  const advice = names.length === 0 ? '' : `; choose one with --cluster: ${names.join(', ')}`;
  throw new Error(`${where} has no cluster "${cluster}"${advice}`);
}

export function findKubeconfigs(flags: KubeconfigFlags, notify: Notify = mention): [string, ...string[]] {
  const { kubeconfig, dir, orKubectl, context = flags.cluster } = flags;
  if (kubeconfig !== undefined) return [kubeconfig];
  if (dir !== undefined) {
    if (existsSync(join(dir, 'kubeconfig'))) return [join(dir, 'kubeconfig')];
    if (existsSync(workerKubeconfig(dir))) throw new OnlyWorker(dir);
    throw new Error(`no readable kubeconfig in ${dir}; --dir takes the directory of a member or of \`shoal dev\``);
  }
  const named = filesInEnvironment(),
    [first, ...rest] = named.filter((path) => existsSync(path));
  if (first !== undefined) return [first, ...rest];
  // The defaults would lead to another cluster.
  if (named.length > 0) throw new Error(`$KUBECONFIG names ${named.join(' and ')}, which does not exist`);

  const local = ['.shoal/kubeconfig', join(defaultDir(), 'kubeconfig')].filter((path) => existsSync(path)),
    kubectls = join(homedir(), '.kube', 'config');
  const stopped = local.filter((path) => isStoppedDevCluster(dirname(path)));
  const usable = [...local.filter((path) => !stopped.includes(path)), kubectls, ...stopped].filter((path) =>
    existsSync(path),
  );
  const found =
    usable.find((path) => {
      if (path !== kubectls) return context === undefined || readKubeconfig([path]).contextNames.includes(context);
      const { contexts } = readKubeconfig([path]);
      return (
        orKubectl === true || contexts.some((each) => each.name === (context ?? each.name) && isShoalContext(each))
      );
    }) ?? local[0];
  if (found !== undefined) {
    const [skipped] = stopped;
    // A stopped cluster that comes later in the search wouldn't have been chosen anyway.
    if (context === undefined && skipped !== undefined && skipped === local[0] && found !== skipped)
      passOver(dirname(skipped), found, flags, notify);
    return [found];
  }
  if (existsSync(workerKubeconfig(defaultDir()))) throw new OnlyWorker(defaultDir());
  throw new Error(
    `no kubeconfig found${existsSync(kubectls) ? `, and ${kubectls} has no Shoal cluster${context === undefined ? '' : ` named "${context}"`}` : ''}; ` +
      "name one with --kubeconfig, or a peer's directory with --dir. " +
      'To create a cluster, run `shoal dev` for this computer, or `shoal add` for your servers',
  );
}

function passOver(stoppedDir: string, found: string, { onlyReads }: KubeconfigFlags, notify: Notify): void {
  if (onlyReads === true) return notify(`Using ${found}, because the cluster in ${stoppedDir} is not running.`);
  throw new Error(
    `nothing was changed, because the cluster in ${stoppedDir} is not running. Start it with \`shoal dev\`. ` +
      `If you mean another cluster, name it with --cluster, or pass --kubeconfig ${found}`,
  );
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

/** The flags lead to a worker's directory, and to no kubeconfig. */
class OnlyWorker extends Error {
  readonly dir: string;
  constructor(dir: string) {
    super(`${dir} holds a worker, which has no administrator's kubeconfig; run this on a member, or pass --kubeconfig`);
    this.dir = dir;
  }
}

const filesInEnvironment = (): string[] =>
  (process.env['KUBECONFIG'] ?? '').split(delimiter).filter((path) => path !== '');

export function isShoalContext({ cluster, user }: Context): boolean {
  return [pemIn(cluster, 'certificate-authority'), user && pemIn(user, 'client-certificate')].some(isSignedByShoal);
}

/** Another cluster's entry may name a file that is gone. */
function pemIn(entry: Entry, field: string): Buffer | undefined {
  try {
    return pemOf(entry, field);
  } catch {
    return undefined;
  }
}

/** One context of each: that with the shortest name, which is the main one of `shoal add`. */
function shoalClusters({ contexts }: MergedKubeconfig): Context[] {
  const sorted = contexts.filter(isShoalContext).toSorted((a, b) => a.name.length - b.name.length);
  const byAuthority = Map.groupBy(sorted, ({ cluster }) =>
    String(pemIn(cluster, 'certificate-authority') ?? cluster.name),
  );
  return [...byAuthority.values()].flatMap((group) => group.slice(0, 1));
}

function isStoppedDevCluster(dir: string): boolean {
  const peers = readdirSync(dir).filter((name) => /^peer-\d+$/.test(name));
  return peers.length > 0 && peers.every((name) => runningPeer(join(dir, name)) === null);
}

const mentioned = new Set<string>();

/** Once, although a command may open several clients. Scripts read only the standard output. */
function mention(line: string, topic = line): void {
  if (!mentioned.has(topic)) computer().console.error(line);
  mentioned.add(topic);
}
