// Lets a served cluster call real servers on this machine's loopback, such as the webhooks of an operator under test.

import type { OutboundEvent, OutboundPort, OutboundRequest } from '../../cluster/ports.ts';
import { createOutbound } from '../../runtime/api/outbound.ts';

/** Calls to any other address stay in the simulation. `waiting` holds the calls that have no answer yet. */
export function withLoopback(
  simulated: OutboundPort,
  deliver: (event: OutboundEvent) => void,
  waiting = new Set<string>(),
): OutboundPort {
  const real = createOutbound((event) => {
    waiting.delete(event.id);
    deliver(event);
  }, {});
  const portFor = ({ address }: OutboundRequest): OutboundPort =>
    /^(localhost|127(\.\d+){3}|::1)$/.test(address.host) ? real : simulated;
  // Each port ignores the other's ids.
  return {
    call(id, request) {
      const port = portFor(request);
      if (port === real) waiting.add(id);
      port.call(id, request);
    },
    stream: (id, request, credit) => portFor(request).stream(id, request, credit),
    grant(id, bytes) {
      for (const port of [real, simulated]) port.grant(id, bytes);
    },
    cancel(id) {
      waiting.delete(id);
      for (const port of [real, simulated]) port.cancel(id);
    },
  };
}
