// The deprecated paths of watches, such as /api/v1/watch/pods. Ruby's kubeclient still uses them.

import type { ApiRequest } from '../../protocol/request.ts';

const watchPath = /^(\/api\/[^/]+|\/apis\/[^/]+\/[^/]+)\/watch(\/[^/].*)$/;

/** The same request in today's form: `/api/v1/pods?watch=1`. Any other request is returned as it is. */
export function withWatchParameter(request: ApiRequest): ApiRequest {
  const [, root, rest] = (request.method === 'GET' && watchPath.exec(request.path)) || [];
  if (root === undefined) return request;
  return { ...request, path: `${root}${rest}`, query: request.query === '' ? 'watch=1' : `watch=1&${request.query}` };
}
