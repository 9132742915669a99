// Reads from the state what Traefik serves, and where it runs.

import { objectKey, resourceName } from '../../ids.ts';
import { memoize } from '../../memoize.ts';
import { copyAnnotation, hasProxyClass, hostsOf, ingresses, ingressNames } from '../../objects/network/ingress.ts';
import type { EndpointSlice, KubeObject } from '../../objects/types.ts';
import { createGrouping } from '../grouping.ts';
import { get, list } from '../query.ts';
import { slicesNaming } from '../network/service-slices.ts';
import type { State } from '../state.ts';

const { namespace, proxy } = ingressNames;

export const ingressClassKey = objectKey(resourceName('networking.k8s.io/ingressclasses'), '', proxy);

export const isListOfCopies = ({ metadata }: KubeObject): boolean =>
  metadata.namespace === namespace && metadata.annotations?.[copyAnnotation] !== undefined;

const withoutOwn = memoize((all: readonly KubeObject[]) => all.filter((ingress) => !isListOfCopies(ingress)));

/** All but the one that lists the copies of certificates. */
export const usersIngresses = (state: State): readonly KubeObject[] => withoutOwn(list(state, ingresses));

const byHost = createGrouping(ingresses, hostsOf);

/** The Ingresses with the host in a rule or in `spec.tls`. The list is the same array until one of them changes. */
export const ingressesNaming = (state: State, host: string): readonly KubeObject[] => byHost(state, host).values();

const ofClass = memoize((ingressClass: KubeObject) =>
  memoize((all: readonly KubeObject[]) => {
    const isDefault = ingressClass.metadata.annotations?.['ingressclass.kubernetes.io/is-default-class'] === 'true';
    return all.filter((ingress) => hasProxyClass(ingress, isDefault));
  }),
);

const none: readonly KubeObject[] = [];

/**
 * The Ingresses that the Traefik of `shoal ingress enable` serves. The list is the same array until one of them
 * changes.
 */
export const servedIngresses = (state: State): readonly KubeObject[] => servedAmong(state, usersIngresses(state));

export function servedAmong(state: State, candidates: readonly KubeObject[]): readonly KubeObject[] {
  const ingressClass = get(state, ingressClassKey);
  return ingressClass?.metadata.labels?.['app.kubernetes.io/managed-by'] === 'shoal'
    ? ofClass(ingressClass)(candidates)
    : none;
}

export interface Proxy {
  readonly node: string;
  readonly pod: string;
  readonly ip: string;
  readonly port: number;
}

/** Traefik's ready pods. The list is the same array until its endpoints change. */
export const readyProxies = (state: State, entryPoint: 'web' | 'websecure'): readonly Proxy[] =>
  proxiesIn(slicesNaming(state, namespace, proxy))(entryPoint);

const proxiesIn = memoize((slices: readonly EndpointSlice[]) =>
  memoize((entryPoint: string) => slices.flatMap((slice) => proxiesOfSlice(slice, entryPoint))),
);

function proxiesOfSlice({ ports = [], endpoints = [] }: EndpointSlice, entryPoint: string): Proxy[] {
  const port = ports.find(({ name }) => name === entryPoint)?.port;
  return endpoints.flatMap(({ addresses: [ip], conditions, nodeName: node = '', targetRef }) =>
    ip === undefined || port === undefined || conditions?.ready === false
      ? []
      : [{ node, pod: targetRef?.name ?? '', ip, port }],
  );
}
