// Floating addresses: each has one owner, and clients reach it at one healthy node on its LAN (docs/guides/floating-ips.md).

import { resources } from '../../../../cluster/objects/objects.ts';
import type { ConfigMap, Node, Service } from '../../../../cluster/objects/types.ts';
import { printerAddress } from '../../ports/floating-ip.ts';
import { addressOf, isInRange, nameOf, isWitness } from '../facts/objects.ts';
import { isReady } from '../facts/phases.ts';
import type { View } from '../facts/view.ts';
import { firstFinding } from './audit.ts';
import type { Audit, AuditContext, SimNode } from './audit.ts';
import { hasOtherBalancer, ingressOf, slicesOf, usesRange } from './services.ts';

const oracle = 'addresses-float';
const excludeLabel = 'node.kubernetes.io/exclude-from-external-load-balancers';

export function auditFloatingIps({ nodes, report, excuse }: AuditContext): Audit {
  return {
    everySecond() {
      const thief = nodes().find((node) => node.floatingIps().includes(printerAddress));
      if (thief !== undefined) report(oracle, `${thief.name} answers for ${printerAddress}, which another host has`);
    },
    unsettled(view) {
      const live = nodes().filter(({ lost }) => !lost),
        { virtualIP, loadBalancerRange } = settingsIn(view);
      const services = view
        .list<Service>(resources.services)
        .filter((each) => usesRange(view, each) && !hasOtherBalancer(each));
      const owned = [virtualIP, ...services.flatMap(ingressOf)];
      return firstFinding(
        oracle,
        [
          () =>
            virtualIP === undefined || virtualIP === printerAddress
              ? null
              : wrongHolder(live, virtualIP, nodesFor(view, live, null)),
          ...services.map(
            (service) => () => wrongService(view, live, service, services, loadBalancerRange ?? '', excuse),
          ),
          ...live.map(({ name, floatingIps }) => () => {
            const extra = floatingIps().find((ip) => !owned.includes(ip));
            return extra === undefined ? null : `${name} answers for ${extra}, which belongs to nothing`;
          }),
        ],
        (check) => check(),
      );
    },
  };
}

const settingsIn = (view: View): Readonly<Record<string, string | undefined>> =>
  view.get<ConfigMap>(resources.configMaps, 'kube-system', 'shoal-network')?.data ?? {};

/** The live nodes that could answer for the Service's address, or for the virtual IP. */
function nodesFor(view: View, live: readonly SimNode[], service: Service | null): readonly Node[] {
  return view
    .list<Node>(resources.nodes)
    .filter(
      (node) =>
        live.some(({ name }) => name === nameOf(node)) &&
        !isWitness(node) &&
        node.status?.addresses?.some(({ address }) => address.startsWith('10.0.')) &&
        node.metadata.labels?.[service === null ? 'shoal.dev/worker' : excludeLabel] === undefined,
    );
}

function wrongService(
  view: View,
  live: readonly SimNode[],
  service: Service,
  all: readonly Service[],
  range: string,
  excuse: AuditContext['excuse'],
): string | null {
  const subject = `Service ${nameOf(service)}`,
    { loadBalancerIP, externalTrafficPolicy } = service.spec;
  const [ip, second] = ingressOf(service),
    able = nodesFor(view, live, service);
  const usersOf = (address = ''): readonly Service[] => all.filter((each) => ingressOf(each).includes(address));
  if (ip === undefined) {
    const mayWait = able.length === 0 || loadBalancerIP === printerAddress || usersOf(loadBalancerIP).length > 0;
    return mayWait ? null : `${subject} has no address`;
  }
  // It stays on the nodes' addresses until a node on the LAN has checked its new one.
  if (able.length === 0 && ingressOf(service).every((each) => isNodeAddress(view, each))) {
    excuse('no-node-on-lan');
    return null;
  }
  if (second !== undefined || !isWithin(ip, range) || (loadBalancerIP ?? ip) !== ip) {
    return `${subject} has ${ingressOf(service).join(', ')}; expected ${loadBalancerIP ?? `one address of ${range}`}`;
  }
  if (usersOf(ip).length > 1) return `${usersOf(ip).map(nameOf).join(' and ')} share the address ${ip}`;
  const hasEndpoint = (node: Node): boolean =>
    slicesOf(view, service).some(({ endpoints = [] }) =>
      endpoints.some(({ nodeName, conditions }) => nodeName === nameOf(node) && conditions?.ready === true),
    );
  return wrongHolder(live, ip, externalTrafficPolicy === 'Local' ? able.filter(hasEndpoint) : able);
}

const isNodeAddress = (view: View, ip: string): boolean =>
  view.list<Node>(resources.nodes).some(({ status }) => status?.addresses?.some(({ address }) => address === ip));

function isWithin(ip: string, range: string): boolean {
  const [first = '', last] = range.split('-');
  return last === undefined
    ? isInRange(ip, range)
    : addressOf(first) <= addressOf(ip) && addressOf(ip) <= addressOf(last);
}

function wrongHolder(live: readonly SimNode[], ip: string, able: readonly Node[]): string | null {
  const holders = live.filter((node) => node.floatingIps().includes(ip)),
    [holder] = holders;
  const best = (able.some(isReady) ? able.filter(isReady) : able).map(nameOf);
  if (holder === undefined)
    return best.length === 0 ? null : `nobody answers for ${ip}; expected one of ${best.join(', ')}`;
  if (holders.length > 1 || !best.includes(holder.name)) {
    return `${holders.map(({ name }) => name).join(' and ')} answer for ${ip}; expected one of: ${best.join(', ')}`;
  }
  return holder.isReachedAt(ip) ? null : `${holder.name} answers for ${ip}, but clients were last told of another node`;
}
