// `shoal dev`: several peers on this machine, each a process of its own, and what a newcomer needs next.
//
// What always holds: a peer that is killed stays dead until it is started again by hand; the end of `dev`
// stops every peer that it started and removes the containers of them all; while a peer of the directory is
// a member, the others come in through it, and no second cluster is founded.

import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { styleText } from 'node:util';
import { allEnded, createLimiter } from '../client/at-once.ts';
import { until, within } from '../client/waiting.ts';
import { adminCertificate, readAuthority } from '../peer/authority.ts';
import { writeKubeconfig } from '../api/http/kubeconfig.ts';
import { peerEnvironment } from '../host/allocator.ts';
import { nodeFlags } from '../host/node-flags.ts';
import { refuseForeignDevFiles, resolveRuntime, trafficNotice } from '../admin/machine/dev-host.ts';
import { readSettings, writeSettings } from '../peer/settings.ts';
import type { Settings } from '../peer/settings.ts';
import type { RuntimeChoice } from '../engines/choice.ts';
import type { PeerStatus } from '../../actors/member/status/status.ts';
import type { Node } from '../../cluster/objects/types.ts';
import { createNetworkIdentity } from '../replication/libp2p/identity.ts';
import { portMax, WrongCall } from './terminal/arguments.ts';
import { openClient } from '../client/requests.ts';
import type { Answer, RawClient } from '../client/requests.ts';
import { serveDashboard } from './dashboard.ts';
import { emptied } from '../admin/machine/emptied.ts';
import { freePort } from '../host/free-port.ts';
import { hello } from './hello.ts';
import { createProgress } from '../client/progress.ts';
import type { Progress } from '../client/progress.ts';
import { awaitRedundancy } from './redundancy.ts';
import { runningPeer } from '../host/pid.ts';
import { releaseTrafficOf, removePods } from '../admin/machine/remove-pods.ts';
import { requestLeave } from '../client/leave.ts';
import { makeToken } from './membership/token.ts';
import { ownKubeletDirs } from '../host/kubelet-dirs.ts';
import { pausedSetting } from './start/pause-flag.ts';

export interface DevFlags {
  readonly peers?: number;
  readonly dir: string;
  readonly runtime: RuntimeChoice;
  readonly containerRuntimeEndpoint?: string;
  readonly apiPort: number;
  readonly hello?: boolean;
  readonly pause?: readonly string[];
}

const peersDefault = 3, startTimeoutMs = 90_000, stopTimeoutMs = 30_000, lookEveryMs = 100;

interface Session {
  readonly dir: string;
  readonly flags: DevFlags;
  /** The names of its peers end in 1 to this. */
  readonly peers: number;
  readonly progress: Progress;
  readonly children: Map<string, ChildProcess>;
  /** No peer is started any more. */
  stopping: boolean;
}

const homeOf = ({ dir }: Session, n: number): string => join(dir, `peer-${n}`);

export async function dev(flags: DevFlags): Promise<void> {
  const dir = resolve(flags.dir);
  const session: Session = {
    dir, flags, peers: peersOf(dir, flags.peers), progress: createProgress(), children: new Map(),
    stopping: false,
  };
  if (flags.apiPort + session.peers > portMax + 1) {
    throw new WrongCall(`--api-port ${flags.apiPort} leaves no ports for ${session.peers} peers`);
  }
  for (let n = 1; n <= session.peers; n++) {
    const pid = runningPeer(homeOf(session, n));
    if (pid !== null) {
      throw new Error(`peer-${n} in ${session.dir} is already running, as process ${pid}; `
        + 'stop it first, or choose another --dir and --api-port');
    }
  }
  refuseForeignDevFiles(dir, Array.from({ length: session.peers }, (_, at) => homeOf(session, at + 1)));
  mkdirSync(session.dir, { recursive: true, mode: 0o700 });
  const ending = stopOnSignal(session);
  try {
    await Promise.race([run(session), ending]);
    await ending;
  } finally {
    session.stopping = true;
    session.progress.step('stopping the peers and their pods');
    await stopAll(session);
    session.progress.done('stopped');
  }
  process.exit(process.exitCode ?? 0);
}

/** How many there are to be. Without those that are left out, a cluster may have no quorum. */
function peersOf(dir: string, wanted: number | undefined): number {
  const homes = existsSync(dir) ? readdirSync(dir).filter((name) => /^peer-\d+$/.test(name)) : [];
  const members = homes.filter((name) => isMember(join(dir, name)));
  const last = (names: readonly string[]): number =>
    Math.max(0, ...names.map((name) => Number(name.slice('peer-'.length))));
  if (wanted === undefined) return Math.max(peersDefault, last(homes));
  if (wanted >= last(members)) return wanted;
  throw new Error(`${dir} holds a cluster of ${members.length} peers, up to peer-${last(members)}: `
    + 'omit --peers to start them all, or choose another --dir');
}

/** As far as its directory knows: it may have been taken out while it was down. */
const isMember = (home: string): boolean =>
  readSettings(home)?.membership === 'member' && existsSync(join(home, 'log'));

const wasMember = (home: string): boolean => (readSettings(home)?.membership ?? 'none') !== 'none';

async function run(session: Session): Promise<void> {
  const { dir, flags, peers, progress } = session;
  const { runtime, notice: whyProcesses } = await resolveRuntime(flags.runtime);
  if (whyProcesses !== undefined) progress.note(whyProcesses);
  const all = Array.from({ length: peers }, (_, at) => at + 1);
  const members = all.filter((n) => isMember(homeOf(session, n))), [first = 1] = members;
  if (members.length === 0 && all.some((n) => wasMember(homeOf(session, n)))) {
    throw new Error(`no peer in ${dir} is a member of its cluster any more: remove ${dir} to start over`);
  }
  const containers = { docker: 'Docker', containerd: 'containerd', process: 'processes, no Docker engine is used' }[runtime];
  // A starting peer keeps a core busy. With more at once, those that run would miss their heartbeats.
  const inTurn = createLimiter(availableParallelism());
  await allEnded((members.length === 0 ? [first] : members).map((n) => inTurn(async () => {
    progress.step(`starting peer-${n}${n === first ? ` (containers: ${containers})` : ''}`);
    await prepare(session, n, runtime, null);
    await launch(session, n).catch((error: unknown) => {
      // It was taken out while it was down, and has just heard of it.
      if (readSettings(homeOf(session, n))?.membership !== 'left') throw error;
    });
  })));
  const door = await findDoor(session);
  const isInside = (name: string): boolean =>
    session.children.has(name) && door.status.members.some((member) => member.name === name);
  await allEnded(all.filter((n) => !isInside(`peer-${n}`)).map((n) => inTurn(async () => {
    progress.step(`starting peer-${n}`);
    await letIn(session, n, runtime, door);
  })));
  await writeContexts(session);
  await nodesReady(session, door.client);
  const redundancy = await awaitRedundancy(door.client);
  progress.done(`${peers} peer${peers === 1 ? '' : 's'} running`);
  console.log(redundancy);
  const notice = await trafficNotice(runtime);
  if (notice !== null) progress.note(notice);
  if (flags.hello === true) await hello(join(dir, 'kubeconfig'), progress);
  const dashboard = await serveDashboard({ dir })
    .then(({ link }) => link(), ({ message }: Error) => `not started: ${message}; try \`${shoal} dashboard\``);
  console.log(`\n${styleText('bold', 'Dashboard:')} ${dashboard}`);
  printNext(session);
}

/** A peer with a quorum, which can let others in. */
interface Door { readonly client: RawClient; readonly listen: string; readonly status: PeerStatus }

/** Peers that start again need a moment to find each other. */
async function findDoor(session: Session): Promise<Door> {
  const door = await within({ pollMs: lookEveryMs, timeoutMs: startTimeoutMs }, async () => {
    for (const name of session.children.keys()) {
      const home = join(session.dir, name), client = openClient({ kubeconfig: join(home, 'kubeconfig') });
      const status = await client.json<PeerStatus>('GET', '/shoal/v1/status').catch(() => null);
      if (status?.quorum === true) return { client, listen: readSettings(home)?.listen ?? '', status };
    }
    session.progress.step('waiting for a leader');
    return undefined;
  });
  if (door !== null) return door;
  throw new Error(`no leader within ${startTimeoutMs / 1_000} s; see DIR/peer-i/log.txt. If too many `
    + `peers are gone for good, start a surviving one by hand and run \`${shoal} recover\`, or remove ${
      session.dir} to start over`);
}

/** Has a peer come in that is new, has left, or lost its directory; what it was before is forgotten. */
async function letIn(session: Session, n: number, runtime: RuntimeChoice, door: Door): Promise<void> {
  const name = `peer-${n}`, home = homeOf(session, n), child = session.children.get(name);
  session.children.delete(name);
  if (child !== undefined) await stopChild(child);
  const known = readSettings(home);
  if (known !== null && wasMember(home)) writeSettings(home, emptied(home, known));
  const through = { address: door.listen, token: await makeToken(door.client, 3_600_000) };
  await prepare(session, n, runtime, through);
  const id = await createNetworkIdentity(home);
  const isTaken = ({ members }: PeerStatus): boolean =>
    members.some((member) => member.name === name && member.id !== id);
  if (isTaken(door.status)) {
    await requestLeave(door.client, { name, abandonLocalData: true }, name);
    await until({ pollMs: lookEveryMs }, async () => !isTaken(await door.client.json<PeerStatus>('GET', '/shoal/v1/status')));
  }
  await launch(session, n);
}

/** A Deployment that comes before its nodes are ready would crowd on the first. */
async function nodesReady({ peers, progress }: Session, client: RawClient): Promise<void> {
  await until({ pollMs: lookEveryMs }, async (waitedMs) => {
    const ready = readyNodes(await client.send('GET', '/api/v1/nodes'));
    progress.step(`waiting for the nodes: ${ready} of ${peers} ready`);
    if (ready >= peers) return true;
    if (waitedMs() > startTimeoutMs) throw new Error(`only ${ready} of ${
      peers} nodes became ready; see DIR/peer-i/log.txt`);
    return false;
  });
}

/** None while nobody leads: what a peer without a quorum says of nodes may be long past. */
export function readyNodes({ status, body, warning }: Answer): number {
  if (status !== 200 || warning !== '') return 0;
  return (JSON.parse(body) as { items: Node[] }).items.filter(({ status: { conditions } = {} }) =>
    conditions?.some(({ type, status: value }) => type === 'Ready' && value === 'True')).length;
}

/** The settings of peer n, kept from an earlier run where there was one. */
async function prepare(session: Session, n: number, runtime: RuntimeChoice,
  through: Settings['join']): Promise<void> {
  const { flags } = session, home = homeOf(session, n), known = readSettings(home);
  // Every peer has a loopback address of its own, so that node ports don't collide. Only Linux has them all.
  const hostIP = process.platform === 'linux' ? `127.0.0.${n}` : '127.0.0.1';
  const apiPort = flags.apiPort + n - 1;
  writeSettings(home, {
    name: `peer-${n}`, hostIP, listen: known?.listen ?? `127.0.0.1:${await choosePort(apiPort + 1_000)}`,
    apiHosts: hostIP === '127.0.0.1' ? [hostIP] : ['127.0.0.1', hostIP], apiPort, runtime,
    engine: known?.engine ?? null, runtimeEndpoint: flags.containerRuntimeEndpoint ?? known?.runtimeEndpoint,
    cpuMilli: availableParallelism() * 1000, memoryBytes: Math.floor(totalmem() / session.peers),
    join: through, membership: known?.membership ?? 'none',
    encryptionKeyFile: known?.encryptionKeyFile ?? null,
    paused: flags.pause === undefined ? known?.paused : await pausedSetting(flags.pause),
    audit: known?.audit ?? null, ...ownKubeletDirs(home),
  });
}

/** This one if it is free: unlike one that the system chooses, no outgoing connection will take it later. */
async function choosePort(wanted: number): Promise<number> {
  return await freePort(wanted).catch(() => freePort(0));
}

/** Starts one peer and waits until it serves its API. Its output goes to DIR/peer-i/log.txt. */
function launch(session: Session, n: number): Promise<void> {
  const { children } = session, name = `peer-${n}`;
  if (session.stopping) return Promise.reject(new Error('interrupted'));
  const home = homeOf(session, n), entry = fileURLToPath(new URL(`./shoal${extension}`, import.meta.url));
  return new Promise((done, fail) => {
    // Its own process group: Ctrl-C reaches `dev` alone, which then stops the peers in order.
    const child = spawn(process.execPath, [...nodeFlags, entry, 'start', '--dir', home],
      { detached: true, env: peerEnvironment(), stdio: ['ignore', 'pipe', 'pipe', 'ipc'] });
    children.set(name, child);
    let output = '';
    const keep = (data: Buffer): void => {
      output = (output + data.toString()).slice(-4_000);
      writeFileSync(join(home, 'log.txt'), data, { flag: 'a' });
    };
    child.stdout?.on('data', keep);
    child.stderr?.on('data', keep);
    const timer = setTimeout(() => fail(new Error(`${name} did not start its API; its output:\n${output}`)),
      startTimeoutMs);
    let served = false;
    child.on('message', () => {
      served = true;
      clearTimeout(timer);
      done();
    });
    child.on('error', fail);
    child.on('exit', (code, signal) => {
      clearTimeout(timer);
      if (served && !session.stopping && children.get(name) === child) {
        session.progress.note(obituary(session, name, code, signal));
      }
      if (children.get(name) === child) children.delete(name);
      // On a machine of its own the table of a killed peer waits for its return; here it would stand before
      // those of the others, with backends that are no more.
      if (!session.stopping) void releaseTrafficOf(home);
      fail(new Error(`${name} ended (${signal ?? `exit ${code}`}) before its API started; its output:\n${
        output}`));
    });
  });
}

const extension = import.meta.url.endsWith('.ts') ? '.ts' : '.js';

/** What is said of a peer that nobody told `dev` to stop. */
function obituary(session: Session, name: string, code: number | null, signal: string | null): string {
  if (readSettings(join(session.dir, name))?.membership === 'left') {
    return `${name} has left the cluster; restart shoal dev to add it again`;
  }
  const end = signal !== null ? 'was killed' : code === 0 ? 'was stopped' : `ended with exit code ${code}`;
  return `${name} ${end}; bring it back with: ${startOf(session, name)}`;
}

async function writeContexts({ dir, flags, peers: count }: Session): Promise<void> {
  const authority = readAuthority(join(dir, 'peer-1'));
  if (authority === null) throw new Error(`${dir}/peer-1 has no CA`);
  const peers = Array.from({ length: count }, (_, at) => ({
    name: `peer-${at + 1}`, server: `https://127.0.0.1:${flags.apiPort + at}`,
  }));
  writeKubeconfig(join(dir, 'kubeconfig'), authority.cert, await adminCertificate(authority), peers,
    'peer-1');
}

/** How this command is called. */
const shoal = import.meta.url.endsWith('.ts') ? 'npm run shoal --' : 'shoal';

/** The words that start one of its peers by hand. */
const startOf = ({ flags }: Session, name: string): string =>
  `${shoal} start --dir ${join(flags.dir, name)}`;

function printNext(session: Session): void {
  const { flags: { dir }, peers } = session;
  const [victim, others] = peers > 1 ? ['peer-2', 'the others carry'] : ['peer-1', 'its pods go'];
  console.log([
    '', styleText('bold', 'Try next'), `  export KUBECONFIG=${dir}/kubeconfig`,
    '  kubectl get nodes,pods -o wide', `  kubectl --context ${victim} get pods -w`,
    `  ${shoal} status`,
    `  kill -9 $(cat ${dir}/${victim}/pid)     # ${others} on`,
    `  ${startOf(session, victim)}   # and bring it back`,
    '', 'Ctrl-C stops everything.', '',
  ].join('\n'));
}

/** Resolves on the first signal; the second ends everything at once. */
function stopOnSignal({ children }: Session): Promise<void> {
  let told = false;
  // Also once all peers are dead: whoever killed the last one may bring it back, and ends this by hand.
  const waits = setInterval(() => undefined, 60_000);
  return new Promise((done) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      process.on(signal, () => {
        done();
        clearInterval(waits);
        if (told) {
          for (const child of children.values()) child.kill('SIGKILL');
          process.exit(1);
        }
        told = true;
      });
    }
  });
}

/** Asks each peer to stop, makes those stop that don't, then removes what they ran. */
async function stopAll(session: Session): Promise<void> {
  await Promise.all([...session.children.values()].map((child) => stopChild(child)));
  for (let n = 1; n <= session.peers; n++) {
    const home = homeOf(session, n), pid = runningPeer(home);
    if (pid !== null) console.log(`peer-${n} was started by hand and is still running: process ${pid}`);
    else await removePods(home, (line) => console.log(`peer-${n}: ${line}`));
  }
}

function stopChild(child: ChildProcess): Promise<void> {
  return new Promise((done) => {
    if (child.exitCode !== null || child.signalCode !== null) return done();
    const timer = setTimeout(() => child.kill('SIGKILL'), stopTimeoutMs);
    child.on('exit', () => {
      clearTimeout(timer);
      done();
    });
    child.kill('SIGTERM');
  });
}
