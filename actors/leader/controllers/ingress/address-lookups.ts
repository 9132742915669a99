// Looks up domains whose DNS is the owner's. Visits through the nodes pass even if an old AAAA record takes IPv6
// visitors away, or if the A record still leads to the cluster's first machine alone, or to an address it has given up.

import { domainLimits } from '../../../../cluster/limits/domains.ts';
import { externalIpv6Annotation, refusedCharacter } from '../../../../cluster/objects/network/domain.ts';
import type { DomainRecord } from '../../../../cluster/objects/network/domain.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { isIpv4 } from '../../../../cluster/objects/values/ipv4.ts';
import { createGrouping } from '../../../../cluster/state/grouping.ts';
import { get } from '../../../../cluster/state/query.ts';
import { internalAddress } from '../../../../cluster/objects/network/node-network.ts';
import { isInZone, publicAddressAnnotation } from '../../../../cluster/objects/network/zone.ts';
import { isGlobalIpv6 } from '../../../../cluster/objects/values/ipv6.ts';
import type { VisitResult } from '../../../../cluster/ports/visits.ts';
import { acmeSettingsOf } from '../../../../cluster/state/ingress/acme.ts';
import { domainKey } from '../../../../cluster/state/ingress/domains.ts';
import type { Domain } from '../../../../cluster/state/ingress/domains.ts';
import { floatingIpsOf } from '../../../../cluster/state/network/floating-ips.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { verdictOn, zoneSettingsOf } from '../../../../cluster/state/ingress/zone.ts';
import type { PeerServices } from '../../../core/services.ts';
import { createCalls } from '../acme/calls.ts';

export type Findings = Required<Pick<DomainRecord, 'aaaa' | 'soleNode' | 'own' | 'dropped'>>;

export function findingsIn(record: Partial<Findings> | null): Findings {
  const { aaaa = [], soleNode = '', own = [], dropped = '' } = record ?? {};
  return { aaaa, soleNode, own, dropped };
}

interface Answer extends Pick<Findings, 'own' | 'dropped'> {
  readonly addresses: readonly string[];
}

export interface AddressLookups {
  /** The last answer, or undefined if DNS has given none. Starts a lookup if one is due. */
  recordsOf(state: State, domain: Domain, answered: () => void): Findings | undefined;
  forget(host: string): void;
}

export function createAddressLookups(services: PeerServices): AddressLookups {
  const calls = createCalls(services);
  const found = new Map<string, Answer>();
  const probing = new Set<string>();

  /**
   * Probes an IP that the domain resolves to, but that no longer belongs to the cluster. If the IP still serves the
   * domain, it is treated as a reverse proxy from now on.
   */
  function probeForProxy({ host, secrets }: Domain, ip: string, answered: () => void): void {
    if (services.host?.ports.visits === undefined || probing.has(host) || probing.size >= domainLimits.callsInFlightMax)
      return;
    const isTls = secrets.length > 0;
    probing.add(host);
    const op = services.host.expect('visits', 2 * domainLimits.visitMs, (reply) => {
      probing.delete(host);
      const answer = found.get(host);
      if (answer?.dropped !== ip || !isServedBy(reply?.[0] ?? {}, isTls)) return;
      found.set(host, { ...answer, own: answer.own.filter((each) => each !== ip), dropped: '' });
      answered();
    });
    const request = { method: 'OPTIONS', path: `/${refusedCharacter}` } as const;
    services.host.ports.visits.visit(op, {
      host: host.replace('*', 'shoal-check'),
      isTls,
      proxies: [{ ip, port: isTls ? 443 : 80, request }],
    });
  }

  return {
    recordsOf(state, domain, answered) {
      const { host, routes } = domain;
      const zone = zoneSettingsOf(state)?.zone;
      const isBlocked = verdictOn(state, host)?.fault === 'blocked';
      if (zone !== undefined && isInZone(host, zone) && !isBlocked) return findingsIn(null);
      const isProxied = routes.some(({ ingress }) => ingress.metadata.annotations?.[externalIpv6Annotation] === 'true');
      const answer = found.get(host);
      const findings = answer && {
        // A blocked name has a problem of its own.
        aaaa:
          isProxied || isBlocked ? [] : answer.addresses.filter(isGlobalIpv6).sort().slice(0, domainLimits.recordsMax),
        soleNode: soleNodeAt(state, answer.addresses),
        own: answer.own,
        dropped: answer.dropped,
      };
      const conversation = calls.conversation(host, '');
      if (conversation.waitMs() > 0) return findings;
      const names = [host.replace('*', 'shoal-check')];
      conversation.call(
        { type: 'check', names, resolver: acmeSettingsOf(state)?.resolver, proxies: [], thumbprint: '' },
        () => {
          const { reply } = conversation;
          if (reply?.type === 'checked' && reply.addresses.length + reply.missing.length > 0)
            found.set(host, judgeAnswer(services.state(), host, reply.addresses));
          // The owner is told to change such a record, and then wants to see the result.
          const { addresses = [], dropped = '' } = found.get(host) ?? {};
          if (dropped !== '') probeForProxy(domain, dropped, answered);
          const isWatched = dropped !== '' || soleNodeAt(services.state(), addresses) !== '';
          // A new conversation keeps the pauses from growing.
          calls.forget(host);
          calls.conversation(host, '').pause('answered', isWatched ? domainLimits.checkMsMin : domainLimits.lookupMs);
          answered();
        },
      );
      return findings;
    },
    forget(host) {
      calls.forget(host);
      found.delete(host);
    },
  };
}

/**
 * Whether the probe reached Traefik, which answers it with 400. Any certificate for the host is accepted, because a
 * proxy that terminates TLS has its own.
 */
const isServedBy = ({ status, certificate }: VisitResult, isTls: boolean): boolean =>
  status === 400 && (!isTls || certificate?.isForHost === true);

/** Only a fresh answer is judged, because the owner may have changed the record along with the cluster's address. */
function judgeAnswer(state: State, host: string, addresses: readonly string[]): Answer {
  const isOwn = (ip: string): boolean =>
    floatingIpsOf(state).some(({ metadata }) => metadata.name === ip) || byAddress(state, ip).size > 0;
  const before = findingsIn(get<DomainRecord>(state, domainKey(host))).own;
  const own = addresses.filter((ip) => isIpv4(ip) && (isOwn(ip) || before.includes(ip))).sort();
  return { addresses, own: own.slice(0, domainLimits.recordsMax), dropped: own.find((ip) => !isOwn(ip)) ?? '' };
}

const addressesOf = (node: Node): string[] =>
  [internalAddress(node), node.metadata.annotations?.[publicAddressAnnotation]].flatMap((ip) => ip ?? []);

const byAddress = createGrouping<Node>(resources.nodes, addressesOf);

/** Empty unless all the IPv4 addresses belong to one node, and to no other. */
function soleNodeAt(state: State, addresses: readonly string[]): string {
  const ipv4 = addresses.filter((address) => isIpv4(address));
  const [node, other] = byAddress(state, ipv4[0] ?? '')
    .values()
    .filter((each) => ipv4.every((ip) => addressesOf(each).includes(ip)));
  return ipv4.length > 0 && node !== undefined && other === undefined ? node.metadata.name : '';
}
