// A simulated ACME authority, the DNS that it sees, and each member's port to them. Traefik is not simulated: a host
// answers challenges if Traefik's routes name it.

import { objectKey } from '../../../cluster/ids.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { ConfigMap, Service } from '../../../cluster/objects/types.ts';
import type {
  AcmeCall,
  AcmePort,
  AcmeReply,
  CheckCall,
  DnsQuestion,
  OrderCall,
  OrderStatus,
} from '../../../cluster/ports/acme.ts';
import type { HostEvent } from '../../../cluster/ports/host.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { worldEpochMs } from './clock.ts';
import type { SimScheduler } from './heap.ts';

export interface SimAcme {
  open(deliver: (event: HostEvent<'acme'>) => void): AcmePort;
  /** The address of a name, or null for none. A name that is not listed leads to `routerAddress`. */
  readonly dns: Map<string, string | null>;
  /** The records at the zone's name servers. Neither external-dns nor lego is simulated, so a scenario writes them. */
  readonly zone: Map<DnsQuestion, readonly string[]>;
  readonly orders: readonly SimOrder[];
  /** Every call that has had its effect, oldest first. Its reply may still be on the way. */
  readonly calls: readonly AcmeCall['type'][];
  lifetimeMs: number;
  /** Certificates that are issued later last 90 days instead, so that renewals come to an end. */
  shortLivedUntilMs: number;
  /** What every call to the authority gets instead of its effect. */
  outage: AcmeReply | null;
}

export interface SimOrder {
  readonly names: readonly string[];
  readonly accountKey: string;
  status: OrderStatus | 'invalid';
  key?: string;
  culprits?: readonly string[];
  isDownloaded?: boolean;
  isRevoked?: boolean;
  validity?: { readonly notBeforeMs: number; readonly notAfterMs: number };
}

/** What Traefik would serve. */
export interface SimProxy {
  isRouted(name: string): boolean;
  addresses(): readonly string[];
}

export function proxyIn(state: () => State): SimProxy {
  const own = <T extends ConfigMap | Service>(resource: 'configMaps' | 'services', name: string): T | null =>
    get<T>(state(), objectKey(resources[resource], 'shoal-ingress', name));
  return {
    isRouted: (name) =>
      own<ConfigMap>('configMaps', 'acme-routes')?.data?.['routes.yaml']?.includes(`Host(\`${name}\`)`) === true,
    addresses: () => own<Service>('services', 'traefik')?.status?.loadBalancer?.ingress?.map(({ ip = '' }) => ip) ?? [],
  };
}

/** A router that forwards ports 80 and 443 to the cluster. */
export const routerAddress = '192.0.2.1';

const latencyMs = 100,
  workMs = 1_500;

export function createSimAcme(scheduler: SimScheduler, { isRouted, addresses }: SimProxy): SimAcme {
  const orders: SimOrder[] = [],
    calls: AcmeCall['type'][] = [];
  const later = (ms: number, work: () => void): void => void scheduler.at(scheduler.nowMs() + ms, work);
  const addressOf = (name: string): string | null =>
    acme.dns.has(name) ? (acme.dns.get(name) ?? null) : routerAddress;
  const answers = (name: string): boolean =>
    isRouted(name) && addresses().some((ip) => [ip, routerAddress].includes(addressOf(name) ?? ''));

  function check({ names, proxies }: CheckCall): AcmeReply {
    const unanswered = names.every(isRouted) ? null : { node: proxies[0]?.node ?? '', detail: 'status 404' };
    const missing = names.filter((name) => addressOf(name) === null);
    return {
      type: 'checked',
      missing,
      addresses: [...new Set(names.flatMap((name) => addressOf(name) ?? []))],
      unanswered,
    };
  }

  function create(names: readonly string[], accountKey: string): AcmeReply {
    const isUnfinished = (order: SimOrder): boolean =>
      order.accountKey === accountKey &&
      order.names.join() === names.join() &&
      ['pending', 'ready'].includes(order.status);
    if (!orders.some(isUnfinished)) orders.push({ names, accountKey, status: 'pending' });
    return { type: 'order', url: `https://acme.test/order/${orders.findIndex(isUnfinished)}`, status: 'pending' };
  }

  function step(call: OrderCall): AcmeReply {
    if (call.type === 'create') return create(call.names, call.accountKey);
    const order = orders[Number(call.url.split('/').at(-1))];
    if (order?.accountKey !== call.accountKey) return { type: 'not-found', detail: 'no such order' };
    if (call.type === 'accept' && order.status === 'pending') {
      order.status = 'validating';
      later(workMs, () => {
        order.culprits = order.names.filter((name) => !answers(name));
        order.status = order.culprits.length === 0 ? 'ready' : 'invalid';
      });
    }
    if (call.type === 'finalize' && order.status === 'ready') {
      Object.assign(order, { status: 'processing', key: call.key });
      later(workMs, () => issue(order));
    }
    if (order.status === 'invalid')
      return { type: 'refused', of: 'challenge', detail: 'connection refused', culprits: order.culprits ?? [] };
    if ((call.type !== 'download' && call.type !== 'fetch') || order.validity === undefined)
      return { type: 'order', url: call.url, status: order.status };
    if (order.key !== call.key)
      return { type: 'refused', of: 'request', detail: 'it issued a certificate for another key' };
    order.isDownloaded = true;
    const chain = `simulated certificate ${orders.indexOf(order)} for ${order.names.join(' ')}`;
    return { type: 'certificate', chain, ...order.validity };
  }

  function answer(call: AcmeCall): AcmeReply {
    if (call.type === 'check') return check(call);
    if (call.type === 'sign') return { type: 'request', csr: `simulated request for ${call.names.join(' ')}` };
    if (call.type === 'renewal-info') return acme.outage ?? renewalWindow(call.chain);
    if (call.type !== 'lookup') return acme.outage ?? step(call);
    return {
      type: 'records',
      answers: Object.fromEntries(call.questions.map((each) => [each, acme.zone.get(each) ?? []])),
    };
  }

  function renewalWindow(chain: string): AcmeReply {
    const { validity, isRevoked } = orders[Number(chain.split(' ')[2])] ?? {};
    if (validity === undefined) return { type: 'unavailable', detail: 'status 404' };
    const endMs = isRevoked ? validity.notBeforeMs : validity.notAfterMs;
    return { type: 'window', startMs: endMs - 1_000, endMs };
  }

  function issue(order: SimOrder): void {
    const notBeforeMs = worldEpochMs + Math.floor(scheduler.nowMs()),
      lifetimeMs = scheduler.nowMs() < acme.shortLivedUntilMs ? acme.lifetimeMs : 90 * 86_400_000;
    order.status = 'valid';
    order.validity = { notBeforeMs, notAfterMs: notBeforeMs + lifetimeMs };
  }

  const acme: SimAcme = {
    orders,
    calls,
    dns: new Map(),
    zone: new Map(),
    lifetimeMs: 180_000,
    shortLivedUntilMs: Infinity,
    outage: null,
    open: (deliver) => ({
      call: (op, call) =>
        later(latencyMs, () => {
          const event = answer(call);
          calls.push(call.type);
          later(latencyMs, () => deliver({ type: 'host', port: 'acme', op, event }));
        }),
    }),
  };
  return acme;
}
