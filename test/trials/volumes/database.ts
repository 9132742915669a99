// Three hosts on the process runtime, whose pods run this machine's PostgreSQL. Clients connect from the router.

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { globSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Readable } from 'node:stream';
import type { VolumeHealth } from '../../../cluster/state/volumes/replicated-volumes.ts';
import { removePods } from '../../../runtime/admin/machine/remove-pods.ts';
import { engineProblem } from '../../../runtime/storage/replicated/tools.ts';
import { until } from '../../e2e/cluster.ts';
import type { Output } from '../../e2e/cluster.ts';
import { shoalCommand, startHostCluster } from '../../e2e/host-cluster.ts';
import type { HostCluster, HostPeer } from '../../e2e/host-cluster.ts';
import { killProcessesOf } from './power.ts';

export interface DatabaseCluster extends HostCluster {
  volumes(): Promise<VolumeHealth[]>;
  addDatabase(name: string, storageClassName: string, storage: string, kind?: Options['kind']): Promise<Database>;
  /** Runs a command of `shoal` against the first peer. */
  shoal(...args: string[]): Promise<Output>;
}

export interface Database {
  readonly name: string;
  readonly port: number;
  /** Runs one of PostgreSQL's client programs. */
  client(program: string, ...args: string[]): Promise<string>;
  sql(text: string): Promise<string>;
  volume(): Promise<VolumeHealth | undefined>;
  commitRows(): Load;
  stop(): Promise<string>;
}

export interface Load {
  readonly acknowledged: readonly number[];
  /** Waits for some more commits. */
  more(timeoutMs: number): Promise<unknown>;
  stop(): Promise<void>;
}

interface Options {
  readonly name: string;
  readonly storageClassName: string;
  readonly storage: string;
  readonly port: number;
  readonly kind: 'StatefulSet' | 'Deployment';
}

export const postgresBin = globSync('/usr/lib/postgresql/*/bin').sort().at(-1) ?? '';
/** PostgreSQL refuses to run as root. */
export const asNobody = ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'];
const patienceMs = 300_000;

/** `prepare` gets each peer before its first start. `founding` is the command of the first. */
export async function startDatabaseCluster(
  prepare?: (peer: HostPeer) => unknown,
  { shoal = shoalCommand, founding = ['start'], lan = 0, workers = 0, hasWitness = false } = {},
): Promise<DatabaseCluster> {
  const problem = engineProblem() ?? (postgresBin === '' ? 'install the package postgresql' : null);
  if (problem !== null) throw new Error(problem);
  const flags = ['--runtime', 'process'];
  const cluster = await startHostCluster({
    lans: Array.from({ length: 3 + workers }, () => lan),
    workers,
    hasWitness,
    docker: false,
    flags,
    shoal,
    found(first, others) {
      for (const peer of [first, ...others]) prepare?.(peer);
      return first.start([...shoal, ...founding, ...flags]);
    },
  });
  const { peers } = cluster;
  /** Asks the first peer that answers. */
  async function get(path: string): Promise<{ volumes: VolumeHealth[] }> {
    for (const peer of peers) {
      const text = await peer.kubectl('get', '--raw', path, '--request-timeout=5s').catch(() => null);
      if (text !== null) return JSON.parse(text);
    }
    throw new Error(`no peer answers ${path}`);
  }
  const volumes = async (): Promise<VolumeHealth[]> => (await get('/shoal/v1/volumes')).volumes;
  let port = 5431;
  return {
    ...cluster,
    volumes,
    shoal: (...args) => cluster.peer(1).run([...shoalCommand, ...args, '--kubeconfig', cluster.peer(1).kubeconfig]),
    addDatabase: (name, storageClassName, storage, kind = 'StatefulSet') =>
      addDatabase({ ...cluster, volumes }, { name, storageClassName, storage, kind, port: (port += 1) }),
    async close() {
      for (const peer of peers) await killProcessesOf(peer);
      for (const { kubeconfig } of peers) await removePods(dirname(kubeconfig), console.log).catch(console.log);
      await cluster.close();
    },
  };
}

async function addDatabase(
  cluster: Omit<DatabaseCluster, 'addDatabase' | 'shoal'>,
  options: Options,
): Promise<Database> {
  const { name, port } = options,
    { peers, router } = cluster;
  const command = (program: string, args: string[]): string[] => [
    'env',
    'PGCONNECT_TIMEOUT=2',
    'PGUSER=postgres',
    `PGPORT=${port}`,
    `PGHOST=${peers.map(({ ip }) => ip).join()}`,
    join(postgresBin, program),
    ...args,
  ];
  const client = (program: string, ...args: string[]): Promise<string> => router.ok(command(program, args));
  const psql = [
    '-XAtq',
    '--set=ON_ERROR_STOP=1',
    '--dbname=keepalives_idle=1 keepalives_interval=1 tcp_user_timeout=4000',
  ];
  const sql = (text: string): Promise<string> => client('psql', ...psql, '--command', text);
  await cluster.peer(1).apply(...workload(options));
  await until(`database ${name}`, () => sql('select 1'), patienceMs);
  return {
    name,
    port,
    client,
    sql,
    volume: async () => (await cluster.volumes()).find(({ claim }) => claim === `default/data-${name}-0`),
    commitRows: () => commitRows(() => router.spawn(command('psql', psql))),
    stop: () => cluster.peer(1).kubectl('delete', options.kind, name, '--cascade=foreground'),
  };
}

/** Throws if a committed row is missing. Returns how many there are. */
export async function expectRows({ sql }: Database, load: Load, after: string): Promise<number> {
  const acknowledged = [...load.acknowledged];
  const stored = new Set(
    (await until('the rows', () => sql('select id from rows'), patienceMs)).split('\n').map(Number),
  );
  const lost = acknowledged.filter((id) => !stored.has(id));
  if (lost.length > 0) throw new Error(`${after}: lost ${lost.length} of ${acknowledged.length} rows`);
  return acknowledged.length;
}

/** Commits numbered rows, one at a time, on whichever host answers. */
function commitRows(connect: () => ChildProcess): Load {
  const acknowledged: number[] = [],
    pauseMs = 20;
  let id = 0,
    isStopped = false;
  async function session(): Promise<void> {
    const child = connect(),
      closed = once(child, 'close');
    const next = (): unknown =>
      isStopped
        ? child.stdin?.end()
        : child.stdin?.write(`insert into rows values (${(id += 1)}, repeat(md5(random()::text), 30)) returning id;\n`);
    child.stdin?.on('error', () => undefined);
    child.stderr?.resume();
    createInterface({ input: child.stdout as Readable }).on('line', (line) => {
      acknowledged.push(Number(line));
      setTimeout(next, pauseMs);
    });
    next();
    await closed;
  }
  const ended = (async () => {
    while (!isStopped) await session().then(() => sleep(500, undefined, { ref: false }));
  })();
  return {
    acknowledged,
    more(timeoutMs) {
      const goal = acknowledged.length + 10;
      return until('more commits', () => acknowledged.length >= goal, timeoutMs);
    },
    stop() {
      isStopped = true;
      return ended;
    },
  };
}

function workload({ name, storageClassName, storage, port, kind }: Options): object[] {
  const labels = { app: name };
  // Test hosts share their process ids, so a lock file may name a process of another host.
  const script = `cd /data; [ -d main ] || { rm -rf new; initdb --no-sync -k -U postgres --no-locale new
      echo host all all all trust >>new/pg_hba.conf; sync -f new; mv new main; }
    rm -f main/postmaster.pid
    exec postgres -D main -p ${port} -k '' -h '*' -c max_wal_size=128MB -c recovery_init_sync_method=syncfs`;
  // PostgreSQL keeps its statistics there. The host's /dev/shm would keep those of every server that a trial kills.
  const sharedMemory = { name: 'shm', emptyDir: { medium: 'Memory' } };
  const container = {
    name: 'postgres',
    image: 'shoal.dev/host',
    command: [...asNobody, 'sh', '-ec', script],
    env: [{ name: 'PATH', value: `${postgresBin}:/usr/bin:/bin` }],
    volumeMounts: [
      { name: 'data', mountPath: '/data' },
      { name: sharedMemory.name, mountPath: '/dev/shm' },
    ],
  };
  const claim = { storageClassName, accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } };
  const owner = (volumes: object[], more: object = {}): object => ({
    apiVersion: 'apps/v1',
    kind,
    metadata: { name },
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [container], volumes: [sharedMemory, ...volumes] } },
      ...more,
    },
  });
  if (kind === 'StatefulSet')
    return [owner([], { volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }] })];
  const claimName = `data-${name}-0`;
  return [
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: claimName }, spec: claim },
    owner([{ name: 'data', persistentVolumeClaim: { claimName } }]),
  ];
}
