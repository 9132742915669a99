// Traefik sends requests to a Service's cluster address, so that failover doesn't depend on its watch. This controller
// annotates the backends that can't be served that way, and Traefik then picks their endpoints itself. It gives the others
// the transport that keeps connections.

import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { isProxyPod } from '../../../../cluster/objects/network/ingress-load.ts';
import { ingresses, routesOf, traefikOption } from '../../../../cluster/objects/network/ingress.ts';
import {
  definesKeptTransport,
  keptTransport,
  usesKeptTransport,
} from '../../../../cluster/objects/network/kept-connections.ts';
import { usesEndpointsAnnotation } from '../../../../cluster/objects/network/service-annotations.ts';
import { keyOf, resources, serviceNameLabel, updateOp } from '../../../../cluster/objects/objects.ts';
import { composeServiceOf } from '../../../../cluster/objects/records/projects/project-runs.ts';
import type { KubeObject, Pod, Service } from '../../../../cluster/objects/types.ts';
import {
  hasForeignIngress,
  ingressesReaching,
  isBalancedByProxy,
  offersKeptTransport,
  waitsAtClusterAddress,
  whyNotNative,
} from '../../../../cluster/state/ingress/ingress-backends.ts';
import { ingressClassKey, servedAmong } from '../../../../cluster/state/ingress/ingress.ts';
import { proxyKey, proxyTemplateOf } from '../../../../cluster/state/ingress/proxy.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { PeerServices } from '../../../core/services.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, Reconciliation } from '../controller.ts';
import { losesReadiness, trackFlapping } from './flapping.ts';

const nativeAnnotation = 'traefik.ingress.kubernetes.io/service.nativelb';

export function createIngressBackends(services: PeerServices): ControllerDefinition {
  const flapping = trackFlapping(services);
  return {
    name: 'ingress-backends',
    component: 'ingress-controller',
    isPaced: true,
    keysOf(state, change) {
      const failing = failingBackends(state, change);
      failing.forEach(flapping.record);
      return failing.length === 0 ? keysOf(state, change) : [...failing, ...keysOf(state, change)];
    },
    allKeys,
    startsIdle: (state) => list(state, ingresses).length === 0,
    reconcile(state, key) {
      const { isFlapping, reviewMs } = flapping.verdictOn(key);
      return { ...reconcile(state, key, isFlapping), ...(reviewMs !== undefined && { requeueAfterMs: reviewMs }) };
    },
  };
}

function keysOf(state: State, change: Change): readonly string[] {
  const { key, object, previous } = change;
  const { resource, namespace, name } = splitKey(key);
  if (key === ingressClassKey || changesTransport(state, change)) return allKeys(state);
  if (resource === resources.pods || resource === resources.endpointSlices) return balancedKeys(state, object);
  if (resource === ingresses) return [object, previous ?? object].flatMap(backendKeys);
  if (resource !== resources.services) return [];
  return hasNotes(object as Service) || ingressesReaching(state, namespace, name).length > 0 ? [key] : [];
}

/** The key of the backend, if any, of which a pod loses its readiness in this change. */
function failingBackends(state: State, change: Change): readonly string[] {
  const { resource, namespace } = splitKey(change.key);
  if (resource !== resources.endpointSlices) return [];
  const name = change.object.metadata.labels?.[serviceNameLabel] ?? '';
  const isFailing = ingressesReaching(state, namespace, name).length > 0 && losesReadiness(change);
  return isFailing ? [objectKey(resources.services, namespace, name)] : [];
}

const backendKeys = (ingress: KubeObject): string[] =>
  routesOf(ingress).flatMap(({ service }) =>
    service === '' ? [] : objectKey(resources.services, ingress.metadata.namespace ?? '', service),
  );

const hasNotes = (service: Service): boolean =>
  usesKeptTransport(service) || service.metadata.annotations?.[usesEndpointsAnnotation] !== undefined;

/** Whether the change may alter the result of `offersKeptTransport`. */
function changesTransport(state: State, { key, type, object, previous }: Change): boolean {
  if (key === proxyKey) return type !== 'MODIFIED' || object.metadata.generation !== previous?.metadata.generation;
  if (splitKey(key).resource !== resources.pods || !isProxyPod(object as Pod)) return false;
  const template = proxyTemplateOf(state);
  return template !== undefined && definesKeptTransport(template) && !definesKeptTransport(object as Pod);
}

/** Of the deployed service that the object belongs to: the Services whose pods Traefik picks, as long as they have any. */
function balancedKeys(state: State, member: KubeObject): readonly string[] {
  const name = composeServiceOf(member);
  if (name === undefined) return [];
  return list<Service>(state, resources.services, member.metadata.namespace)
    .filter((service) => composeServiceOf(service) === name && whyNotNative(service) !== undefined)
    .map((service) => keyOf(resources.services, service));
}

function allKeys(state: State): readonly string[] {
  return [...new Set(list(state, ingresses).flatMap(backendKeys))];
}

function reconcile(state: State, key: string, isFlapping: boolean): Reconciliation {
  const service = get<Service>(state, key as ObjectKey);
  if (service === null) return nothing;
  const { name, namespace = '', annotations: present = {} } = service.metadata;
  const isBackend = servedAmong(state, ingressesReaching(state, namespace, name)).length > 0;
  const { [nativeAnnotation]: native, [usesEndpointsAnnotation]: noted, ...others } = present;
  const isUsers = native !== undefined && (noted === undefined || native !== 'false');
  const needed = isBackend && !isUsers ? whyNotNative(service) : undefined;
  const reason = needed === undefined || waitsAtClusterAddress(state, service) ? undefined : needed;
  const isKept = isBackend && !isFlapping && mayKeepConnections(state, service);
  const { [keptTransport.annotation]: _, ...withoutTransport } = others;
  const annotations = {
    ...(usesKeptTransport(service) ? withoutTransport : others),
    ...(isKept && { [keptTransport.annotation]: keptTransport.reference }),
    ...(isUsers && { [nativeAnnotation]: native }),
    ...(reason !== undefined && { [nativeAnnotation]: 'false', [usesEndpointsAnnotation]: reason }),
  };
  if (sameContent(annotations, present)) return nothing;
  const next = { ...service, metadata: { ...service.metadata, annotations } };
  return { steps: [{ ops: [updateOp(resources.services, service, next)] }] };
}

/** Whether Traefik sends requests to the Service's cluster address with the transport that Shoal chooses. */
function mayKeepConnections(state: State, service: Service): boolean {
  // Another Traefik would read the annotation too, and lack the transport.
  if (!offersKeptTransport(state) || hasForeignIngress(state, service)) return false;
  const transports = traefikOption(service, 'service.serverstransport');
  const hasOwnTransport = transports.length > (usesKeptTransport(service) ? 1 : 0);
  return !hasOwnTransport && service.spec.type !== 'ExternalName' && !isBalancedByProxy(service);
}
