// Traefik sends requests to a Service's cluster address, so that failover doesn't depend on its watch. This controller
// annotates the backends that can't be served that way, and Traefik then picks their endpoints itself.

import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { ingresses, routesOf } from '../../../../cluster/objects/network/ingress.ts';
import { usesEndpointsAnnotation } from '../../../../cluster/objects/network/service-annotations.ts';
import { resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { composeServiceOf } from '../../../../cluster/objects/records/projects/project-runs.ts';
import type { KubeObject, Service } from '../../../../cluster/objects/types.ts';
import { waitsAtClusterAddress } from '../../../../cluster/state/ingress/ingress-backends.ts';
import { ingressClassKey, servedAmong } from '../../../../cluster/state/ingress/ingress.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { ControllerDefinition, Reconciliation } from '../controller.ts';

const traefik = 'traefik.ingress.kubernetes.io/service.';
const nativeAnnotation = `${traefik}nativelb`;

export const ingressBackendsController: ControllerDefinition = {
  name: 'ingress-backends',
  component: 'ingress-controller',
  isPaced: true,
  keysOf(state, { key, object, previous }) {
    const { resource, namespace } = splitKey(key);
    if (key === ingressClassKey) return allKeys(state);
    if (resource === resources.pods || resource === resources.endpointSlices)
      return isBalancedByTraefik(state, object) ? [`namespace/${namespace}`] : [];
    const backendsOf = (ingress: KubeObject): (Service | null)[] =>
      routesOf(ingress).map(({ service }) => get<Service>(state, objectKey(resources.services, namespace, service)));
    const matters =
      resource === ingresses
        ? [object, previous ?? object].flatMap(backendsOf).some(mayNeedNotes)
        : resource === resources.services &&
          list(state, ingresses, namespace).length > 0 &&
          mayNeedNotes(object as Service);
    return matters ? [`namespace/${namespace}`] : [];
  },
  allKeys,
  startsIdle: (state) => list(state, ingresses).length === 0,
  reconcile,
};

/** Most Services are served at their cluster address, and never get an annotation. */
const mayNeedNotes = (service: Service | null): boolean =>
  service !== null && (whyNotNative(service) ?? service.metadata.annotations?.[usesEndpointsAnnotation]) !== undefined;

/** Whether the object belongs to a deployed service whose pods Traefik picks itself, as long as it has any. */
function isBalancedByTraefik(state: State, member: KubeObject): boolean {
  const name = composeServiceOf(member);
  if (name === undefined) return false;
  return list<Service>(state, resources.services, member.metadata.namespace).some(
    (service) => composeServiceOf(service) === name && whyNotNative(service) !== undefined,
  );
}

function allKeys(state: State): readonly string[] {
  return [...new Set(list(state, ingresses).map(({ metadata }) => `namespace/${metadata.namespace}`))];
}

function reconcile(state: State, key: string): Reconciliation {
  const namespace = key.slice('namespace/'.length),
    served = servedAmong(state, list(state, ingresses, namespace));
  const backends = new Set(served.flatMap(routesOf).map(({ service }) => service));
  const steps = list<Service>(state, resources.services, namespace).flatMap((service) => {
    const {
      [nativeAnnotation]: native,
      [usesEndpointsAnnotation]: noted,
      ...others
    } = service.metadata.annotations ?? {};
    const isUsers = native !== undefined && (noted === undefined || native !== 'false');
    const mayUseEndpoints = backends.has(service.metadata.name) && !isUsers && !waitsAtClusterAddress(state, service);
    const reason = mayUseEndpoints ? whyNotNative(service) : undefined;
    if (reason === noted && (reason === undefined || native === 'false')) return [];
    const annotations = {
      ...others,
      ...(isUsers && { [nativeAnnotation]: native }),
      ...(reason !== undefined && { [nativeAnnotation]: 'false', [usesEndpointsAnnotation]: reason }),
    };
    const next = { ...service, metadata: { ...service.metadata, annotations } };
    return [{ ops: [updateOp(resources.services, service, next)] }];
  });
  return { steps };
}

function whyNotNative({ metadata: { annotations = {} }, spec }: Service): string | undefined {
  if (spec.clusterIP === 'None') return 'it has no cluster address';
  if (Object.keys(annotations).some((name) => name.startsWith(`${traefik}sticky.`))) return 'it has sticky sessions';
  if (spec.sessionAffinity === 'ClientIP') return 'its session affinity would send all visitors to one pod';
  if (spec.internalTrafficPolicy === 'Local') return 'its cluster address leads only to pods on the same node';
  const scheme = annotations[`${traefik}serversscheme`];
  const isHttps = spec.ports?.every(({ port, name = '' }) => port === 443 || name.startsWith('https')) === true;
  return (scheme === undefined ? isHttps : scheme !== 'http')
    ? 'HTTP/2 would keep all requests on one connection'
    : undefined;
}
