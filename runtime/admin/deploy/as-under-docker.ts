// Adapts a project to the simulator's test templates, whose services stay in place and are reached directly.

import { existsSync, realpathSync } from 'node:fs';
import { textAt, withoutAt } from '../../../cluster/objects/fields.ts';
import {
  containerStemAnnotation,
  fixedAddressAnnotation,
  mayExitAnnotation,
  sharedAliasesAnnotation,
} from '../../../cluster/objects/records/projects/test-template.ts';
import type { ComposeService, Mount, Project } from './translate/project.ts';

export function asUnderDocker(project: Project, warn: (text: string) => void): Project {
  for (const [name, service] of Object.entries(project.services)) {
    if (service.post_start?.some((hook) => 'user' in hook))
      warn(`services.${name}.post_start.user: ignored: the hook runs as the service's user`);
    const [first, second] = addressesOf(service);
    if (second !== undefined) warn(`services.${name}.networks: only one ipv4_address works, which is ${first}`);
  }
  const networks = Object.entries(project.networks ?? {}).map(([name, each]) => [name, withoutAt(each, 'ipam')]);
  const services = Object.entries(project.services).map(([name, service]) => [
    name,
    adapted(named(project, name, service)),
  ]);
  return { ...project, services: Object.fromEntries(services), networks: Object.fromEntries(networks) };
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
function adapted({ ports: _ports, restart = 'no', ...service }: ComposeService): ComposeService {
  const { restart_policy: policy, placement: _placement, ...deploy } = service.deploy ?? {};
  const mayExit = policy === undefined ? restart !== 'no' : policy.condition !== 'none';
  const networks = Object.entries(service.networks ?? {});
  const [address] = addressesOf(service);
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
      ...(mayExit && { [mayExitAnnotation]: 'true' }),
    },
  };
}
