// Annotations that give a pod or a Deployment the behaviour of a container under Docker Compose.

import { shoalKey } from '../../keys.ts';
import type { ObjectMeta, Pod } from '../../types.ts';

/** On a Deployment whose replicas were set to 0 because it was stopped or has finished: how many it had. */
export const stoppedReplicasAnnotation = 'shoal.dev/stopped-replicas';

/** With "true", a container that exits with 0 without having been told to stop isn't restarted, nor its pod replaced. */
export const finishOnSuccessAnnotation = 'shoal.dev/finish-on-success';

/** With "true", the pod reaches cluster DNS at Docker's 127.0.0.11, and needs no search path for its namespace's Services. */
export const dockerResolverAnnotation = 'shoal.dev/docker-resolver';

/** The node's devices for the pod's containers, as `SOURCE:TARGET:PERMISSIONS,…`. The pod needs a hostPath volume of /dev. */
export const devicesAnnotation = 'shoal.dev/devices';

/** With "true", the pod's containers never start. Each waits with the reason below, and an `InspectedImage` in JSON as the message. */
export const inspectImageAnnotation = 'shoal.dev/inspect-image';
export const imageInspectedReason = 'ImageInspected';

/** Names in the pod's /etc/hosts for the address of its node, separated by commas. */
export const hostGatewayAnnotation = shoalKey('host-gateway');
export const isHostsName = (name: string): boolean => /^[\w.-]{1,253}$/.test(name);

/** Further ports, separated by commas. A TCP readiness probe of the first container passes if any of them is open. */
export const readyPortsAnnotation = shoalKey('ready-ports');
/**
 * How many of a pod's ports are checked for readiness. They are tried one after the other, and a file may publish a
 * range of thousands.
 */
export const readyPortsMax = 15;
export const readyPortsOf = ({ metadata }: Pod): number[] =>
  (metadata.annotations?.[readyPortsAnnotation]?.split(',', readyPortsMax) ?? [])
    .map(Number)
    .filter((port) => Number.isInteger(port) && port > 0 && port < 65_536);

/** On a Service, with "true": while no endpoint serves, connections go to those that aren't ready yet. */
export const unreadyFallbackAnnotation = shoalKey('unready-fallback');

export const isMarked = ({ metadata }: { readonly metadata?: Partial<ObjectMeta> }, annotation: string): boolean =>
  metadata?.annotations?.[annotation] === 'true';

/** The pod has ended by itself, and is not to be replaced. */
export const isFinished = (pod: Pod): boolean =>
  pod.status?.phase === 'Succeeded' &&
  pod.metadata.deletionTimestamp === undefined &&
  isMarked(pod, finishOnSuccessAnnotation);
