// Where an attempt ends up, by the Service rules that its node has at that moment.

import { objectKey } from '../../../../cluster/ids.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Service } from '../../../../cluster/objects/types.ts';
import type { Backend, Route } from '../../../../cluster/ports/traffic.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { Destination, Spread } from '../../../world/traffic/caller.ts';
import { blend } from '../../../world/traffic/model.ts';
import type { ServiceName } from '../../file/traffic.ts';
import type { Cluster } from '../simulated/cluster.ts';
import type { Instance } from './applications.ts';

/** The ways to one Service. They stay as they are until `refresh`. */
export interface Ways {
  from(node: string): Spread;
  /** For a client outside that sends to these nodes, or else to every node that could serve it. */
  fromOutside(nodes: readonly string[] | null): Spread;
  refresh(instances: Iterable<Instance>, elapsedMs: number): void;
  /** Why there has never been such a Service or port, or null. */
  mistake(): string | null;
}

const lost: Spread = new Map([['lost', 1]]);
const refused: Spread = new Map([['refused', 1]]);

export function waysTo(cluster: Cluster, service: ServiceName, ownNamespace: string, isOutside: boolean): Ways {
  const { namespace = ownNamespace, name, port } = service;
  const { world, offline } = cluster;
  const prefix = `${namespace}/${name}:`;
  const spreads = new Map<string, Spread>();
  let entries: string[] = [];
  let ports: readonly { readonly name?: string; readonly port: number }[] = [];
  let isExposed = false;
  let elapsedMs = 0;
  let byAddress = new Map<string, Instance>();

  const wanted = (): number | undefined =>
    ports.find((each) => port === undefined || each.name === port || String(each.port) === port)?.port;

  function backendsOf({ backends, local }: Route): readonly Backend[] | null {
    const isLocal = isOutside && isExposed ? local?.external : local?.internal;
    return local === undefined || !isLocal ? backends : local.backends.length > 0 ? local.backends : null;
  }

  function destination(from: string, { ip, node = from }: Backend): Destination {
    if (node !== from && !world.paths.carries(from, node)) return 'lost';
    const server = byAddress.get(`${node} ${ip}`)?.server;
    if (server !== undefined) return server.servesFromMs <= elapsedMs ? server : 'refused';
    // A pod's network refuses connections while its container is down. Once the pod is gone, nothing answers.
    const host = world.machines.find((machine) => machine.name === node)?.host;
    return host?.inspect().sandboxes.some((each) => each.running && each.ip === ip) ? 'refused' : 'lost';
  }

  return {
    from: (node) => spreads.get(node) ?? lost,
    fromOutside: (nodes) =>
      blend((nodes ?? entries).map((node) => [offline.has(node) ? lost : (spreads.get(node) ?? lost), 1])),
    refresh(instances, nowMs) {
      elapsedMs = nowMs;
      const found = get<Service>(cluster.state(), objectKey(resources.services, namespace, name));
      ports = found?.spec.ports ?? ports;
      isExposed = found?.spec.type === 'NodePort' || found?.spec.type === 'LoadBalancer';
      byAddress = new Map([...instances].map((each) => [`${each.server.node} ${each.ip}`, each]));
      const number = wanted();
      const distinct: { readonly to: readonly Destination[]; readonly spread: Spread }[] = [];
      entries = [];
      for (const { name: node, traffic } of world.machines) {
        const route = traffic.routes().find((each) => each.port === number && each.name.startsWith(prefix));
        const backends = route === undefined ? null : backendsOf(route);
        // Only a load balancer avoids the nodes that a Local policy leaves without a pod.
        if (!offline.has(node) && route !== undefined && (backends !== null || !isExposed)) entries.push(node);
        if (backends === null) {
          spreads.delete(node);
          continue;
        }
        const to = backends.map((backend) => destination(node, backend));
        const same = distinct.find((each) => each.to.length === to.length && each.to.every((one, i) => one === to[i]));
        const spread = same?.spread ?? evenly(to);
        if (same === undefined) distinct.push({ to, spread });
        spreads.set(node, spread);
      }
    },
    mistake() {
      if (wanted() !== undefined) return null;
      if (ports.length === 0) return `there is no Service "${name}" with a port in the namespace ${namespace}`;
      return `the Service ${name} has no port ${port}, only ${ports.map((each) => each.name || each.port).join(', ')}`;
    },
  };
}

function evenly(destinations: readonly Destination[]): Spread {
  if (destinations.length === 0) return refused;
  const shares = new Map<Destination, number>();
  for (const to of destinations) shares.set(to, (shares.get(to) ?? 0) + 1 / destinations.length);
  return shares;
}
