// Decides which pieces of supervised work throw. Any other throw fails the run.

import type { SupervisionOptions, Unit } from '../../actors/core/failures.ts';
import { createRandom, hash32 } from '../../cluster/random.ts';
import type { ThrowFault } from './faults/throws.ts';

export interface Throws {
  /** Returns a function that ends the fault. */
  begin(fault: ThrowFault): () => void;
  /** Adds the faults in force to what a scenario injects by itself. */
  supervisionOf(peer: number, given: SupervisionOptions | undefined): SupervisionOptions;
  /** How often the peer's kubelet has failed, or with a key, that pod's actor. */
  inKubelet(peer: number, key?: string): number;
}

export function createThrows(seed: number): Throws {
  const random = createRandom(hash32(seed, 0x7468726f));
  const inForce = new Set<ThrowFault>();
  const kubeletFailures = new Map<string, number>();
  const inKubelet = (peer: number, key = ''): number => kubeletFailures.get(`${peer} ${key}`) ?? 0;

  function strikes(peer: number, { name, key = '' }: Unit): boolean {
    return [...inForce].some(
      ({ onPeer = peer, unit, oneIn }) =>
        onPeer === peer && `${name} ${key}`.startsWith(unit) && random.chance(1, oneIn),
    );
  }

  return {
    inKubelet,
    begin(fault) {
      inForce.add(fault);
      return () => inForce.delete(fault);
    },
    supervisionOf: (peer, given) => ({
      strict: true,
      inject: (unit) => (inForce.size > 0 && strikes(peer, unit)) || given?.inject?.(unit) === true,
      contained({ name, key = '' }) {
        if (name === 'agents/kubelet') kubeletFailures.set(`${peer} ${key}`, inKubelet(peer, key) + 1);
      },
    }),
  };
}
