// Decides which floating address the API and each load balancer get. The floating IP controller stores the result,
// and the load balancer controller publishes it.

import type { ObjectKey } from '../../../../cluster/ids.ts';
import { memoize } from '../../../../cluster/memoize.ts';
import { inUseMessage } from '../../../../cluster/objects/network/floating-ip.ts';
import type { FloatingIp } from '../../../../cluster/objects/network/floating-ip.ts';
import { addressesIn, formatRanges, inRanges } from '../../../../cluster/objects/network/floating-ip-settings.ts';
import type { AddressRange } from '../../../../cluster/objects/network/floating-ip-settings.ts';
import { networkConfigKey } from '../../../../cluster/objects/network/network-config.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import type { Service } from '../../../../cluster/objects/types.ts';
import {
  describeObstacles,
  floatingIpSettingsOf,
  floatingIpsOf,
  isUnreported,
  nodeWithAddress,
  peerNodes,
  possibleHolders,
} from '../../../../cluster/state/network/floating-ips.ts';
import { networkSettingsName } from '../../../../cluster/state/network/network-settings.ts';
import { get } from '../../../../cluster/state/query.ts';
import { rivalName } from '../../../../cluster/state/network/rival-names.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { haveOneKey, requestOf, sharingObstacle } from './address-requests.ts';
import { balancedServices, exposedServices, ingressOf } from './balanced-services.ts';
import { unguarded } from '../culprits.ts';
import type { PerObject } from '../culprits.ts';

export interface Allotment {
  /** Of the Services that share an address, the first one owns its record. */
  readonly owner: ObjectKey;
  readonly ownerUid: string;
  /** Null for the API. */
  readonly service: Service | null;
  /** The address to check or hold. */
  readonly ip: string | null;
  /** Why the owner can't be served. Null with no `ip` while the nodes have yet to report. */
  readonly refusal: Refusal | null;
}

export interface Refusal {
  readonly reason: string;
  readonly message: string;
}

/** By the key of the Service or the settings. A Service whose `loadBalancerIP` is outside the range is not listed. */
export function planFloatingIps(state: State, each: PerObject = unguarded): ReadonlyMap<ObjectKey, Allotment> {
  const { virtualIP, ranges } = floatingIpSettingsOf(state),
    plan = new Map<ObjectKey, Allotment>();
  if (virtualIP === null && ranges.length === 0) return plan;
  if (virtualIP !== null) {
    const ip = nodeWithAddress(state, virtualIP) === undefined ? virtualIP : null;
    plan.set(networkConfigKey, { owner: networkConfigKey, ownerUid: '', service: null, ip, refusal: null });
  }
  if (ranges.length === 0) return plan;
  const services = balancedServices(state, each).filter(
    ({ spec }) => !spec.loadBalancerIP || inRanges(ranges, spec.loadBalancerIP),
  );
  const pool = createPool(state, ranges, services, each);
  // A Service that can't be read keeps its address.
  for (const { owner, ownerUid, metadata } of floatingIpsOf(state)) {
    const service = get<Service>(state, owner as ObjectKey);
    if (service?.metadata.uid !== ownerUid || !each.isResting(service) || services.includes(service)) continue;
    pool.take(metadata.name, service);
    plan.set(owner as ObjectKey, { owner: owner as ObjectKey, ownerUid, service, ip: metadata.name, refusal: null });
  }
  // Nobody takes an address from a Service that has it. The status remembers it after a restore.
  for (const choose of [pool.recorded, pool.published, pool.requested, pool.next]) {
    for (const service of services) {
      const key = keyOf(resources.services, service),
        choice = plan.has(key) ? undefined : each.attempt(resources.services, service, () => choose(service));
      if (choice === undefined) continue;
      const first = choice.ip === null ? service : pool.take(choice.ip, service);
      plan.set(key, { owner: keyOf(resources.services, first), ownerUid: first.metadata.uid, service, ...choice });
    }
  }
  return plan;
}

type Choice = Pick<Allotment, 'ip' | 'refusal'>;
type Chooser = (service: Service) => Choice | undefined;

interface Pool extends Record<'recorded' | 'published' | 'requested' | 'next', Chooser> {
  /** Returns the first Service that took the address. */
  take(ip: string, service: Service): Service;
}

const granted = (ip: string | undefined): Choice | undefined => (ip === undefined ? undefined : { ip, refusal: null });
const refused = (reason: string, message: string): Choice => ({ ip: null, refusal: { reason, message } });

function createPool(
  state: State,
  ranges: readonly AddressRange[],
  services: readonly Service[],
  each: PerObject,
): Pool {
  const records = new Map(floatingIpsOf(state).map((record) => [record.metadata.name, record]));
  const byOwner = Map.groupBy(records.values(), ({ ownerUid }) => ownerUid);
  const users = new Map<string, readonly Service[]>();
  const spokenFor = addressesNamed(state, new Set(services), each);
  const canHold = memoize((ip: string) => possibleHolders(state, ip, 'service').next().done !== true);
  // An annotation moves no Service that has an address, because earlier releases ignored it.
  const mayKeep = (service: Service, ip: string): boolean =>
    inRanges(ranges, ip) && (service.spec.loadBalancerIP || ip) === ip && rivalFor(service, ip) === undefined;
  const isTaken = (ip: string): boolean => records.get(ip)?.phase === 'refused';

  function reservedFor(ip: string): string | undefined {
    if (ip === floatingIpSettingsOf(state).virtualIP) return "the cluster's API";
    const node = nodeWithAddress(state, ip);
    return node && `node ${node}`;
  }

  function rivalFor(service: Service, ip: string): string | undefined {
    for (const user of users.get(ip) ?? []) {
      const obstacle = sharingObstacle(service, user, ip);
      if (obstacle !== null) return `${rivalName(state, service, 'Service', user)}, ${obstacle}`;
    }
    return reservedFor(ip);
  }

  function unheld(what: string, ip: string): Choice {
    const nodes = peerNodes(state);
    if (nodes.every(isUnreported)) return { ip: null, refusal: null };
    return refused('NoNodes', `no node can hold ${what} (${describeObstacles(nodes, ip, 'service')})`);
  }

  return {
    take(ip, service) {
      const earlier = users.get(ip) ?? [];
      users.set(ip, [...earlier, service]);
      return earlier[0] ?? service;
    },
    recorded: (service) =>
      granted(
        byOwner
          .get(service.metadata.uid)
          ?.map(({ metadata }) => metadata.name)
          .find((ip) => mayKeep(service, ip) && !isTaken(ip)),
      ),
    published: (service) => granted(ingressOf(service).find((ip) => mayKeep(service, ip) && !isTaken(ip))),
    requested(service) {
      const request = requestOf(service);
      if (request === null) return undefined;
      const { ip, field } = request,
        rival = rivalFor(service, ip);
      if (!inRanges(ranges, ip)) {
        if (ingressOf(service).length > 0) return undefined;
        return refused(
          'InvalidAddress',
          `${field} must be an address of the load balancer range, ${formatRanges(ranges)}`,
        );
      }
      if (rival !== undefined) return refused('AddressInUse', `${ip} belongs to ${rival}; choose another ${field}`);
      if (!canHold(ip)) return unheld(ip, ip);
      const record = records.get(ip);
      if (record?.phase !== 'refused') return granted(ip);
      return { ip, refusal: { reason: 'AddressInUse', message: `${inUseMessage(record)}; choose another ${field}` } };
    },
    next(service) {
      for (const [ip, [first]] of users) {
        if (first && haveOneKey(service, first) && mayKeep(service, ip) && !isTaken(ip)) return granted(ip);
      }
      const addresses = addressesIn(ranges);
      if (!addresses.some(canHold)) return unheld(`an address of ${formatRanges(ranges)}`, addresses[0] ?? '');
      const isFree = (ip: string): boolean =>
        !users.has(ip) && reservedFor(ip) === undefined && !spokenFor.has(ip) && !isTaken(ip);
      return (
        granted(addresses.find((ip) => isFree(ip) && canHold(ip))) ??
        refused('RangeFull', fullMessage(ranges, [...records.values()]))
      );
    },
  };
}

/** Addresses that Services ask for or got from elsewhere. They are given out only on request. */
function addressesNamed(state: State, own: ReadonlySet<Service>, each: PerObject): ReadonlySet<string> {
  const namedBy = (service: Service): readonly string[] => [
    ...(service.spec.externalIPs ?? []),
    ...(service.spec.type === 'LoadBalancer'
      ? [requestOf(service)?.ip ?? '', ...(own.has(service) ? [] : ingressOf(service))]
      : []),
  ];
  return new Set(
    exposedServices(state)
      .values()
      .flatMap((service) => each.attempt(resources.services, service, () => namedBy(service)) ?? []),
  );
}

function fullMessage(ranges: readonly AddressRange[], records: readonly FloatingIp[]): string {
  const hasForeign = records.some(({ phase, metadata }) => phase === 'refused' && inRanges(ranges, metadata.name));
  return (
    `every address of ${formatRanges(ranges)} is taken${hasForeign ? ', some by other hosts on the LAN' : ''}; ` +
    `delete a load balancer, or extend loadBalancerRange in ${networkSettingsName}`
  );
}
