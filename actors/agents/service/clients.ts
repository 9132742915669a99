// Which clients outside the cluster may use each way into a Service.

import { conditionOf } from '../../../cluster/objects/conditions.ts';
import { isIngressService } from '../../../cluster/objects/network/ingress.ts';
import { audienceOf, listsPublicPorts } from '../../../cluster/objects/network/public-ports.ts';
import { sourceRangesOf } from '../../../cluster/objects/network/service-annotations.ts';
import { loadBalancerCondition } from '../../../cluster/objects/network/service-claims.ts';
import { isOfProject } from '../../../cluster/objects/records/projects/project-runs.ts';
import type { Service, ServicePort } from '../../../cluster/objects/types.ts';
import { parseSubnet, privateRanges } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import type { RouteAccess } from '../../../cluster/ports/traffic.ts';

export function accessTo(service: Service, port: ServicePort): RouteAccess {
  if (service.spec.type !== 'LoadBalancer') return {};
  const audience = audienceOf(service, port);
  const isIngress = isIngressService(service);
  const sideClients = sideClientsOf(service);
  // The node port that reserves the port's own number is the same door.
  const isSameDoor = port.nodePort === port.port && (audience === 'public' || audience === 'oldDefault');
  const predatesFirewall = (isIngress || isOfProject(service)) && !listsPublicPorts(service);
  return {
    ...(audience === 'private' && { clients: privateRanges }),
    ...(sideClients !== null && !isSameDoor && { nodePortClients: sideClients }),
    ...(sideClients !== null && { healthCheckClients: [...sideClients, ...privateRanges] }),
    ...(isOfProject(service) && listsPublicPorts(service) && { coversPrivateAddresses: true }),
    ...((predatesFirewall || audience === 'oldDefault') && { skipsDockerRules: true }),
    ...(isIngress && { checksClients: true }),
  };
}

/** Those of the node ports. Null for all. */
function sideClientsOf(service: Service): readonly Subnet[] | null {
  const own = conditionOf(service.status?.conditions, loadBalancerCondition);
  const listed = sourceRangesOf(service);
  if (listed.length > 0) {
    const ranges = listed.flatMap((range) => parseSubnet(range) ?? []);
    // A provider's load balancer checks the ranges itself, and then connects from its private address.
    const hasProvider = !own && (service.status?.loadBalancer?.ingress ?? []).length > 0;
    return hasProvider ? [...ranges, ...privateRanges] : ranges;
  }
  // An ingress that didn't get ports 80 and 443 is reached at its node ports.
  const isRestricted = listsPublicPorts(service) && (!isIngressService(service) || own?.status === 'True');
  return isRestricted ? privateRanges : null;
}
