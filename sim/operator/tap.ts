// Stands between an operator and the cluster. It sees what the operator reads and writes, and delays what it sees.

import { randomUUID } from 'node:crypto';
import { handle } from '../../cluster/api/handle.ts';
import { flag } from '../../cluster/api/model/query.ts';
import type { ResourceRoute } from '../../cluster/api/model/writing.ts';
import { registryOf } from '../../cluster/api/routing/registry.ts';
import { route } from '../../cluster/api/routing/route.ts';
import { objectKey } from '../../cluster/ids.ts';
import type { RequestId, ResourceName, Revision } from '../../cluster/ids.ts';
import { textAt } from '../../cluster/objects/fields.ts';
import type { ClientsPort } from '../../cluster/ports.ts';
import type { ApiRequest, UserInfo } from '../../cluster/protocol/request.ts';
import { isProblem, problem, problemResponse } from '../../cluster/protocol/status.ts';
import type { State } from '../../cluster/state/state.ts';
import type { Change } from '../../cluster/state/types.ts';
import { changesSince } from '../../cluster/state/watch.ts';
import type { Cluster } from '../scenario/runner/simulated/cluster.ts';
import type { Handler } from '../serve/gateway.ts';
import type { RefusalCode } from './records.ts';

export interface TapHooks {
  /** Any request. `target` is null if it is not about objects. */
  request(target: ResourceRoute | null, read: { readonly isWatch: boolean; readonly allowsStale: boolean }): void;
  /** Called before a write is passed on. Returns how to refuse it, if at all. */
  writes(target: ResourceRoute, method: string): RefusalCode | null;
  /** Called for a write that is not refused. It goes on when `send` is called. */
  sends(target: ResourceRoute, send: () => void): void;
  /** The API has refused a request, other than in the usual course of things. */
  refused(message: string): void;
  /** Called before the reply to a write is sent. Returning false drops the reply and resets the connection. */
  wrote(changes: readonly Change[], target: ResourceRoute, method: string): boolean;
}

export interface Tap {
  intercept(request: ApiRequest, client: ClientsPort, cluster: Handler): void;
  /** Stalls the watches of a resource. With a `view`, reads that allow a stale answer get it from there. */
  stall(resource: string, view?: State): void;
  /** Ends the stall: the watches either catch up, or expire so that their client lists again. */
  resume(how: 'catch-up' | 'expire'): void;
  /** Whether a read has been answered from the stale view. */
  servedStale(): boolean;
}

interface Stalled {
  readonly client: ClientsPort;
  readonly backlog: (() => void)[];
}

const expiredLine = `${JSON.stringify({
  type: 'ERROR',
  object: {
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Failure',
    code: 410,
    reason: 'Expired',
    message: 'too old resource version',
  },
})}\n`;

const refusals = {
  429: problem(429, 'TooManyRequests', 'Too many requests, please try again later.', { retryAfterSeconds: 1 }),
  500: problem(500, 'InternalError', 'Internal error occurred: etcdserver: leader changed', {}),
};

/** With a `user`, requests are made as that one, whatever their credentials. */
export function createTap(cluster: Cluster, hooks: TapHooks, user?: UserInfo): Tap {
  const stalled = new Map<RequestId, Stalled>();
  let stall: { readonly resource: string; readonly view: State | undefined } | null = null;
  let servedStale = false;

  function intercept(given: ApiRequest, direct: ClientsPort, pass: Handler): void {
    const request = user === undefined ? given : { ...given, user };
    const target = targetOf(request.path, cluster.state()),
      query = new URLSearchParams(request.query);
    const isRead = request.method === 'GET' || request.method === 'HEAD';
    const isWatch = isRead && flag(new Map(query), 'watch');
    // Kubernetes answers every other read from etcd, or from a cache that it knows to be current.
    const allowsStale = isRead && query.get('resourceVersion') === '0' && target?.subresource === '';
    hooks.request(target, { isWatch, allowsStale });
    const client = noting(request, target, direct);
    if (target === null) return pass(request, client);
    if (!isRead) {
      const code = hooks.writes(target, request.method);
      const write = (): void => pass(request, writing(target, request.method, client));
      if (code === 409) return cluster.loop.spawn(touch(request, target).then(write));
      return code === null ? hooks.sends(target, write) : direct.respond(request.id, problemResponse(refusals[code]));
    }
    const to = isWatch ? watching(target.resourceName, client) : client;
    if (allowsStale && stall?.resource === target.resourceName && stall.view) readStale(request, stall.view, to, pass);
    else pass(request, to);
  }

  function noting({ method, path }: ApiRequest, target: ResourceRoute | null, client: ClientsPort): ClientsPort {
    const mayBeMissing = target === null ? !path.startsWith('/apis/') : method !== 'POST';
    return {
      ...client,
      respond(id, response) {
        const { status, body } = response;
        const isUsual = status < 400 || status === 409 || status === 410 || (status === 404 && mayBeMissing);
        if (!isUsual)
          hooks.refused(`${status === 403 ? '' : `${method} ${path}: `}${fieldOf(body, 'message') || status}`);
        client.respond(id, response);
      },
    };
  }

  /** Gives the object a new version, and leaves it as it was. */
  async function touch({ path }: ApiRequest, { subresource }: ResourceRoute): Promise<void> {
    const url = subresource === '' ? path : path.slice(0, path.lastIndexOf('/'));
    for (const value of ['', null]) {
      const patch = { metadata: { annotations: { 'shoal.dev/touched': value } } };
      // If it can't be written, the operator's write meets the same obstacle.
      await cluster.client.request('PATCH', url, patch, 'application/merge-patch+json').catch(() => {});
    }
  }

  function writing(target: ResourceRoute, method: string, client: ClientsPort): ClientsPort {
    const { revision } = cluster.state();
    return {
      ...client,
      // The peer is still handling the commit, which the cluster's state shows only afterwards.
      respond: (id, response) =>
        void cluster.loop.after(0, () => {
          const changes = response.status < 300 ? changesOfWrite(cluster.state(), revision, target, response.body) : [];
          if (hooks.wrote(changes, target, method)) client.respond(id, response);
          else client.breakOff(id);
        }),
    };
  }

  function watching(resource: ResourceName, client: ClientsPort): ClientsPort {
    function send(id: RequestId, work: () => void): void {
      if (stall?.resource !== resource) return work();
      const backlog = stalled.get(id)?.backlog ?? [];
      stalled.set(id, { client, backlog });
      backlog.push(work);
    }
    return {
      ...client,
      chunk: (id, data) => send(id, () => client.chunk(id, data)),
      end: (id) => send(id, () => client.end(id)),
    };
  }

  function readStale(request: ApiRequest, view: State, client: ClientsPort, pass: Handler): void {
    servedStale = true;
    const result = handle(request, view, {
      nowWallMs: cluster.loop.now(),
      uid: randomUUID,
      suffix: () => '',
      peer: { ready: true, notReadyReason: '', serverAddress: '' },
    });
    if (result.type === 'response') return client.respond(request.id, result.response);
    if (result.type !== 'watch') return pass(request, client);
    // The watch begins with the stale objects, and the peer adds what has changed since.
    const query = new URLSearchParams(request.query);
    for (const name of ['sendInitialEvents', 'resourceVersionMatch']) query.delete(name);
    query.set('resourceVersion', `${view.revision}`);
    pass(
      { ...request, query: `${query}` },
      { ...client, open: (id, status, headers) => client.open(id, status, headers, result.watch.initial) },
    );
  }

  return {
    intercept,
    servedStale: () => servedStale,
    stall(resource, view) {
      stall = { resource, view };
    },
    resume(how) {
      stall = null;
      for (const [id, { client, backlog }] of stalled) {
        if (how === 'catch-up') backlog.forEach((work) => work());
        else {
          client.chunk(id, expiredLine);
          client.end(id);
          // The server forgets a response that has ended, so the peer won't hear of it otherwise.
          for (const { life } of cluster.world.machines) life?.clients.relay.tell({ type: 'request-closed', id });
        }
      }
      stalled.clear();
    },
  };
}

export function targetOf(path: string, state: State): ResourceRoute | null {
  const found = route(path, registryOf(state));
  return !isProblem(found) && found.type === 'resource' ? found : null;
}

/** The changes that a successful write made. It was sent when the cluster was at revision `since`. */
export function changesOfWrite(
  state: State,
  since: Revision,
  target: ResourceRoute,
  responseBody: string,
): readonly Change[] {
  if (
    !['', 'status', 'scale', 'eviction', 'resize', 'approval', 'ephemeralcontainers', 'finalize'].includes(
      target.subresource,
    )
  ) {
    return [];
  }
  // The answer to deleting a collection has no name.
  const name = target.name || fieldOf(responseBody, 'metadata.name');
  const prefix = objectKey(target.resourceName, target.namespace, name);
  const changes = changesSince(state, since, prefix);
  if (changes === 'expired') return [];
  if (name === '') return changes.filter(beginsDeletion);
  const own = changes.filter(({ key }) => key === prefix);
  // A controller may have changed the object again while the reply was on its way.
  const version = /"resourceVersion":"(\d+)"/.exec(responseBody)?.[1];
  const change = own.find(({ revision }) => `${revision}` === version) ?? own.find(beginsDeletion) ?? own[0];
  return change === undefined ? [] : [change];
}

export const beginsDeletion = ({ type, object, previous }: Change): boolean =>
  previous?.metadata.deletionTimestamp === undefined &&
  (type === 'DELETED' || object.metadata.deletionTimestamp !== undefined);

function fieldOf(body: string, path: string): string {
  try {
    return textAt(JSON.parse(body), path);
  } catch {
    return '';
  }
}
