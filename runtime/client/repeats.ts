// Decides which failed requests may be sent again, and repeats those while the cluster is unavailable.

import { at, textAt } from '../../cluster/objects/fields.ts';
import { isImagesRoute } from '../../cluster/protocol/image-store.ts';
import { ApiError } from '../../sdk/client.ts';
import type { HttpRequest, HttpResponse } from '../../sdk/environment.ts';
import { NoAnswer } from './no-answer.ts';
import { until } from './waiting.ts';
import type { Pace } from './waiting.ts';

export { NoAnswer };

const ownRoutes = '/shoal/v1/';

/** Whether sending the request twice has the same effect as sending it once. */
export function isIdempotent(request: HttpRequest): boolean {
  const { method, path, body = '{}' } = request;
  if (method === 'GET' || isDryRun(request)) return true;
  if (path.startsWith(ownRoutes))
    return isIdempotentRoute(`${method} ${path.slice(ownRoutes.length)}`, JSON.parse(body));
  // A repeated removal of an image would find nothing, which looks like a mistyped name.
  if (method === 'DELETE' && isImagesRoute(path)) return false;
  // Of the POSTs, only evictions (which name the pod's UID) and token requests (which store nothing) are safe to
  // repeat. PATCH is safe because the commands' patches only set fields.
  return method !== 'POST' || /\/(eviction|token)$/.test(path);
}

export const isDryRun = ({ path }: HttpRequest): boolean => /[?&]dryRun=All\b/.test(path);

function isIdempotentRoute(route: string, body: unknown): boolean {
  if (at(body, 'dryRun') === true) return true;
  switch (route) {
    case 'POST promote':
    case 'POST role':
    case 'POST volumes/accept':
    case 'POST volumes/switch':
    case 'POST volumes/open':
      return true;
    // Safe to repeat only if the body names the node. Otherwise each member that receives the request would leave.
    case 'POST leave':
      return textAt(body, 'name') !== '';
    // A group of restores waits for its client's next request, so a repeat finds it under way. A single restore may
    // have finished by then.
    case 'POST volumes/tasks':
      return textAt(body, 'action') === 'restore-group';
    case 'PATCH backup/schedule':
      return at(body, 'now') !== true;
    default:
      return ['POST points/', 'DELETE volumes/tasks/', 'PUT chores/', 'POST chores/', 'PUT deploy/'].some((start) =>
        route.startsWith(start),
      );
  }
}

function hadNoEffect({ path }: HttpRequest, failure: NoAnswer | ApiError): boolean {
  if (failure instanceof NoAnswer) return !failure.wasSent;
  // A 503 from the Kubernetes API means that nothing was written, because it reports an unconfirmed write as 504.
  // Shoal's own routes use 503 for both cases.
  return failure.code < 500 || (failure.code === 503 && !path.startsWith(ownRoutes));
}

/** For a step that precedes a request. If an outage fails that step, the request was not sent, and can be tried again. */
export function rethrowAsUnsent(error: unknown): never {
  const isOutage = error instanceof NoAnswer || (error instanceof ApiError && error.code >= 500);
  throw isOutage ? new NoAnswer(error.message, false, error instanceof NoAnswer && error.isRefused) : error;
}

export interface Patience extends Pace {
  /** How long to keep retrying a request. */
  readonly outageMs: number;
  /** The HTTP statuses that count as an outage. */
  readonly statuses: readonly number[];
  /** Called with the last failure, before each pause between attempts. */
  waiting?(failure: Error): void;
}

/** Calls `send`, and retries during an outage, unless a retry could make the request take effect twice. */
export function sendPatiently<Response extends HttpResponse>(
  request: HttpRequest,
  send: () => Promise<Response>,
  patience: Patience,
): Promise<Response> {
  const { outageMs, statuses, waiting } = patience;
  return until<Response>(patience, async (waitedMs) => {
    try {
      const response = await send();
      if (statuses.includes(response.status)) throw errorOf(response.status, response.body);
      return response;
    } catch (error) {
      const isOutage = error instanceof NoAnswer || (error instanceof ApiError && statuses.includes(error.code));
      if (!isOutage || waitedMs() >= outageMs) throw error;
      if (!hadNoEffect(request, error) && !isIdempotent(request)) throw error;
      waiting?.(error);
      return undefined;
    }
  });
}

/** Enough attempts to outlast the loss of two members, the most that a cluster of five voters survives. */
const createAttemptsMax = 3;

/**
 * Creates an object under a name that is known to be unused. If the response is lost, looks the object up with `find`,
 * and retries only if it is missing.
 */
export async function createOnce<T>(create: () => Promise<T>, find: () => Promise<T | null>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await create();
    } catch (error) {
      const code = error instanceof ApiError ? error.code : null;
      const isUnconfirmed = code === 504 || (error instanceof NoAnswer && error.wasSent);
      const hasArrivedLate = code === 409 && attempt > 1;
      if (!isUnconfirmed && !hasArrivedLate) throw error;
      const found = await find();
      if (found !== null) return found;
      if (attempt === createAttemptsMax) throw error;
    }
  }
}

export function errorOf(status: number, body: string): ApiError {
  if (status === 401) {
    const advice = 'get a new one with `shoal add MEMBER`, or from an administrator';
    return new ApiError(status, { message: `Unauthorized: this kubeconfig has expired or was revoked; ${advice}` });
  }
  try {
    return new ApiError(status, { message: `HTTP ${status}`, ...(JSON.parse(body) as object) });
  } catch {
    return new ApiError(status, { message: `HTTP ${status}: ${body.slice(0, 200).trim()}` });
  }
}
