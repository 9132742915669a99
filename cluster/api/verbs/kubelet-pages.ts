// The kubelet's pages. Clients reach them through nodes/NAME/proxy, or on the kubelet's port. That port turns /PATH
// into /api/v1/nodes/NAME/PATH, so that RBAC sees the subresources that a kubelet checks, such as nodes/metrics.

import { metricsType } from '../../metrics.ts';
import { isReadyNode } from '../../objects/conditions.ts';
import type { Node } from '../../objects/types.ts';
import type { ApiResponse, ApiResult } from '../../protocol/request.ts';
import { methodNotAllowed } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { get, podsOnNode } from '../../state/query.ts';
import { checkMetrics } from '../discovery/health.ts';
import type { Writing } from '../model/writing.ts';
import { plainJson, plainText, respond } from '../output/output.ts';
import { objectKey } from '../../ids.ts';
import { resources } from '../../objects/objects.ts';

type Asking = Pick<Writing, 'request' | 'state'>;
type Page = (asking: Asking, node: Node) => ApiResult | ApiResponse | Problem;

const pages: ReadonlyMap<string, Page> = new Map<string, Page>([
  ['/healthz', health],
  ['/pods', pods],
  ['/metrics/slis', (_, node) => checkMetrics([{ type: 'healthz', name: 'ready', passes: isReadyNode(node) }])],
  ...['/metrics', '/metrics/cadvisor', '/metrics/probes', '/metrics/resource', '/stats/summary'].map(fromNode),
  fromNode('/configz'),
]);

export function kubeletPage(asking: Asking, node: Node, path: string): ApiResult | ApiResponse | Problem {
  const page = pages.get(path.replace(/\/$/, '')),
    { method } = asking.request;
  if (page === undefined) return plainText(404, `404 page not found; try ${[...pages.keys()].join(', ')}\n`);
  return method === 'GET' || method === 'HEAD' ? page(asking, node) : methodNotAllowed();
}

/** The answer to a request for one of a kubelet's pages. Null if the request isn't for a path of the kubelet's port. */
export function kubeletPortPage(request: Asking['request'], state: Asking['state']): ReturnType<Page> | null {
  const [, name, path = ''] = /^\/api\/v1\/nodes\/([a-z\d.-]+)(\/.+)$/.exec(request.path) ?? [];
  const node =
    name !== undefined && isKubeletPath(path) ? get<Node>(state, objectKey(resources.nodes, '', name)) : null;
  return node && kubeletPage({ request, state }, node, path);
}

/** The answer for a page that a node has rendered, or has failed to. */
export function pageResponse(path: string, status: number, body: string): ApiResponse {
  const type = status !== 200 ? 'text/plain' : path.startsWith('/metrics') ? metricsType : 'application/json';
  return { status, headers: { 'content-type': type }, body };
}

export const isKubeletPath = (path: string): boolean => pages.has(path.replace(/\/$/, ''));

function fromNode(path: string): [string, Page] {
  return [path, (_, { metadata }) => ({ type: 'kubelet', node: metadata.name, path })];
}

function health(_: Asking, node: Node): ApiResponse {
  return isReadyNode(node) ? plainText(200, 'ok') : plainText(503, `node ${node.metadata.name} is not ready\n`);
}

function pods({ state }: Asking, { metadata }: Node): ApiResponse {
  const items = podsOnNode(state, metadata.name);
  return respond(200, JSON.stringify({ kind: 'PodList', apiVersion: 'v1', metadata: {}, items }), plainJson);
}
