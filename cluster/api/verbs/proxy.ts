// The proxy subresources of pods, Services and nodes: decides where a request goes and with which headers.
// The runtime carries the bytes. A backend never sees the caller's credentials.

import { objectKey } from '../../ids.ts';
import type { KubeObject, Node, Pod, Service } from '../../objects/types.ts';
import { splitProxyPath } from '../../protocol/forward.ts';
import type { ForwardRequest } from '../../protocol/forward.ts';
import type { ApiRequest, ApiResponse, ApiResult } from '../../protocol/request.ts';
import { badRequest, isProblem, methodNotAllowed, noSuchPath, notFound } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { get } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { admission, validate } from '../admission/chain.ts';
import { passedHeaders } from '../aggregation/proxy.ts';
import type { Writing } from '../model/writing.ts';
import { kubeletPage } from './kubelet-pages.ts';
import { isProxyable, nodeBackends, parseProxyTarget, podBackends, serviceBackends } from './proxy-target.ts';
import type { Backends, ProxyTarget } from './proxy-target.ts';

const methods = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'];

const isKubeletPort = ({ status }: Node, port: string): boolean =>
  port === '' || port === String(status?.daemonEndpoints?.kubeletEndpoint?.Port || 10_250);

export function proxy(writing: Writing): ApiResult | ApiResponse | Problem {
  const { request, route, state, context } = writing;
  const split = splitProxyPath(request.path),
    target = parseProxyTarget(route.name);
  if (split === null) return noSuchPath();
  if (!methods.includes(request.method)) return methodNotAllowed();
  if (target === null) return badRequest(`invalid ${route.resource.singular} request ${JSON.stringify(route.name)}`);
  const { prefix, path } = split;
  const refusal = admit(writing, path);
  if (refusal !== null) return refusal;
  const object = get(state, objectKey(route.resourceName, route.namespace, target.name));
  if (object === null) return notFound(route.resource, target.name);
  if (object.kind === 'Node' && isKubeletPort(object, target.port)) return kubeletPage(writing, object, path);

  const backends = backendsOf(object, target, state);
  if (isProblem(backends)) return backends;
  const addresses = backends.filter(({ host }) => isProxyable(host, context.peer.serverAddress.startsWith('127.')));
  if (addresses.length === 0) return badRequest('address not allowed');
  const query = request.query === '' ? '' : `?${request.query}`;
  // Without the slash, a browser would resolve the page's relative links outside the proxy.
  if (path === '' && ['GET', 'HEAD'].includes(request.method) && request.headers['upgrade'] === undefined) {
    return { status: 301, headers: { location: `${prefix}/${query}` }, body: '' };
  }
  const forward = {
    addresses,
    secure: target.secure,
    prefix,
    path: `${path || '/'}${query}`,
    headers: headersOf(request),
  };
  return { type: 'forward', forward };
}

function backendsOf(object: KubeObject, target: ProxyTarget, state: State): Backends {
  if (object.kind === 'Service') return serviceBackends(object as Service, target, state);
  return object.kind === 'Pod' ? podBackends(object as Pod, target) : nodeBackends(object as Node, target);
}

function admit(writing: Writing, path: string): Problem | null {
  const kind = `${writing.route.resource.kind}ProxyOptions`;
  const object = { apiVersion: 'v1', kind, path: decodeURIComponent(path), metadata: {} } as unknown as KubeObject;
  return validate(
    admission(writing, {
      operation: 'CONNECT',
      kind: { group: '', version: 'v1', kind },
      name: writing.route.name,
      object,
      old: null,
      dryRun: false,
    }),
  );
}

function headersOf(request: ApiRequest): ForwardRequest['headers'] {
  const { 'sec-websocket-protocol': offered = '', ...headers } = passedHeaders(request);
  // Browsers send their bearer token as a subprotocol.
  const protocols = String(offered)
    .split(',')
    .map((each) => each.trim())
    .filter((each) => each !== '' && !each.startsWith('base64url.bearer.authorization.k8s.io.'));
  if (protocols.length > 0) headers['sec-websocket-protocol'] = protocols.join(', ');
  return { ...headers, 'x-forwarded-uri': request.path };
}
