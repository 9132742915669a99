// Requests to whatever served the page: `shoal dashboard`, or a peer.

import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';

export class RequestError extends Error {
  /** 0 if there was no answer. */
  readonly status: number;
  readonly reason: string;

  constructor(status: number, reason: string, message: string) {
    super(message);
    this.status = status;
    this.reason = reason;
  }
}

/** Peers serve the page at /dashboard/, and `shoal dashboard` at the root. */
export const isServedByPeer = location.pathname.includes('/dashboard/');

const sessionItem = 'shoal.session';
/** A peer's origin also serves pods' pages, so a token is never put into the browser's storage. */
let token: string | null = null;

export function setToken(value: string | null): void {
  token = value;
}

export async function request(
  path: string,
  method = 'GET',
  secret = isServedByPeer ? token : localStorage.getItem(sessionItem),
  body: string | null = null,
): Promise<string> {
  const noAnswer = (): never => {
    throw new RequestError(
      0,
      '',
      isServedByPeer
        ? 'this peer does not answer; `shoal dashboard` switches peers by itself'
        : 'no answer; check that `shoal dashboard` or `shoal dev` is still running',
    );
  };
  const headers = secret === null ? {} : { authorization: `Bearer ${secret}` };
  const signal = AbortSignal.timeout(dashboardLimits.requestMs);
  const response = await fetch(`..${path}`, { method, headers, signal, body }).catch(noAnswer);
  if (response.ok) return response.text().catch(noAnswer);
  const status = (await response.json().catch(() => ({}))) as { reason?: string; message?: string };
  throw new RequestError(response.status, status.reason ?? '', status.message ?? `HTTP ${response.status}`);
}

export const getJson = async <T>(path: string): Promise<T> => JSON.parse(await request(path)) as T;

export const dashboardPath = (route: string, query: Record<string, string> = {}): string =>
  `/shoal/v1/dashboard/${route}?${new URLSearchParams(query)}`;

export const podPath = (namespace: string, name: string): string =>
  `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(name)}`;

/** Trades the code of a sign-in link for a session. If the code is spent, an earlier session may still work. */
export async function redeemLink(): Promise<void> {
  if (!location.hash.startsWith('#code=')) return;
  const code = location.hash.slice('#code='.length);
  history.replaceState(null, '', '#/');
  const answer = await request('/local/session', 'POST', code).catch(() => null);
  if (answer !== null) localStorage.setItem(sessionItem, (JSON.parse(answer) as { key: string }).key);
}
