// Labels for Caddy, Traefik 1 and other proxies may keep visitors out of a site. Shoal's ingress doesn't read them, so it
// must not serve a service whose labels ask for a guard that it lacks.

import type { ServiceContext } from './context.ts';
import { labelsOf, switchOf } from './proxy-labels.ts';

const caddyGuards = /^(basic_?auth|forward_auth|authorize|remote_ip|client_ip|client_auth|rate_limit|import|abort)$/;
/** Of SWAG, BunkerWeb, Pangolin and GoDoxy. */
const otherGuards = /^(swag_auth$|bunkerweb\..*(auth|whitelist|limit)|pangolin\..*\.(auth|rules)|proxy\..*middlewares)/;

/** Call it for a service that the ingress serves. `hasPassword`: the site has `x-shoal.password`. */
export function refuseForeignGuards(context: ServiceContext, hasPassword: boolean): void {
  const isDormant = switchOf(context.service) === false;
  for (const [label, value] of labelsOf(context.service)) {
    const name = label.toLowerCase();
    if (isDormant && name.startsWith('traefik.')) continue;
    for (const guard of guardsIn(name, value, hasPassword)) {
      context.refuse(
        'labels',
        `${name} asks for ${guard}, but Shoal's ingress would serve the site without it; ` +
          'protect the site with x-shoal.password, allow or auth, and then remove that from the labels',
      );
    }
  }
}

/** Describes the guards that one label asks for. A label's value may be a password's hash, so it isn't quoted. */
function guardsIn(label: string, value: string, hasPassword: boolean): string[] {
  if (/^caddy(_\d+)?\./.test(label)) {
    const words = [...label.split('.'), ...(label.includes('.@') ? value.split(/\s+/) : [])];
    const directives = words.map((word) => word.replace(/^\d+_|_\d+$/g, ''));
    const answers = directives.some((word) => word === 'respond' || word === 'error');
    if (answers && /(^|\s)40[134](\s|$)/.test(value)) return ['a refusal of some requests'];
    const isKept = (word: string): boolean => hasPassword && /^basic_?auth$/.test(word);
    return directives.filter((word) => caddyGuards.test(word) && !isKept(word)).map((word) => `Caddy's ${word}`);
  }
  const firstVersion = /^traefik\.(?:[^.]+\.)?frontend\.(auth\.(?:basic|digest)|auth|whitelist|ratelimit)/.exec(label);
  if (firstVersion !== null) return firstVersion[1]?.includes('.') && hasPassword ? [] : ['a guard'];
  const isOfTcp = /^traefik\.tcp\.routers\.[^.]+\.(middlewares|tls\.options)$/.test(label);
  return isOfTcp || otherGuards.test(label) ? ['a guard'] : [];
}
