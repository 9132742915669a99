// Connects real clients to a simulated peer. Their requests and the peer's answers pass through unchanged.

import type { RequestId } from '../../../cluster/ids.ts';
import type { ClientsEvent, ClientsPort } from '../../../cluster/ports.ts';
import type { ApiRequest } from '../../../cluster/protocol/request.ts';
import type { SimScheduler } from './heap.ts';

export interface Relay {
  /** The peer's port. It has no `forward`, because a simulated pod's address must never be dialled. */
  readonly port: ClientsPort;
  /** Hands the request to the peer, which answers to `client`. */
  open(request: ApiRequest, client: ClientsPort): void;
  /** Anything else that a client does. Events of other peers' requests are ignored. */
  tell(event: Exclude<ClientsEvent, { type: 'request' }>): void;
  /** Breaks off all open requests. */
  breakOff(): void;
}

/** `simulated` gets the answers to all requests that did not come through the relay. */
export function createRelay(
  simulated: ClientsPort,
  scheduler: SimScheduler,
  deliver: (event: ClientsEvent) => void,
): Relay {
  const clients = new Map<RequestId, ClientsPort>();
  const to = (id: RequestId): ClientsPort => clients.get(id) ?? simulated;
  const soon = (event: ClientsEvent): void => void scheduler.at(scheduler.nowMs(), () => deliver(event));

  function last(id: RequestId): ClientsPort {
    const client = to(id);
    clients.delete(id);
    return client;
  }

  return {
    port: {
      // An answer in slices ends with `request-closed`.
      respond: (id, response) => (response.rest === undefined ? last(id) : to(id)).respond(id, response),
      open: (id, status, headers, first) => to(id).open(id, status, headers, first),
      chunk: (id, data) => to(id).chunk(id, data),
      tell(ids, data) {
        for (const id of ids) to(id).chunk(id, data);
      },
      end: (id) => last(id).end(id),
      breakOff: (id) => to(id).breakOff(id),
      upgrade: (id, streams) => to(id).upgrade(id, streams),
      flowOutput: (id, flow, channel, data) => to(id).flowOutput(id, flow, channel, data),
      // The exit of a command also ends its request.
      flowEnd: (id, flow, end) => (end.type === 'exited' ? last(id) : to(id)).flowEnd(id, flow, end),
      flowGrant: (id, flow, bytes) => to(id).flowGrant(id, flow, bytes),
    },
    open(request, client) {
      clients.set(request.id, client);
      soon({ type: 'request', request });
    },
    tell(event) {
      if (!clients.has(event.id)) return;
      if (event.type === 'request-closed') clients.delete(event.id);
      soon(event);
    },
    breakOff() {
      for (const [id, client] of clients) client.breakOff(id);
    },
  };
}
