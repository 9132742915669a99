// Where a machine has to send the connections of each port of a Service: to that port's own program on every
// pod that is ready. By brute force, from pods and Services alone.
// Source: Kubernetes, "Service": "Port definitions", "Multi-port Services".

import type { Pod, Service } from '../../../../cluster/objects/types.ts';
import type { Route } from '../../../../cluster/ports.ts';

type ServicePort = NonNullable<Service['spec']['ports']>[number];

/** What is wrong with these routes; null: nothing. `ready`: the pods that the Service may send to. */
export function misrouted(
  { spec }: Service, ready: readonly Pod[], routes: readonly Route[],
): string | null {
  for (const port of spec.ports ?? []) {
    const wanted = ready.flatMap((pod) => {
      const target = targetOn(pod, port);
      return target === null ? [] : [`${pod.status?.podIP ?? ''}:${target}`];
    }).sort().join();
    const route = routes.find((each) => each.clusterIP === spec.clusterIP && each.port === port.port
      && each.protocol === (port.protocol ?? 'TCP'));
    const found = route?.backends.map(({ ip, port: to }) => `${ip}:${to}`).sort().join();
    if (found !== wanted) {
      return `port ${port.port} goes to ${found || 'no endpoint'}; expected ${wanted || 'no endpoint'}`;
    }
  }
  return null;
}

/** A name is that of a port of the pod's containers; without one the Service's own port is meant. */
function targetOn({ spec }: Pod, { port, targetPort = port, protocol = 'TCP' }: ServicePort): number | null {
  if (typeof targetPort === 'number') return targetPort;
  const named = spec.containers.flatMap(({ ports = [] }) => ports)
    .find((each) => each.name === targetPort && (each.protocol ?? 'TCP') === protocol);
  return named?.containerPort ?? null;
}
