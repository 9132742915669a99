// Decides how Traefik reaches a Service: at its cluster address, on kept connections, or by picking the pods itself, as
// for sticky sessions. Only the cluster address makes visitors wait during a handover.

import { resourceName } from '../../ids.ts';
import { memoize } from '../../memoize.ts';
import { isEnded } from '../../objects/kinds/pod-state.ts';
import { isProxyPod } from '../../objects/network/ingress-load.ts';
import { ingresses, ingressNames, routesOf } from '../../objects/network/ingress.ts';
import { definesKeptTransport } from '../../objects/network/kept-connections.ts';
import { resources } from '../../objects/objects.ts';
import { handoverAnnotation, usesEndpointsAnnotation } from '../../objects/network/service-annotations.ts';
import { composeServiceOf } from '../../objects/records/projects/project-runs.ts';
import type { KubeObject, Pod, Service } from '../../objects/types.ts';
import { isHandingOver, podsOfService, takesConnections } from '../projects/handovers.ts';
import { listsReadyEndpoint } from '../network/service-slices.ts';
import { createGrouping } from '../grouping.ts';
import { supports } from '../level.ts';
import { list } from '../query.ts';
import type { State } from '../state.ts';
import { servedAmong } from './ingress.ts';
import { proxyTemplateOf } from './proxy.ts';

const traefik = 'traefik.ingress.kubernetes.io/service.';

/** Why the cluster address won't do for any kind of route. */
export function whyNotByClusterAddress({ spec }: Service): string | undefined {
  if (spec.clusterIP === 'None') return 'it has no cluster address';
  if (spec.sessionAffinity === 'ClientIP') return 'its session affinity would send all visitors to one pod';
  return spec.internalTrafficPolicy === 'Local' ? 'its cluster address leads only to pods on the same node' : undefined;
}

/** Why Traefik must pick the Service's pods itself. Undefined if the cluster address will do. */
export function whyNotNative(service: Service): string | undefined {
  const {
    metadata: { annotations = {} },
    spec,
  } = service;
  const reason = whyNotByClusterAddress(service);
  if (reason !== undefined) return reason;
  if (Object.keys(annotations).some((name) => name.startsWith(`${traefik}sticky.`))) return 'it has sticky sessions';
  const scheme = annotations[`${traefik}serversscheme`];
  const isHttps = spec.ports?.every(({ port, name = '' }) => port === 443 || name.startsWith('https')) === true;
  return (scheme === undefined ? isHttps : scheme !== 'http')
    ? 'HTTP/2 would keep all requests on one connection'
    : undefined;
}

/** Whether Traefik picks the Service's pods itself, by Shoal's choice or the user's, for an Ingress or an HTTPRoute. */
export function isBalancedByProxy(service: Service): boolean {
  const choices = Object.entries(service.metadata.annotations ?? {}).filter(([name]) =>
    /^traefik\.(ingress\.kubernetes\.)?io\/service\.nativelb$/i.test(name),
  );
  return whyNotNative(service) !== undefined || choices.some(([, value]) => value !== 'true');
}

/** Whether every Traefik has the transport that keeps connections, and every node renews it. */
export function offersKeptTransport(state: State): boolean {
  const template = proxyTemplateOf(state);
  if (template === undefined || !definesKeptTransport(template) || !supports(state, 'kept-connections')) return false;
  return allDefineTransport(list<Pod>(state, resources.pods, ingressNames.namespace));
}

const allDefineTransport = memoize((pods: readonly Pod[]): boolean =>
  pods.every((pod) => !isProxyPod(pod) || isEnded(pod) || definesKeptTransport(pod)),
);

const byBackend = createGrouping(ingresses, (ingress) =>
  routesOf(ingress).map(({ service }) => `${ingress.metadata.namespace}/${service}`),
);

/** The Ingresses, of any class, that name the Service as a backend. */
export const ingressesReaching = (state: State, namespace: string, service: string): readonly KubeObject[] =>
  byBackend(state, `${namespace}/${service}`).values();

/** Whether an Ingress of another controller names the Service. */
export function hasForeignIngress(state: State, { metadata }: Service): boolean {
  const reaching = ingressesReaching(state, metadata.namespace ?? '', metadata.name);
  return servedAmong(state, reaching).length < reaching.length;
}

const classResources = ['networking.k8s.io/ingressclasses', 'gateway.networking.k8s.io/gatewayclasses'].map(
  resourceName,
);

/**
 * Whether a client may learn the addresses of the Service's pods, from DNS or a watch, and connect to them directly.
 * Nothing tells when such a client has dropped a pod. Another controller may have routes of a kind that Shoal can't read.
 */
export function mayBypassRules(state: State, service: Service): boolean {
  if (isBalancedByProxy(service) || hasForeignIngress(state, service)) return true;
  const classes = classResources.flatMap((resource) => list(state, resource));
  if (classes.some(({ metadata }) => metadata.labels?.['app.kubernetes.io/managed-by'] !== 'shoal')) return true;
  const [proxy] = proxyTemplateOf(state)?.spec.containers ?? [];
  if (proxy === undefined) return false;
  const defaults = (proxy.args ?? []).filter((arg) => /\.nativelbbydefault\b/i.test(arg));
  return defaults.length === 0 || defaults.some((arg) => !arg.endsWith('=true'));
}

/** Whether the Service belongs to a deployed service, and its cluster address leads to all of that service's pods. */
export const canUseClusterAddress = (service: Service): boolean =>
  composeServiceOf(service) !== undefined &&
  service.spec.clusterIP !== 'None' &&
  service.spec.internalTrafficPolicy !== 'Local';

/** Whether Traefik has no pod to pick, and should wait at the cluster address for the next one. */
export function waitsAtClusterAddress(state: State, service: Service): boolean {
  if (!canUseClusterAddress(service)) return false;
  if (service.metadata.annotations?.[handoverAnnotation] !== undefined) return true;
  return !podsOfService(state, service).some(takesConnections) || !listsReadyEndpoint(state, service);
}

/**
 * Whether a terminating pod must stay a ready endpoint, because Traefik has yet to be sent to the cluster address. If
 * it learned of the pod's end first, it would answer 503.
 */
export const keepsEndpointForTraefik = (state: State, service: Service, pod: Pod): boolean =>
  service.metadata.annotations?.[usesEndpointsAnnotation] !== undefined &&
  canUseClusterAddress(service) &&
  isHandingOver(state, pod);
