// An API transport that keeps working while members restart, leave and change their addresses. After a failed request,
// it chooses again which member to talk to.

import { messageOf } from '../../../cluster/error-message.ts';
import { addLimits } from '../../../cluster/limits/add.ts';
import { createClient } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import type { HttpRequest, HttpResponse } from '../../../sdk/environment.ts';
import type { KubeconfigFlags } from '../../client/kubeconfig-choice.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import type { Endpoint } from '../../client/kubeconfig.ts';
import { OldCluster } from '../../client/old-cluster.ts';
import { NoAnswer, sendPatiently } from '../../client/repeats.ts';
import { sendRequest } from '../../client/transport.ts';
import type { TransportOptions, Answer, WriteGuard } from '../../client/transport.ts';

/** Members that are probed at once. */
const probesMax = 16;
const probeTimeoutMs = 5_000;
const requestTimeoutMs = 20_000;

/** Retries 401 too, because a member that is leaving may answer with it. */
const patience = { outageMs: addLimits.apiOutageMs, pollMs: addLimits.pollMs, statuses: [401, 503, 504] };

export interface ApiOptions {
  readonly guard?: WriteGuard;
  /** How long one member may take to answer. */
  readonly timeoutMs?: number;
  /** Ends the retries. */
  readonly signal?: AbortSignal;
}

export interface ChoreApi extends Client {
  /** Another client of the same cluster. */
  with(options: ApiOptions): ChoreApi;
}

/** Each endpoint has one server. Resolves with null if none of them answers now. */
export async function openApi(endpoints: () => readonly Endpoint[]): Promise<ChoreApi | null> {
  let current = await choose(endpoints());
  if (current === null) return null;
  return apiOver(async (given, timeoutMs) => {
    const asked = (current ??= await choose(endpoints()));
    if (asked === null) throw new NoAnswer('no member of the cluster answers', false);
    const response = await sendRequest(asked, given, limitedTo(timeoutMs)).catch((error: unknown) => {
      if (error instanceof OldCluster) throw error;
      current = null;
      throw new NoAnswer(messageOf(error), true);
    });
    if (patience.statuses.includes(response.status)) current = null;
    return response;
  });
}

/** `send` makes one attempt at a request. */
export function apiOver(
  send: (request: HttpRequest, timeoutMs: number) => Promise<Answer>,
  options: ApiOptions = {},
): ChoreApi {
  const { guard, timeoutMs = requestTimeoutMs, signal } = options;
  async function attempt(given: HttpRequest): Promise<HttpResponse> {
    await guard?.prepare(given);
    if (guard === undefined || given.method === 'GET') return send(given, timeoutMs);
    return guard.write(given, (fenced) => send(fenced, timeoutMs));
  }
  const request = (given: HttpRequest): Promise<HttpResponse> =>
    sendPatiently(given, () => attempt(given), { ...patience, ...(signal && { signal }) });

  function stream(): never {
    throw new Error('a chore opens no watches');
  }
  // The ingress is all that a chore applies. Under another manager, the fields that a release drops would stay.
  return { ...createClient({ request, stream }, 'shoal-ingress'), with: (others) => apiOver(send, others) };
}

/** One for each of the cluster's contexts in the kubeconfig. */
export const savedEndpoints = (flags: KubeconfigFlags): Endpoint[] =>
  endpointOf(flags)
    .contexts.slice(0, probesMax)
    .map((context) => endpointOf({ ...flags, context }));

/** The first to answer with a quorum, or else any that answers. */
async function choose(endpoints: readonly Endpoint[]): Promise<Endpoint | null> {
  let withoutQuorum: Endpoint | null = null;
  const chosen = new AbortController();
  const probes = endpoints.map(async (endpoint) => {
    const probe = { method: 'GET', path: '/shoal/v1/status' } as const;
    const signal = AbortSignal.any([chosen.signal]);
    const { status, body } = await sendRequest(endpoint, probe, { ...limitedTo(probeTimeoutMs), signal });
    if (status === 200 && (JSON.parse(body) as { quorum: boolean }).quorum) return endpoint;
    if (status === 200) withoutQuorum = endpoint;
    throw new Error('no quorum');
  });
  return Promise.any(probes)
    .catch(() => withoutQuorum)
    .finally(() => chosen.abort());
}

const limitedTo = (ms: number): TransportOptions => ({ connectMs: ms, silenceMs: ms, isPooled: false });
