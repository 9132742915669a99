// Adapts a project to the simulator's test templates, whose services stay in place and are reached directly.

import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { textAt, withoutAt } from '../../../cluster/objects/fields.ts';
import {
  containerStemAnnotation,
  fixedAddressAnnotation,
  mayExitAnnotation,
  networkOwnerAnnotation,
  publishedPortsAnnotation,
  publishedPortsMax,
  sharedAliasesAnnotation,
} from '../../../cluster/objects/records/projects/test-template.ts';
import { objectName } from './translate/context.ts';
import { networkOwnerOf } from './translate/project.ts';
import type { ComposeService, Mount, Project } from './translate/project.ts';

/** Docker gives a guest the hosts file and the resolver of its network's owner. */
const resolverKeys = ['extra_hosts', 'dns', 'dns_search', 'dns_opt'];

export function asUnderDocker(written: Project, warn: (text: string) => void, suite?: string): Project {
  const project = withoutLocalDriver(written);
  const hasPublishedPorts = Object.values(project.services).some(publishesPorts);
  for (const [name, service] of Object.entries(project.services)) {
    if (service.post_start?.some((hook) => 'user' in hook))
      warn(`services.${name}.post_start.user: ignored: the hook runs as the service's user`);
    if (service.network_mode === 'host' && hasPublishedPorts)
      warn(
        `services.${name}.network_mode: no ports are published here; to reach a service on localhost, use service:NAME`,
      );
    const [first, second] = addressesOf(service);
    if (second !== undefined) warn(`services.${name}.networks: only one ipv4_address works, which is ${first}`);
  }
  const networks = Object.entries(project.networks ?? {}).map(([name, each]) => [name, withoutAt(each, 'ipam')]);
  const services = Object.entries(project.services).map(([name, service]) => [
    name,
    adapted(named(project, name, objectName(name) === suite ? inOwnPod(project, service) : service)),
  ]);
  return { ...project, services: Object.fromEntries(services), networks: Object.fromEntries(networks) };
}

/** Docker's local driver can back a volume with a folder or a tmpfs. It fills an empty folder from the image, as any volume. */
function withoutLocalDriver(project: Project): Project {
  const volumes = { ...project.volumes };
  const replacements = new Map<string, Pick<Mount, 'type' | 'source'>>();
  for (const [name, { driver_opts: options = {}, ...plain }] of Object.entries(volumes).map(
    ([key, own]) => [key, own ?? {}] as const,
  )) {
    const device = String(options['device'] ?? '');
    const isFolder = /(^|,)r?bind(,|$)/.test(String(options['o']));
    if (options['type'] === 'tmpfs') replacements.set(name, { type: 'tmpfs' });
    else if (!isFolder) continue;
    else if (hasFiles(device)) replacements.set(name, { type: 'bind', source: device });
    if (replacements.has(name)) delete volumes[name];
    else volumes[name] = plain;
  }
  function replaced(mount: Mount): Mount {
    const { source = '', volume, ...rest } = mount;
    const other = mount.type === 'volume' ? replacements.get(source) : undefined;
    if (other?.source === undefined) return other === undefined ? mount : { ...rest, ...other };
    return { ...rest, ...other, source: join(other.source, volume?.subpath ?? '') };
  }
  const services = Object.entries(project.services).map(([name, service]) => [
    name,
    { ...service, volumes: (service.volumes ?? []).map(replaced) },
  ]);
  return { ...project, volumes, services: Object.fromEntries(services) };
}

/** A folder that can't be read is reported when it is copied. */
function hasFiles(folder: string): boolean {
  try {
    return readdirSync(folder).length > 0;
  } catch {
    return existsSync(folder);
  }
}

const publishesPorts = ({ ports = [], network_mode: mode }: ComposeService): boolean =>
  ports.length > 0 && mode !== 'host';

/** A suite ends and runs again, so it can't join another service's pod. The simulator gives both pods one address instead. */
function inOwnPod({ services }: Project, service: ComposeService): ComposeService {
  const given = networkOwnerOf(service);
  if (given === undefined) return service;
  // A longer chain is refused for the services in its middle.
  const ownerName = networkOwnerOf(services[given]) ?? given;
  const owner = services[ownerName];
  if (owner === undefined) return service;
  const { network_mode: _mode, ...own } = service;
  const shared = Object.entries(owner).filter(([key]) => resolverKeys.includes(key));
  const guest: ComposeService = { ...own, ...Object.fromEntries(shared) };
  if (owner.network_mode === 'host') return { ...guest, network_mode: 'host' };
  return { ...guest, annotations: { ...service.annotations, [networkOwnerAnnotation]: objectName(ownerName) } };
}

const addressesOf = ({ networks = {} }: ComposeService): string[] =>
  Object.values(networks).flatMap((network) => textAt(network, 'ipv4_address') || []);

/** Only one Service can have a name, so later owners of an alias are left for the simulator to add to that. */
function named(project: Project, name: string, service: ComposeService): ComposeService {
  const all = Object.entries(project.services);
  const position = all.findIndex(([each]) => each === name);
  const isShared = (alias: string, network: string): boolean =>
    all.some(([other, { networks = {} }], index) => {
      if (other === name || !(network in networks)) return false;
      return other === alias || (index < position && networks[network]?.aliases?.includes(alias));
    });
  const networks = Object.entries(service.networks ?? {});
  const shared = networks.flatMap(([network, own]) => own?.aliases?.filter((alias) => isShared(alias, network)) ?? []);
  const unshared = networks.map(([network, own]) => [
    network,
    { ...own, aliases: own?.aliases?.filter((alias) => !shared.includes(alias)) ?? [] },
  ]);
  return {
    ...service,
    networks: Object.fromEntries(unshared),
    annotations: {
      ...service.annotations,
      ...(service.container_name === undefined && {
        [containerStemAnnotation]: `${project.name}-${name}`.toLowerCase(),
      }),
      ...(shared.length > 0 && { [sharedAliasesAnnotation]: shared.join().toLowerCase() }),
    },
  };
}

/** The simulator copies its files to the service's node, where a link on the way would lead nowhere. */
function onNode({ source = '', ...mount }: Mount): Mount {
  return { ...mount, type: 'node', source: existsSync(source) ? realpathSync(source) : source };
}

/** Nothing outside uses its ports. Whatever its policy says, it comes back after a fault has killed it. */
function adapted({ ports = [], restart = 'no', ...service }: ComposeService): ComposeService {
  const { restart_policy: policy, placement: _placement, ...deploy } = service.deploy ?? {};
  const mayExit = policy === undefined ? restart !== 'no' : policy.condition !== 'none';
  const networks = Object.entries(service.networks ?? {});
  const [address] = addressesOf(service);
  const published = ports.slice(0, publishedPortsMax).map(({ target }) => target);
  return {
    ...service,
    ...(mayExit && { restart: policy === undefined ? restart : (policy.condition ?? 'always') }),
    volumes: (service.volumes ?? []).map((mount) => (mount.type === 'bind' ? onNode(mount) : mount)),
    ...(service.post_start && { post_start: service.post_start.map((hook) => withoutAt(hook, 'user')) }),
    deploy: { ...deploy, endpoint_mode: 'dnsrr' },
    networks: Object.fromEntries(networks.map(([name, network]) => [name, { aliases: network?.aliases ?? [] }])),
    annotations: {
      ...service.annotations,
      ...(address && { [fixedAddressAnnotation]: address }),
      ...(published.length > 0 && { [publishedPortsAnnotation]: published.join() }),
      ...(mayExit && { [mayExitAnnotation]: 'true' }),
    },
  };
}
