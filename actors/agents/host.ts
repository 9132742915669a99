// Calls to host ports. Each call completes exactly once: with the adapter's reply, or with null on a timeout.

import type { HostEvent } from '../../cluster/ports/host.ts';
import type { Core } from '../core/core.ts';
import type { HostServices } from '../core/services.ts';

export interface HostCalls extends HostServices {
  /** A reply that arrives after its timeout is dropped. */
  completed(op: string, reply: Reply): void;
}

type Reply = HostEvent['event'] | null;

export function createHostCalls(core: Core): HostCalls {
  const pending = new Map<string, (reply: Reply) => void>();
  let lastOp = 0;

  function completed(op: string, reply: Reply): void {
    const done = pending.get(op);
    if (done === undefined) return;
    pending.delete(op);
    core.disarm(`host/${op}`);
    done(reply);
  }

  return {
    ports: core.ports,
    expect(port, timeoutMs, done) {
      lastOp += 1;
      const op = `${port}-${core.incarnation}-${lastOp}`;
      pending.set(op, done as (reply: Reply) => void);
      core.arm(`host/${op}`, timeoutMs, () => completed(op, null));
      return op;
    },
    completed,
  };
}
