// Answers a DNS question from the cluster state.
// Source: Kubernetes DNS-Based Service Discovery, schema version 1.1.0.

import { objectKey } from '../../../cluster/ids.ts';
import { dnsLimits } from '../../../cluster/limits/dns.ts';
import { isIpv4 } from '../../../cluster/objects/values/ipv4.ts';
import { nameError } from '../../../cluster/objects/values/names.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { clusterDomain } from '../../../cluster/objects/kinds/pod-dns.ts';
import { dnsAliasAnnotation, serviceNameFor } from '../../../cluster/objects/network/service-annotations.ts';
import type { Service } from '../../../cluster/objects/types.ts';
import type { DnsAnswer, DnsQuestion, DnsRecord } from '../../../cluster/ports/dns.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { isClusterAddress, namesOf } from './reverse.ts';
import { serviceDomain, targetsOf } from './targets.ts';
import type { Target } from './targets.ts';
import { stackNamesIn } from './stack-names.ts';
import { isOfProject } from '../../../cluster/objects/records/projects/project-runs.ts';

export interface Zone {
  readonly state: State;
  isNodeDead(name: string): boolean;
}

export function lookup(zone: Zone, { name, type }: DnsQuestion): DnsAnswer {
  const aliases: DnsRecord[] = [];
  while (aliases.length <= dnsLimits.aliasesMax) {
    const found = recordsAt(zone, name);
    const [first] = found.records;
    if (first?.type !== 'CNAME' || type === 'CNAME' || type === 'ANY') {
      const records = found.records.filter((record) => record.type === type || type === 'ANY');
      const additional = type === 'SRV' ? (found.additional ?? []) : [];
      return { ...found, records: [...aliases, ...distinct(records)], additional: distinct(additional) };
    }
    aliases.push(first);
    name = first.data;
  }
  return { code: 'SERVFAIL', records: [] };
}

const noSuchName: DnsAnswer = { code: 'NXDOMAIN', records: [] };
const exists = (records: readonly DnsRecord[] = []): DnsAnswer => ({ code: 'NOERROR', records });
const existsIfAny = (records: readonly DnsRecord[]): DnsAnswer => (records.length > 0 ? exists(records) : noSuchName);

/** The records of every type that a name has. */
function recordsAt(zone: Zone, name: string): DnsAnswer {
  if (name === clusterDomain) return exists();
  const labels = labelsBelow(clusterDomain, name);
  if (labels !== null) return clusterRecords(zone, name, labels);
  const address = labelsBelow('in-addr.arpa', name)?.join('.');
  if (address !== undefined) {
    const records = namesOf(zone.state, address).map((data): DnsRecord => ({ name, type: 'PTR', data }));
    if (records.length > 0 || isClusterAddress(zone.state, address)) return existsIfAny(records);
  }
  // With ndots:5, clients try a Service's full name under the host's search domains first. Answering those here
  // keeps discovery working while the upstream servers are down.
  if (name.includes(`.svc.${clusterDomain}.`)) return noSuchName;
  return { ...exists(), forward: name };
}

/** The labels between `domain` and `name`, from the right. Null if the name is not below the domain. */
function labelsBelow(domain: string, name: string): readonly string[] | null {
  return name.endsWith(`.${domain}`)
    ? name
        .slice(0, -domain.length - 1)
        .split('.')
        .toReversed()
    : null;
}

function clusterRecords(zone: Zone, name: string, [kind, namespace, label, ...rest]: readonly string[]): DnsAnswer {
  if (kind === 'dns-version' && namespace === undefined) return exists([{ name, type: 'TXT', data: '1.1.0' }]);
  if (kind !== 'svc' && kind !== 'pod') return noSuchName;
  if (namespace === undefined) return exists();
  if (!isLabel(namespace) || get(zone.state, objectKey(resources.namespaces, '', namespace)) === null) {
    return noSuchName;
  }
  if (label === undefined) return exists();
  if (kind === 'pod') {
    const data = label.replaceAll('-', '.');
    return rest.length === 0 && isIpv4(data) ? exists([{ name, type: 'A', data }]) : noSuchName;
  }
  const dotted = rest.length === 0 ? null : serviceCalled(zone, namespace, [...rest.toReversed(), label].join('.'));
  if (dotted !== null) return serviceRecords(zone, name, dotted, []);
  const service = serviceCalled(zone, namespace, label);
  const answer = service === null ? noSuchName : serviceRecords(zone, name, service, rest);
  return answer.code === 'NXDOMAIN' ? swarmRecords(zone, name, namespace, [...rest.toReversed(), label]) : answer;
}

/** A compose service also has Swarm's names. `tasks.` before a name lists the pods, as a headless Service does. */
function swarmRecords(zone: Zone, name: string, namespace: string, labels: readonly string[]): DnsAnswer {
  const listsPods = labels.length > 1 && labels[0] === 'tasks';
  const own = labels.slice(listsPods ? 1 : 0).join('.');
  const service = [{ namespace, name: own }, ...stackNamesIn(zone.state, namespace, own)]
    .map((each) => serviceCalled(zone, each.namespace, each.name))
    .find((each) => each !== null && isOfProject(each));
  if (!service) return noSuchName;
  return serviceRecords(
    zone,
    name,
    listsPods ? { ...service, spec: { ...service.spec, clusterIP: 'None' } } : service,
    [],
  );
}

/** By its name or an alias. */
function serviceCalled({ state }: Zone, namespace: string, name: string): Service | null {
  const named = (own: string): Service | null =>
    isLabel(own) ? get<Service>(state, objectKey(resources.services, namespace, own)) : null;
  const service = named(name) ?? named(serviceNameFor(name));
  const aliases = service?.metadata.annotations?.[dnsAliasAnnotation]?.split(',');
  return service?.metadata.name === name || aliases?.includes(name) ? service : null;
}

const isLabel = (text: string): boolean => nameError(text, 'label') === null;

/** `rest` is empty, an endpoint's host name, or `_protocol` and `_port`. */
function serviceRecords(zone: Zone, name: string, service: Service, rest: readonly string[]): DnsAnswer {
  const [first, second] = rest;
  if (rest.length > 2) return noSuchName;
  if (service.spec.type === 'ExternalName') {
    const data = (service.spec.externalName ?? '').replace(/\.$/, '');
    // The API allows longer labels than DNS can carry.
    return first === undefined && data.split('.').every(isLabel) ? exists([{ name, type: 'CNAME', data }]) : noSuchName;
  }
  if (first !== undefined && !first.startsWith('_')) {
    return existsIfAny(
      targetsOf(zone.state, service)
        .filter((target) => target.name === name)
        .map(addressRecord),
    );
  }
  const targets = advertisedTargets(zone, service).slice(0, dnsLimits.recordsMax);
  const weight = Math.max(1, Math.floor(100 / targets.length));
  const locations = targets.flatMap((target) =>
    target.ports
      .filter(({ protocol = 'TCP' }) => first === undefined || first === `_${protocol.toLowerCase()}`)
      .filter((port) => second === undefined || (port.name && second === `_${port.name}`))
      .map(({ port = 0 }): DnsRecord => ({ name, type: 'SRV', data: { target: target.name, port, weight } })),
  );
  const addresses = first === undefined ? targets.map((target) => addressRecord({ ...target, name })) : [];
  return { ...existsIfAny([...addresses, ...locations]), additional: targets.map(addressRecord) };
}

/** The cluster IP, or the endpoints of a headless Service without those on dead nodes while a live one remains. */
function advertisedTargets(zone: Zone, service: Service): readonly Target[] {
  const { clusterIP, ports = [], publishNotReadyAddresses = false } = service.spec;
  if (clusterIP && clusterIP !== 'None') return [{ name: serviceDomain(service), address: clusterIP, ports }];
  const all = targetsOf(zone.state, service);
  if (publishNotReadyAddresses) return all;
  const live = all.filter(({ node }) => node === undefined || !zone.isNodeDead(node));
  return live.length > 0 ? live : all;
}

function addressRecord({ name, address }: Target): DnsRecord {
  return { name, type: address.includes(':') ? 'AAAA' : 'A', data: address };
}

/** An endpoint can be in two slices while it moves from one to the other. */
function distinct(records: readonly DnsRecord[]): readonly DnsRecord[] {
  return [...new Map(records.map((record) => [JSON.stringify(record), record])).values()];
}
