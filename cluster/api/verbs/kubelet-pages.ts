// What a kubelet serves on its own port. Peers have no such port, so nodes/NAME/proxy answers in its place.

import type { Node } from '../../objects/types.ts';
import type { ApiResponse, ApiResult } from '../../protocol/request.ts';
import { methodNotAllowed } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { podsOnNode } from '../../state/query.ts';
import type { Writing } from '../model/writing.ts';
import { plainJson, plainText, respond } from '../output/output.ts';

type Page = (writing: Writing, node: Node) => ApiResult | ApiResponse | Problem;

const pages: ReadonlyMap<string, Page> = new Map<string, Page>([
  ['/healthz', health],
  ['/pods', pods],
]);

export function kubeletPage(writing: Writing, node: Node, path: string): ApiResult | ApiResponse | Problem {
  const page = pages.get(path.replace(/\/$/, '')), { method } = writing.request;
  if (page === undefined) return plainText(404, `404 page not found; try ${[...pages.keys()].join(', ')}\n`);
  return method === 'GET' || method === 'HEAD' ? page(writing, node) : methodNotAllowed();
}

function health(_: Writing, { metadata, status }: Node): ApiResponse {
  const ready = status?.conditions?.find(({ type }) => type === 'Ready')?.status === 'True';
  return ready ? plainText(200, 'ok') : plainText(503, `node ${metadata.name} is not ready\n`);
}

function pods({ state }: Writing, { metadata }: Node): ApiResponse {
  const items = podsOnNode(state, metadata.name);
  return respond(200, JSON.stringify({ kind: 'PodList', apiVersion: 'v1', metadata: {}, items }), plainJson);
}
