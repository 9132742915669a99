// A cluster with one peer on each test host, set up with `shoal start` and `shoal join` as a user would.

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { Pod } from '../../cluster/objects/types.ts';
import { removePodVolumes } from '../../runtime/storage/volumes.ts';
import { makeBusybox } from '../docker.ts';
import { until } from './cluster.ts';
import { readyNodeCount } from './host-client.ts';
import { startHosts } from './hosts.ts';
import type { Host, HostsOptions, Namespace } from './hosts.ts';
import type { Containerd } from '../containerd.ts';

export const shoalCommand = [process.execPath, fileURLToPath(new URL('../../runtime/cli/shoal.ts', import.meta.url))];

export interface HostPeer extends Host {
  readonly kubeconfig: string;
  /** Runs the peer, by default with `shoal start`, and waits until it serves the API, or runs as a worker. */
  start(command?: readonly string[]): Promise<void>;
  stop(signal?: NodeJS.Signals): Promise<void>;
  /** Asks this host's peer. Throws if kubectl fails. */
  kubectl(...args: readonly string[]): Promise<string>;
  apply(...objects: readonly object[]): Promise<string>;
  log(): string;
}

export interface HostCluster {
  readonly peers: readonly HostPeer[];
  readonly router: Namespace;
  readonly outsiders: readonly Host[];
  /** Counted from 1, as in their names. */
  peer(n: number): HostPeer;
  /** Waits until exactly `count` pods match and all are ready. They are sorted by node. */
  readyPods(selector: string, count: number): Promise<readonly Pod[]>;
  close(): Promise<void>;
}

export interface HostClusterOptions extends HostsOptions {
  /** Default: Docker. */
  readonly runtime?: 'containerd' | 'docker';
  /** How many of the last hosts join as workers. */
  readonly workers?: number;
  /** How many of the last hosts run no peer, like an owner's computer. The other options don't count them. */
  readonly outsiders?: number;
  /** The last host joins as a witness. */
  readonly hasWitness?: boolean;
  /** Further flags for every peer. */
  readonly flags?: readonly string[];
  /** The command to found the cluster with, such as that of an older release. */
  readonly shoal?: readonly string[];
  /** Starts the first peer in place of `shoal start`, before the others join. */
  found?(first: HostPeer, others: readonly HostPeer[], router: Namespace, command: readonly string[]): Promise<void>;
}

/** Generous, because three engines and three peers may share one busy core. */
export const patienceMs = 120_000;

/** kubectl is costly enough to slow down what it waits for. */
const pollMs = 500;

/** Every engine gets the busybox test image. */
export async function startHostCluster(options: HostClusterOptions): Promise<HostCluster> {
  const { flags = [], shoal = shoalCommand } = options;
  const onContainerd = options.runtime === 'containerd';
  const docker = options.docker ?? !onContainerd;
  const hosts = await startHosts({ ...options, docker });
  const daemons: Containerd[] = [];
  async function runtimeFlags(host: Host): Promise<string[]> {
    if (!onContainerd) return [];
    const { startContainerd } = await import('../containerd.ts');
    const dir = join(host.dir, 'cri');
    const daemon = await startContainerd(dir, (command) => host.spawn(command, join(dir, 'log')));
    daemons.push(daemon);
    return ['--runtime', 'containerd', '--container-runtime-endpoint', daemon.socket];
  }
  const peers = hosts.all.slice(0, hosts.all.length - (options.outsiders ?? 0)).map(peerOn);
  const outsiders = hosts.all.slice(peers.length);
  function peer(n: number): HostPeer {
    const found = peers[n - 1];
    if (found === undefined) throw new Error(`there is no host ${n}`);
    return found;
  }
  async function close(): Promise<void> {
    await Promise.all(peers.map((each) => each.stop('SIGKILL')));
    await Promise.all(daemons.map((daemon) => daemon.close()));
    // Tokens and Secrets are kept in memory, outside the hosts' directories.
    for (const { dir } of peers) await removePodVolumes({ dir: join(dir, 'shoal'), log: console.log });
    await hosts.close();
  }
  try {
    const first = peer(1);
    const images = docker ? peers.map((each) => makeBusybox(each.docker)) : [];
    const founding = [...shoal, 'start', ...flags, ...(await runtimeFlags(first))];
    await Promise.all([
      ...images,
      options.found?.(first, peers.slice(1), hosts.router, founding) ?? first.start(founding),
    ]);
    const newToken = (...more: string[]): Promise<string> =>
      first.ok([...shoal, 'token', 'create', ...more, '--kubeconfig', first.kubeconfig]);
    const workers = peers.slice(peers.length - (options.workers ?? 0));
    const token = peers.length > 1 ? await newToken() : '',
      workerToken = workers.length > 0 ? await newToken('--worker') : '';
    const tokens = new Map(workers.map((worker) => [worker, workerToken]));
    if (options.hasWitness === true) tokens.set(peer(peers.length), await newToken('--witness'));
    const joining = (peer: HostPeer): string[] => [
      ...shoal,
      'join',
      `${first.ip}:7443`,
      '--token',
      tokens.get(peer) ?? token,
      ...flags,
    ];
    await Promise.all(
      peers.slice(1).map(async (each) => each.start([...joining(each), ...(await runtimeFlags(each))])),
    );
    await until(
      'all nodes to be ready',
      async () => (await readyNodeCount(first, first.kubeconfig)) === peers.length,
      patienceMs,
    );
  } catch (error) {
    printLogs(peers);
    await close();
    throw error;
  }
  return { peers, router: hosts.router, outsiders, peer, close, readyPods: (...args) => readyPods(peer(1), ...args) };
}

export function printLogs(peers: readonly HostPeer[]): void {
  for (const peer of peers) console.log(`\n── ${peer.name} ──\n${peer.log().slice(-3_000)}`);
}

export function peerOn(host: Host): HostPeer {
  const home = join(host.dir, 'shoal'),
    logFile = join(host.dir, 'shoal.log'),
    kubeconfig = join(home, 'kubeconfig');
  const kubectl = ['kubectl', '--kubeconfig', kubeconfig, '--cache-dir', join(host.dir, 'kubectl')];
  const log = (): string => (existsSync(logFile) ? readFileSync(logFile, 'utf8') : '');
  let child: ChildProcess | null = null;
  /** A busy machine can cause an election at any time. A write that found no leader is safe to repeat. */
  async function ask(args: readonly string[], input = '', retries = 10): Promise<string> {
    try {
      return await host.ok([...kubectl, ...args], input);
    } catch (error) {
      if (retries === 0 || !String(error).includes('no leader')) throw error;
      await sleep(pollMs);
      return ask(args, input, retries - 1);
    }
  }
  return {
    ...host,
    kubeconfig,
    log,
    async start(command = [...shoalCommand, 'start']) {
      const offset = log().length;
      child = host.spawn([...command, '--dir', home, '--name', host.name], logFile).on('exit', () => {
        child = null;
      });
      await until(
        `the API of ${host.name}`,
        async () => child === null || /API on|is a worker/.test(log().slice(offset)),
        patienceMs,
      );
      if (child === null) throw new Error(`the peer on ${host.name} exited:\n${log().slice(offset)}`);
    },
    async stop(signal = 'SIGTERM') {
      if (child?.kill(signal)) await once(child, 'exit');
    },
    kubectl: (...args) => ask(args),
    apply: (...items) =>
      ask(
        ['apply', '--server-side', '--validate=false', '-f', '-'],
        JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
      ),
  };
}

export function readyPods(peer: Pick<HostPeer, 'kubectl'>, selector: string, count: number): Promise<readonly Pod[]> {
  const isReady = ({ metadata, status }: Pod): boolean =>
    metadata.deletionTimestamp === undefined &&
    status?.conditions?.some((condition) => condition.type === 'Ready' && condition.status === 'True') === true;
  return until(
    `${count} ready pods of ${selector}`,
    async () => {
      const { items } = JSON.parse(await peer.kubectl('get', 'pods', '-l', selector, '-o', 'json')) as { items: Pod[] };
      if (items.length !== count || !items.every(isReady)) return sleep(pollMs, undefined);
      return items.sort((a, b) => (a.spec.nodeName ?? '').localeCompare(b.spec.nodeName ?? ''));
    },
    patienceMs,
  );
}
