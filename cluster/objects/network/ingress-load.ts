// What a node reports when its Traefik is overloaded.

import { at, textsAt } from '../fields.ts';
import { shoalKey } from '../keys.ts';
import type { KubeObject, Pod } from '../types.ts';
import { ingressNames } from './ingress.ts';

export const ingressLoadAnnotation = shoalKey('ingress-load');

export interface IngressLoad {
  /** Traefik's names for the backends whose visitors it has recently turned away. */
  readonly fullBackends: readonly string[];
  /** The node has recently restarted Traefik to free memory. */
  readonly wasRestarted: boolean;
}

/** What the node reports about the load of its ingress. Null if the node reports nothing, or something unreadable. */
export function ingressLoadOf({ metadata }: KubeObject): IngressLoad | null {
  const text = metadata.annotations?.[ingressLoadAnnotation];
  if (text === undefined) return null;
  try {
    const report: unknown = JSON.parse(text);
    return { fullBackends: textsAt(report, 'fullBackends'), wasRestarted: at(report, 'wasRestarted') === true };
  } catch {
    return null;
  }
}

/** Whether the pod is the node's Traefik, and its size is the result of a site's accident, and not a peak to plan for. */
export const isOverloadedProxy = (pod: Pod, node: KubeObject | null): boolean =>
  isProxyPod(pod) && node !== null && ingressLoadOf(node) !== null;

export const isProxyPod = ({ metadata }: Pod): boolean =>
  metadata.namespace === ingressNames.namespace && metadata.labels?.['app.kubernetes.io/name'] === ingressNames.proxy;
