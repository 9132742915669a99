// Labels for Traefik or Caddy may keep visitors out of a site. Shoal's ingress doesn't read them, so it must not serve
// a service whose labels ask for a guard that it lacks.

import type { ServiceContext } from './context.ts';
import type { ComposeService, Project } from './project.ts';

/** Traefik's middlewares that turn no visitor away. Any other kind, such as a plugin, may. */
const openKinds = /^(addprefix|compress|contenttype|errors|headers|redirect\w+|replacepath\w*|retry|stripprefix\w*)$/;
const passwordKinds = /^(basic_?auth|digestauth)$/;
const publicEntryPoints = /^(web|web-?secure|https?3?)$/i;
const caddyGuards = /^(basic_?auth|forward_auth|authorize|remote_ip|client_ip|client_auth|rate_limit|import|abort)$/;

/** Call it for a service that the ingress serves. `hasPassword`: the site has `x-shoal.password`. */
export function refuseLostGuards(context: ServiceContext, hasPassword: boolean): void {
  const labels = proxyLabelsOf(context.service);
  const isDormant = labels.get('traefik.enable')?.toLowerCase() === 'false';
  const isKept = (kind: string): boolean => openKinds.test(kind) || (hasPassword && passwordKinds.test(kind));
  const isOpen = middlewareJudge(context.project, isKept);
  for (const [label, value] of labels) {
    if (isDormant && label.startsWith('traefik.')) continue;
    for (const guard of guardsIn(label, value, isKept, isOpen)) {
      context.refuse(
        'labels',
        `${label} asks for ${guard}, but Shoal's ingress would serve the site without it; ` +
          'protect the site with x-shoal.password or in the application, and then remove that from the labels',
      );
    }
  }
}

/** Label names are lower-cased, since Traefik ignores their case. */
function proxyLabelsOf({ labels, deploy }: ComposeService): Map<string, string> {
  const all = Object.entries({ ...labels, ...deploy?.labels });
  return new Map(all.map(([name, value]) => [name.toLowerCase(), String(value)]));
}

const listIn = (value: string): string[] => value.split(',').flatMap((each) => each.trim() || []);

type Judge = (name: string) => boolean;

/** Describes the guards that one label asks for. A label's value may be a password's hash, so it isn't quoted. */
function guardsIn(label: string, value: string, isKept: Judge, isOpen: Judge): string[] {
  if (/^caddy(_\d+)?\./.test(label)) {
    const words = [...label.split('.'), ...(label.includes('.@') ? value.split(/\s+/) : [])];
    const directives = words.map((word) => word.replace(/^\d+_|_\d+$/g, ''));
    const answers = directives.some((word) => word === 'respond' || word === 'error');
    if (answers && /(^|\s)40[134](\s|$)/.test(value)) return ['a refusal of some requests'];
    return directives.filter((word) => caddyGuards.test(word) && !isKept(word)).map((word) => `Caddy's ${word}`);
  }
  const firstVersion = /^traefik\.(?:[^.]+\.)?frontend\.(auth\.(?:basic|digest)|auth|whitelist|ratelimit)/.exec(label);
  if (firstVersion !== null) return firstVersion[1]?.includes('.') && isKept('basicauth') ? [] : ['a guard'];
  switch (/^traefik\.(?:http|tcp)\.routers\.[^.]+\.(.+)$/.exec(label)?.[1]) {
    case 'middlewares':
      return listIn(value).flatMap((name) => (isOpen(name) ? [] : `the middleware ${name}`));
    case 'entrypoints':
      return listIn(value).some((name) => publicEntryPoints.test(name)) ? [] : [`only the entry point ${value}`];
    case 'rule':
      return /\b(ClientIP|Headers?(Regexp)?|Query(Regexp)?|Method)\(|!/i.test(value) ? ['only some requests'] : [];
    case 'tls.options':
      return /^default(@|$)/.test(value) ? [] : ['TLS options, such as client certificates'];
    default:
      return [];
  }
}

/** Tells whether a middleware is known to be harmless or kept. Any service of the project may define it. */
function middlewareJudge(project: Project, isKept: Judge): Judge {
  const labels = Object.values(project.services).flatMap((service) => [...proxyLabelsOf(service)]);
  function isOpen(reference: string, within: readonly string[]): boolean {
    const name = reference.toLowerCase().replace(/@(docker|swarm)$/, '');
    if (within.includes(name)) return false;
    const prefix = `traefik.http.middlewares.${name}.`;
    const settings = labels.filter(([label]) => label.startsWith(prefix));
    if (settings.length === 0) return false;
    return settings.every(([label, value]) => {
      const [kind = ''] = label.slice(prefix.length).split('.');
      return kind === 'chain' ? listIn(value).every((link) => isOpen(link, [...within, name])) : isKept(kind);
    });
  }
  return (name) => isOpen(name, []);
}
