// Serves the dashboard's files at /dashboard/ on a peer's API port. They are loaded on the first request.

import { limits } from '../../../cluster/limits.ts';
import { failure, noSuchPath, problemResponse } from '../../../cluster/protocol/status.ts';
import { findAsset } from '../../dashboard/assets.ts';
import type { Exchange } from './exchange.ts';

const root = '/dashboard';

export const isDashboardPage = (method: string, path: string): boolean =>
  (method === 'GET' || method === 'HEAD') && (path === root || path.startsWith(`${root}/`));

export function serveDashboardPage(exchange: Exchange, path: string): void {
  if (path === root) return exchange.answer({ status: 302, headers: { location: 'dashboard/' }, body: '' });
  const timer = setTimeout(exchange.destroy, limits.answerSilenceMsMax).unref();
  exchange.onClose(() => clearTimeout(timer));
  findAsset(path.slice(root.length + 1))
    .then((asset) => {
      if (asset === null) return exchange.answer(problemResponse(noSuchPath()));
      // All responses share one buffer, so slow anonymous clients can't pile up copies of it.
      exchange.begin(200, asset.headers);
      exchange.write(asset.body);
      exchange.end();
    })
    .catch(() => {
      exchange.answer(
        failure(500, 'InternalError', 'cannot load the dashboard; reinstall Shoal, or run `npm ci` in a checkout'),
      );
    });
}
