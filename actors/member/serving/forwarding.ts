// Bounds the open requests for proxy subresources and hands them to the clients port.

import type { RequestId } from '../../../cluster/ids.ts';
import { proxyLimits } from '../../../cluster/limits/proxy.ts';
import type { ForwardRequest } from '../../../cluster/protocol/forward.ts';
import type { ApiResponse } from '../../../cluster/protocol/request.ts';
import { failure } from '../../../cluster/protocol/status.ts';
import type { Core } from '../../core/core.ts';

export interface Forwarding {
  /** Returns the refusal, or null if the request is on its way. */
  open(id: RequestId, user: string, request: ForwardRequest): ApiResponse | null;
  close(id: RequestId): void;
}

export function createForwarding({ ports: { clients } }: Core): Forwarding {
  const users = new Map<RequestId, string>();
  return {
    open(id, user, request) {
      if (clients.forward === undefined) return failure(501, 'NotImplemented', 'this peer cannot connect to pods');
      const ofUser = [...users.values()].filter((each) => each === user).length;
      if (users.size >= proxyLimits.requestsMax || ofUser >= proxyLimits.requestsPerUserMax) {
        return failure(429, 'TooManyRequests', 'too many proxy requests on this peer; close some or try another peer');
      }
      users.set(id, user);
      clients.forward(id, request);
      return null;
    },
    close: (id) => void users.delete(id),
  };
}
