// How Traefik keeps its connections to a Service. It dials the cluster IP, so the node's rules choose the pod, and pools
// the connections in a transport that it makes anew whenever it reads its folder of routes. The node touches that
// folder after each change to such a Service's rules. Requests that are running finish on their old connections.

import { listAt, textAt } from '../fields.ts';
import type { Pod, Service } from '../types.ts';

export const keptTransport = {
  /** Its name in Traefik, and that of the ConfigMap that defines it. */
  name: 'kept-connections',
  /** The volume of Traefik's pod that has the ConfigMap's file. */
  volume: 'routes',
  /** The annotation that selects it for a Service, and its value. */
  annotation: 'traefik.ingress.kubernetes.io/service.serverstransport',
  reference: 'kept-connections@file',
} as const;

export const usesKeptTransport = ({ metadata }: Service): boolean =>
  metadata.annotations?.[keptTransport.annotation] === keptTransport.reference;

/** Takes Traefik's pod or its template. Without the transport, Traefik doesn't serve a Service that selects it. */
export const definesKeptTransport = ({ spec }: Pick<Pod, 'spec'>): boolean =>
  (spec.volumes ?? [])
    .filter(({ name }) => name === keptTransport.volume)
    .flatMap((volume) => listAt(volume, 'projected.sources'))
    .some((source) => textAt(source, 'configMap.name') === keptTransport.name);
