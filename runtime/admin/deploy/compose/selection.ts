// Which services of a project a command deploys, and with how many replicas.

import type { Compose } from './compose.ts';
import type { Project } from '../translate/project.ts';
import { networkOwnerOf, hookOwnerOf } from '../translate/project.ts';

export interface SelectionFlags {
  readonly services?: readonly string[];
  /** False with --no-deps. */
  readonly deps?: boolean;
  readonly scale?: Readonly<Record<string, number>>;
}

/** As in Compose, naming a service deploys it even if its profile is not active. */
export async function selectServices(
  compose: Pick<Compose, 'read'>,
  { services: named = [], deps = true, scale = {} }: SelectionFlags,
): Promise<{ project: Project; services: string[] }> {
  const active = await compose.read(),
    has = (project: Project, name: string): boolean => Object.hasOwn(project.services ?? {}, name);
  const all = named.every((name) => has(active, name)) ? active : await compose.read('all');
  const unknown = [...named, ...Object.keys(scale)].find((name) => !has(all, name));
  if (unknown !== undefined)
    throw new Error(`no such service: ${unknown}; the project has ${Object.keys(all.services ?? {}).join(', ')}`);
  const services = new Set(named.length > 0 ? named : Object.keys(active.services ?? {}));
  if (services.size === 0)
    throw new Error('the project has no services; if they have profiles, name one with --profile');
  const podOf = (name: string): string => networkOwnerOf(all.services[name]) ?? name;
  for (const name of services) {
    const inSamePod = Object.keys(all.services).filter((other) => podOf(other) === podOf(name));
    const hooks = Object.keys(all.services).filter((other) => hookOwnerOf(all.services[other]) === name);
    for (const needed of [...(deps ? Object.keys(all.services[name]?.depends_on ?? {}) : []), ...inSamePod, ...hooks])
      if (has(all, needed)) services.add(needed);
  }
  const entries = Object.entries(all.services)
    .filter(([name]) => has(active, name) || services.has(name))
    .map(([name, service]) => [
      name,
      Object.hasOwn(scale, name) ? { ...service, deploy: { ...service.deploy, replicas: scale[name] } } : service,
    ]);
  return { project: { ...all, services: Object.fromEntries(entries) }, services: [...services] };
}
