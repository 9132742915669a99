// Test hosts on a closed network. Each host is a network namespace with its own Docker engine. They hang off a
// router that has no uplink, so no packet leaves the test and the real host's routes and firewall stay untouched.

import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import Dockerode from 'dockerode';
import { isLinuxRoot } from '../../runtime/host/command.ts';
import { addressCommands, addressOf, lanCommands, plugCommands, routerNumber } from '../../runtime/rig/network.ts';
import { endWithUs, forget } from '../ending.ts';
import { until } from './cluster.ts';
import type { Output } from './cluster.ts';
import { prepareDocker } from './docker-setup.ts';
import { removeCgroupOf } from '../../runtime/engines/docker/sandbox.ts';

export interface Namespace {
  readonly name: string;
  readonly ip: string;
  /** A scratch directory, removed on close. */
  readonly dir: string;
  /** Ends the command after `limitMs`, by default four minutes. */
  run(command: readonly string[], input?: string, limitMs?: number): Promise<Output>;
  /** Returns the trimmed output, and throws if the command fails. */
  ok(command: readonly string[], input?: string, limitMs?: number): Promise<string>;
  /** Starts a long-running process. Its output goes to `logFile`, or to pipes without one. */
  spawn(command: readonly string[], logFile?: string): ChildProcess;
}

export interface Host extends Namespace {
  readonly docker: Dockerode;
  /** Drops the host's packets at the switch. Its own link stays up. */
  cut(): void;
  heal(): void;
}

export interface Hosts {
  readonly all: readonly Host[];
  /** Also serves as a client outside the cluster. It has no routes to pods. */
  readonly router: Namespace;
  close(): Promise<void>;
}

export interface HostsOptions {
  /** The LAN of each host. With [0, 0, 1], the third host is behind the router. Host n has 10.88.LAN.n. */
  readonly lans: readonly number[];
  /** The hosts are on one public subnet instead, as a hoster's are. Host n has 203.0.113.n. */
  readonly isPublic?: boolean;
  /** Default: true. */
  readonly docker?: boolean;
  /** Docker's image store. Default: SHOAL_TEST_IMAGE_STORE, or else `classic`. */
  readonly imageStore?: string;
  /** Keeps the hosts' files on tmpfs. On a shared disk, one engine's syncs can stall the logs of all peers at once. */
  readonly inMemory?: boolean;
  /** Gives each host's programs its name as their host name, instead of this machine's. */
  readonly named?: boolean;
  /** Returns the words to put before each of the host's commands, its engine's included. */
  prefixFor?(host: Namespace): Promise<readonly string[]>;
}

const obstacles = new Map<boolean, string | null>();

/** Why test hosts can't be created here, or null if they can. */
export function hostsObstacle(docker = true): string | null {
  return obstacles.getOrInsertComputed(docker, findObstacle);
}

function findObstacle(docker: boolean): string | null {
  if (!isLinuxRoot()) return 'test hosts need root on Linux';
  const programs = ['ip', 'nft', 'nsenter', 'conntrack', 'iptables', 'busybox', ...(docker ? ['dockerd'] : [])];
  const missing = programs.find((program) => spawnSync(program, ['--help'], { stdio: 'ignore' }).error);
  if (missing !== undefined) return `test hosts need the program ${missing}`;
  return spawnSync('unshare', ['--net', 'true']).status === 0 ? null : 'network namespaces are not permitted';
}

type Register = (name: string, body: () => Promise<void>) => void;

/** Skips the tests where hosts can't be created, unless SHOAL_DOCKER is `required`. */
export function needingHosts(test: Register & { skip(name: string): void }, docker = true): Register {
  const obstacle = hostsObstacle(docker);
  if (obstacle === null || process.env['SHOAL_DOCKER'] === 'required') return test;
  console.log(`SKIP ${obstacle}`);
  return (name) => test.skip(name);
}

export async function startHosts({
  lans,
  imageStore,
  isPublic = false,
  docker = true,
  inMemory = false,
  named = false,
  prefixFor,
}: HostsOptions): Promise<Hosts> {
  const obstacle = hostsObstacle(docker);
  if (obstacle !== null) throw new Error(obstacle);
  const root = mkdtempSync(join(tmpdir(), 'shoal-'));
  const created: string[] = [],
    all: Host[] = [];
  const ipOf = (lan: number, number: number): string => (isPublic ? `203.0.113.${number}` : addressOf(lan, number));
  const create = (name: string, ip: string, prefix: readonly string[] = []): Namespace => {
    const netns = `${basename(root)}-${name}`;
    execFileSync('ip', ['netns', 'add', netns]);
    created.push(netns);
    configure(netns, 'link set lo up');
    return enter(netns, { name, ip, dir: join(root, name) }, named, prefix);
  };
  const ending = {
    kill: () => destroy(root, created.splice(0)),
    async close() {
      forget(ending);
      await Promise.allSettled(all.map((host) => shutDown(host, `${basename(root)}-${host.name}`)));
      ending.kill();
    },
  };
  endWithUs(ending);
  try {
    const router = create('router', ipOf(lans[0] ?? 0, routerNumber)),
      hub = `${basename(root)}-router`;
    await router.ok(['tee', '/proc/sys/net/ipv4/ip_forward'], '1');
    for (const lan of new Set(lans)) configure(hub, ...lanCommands(lan));
    if (isPublic) configure(hub, `address add ${router.ip}/24 dev lan0`);
    for (const [index, lan] of lans.entries()) {
      const number = index + 1;
      const prefix: string[] = [];
      const host = create(`host-${number}`, ipOf(lan, number), prefix),
        netns = `${basename(root)}-${host.name}`;
      if (inMemory) execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', host.dir]);
      prefix.push(...((await prefixFor?.(host)) ?? []));
      const heal = (): void => configure(hub, `link set ${host.name} master lan${lan} up`);
      configure(hub, ...plugCommands({ port: host.name, lan, namespace: netns, number }));
      configure(netns, ...addressCommands(host.ip));
      const engine = new Dockerode({ socketPath: join(host.dir, 'docker.sock') });
      all.push({ ...host, docker: engine, heal, cut: () => configure(hub, `link set ${host.name} nomaster`) });
    }
    if (docker) await Promise.all(all.map((host) => startEngine(host, `${basename(root)}-${host.name}`, imageStore)));
    return { all, router, close: ending.close };
  } catch (error) {
    await ending.close();
    throw error;
  }
}

export function configure(netns: string, ...commands: readonly string[]): void {
  execFileSync('ip', ['-netns', netns, '-batch', '-'], { input: `${commands.join('\n')}\n` });
}

function enter(
  netns: string,
  { name, ip, dir }: Pick<Namespace, 'name' | 'ip' | 'dir'>,
  named: boolean,
  prefix: readonly string[],
): Namespace {
  mkdirSync(dir);
  const inherited = Object.entries(process.env).filter(([key]) => !/_proxy$|^DOCKER_/i.test(key));
  const env = {
    ...Object.fromEntries(inherited),
    DOCKER_HOST: `unix://${dir}/docker.sock`,
    CONTAINERD_ADDRESS: `${dir}/cri/containerd.sock`,
  };
  const naming = named ? ['unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', name] : [];
  // `ip netns exec` would remount /sys, and Docker needs the cgroups there.
  const inside = (command: readonly string[]): string[] => [
    `--net=/run/netns/${netns}`,
    ...naming,
    ...prefix,
    ...command,
  ];
  const run = (command: readonly string[], input = '', limitMs = 240_000): Promise<Output> =>
    new Promise((resolve) => {
      const child = execFile('nsenter', inside(command), { env, timeout: limitMs }, (error, stdout, stderr) => {
        const ending = error?.killed ? `(the test ended this command after ${limitMs / 1000} s)\n` : '';
        resolve({ code: error === null ? 0 : Number(error.code) || 1, stdout, stderr: ending + stderr });
      });
      child.stdin?.on('error', () => undefined).end(input);
    });
  return {
    name,
    ip,
    dir,
    run,
    async ok(command, input, limitMs) {
      const { code, stdout, stderr } = await run(command, input, limitMs);
      if (code !== 0) throw new Error(`${name}: ${command.join(' ')} exited with ${code}: ${stderr}${stdout}`);
      return stdout.trim();
    },
    spawn(command, logFile) {
      if (logFile === undefined) return spawn('nsenter', inside(command), { env });
      const log = openSync(logFile, 'a');
      // Linux shares CPU between sessions first. In the test's session, all hosts together would get one share.
      const child = spawn('nsenter', inside(command), { env, detached: true, stdio: ['ignore', log, log] });
      closeSync(log);
      return child;
    },
  };
}

async function startEngine(host: Host, id: string, imageStore = process.env['SHOAL_TEST_IMAGE_STORE']): Promise<void> {
  const { dir, docker, spawn: start } = host;
  const setup = { imageStore, firewall: process.env['SHOAL_TEST_FIREWALL'] };
  const config = join(dir, 'daemon.json'),
    log = join(dir, 'docker.log');
  writeFileSync(
    config,
    JSON.stringify({
      hosts: [`unix://${dir}/docker.sock`],
      'data-root': join(dir, 'docker'),
      'exec-root': join(dir, 'exec'),
      pidfile: join(dir, 'docker.pid'),
      'containerd-namespace': id,
      ...(await prepareDocker(host, setup)),
    }),
  );
  start(['dockerd', '--config-file', config], log);
  await until(
    'Docker',
    () =>
      docker.ping().then(
        () => true,
        () => false,
      ),
    90_000,
  ).catch(() => {
    throw new Error(`dockerd did not start:\n${readFileSync(log, 'utf8').slice(-2_000)}`);
  });
}

/** Containers have network namespaces of their own, so they are removed through the engine. */
async function shutDown({ docker }: Host, netns: string): Promise<void> {
  const containers = await docker.listContainers({ all: true }).catch(() => []);
  await Promise.allSettled(containers.map(({ Id }) => docker.getContainer(Id).remove({ force: true })));
  await Promise.allSettled(containers.map(({ Labels }) => removeCgroupOf(Labels)));
  signalAll(netns, 'SIGTERM');
  await until("the host's processes to exit", async () => processesIn(netns).length === 0, 15_000);
}

function processesIn(netns: string): readonly number[] {
  return (execFileSync('ip', ['netns', 'pids', netns], { encoding: 'utf8' }).match(/\d+/g) ?? []).map(Number);
}

function signalAll(netns: string, signal: NodeJS.Signals): void {
  for (const pid of processesIn(netns)) {
    try {
      process.kill(pid, signal);
    } catch {
      // It has just exited.
    }
  }
}

function destroy(root: string, namespaces: readonly string[]): void {
  for (const netns of namespaces) {
    signalAll(netns, 'SIGKILL');
    execFileSync('ip', ['netns', 'delete', netns]);
  }
  const mounts = (): string[] =>
    readFileSync('/proc/mounts', 'utf8')
      .split('\n')
      .map((line) => line.split(' ')[1] ?? '')
      .filter((path) => path.startsWith(`${root}/`));
  for (const path of mounts().reverse()) spawnSync('umount', ['--lazy', path]);
  // A mount that is still there may hold files of the real host.
  if (mounts().length > 0) throw new Error(`still mounted: ${mounts().join(', ')}`);
  rmSync(root, { recursive: true, force: true, maxRetries: 3 });
}
