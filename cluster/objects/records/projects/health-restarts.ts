// Restarting a compose service that was healthy and keeps failing its health check.
//
// The pod's node reports the failure in a condition. The leader, which sees the whole project, orders the restart in an
// annotation of the pod. So nothing is restarted without a quorum, and a worker needs to know only its own pods.
// All of this is about a pod's first container: the others are services that use its network, and have no port.

import { conditionOf } from '../../conditions.ts';
import { at, numberAt, textAt } from '../../fields.ts';
import { shoalKey } from '../../keys.ts';
import type { Condition, ContainerStatus, KubeObject, Pod } from '../../types.ts';
import { parseImageName } from '../images/image-name.ts';

/** Present only while a container that was ready in this run fails its check. The message names the check and quotes it. */
export const failingCheckCondition = 'shoal.dev/HealthCheckFailing';

export const restartOrderAnnotation = shoalKey('restart-order');

/** It holds for one run of the container and one spell of failures, so it can't act twice. */
export interface RestartOrder {
  readonly containerID: string;
  /** The condition's `lastTransitionTime`. */
  readonly failingSince: string;
  /** How many such restarts there have been in a row, with this one. */
  readonly count: number;
}

export const failingCheckOf = ({ status }: Pod): Condition | null =>
  conditionOf(status?.conditions, failingCheckCondition);

export const mainStatusOf = ({ spec, status }: Pod): ContainerStatus | undefined =>
  status?.containerStatuses?.find(({ name }) => name === spec.containers[0]?.name);

/** The latest order, which may have been carried out long ago. */
export function lastRestartOrderOf(pod: Pod): RestartOrder | null {
  const order = jsonAnnotation(pod, restartOrderAnnotation);
  if (order === undefined) return null;
  return {
    containerID: textAt(order, 'containerID'),
    failingSince: textAt(order, 'failingSince'),
    count: Math.max(0, numberAt(order, 'count') ?? 0),
  };
}

export function isRestartOrdered(pod: Pod): boolean {
  const order = lastRestartOrderOf(pod);
  if (order === null || order.containerID !== mainStatusOf(pod)?.containerID) return false;
  return order.failingSince === failingCheckOf(pod)?.lastTransitionTime;
}

/** `shoal deploy` notes this on the Deployment and not on its pods, so that a change restarts nothing. */
export const restartsWhenUnhealthy = (deployment: KubeObject): boolean =>
  at(jsonAnnotation(deployment, shoalKey('compose')), 'restartsUnhealthy') === true;

/** Whether the Deployment is only the template of one of Compose's jobs, and never has pods. */
export const isJobTemplate = (deployment: KubeObject): boolean =>
  at(jsonAnnotation(deployment, shoalKey('compose')), 'job') !== undefined;

function jsonAnnotation({ metadata }: KubeObject, key: string): unknown {
  const text = metadata.annotations?.[key];
  try {
    return text === undefined ? undefined : JSON.parse(text);
  } catch {
    return undefined;
  }
}

const wordsOf = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/));

const databaseImages = wordsOf(`postgres postgresql postgis pgvector pgvecto timescaledb mysql mariadb percona mongo
  mongodb redis valkey keydb dragonfly clickhouse cassandra scylla elasticsearch opensearch influxdb couchdb neo4j
  cockroach etcd mssql rabbitmq kafka redpanda zookeeper`);
const databaseClients = wordsOf(`pg_isready psql mysqladmin mysql mariadb-admin mariadb --innodb_initialized mongosh
  mongo redis-cli valkey-cli keydb-cli clickhouse-client cqlsh nodetool cypher-shell etcdctl sqlcmd rabbitmqctl
  rabbitmq-diagnostics`);

/**
 * A database or a broker fails its check while it recovers or resynchronises, and a restart would begin that again.
 * It is told by its image's name, or by the client in its check.
 */
export function isDatabase(image: string, check: readonly string[]): boolean {
  const repository = parseImageName(image)?.repository ?? '';
  const imageWords = repository.split(/[^a-z\d]+/);
  const checkWords = check.flatMap((word) => word.split(/[^\w-]+/));
  return imageWords.some((word) => databaseImages.has(word)) || checkWords.some((word) => databaseClients.has(word));
}
