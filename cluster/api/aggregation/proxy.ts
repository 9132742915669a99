// Requests for aggregated APIs: what is passed on to whoever serves them, once it is known who asks and that
// they may.
//
// What always holds: the server is told who asks by this peer alone: whatever the client says of that, in
// whatever spelling, stays here, as do its credentials; the path that is passed on is the one that the
// request was allowed for.
// Source: kube-aggregator pkg/apiserver/handler_proxy.go; client-go transport (SetAuthProxyHeaders); RFC
// 9110, section 7.6.1 (what concerns one connection only).

import { limits } from '../../limits.ts';
import type { OutboundRequest } from '../../ports.ts';
import type { State } from '../../state/state.ts';
import { serviceTarget } from '../callout/target.ts';
import type { Target } from '../callout/target.ts';
import { plainText } from '../output/output.ts';
import { flag } from '../model/query.ts';
import type { Query } from '../model/query.ts';
import type { ApiRequest, ApiResponse, ApiResult, UserInfo } from '../../protocol/request.ts';
import { noSuchPath, problem } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { aggregatedIn, isAvailable } from '../resources/apiservices.ts';
import type { Aggregated } from '../resources/apiservices.ts';
import { proxyIdentity } from './trust.ts';
import { pathSegments } from '../model/path.ts';

/** Who else serves this path; null: the cluster itself. */
export function aggregatedAt(path: string, state: State): Aggregated | null {
  const others = aggregatedIn(state);
  if (others.size === 0) return null;
  const parts = pathSegments(path) ?? [], from = parts[0] === 'openapi' && parts[1] === 'v3' ? 2 : 0;
  const [root, group = '', version = ''] = parts.slice(from);
  return root === 'apis' ? others.get(`${group}/${version}`) ?? null : null;
}

/** What becomes of the request where another serves its path; null: nobody does. */
export function proxied(request: ApiRequest, query: Query, state: State):
  ApiResult | ApiResponse | Problem | null {
  const service = aggregatedAt(request.path, state);
  if (service === null) return null;
  const path = samePath(request.path);
  if (path === null) return noSuchPath();
  if (request.headers['upgrade'] !== undefined) {
    return problem(501, 'NotImplemented', 'Shoal does not support connection upgrades to aggregated APIs');
  }
  const server = serverOf(service, state), { method, body } = request;
  if (!isAvailable(service) || server.unresolved !== '') return unavailable;
  const asks = request.query === '' ? '' : `?${request.query}`;
  const watches = flag(query, 'watch'), isDiscovery = path.split('/').length <= 4;
  return {
    type: 'proxy', proxy: {
      watches, addresses: server.addresses, request: {
        ...server.request, method, path: `${path}${asks}`, body,
        headers: { ...passedHeaders(request), ...remoteHeaders(request.user) },
        timeoutMs: watches ? limits.proxiedWatchMsMax
          : isDiscovery ? limits.aggregatedCheckMs : limits.calloutRequestMsMax,
      },
    },
  };
}

/** In Kubernetes' words, and as plain text: clients make a ServiceUnavailable of it themselves. */
const unavailable = plainText(503, 'service unavailable\n');

type Knowing = 'serverName' | 'authority' | 'caBundle' | 'unverified' | 'identity';
type Server = Pick<Target, 'addresses' | 'unresolved'>
  & { readonly request: Pick<OutboundRequest, Knowing> };

/** Where it is served, and how to know each other. */
export function serverOf({ spec }: Aggregated, state: State): Server {
  const { namespace = '', name = '', port = 443 } = spec.service;
  const { addresses, unresolved, serverName, authority } = serviceTarget(state, namespace, name, port);
  const identity = proxyIdentity(state), { caBundle = '' } = spec;
  return {
    addresses, unresolved, request: {
      serverName, authority, caBundle: caBundle === '' ? null : caBundle,
      ...spec.insecureSkipTLSVerify === true ? { unverified: true as const } : {},
      ...identity === null ? {} : { identity },
    },
  };
}

/**
 * The path as it was understood, written anew; null for one that another might understand differently.
 */
function samePath(path: string): string | null {
  const parts = pathSegments(path), isOdd = (part: string): boolean => /^\.\.?$|[/\0]/.test(part);
  if (parts === null || parts.some(isOdd)) return null;
  return `/${parts.map(encodeURIComponent).join('/')}${path.endsWith('/') ? '/' : ''}`;
}

// ── headers ──────────────────────────────────────────────────────────────────────────────────────────────

/** They concern the connection, or the client's credentials, or are made anew. */
const kept = new Set([
  'connection', 'keep-alive', 'proxy-connection', 'proxy-authenticate', 'proxy-authorization', 'te',
  'trailer', 'transfer-encoding', 'upgrade', 'expect', 'host', 'content-length', 'authorization',
  'http2-settings',
]);

const isKept = (name: string): boolean =>
  kept.has(name) || name.startsWith(':') || /^(x-remote|impersonate)-/.test(name.replaceAll('_', '-'));

type Headers = Record<string, string | readonly string[]>;

export function passedHeaders({ received, headers, sourceIP }: ApiRequest): Headers {
  const found: Headers = {}, all = received ?? headers;
  const named = String(all['connection'] ?? '').toLowerCase().split(',').map((one) => one.trim());
  for (const [name, value] of Object.entries(all)) {
    if (value !== undefined && !isKept(name) && !named.includes(name)) found[name] = value;
  }
  if (sourceIP === undefined) return found;
  const before = found['x-forwarded-for'] ?? [];
  found['x-forwarded-for'] = [...typeof before === 'string' ? [before] : before, sourceIP].join(', ');
  return found;
}

/** The headers of an answer that concern its client. */
export function answeredHeaders(headers: ApiResponse['headers']): ApiResponse['headers'] {
  const named = (headers['connection'] ?? '').toLowerCase().split(',').map((one) => one.trim());
  return Object.fromEntries(Object.entries(headers).filter(([name]) =>
    name === 'content-length' || !(kept.has(name) || named.includes(name))));
}

/** Who asks, for a server that trusts this peer's certificate. */
export function remoteHeaders({ name, uid = '', groups, extra = {} }: UserInfo): Headers {
  return {
    'x-remote-user': octets(name), ...uid === '' ? {} : { 'x-remote-uid': octets(uid) },
    ...groups.length === 0 ? {} : { 'x-remote-group': groups.map(octets) },
    ...Object.fromEntries(Object.entries(extra).map(([key, values]) =>
      [`x-remote-extra-${escaped(key)}`, values.map(octets)])),
  };
}

/** One character for each byte of UTF-8, as headers are sent. */
const octets = (text: string): string =>
  Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('');

/** What no header's name may hold is percent-encoded, and so is `%`. */
const escaped = (key: string): string => octets(key).replace(/[^!#$&'*+\-.^_`|~0-9A-Za-z]/g, (byte) =>
  `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`);
