// Finds data that a pod keeps where its replacement won't find it. No field says what a directory holds, so this goes
// by names and images, and an annotation has the last word.

import { at } from '../fields.ts';
import type { PersistentVolume } from './storage.ts';
import type { Container, PodSpec } from '../types.ts';

/** Files that don't follow a pod to its replacement. */
export interface LocalData {
  /** `the emptyDir db-data`. */
  readonly place: string;
  /** False if they may just as well be scratch files. */
  readonly isCertain: boolean;
  /** They stay on the node, where a later pod finds them. */
  readonly staysOnNode: boolean;
}

/** `important` or `disposable`. */
export const localDataAnnotation = 'shoal.dev/local-data';

const databases = new RegExp(
  `^(${[
    'postgres(ql)?',
    'postgis',
    'timescaledb(-ha)?',
    'pgvector',
    'spilo.*',
    'mysql(-server)?',
    'mariadb',
    'percona.*',
    'mssql.*',
    'mongo(db)?(-community-server)?',
    'couch(db|base)',
    'cassandra',
    'scylla',
    'cockroach',
    'clickhouse(-server)?',
    'neo4j',
    'influxdb',
    'elasticsearch',
    'opensearch',
    'etcd',
    'zookeeper',
    '(cp-)?kafka',
    'rabbitmq',
    'minio',
  ].join('|')})$`,
);
/** Used as caches as often as for data. */
const stores = /^(redis(-stack.*)?|valkey|keydb)$/;
const quorumPrograms =
  /^(etcd|(cp-)?zookeeper|(cp-)?kafka|redpanda|rabbitmq|nats|consul|vault|openbao|cockroach|yugabyte|mongo(db)?(-community-server)?|elasticsearch|opensearch|cassandra|scylla|minio|.*galera|percona-xtradb-cluster|clickhouse-keeper|redis-(sentinel|cluster)|pd|tikv)$/;
/** The `quorumPrograms` that stop serving without a majority of their replicas, however they are configured. */
const majorityPrograms = /^(etcd|(cp-)?zookeeper|consul|cockroach|clickhouse-keeper)$/;
const dataWord =
  /^(.*data|datadir|db|database|storage|store|state|uploads?|media|repos?|backups?|wal|persistence|postgres(ql)?|mysql)$/;
const scratchWord = new RegExp(
  `^(${[
    'tmp.*',
    'temp',
    'scratch',
    '.*cache',
    'run',
    'logs?',
    'd?shm',
    'sock(et)?s?',
    'pid',
    'conf(ig)?s?',
    'etc',
    'certs?',
    'tls',
    'secrets?',
    'keys?',
    'token',
    'bin',
    'plugins?',
    'work(dir|space)?',
    'dev',
    'proc',
    'sys',
    'modules',
    'kubelet',
    'cni',
    'envoy',
    'istio',
  ].join('|')})$`,
);

const programOf = ({ image }: Container): string => image.replace(/@.*/, '').replace(/.*\//, '').replace(/:.*/, '');
const wordsOf = (text: string): string[] => text.toLowerCase().split(/[^a-z]+/);

export const runsDatabase = (spec: PodSpec): boolean =>
  spec.containers.map(programOf).some((program) => databases.test(program) || stores.test(program));

/** Whether a pod runs a database, other than one that is often used as a cache. */
export const runsDurableDatabase = (spec: PodSpec): boolean =>
  spec.containers.map(programOf).some((program) => databases.test(program));

export const runsQuorum = (spec: PodSpec): boolean =>
  spec.containers.map(programOf).some((program) => quorumPrograms.test(program));

export const runsMajorityVote = (spec: PodSpec): boolean =>
  spec.containers.map(programOf).some((program) => majorityPrograms.test(program));

/**
 * Whether it runs PostgreSQL up to 17 with a volume where version 18 wants it. The image's `VOLUME` lies below that,
 * so Kubernetes gives the data an unnamed volume instead.
 */
export function hidesPostgresVolume({ containers }: PodSpec): boolean {
  return containers.some((container) => {
    const { image, env = [], volumeMounts = [] } = container;
    const paths = volumeMounts.map(({ mountPath }) => mountPath.replace(/\/$/, ''));
    const dataDir = env.find(({ name }) => name === 'PGDATA')?.value ?? '/var/lib/postgresql/data';
    return (
      /^(postgres|postgis|pgvector)$/.test(programOf(container)) &&
      /:(pg)?(9|1[0-7])\b[^/]*$/.test(image.replace(/@.*/, '')) &&
      `${dataDir}/`.startsWith('/var/lib/postgresql/data/') &&
      paths.includes('/var/lib/postgresql') &&
      !paths.some((path) => path.startsWith('/var/lib/postgresql/data'))
    );
  });
}

/** Paths of the system itself, which say nothing about a particular node. */
export const isOnEveryNode = (path: string): boolean =>
  /^\/($|(proc|sys|run|tmp|dev\/shm|var\/(run|log|tmp|cache)|(usr\/)?lib\/modules|var\/lib\/(kubelet|docker|containerd)|(etc|opt)\/cni|etc\/(localtime|timezone|machine-id|ssl|pki)|usr\/share)(\/|$))/.test(
    path,
  );

/** Whether a host path may hold an application's data. Devices, sockets and the system's own files don't. */
export const holdsData = (path: string): boolean => !isOnEveryNode(path) && !/^\/dev(\/|$)|\.sock$/.test(path);

/** The host paths with data that a pod may write. */
export function writtenFolders({ containers, volumes = [] }: PodSpec): string[] {
  const isWritten = (volume: string): boolean =>
    containers.some(({ volumeMounts }) => volumeMounts?.some(({ name, readOnly }) => name === volume && !readOnly));
  return volumes
    .flatMap(({ name, hostPath }) => (hostPath !== undefined && isWritten(name) ? hostPath.path : []))
    .filter(holdsData);
}

export function localDataOf(
  spec: PodSpec,
  declared: string | undefined,
  volumeOf: (claim: string) => PersistentVolume | undefined,
): LocalData[] {
  if (declared === 'disposable') return [];
  const volumes = new Map((spec.volumes ?? []).map((volume) => [volume.name, volume]));
  const found = spec.containers.flatMap((container): LocalData[] => {
    const isDatabase = databases.test(programOf(container));
    const written = (container.volumeMounts ?? [])
      .filter(({ readOnly }) => readOnly !== true)
      .map((mount) => ({ mount, volume: volumes.get(mount.name) }));
    // A mount without a volume belongs to a StatefulSet's claim template.
    const persists = written.some(({ volume }) => volume === undefined || isPersistent(volume));
    const own = written.flatMap(({ mount, volume }): LocalData[] => {
      const claimed = volumeOf(volume?.persistentVolumeClaim?.claimName ?? '');
      if (claimed?.spec.hostPath !== undefined && claimed.spec.nodeAffinity === undefined) {
        return [{ place: `the hostPath volume ${claimed.metadata.name}`, isCertain: true, staysOnNode: true }];
      }
      const type = ['emptyDir', 'ephemeral', 'hostPath'].find((each) => at(volume, each) !== undefined);
      if (type === undefined) return [];
      const words = wordsOf(`${mount.name} ${mount.mountPath} ${volume?.hostPath?.path ?? ''}`);
      // Someone chose a directory on the host so that it would last, whatever it is called.
      const hostPath = volume?.hostPath?.path;
      const isScratch =
        hostPath === undefined
          ? words.some((word) => scratchWord.test(word))
          : isOnEveryNode(hostPath) || hostPath.startsWith('/dev');
      const isData = words.some((word) => dataWord.test(word)) || (isDatabase && !persists);
      if (
        declared !== 'important' &&
        (isScratch || (!isData && (persists || at(volume, 'emptyDir.medium') === 'Memory')))
      )
        return [];
      const place = `the ${type === 'ephemeral' ? 'ephemeral volume' : type} ${mount.name}`;
      return [{ place, isCertain: isData || declared === 'important', staysOnNode: type === 'hostPath' }];
    });
    const isStore = isDatabase || stores.test(programOf(container));
    if (own.length > 0 || persists || !(isStore || declared === 'important')) return own;
    // A store whose data volume is read-only fails to write. It doesn't turn to the container's file system.
    const hasReadOnlyData = (container.volumeMounts ?? []).some(({ name, mountPath }) => {
      const volume = volumes.get(name);
      const isData = wordsOf(`${name} ${mountPath}`).some((word) => dataWord.test(word));
      return isData && (volume === undefined || isPersistent(volume));
    });
    if (hasReadOnlyData && declared !== 'important') return [];
    // With a command of its own, a database's image may only serve as a client.
    const isCertain = declared === 'important' || (isDatabase && container.command === undefined);
    return [{ place: `the file system of its container ${container.name}`, isCertain, staysOnNode: false }];
  });
  return [...new Map(found.map((each) => [each.place, each])).values()];
}

const transientTypes = [
  'name',
  'emptyDir',
  'ephemeral',
  'hostPath',
  'configMap',
  'secret',
  'projected',
  'downwardAPI',
  'image',
];

export const isPersistent = (volume: object): boolean =>
  Object.keys(volume).some((type) => !transientTypes.includes(type));
