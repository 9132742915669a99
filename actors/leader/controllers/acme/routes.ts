// Traefik's routes for hosts that ask for a certificate, in the format of its file provider. Challenges go to the
// API of any member, and other plain requests are redirected once the host has a certificate, or at once if its
// visitors must sign in.

import { challengePath } from '../../../../cluster/objects/network/acme.ts';

export interface RoutedHosts {
  readonly asking: readonly string[];
  readonly redirected: readonly string[];
  /** Hosts below a redirected wildcard that have routes of their own and no certificate. They are not redirected. */
  readonly plain: readonly string[];
}

/** Traefik ranks the routes of Ingresses by the length of their rules. */
const priority = 1_000_000;

const matcher = (host: string): string =>
  host.startsWith('*') ? `HostRegexp(\`^[^.]+${host.slice(1).replaceAll('.', '[.]')}$\`)` : `Host(\`${host}\`)`;

/** The API has validated the hosts as DNS names, so they can't break out of a rule. */
export function traefikRoutes({ asking, redirected, plain }: RoutedHosts): string {
  // Traefik takes an empty section for an error.
  if (asking.length === 0) return '{}';
  const anyOf = (hosts: readonly string[]): string => hosts.map(matcher).join(' || ');
  // Nothing else may reach the API this way.
  const isChallenge = `Method(\`GET\`) && PathRegexp(\`^${challengePath.replace('.', '[.]')}[A-Za-z0-9_-]+$\`)`;
  const challenge = {
    rule: `${isChallenge} && (${anyOf(asking)})`,
    priority: priority + 1,
    middlewares: ['acme-limit', 'acme-retry'],
    service: 'acme-challenge',
  };
  const redirect = {
    entryPoints: ['web'],
    rule: plain.length === 0 ? anyOf(redirected) : `(${anyOf(redirected)}) && !(${anyOf(plain)})`,
    priority,
    middlewares: ['acme-redirect'],
    service: 'noop@internal',
  };
  return JSON.stringify({
    http: {
      routers: { 'acme-challenge': challenge, ...(redirected.length > 0 && { 'acme-redirect': redirect }) },
      middlewares: {
        'acme-limit': { rateLimit: { average: 20, burst: 200 } },
        'acme-retry': { retry: { attempts: 5 } },
        'acme-redirect': { redirectScheme: { scheme: 'https', permanent: true } },
      },
      services: {
        'acme-challenge': {
          loadBalancer: {
            servers: [{ url: 'https://{{ env `KUBERNETES_SERVICE_HOST` }}:{{ env `KUBERNETES_SERVICE_PORT` }}' }],
            serversTransport: 'acme-challenge',
          },
        },
      },
      serversTransports: {
        // The answer is public and goes on over plain HTTP. A kept connection might lead to a member that has died.
        'acme-challenge': {
          insecureSkipVerify: true,
          disableHTTP2: true,
          maxIdleConnsPerHost: -1,
          forwardingTimeouts: { dialTimeout: '1s', responseHeaderTimeout: '5s' },
        },
      },
    },
  });
}
