// `x-shoal.path`: several services share a domain. The Ingress of the service without a path has the routes of all, so
// its password, certificate and redirect cover every path, in whichever order the services are deployed.

import { at } from '../../../../cluster/objects/fields.ts';
import type { ServiceContext } from './context.ts';
import type { ComposeService, Project } from './project.ts';

export interface PathRoute {
  /** As the file spells it. */
  readonly service: string;
  readonly path: string;
}

export const domainsOf = (service: ComposeService): string[] => [
  ...new Set([at(service['x-shoal'], 'domain') ?? []].flat().map((each) => String(each).toLowerCase())),
];

const givenPathsOf = (service: ComposeService): unknown[] => {
  const given = at(service['x-shoal'], 'path');
  return given === undefined || given === '/' ? [] : [given].flat();
};

const isPath = (value: unknown): value is string =>
  typeof value === 'string' && /^(\/(?!\.\.?(\/|$))[\w.~-]+)+\/?$/.test(value);

/** Without a slash at the end. Empty for a service that gets the rest of its domains. */
const pathsOf = (service: ComposeService): string[] => [
  ...new Set(givenPathsOf(service).flatMap((path) => (isPath(path) ? path.replace(/\/$/, '') : []))),
];

/** The paths of a domain that lead to other services than its own. */
export function pathRoutesOf({ services }: Project, domain: string): PathRoute[] {
  return Object.entries(services)
    .filter(([, service]) => domainsOf(service).includes(domain))
    .flatMap(([name, service]) => pathsOf(service).map((path) => ({ service: name, path })));
}

/** The service that gets the requests for the domain that match no path, with its name. */
export function mainServiceOf({ services }: Project, domain: string): [string, ComposeService] | undefined {
  return Object.entries(services).find(
    ([, service]) => domainsOf(service).includes(domain) && givenPathsOf(service).length === 0,
  );
}

/** The service's own paths. Refuses those that no Ingress could serve. */
export function checkedPathsOf(context: ServiceContext): string[] {
  const { service, project, name } = context;
  const given = givenPathsOf(service);
  const refuse = (text: string): void => context.refuse('x-shoal.path', text);
  if (given.length === 0) return [];
  if (!given.every(isPath)) refuse('expected a path such as /api, or a list of them, of letters, digits and ._~-');
  const domains = domainsOf(service);
  if (domains.length === 0) refuse('it applies to a domain; add x-shoal.domain');
  for (const domain of domains) {
    if (mainServiceOf(project, domain) === undefined)
      refuse(`no service gets the rest of ${domain}; give one of them this domain without a path`);
    const rival = pathRoutesOf(project, domain).find(
      (route) => route.service !== name && pathsOf(service).includes(route.path),
    );
    if (rival !== undefined) refuse(`${rival.service} has ${domain}${rival.path} too; change one of them`);
  }
  return pathsOf(service);
}
