// Runs incoming handshakes a few at a time, and reserves some for voters. A caller's identity is only known
// after the handshake, so voters are recognised by the host that they call from.

import type { Multiaddr } from '@multiformats/multiaddr';
import { limits } from '../../../cluster/limits.ts';
import { connectionLimits } from '../../../cluster/limits/connections.ts';
import type { NetworkMember } from '../../../cluster/ports.ts';
import { formatAddress, hostOf } from './addresses.ts';

interface Caller {
  readonly remoteAddr: Multiaddr;
  readonly status: string;
}
interface Waiting {
  readonly caller: Caller;
  proceed(): void;
}

export interface Handshakes {
  setMembers(members: readonly NetworkMember[]): void;
  /** Resolves when it is the caller's turn, or the caller is gone. libp2p bounds how many wait, and how long. */
  turn(caller: Caller): Promise<void>;
  /** Frees the places of callers that are gone or silent. */
  tend(): void;
  finished(caller: Caller): void;
}

export function createHandshakes(): Handshakes {
  /** When each handshake in progress began. */
  const running = new Map<Caller, number>();
  const voters: Waiting[] = [],
    others: Waiting[] = [];
  let voterHosts = new Set<string>();

  function tend(): void {
    for (const [caller, sinceMs] of running) {
      if (caller.status !== 'open' || performance.now() - sinceMs > limits.dialTimeoutMs) running.delete(caller);
    }
    release(others, connectionLimits.handshakesMax);
    release(voters, connectionLimits.handshakesMax + connectionLimits.voterHandshakesMax);
  }

  function release(queue: Waiting[], runningMax: number): void {
    while (running.size < runningMax) {
      const next = queue.shift();
      if (next === undefined) return;
      if (next.caller.status === 'open') running.set(next.caller, performance.now());
      next.proceed();
    }
  }

  return {
    setMembers(members) {
      voterHosts = new Set(members.filter(({ voter }) => voter).flatMap(({ addresses }) => addresses.map(hostOf)));
    },
    turn: (caller) =>
      new Promise((proceed) => {
        const queue = voterHosts.has(hostOf(formatAddress(caller.remoteAddr))) ? voters : others;
        queue.push({ caller, proceed });
        tend();
      }),
    finished(caller) {
      running.delete(caller);
      tend();
    },
    tend,
  };
}
