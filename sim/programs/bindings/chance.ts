// Random numbers come from the seed, and the garbage collector is hidden.

import { createRandom } from '../../../cluster/random.ts';
import { override } from './internals.ts';
import type { Members } from './internals.ts';
import { setup } from './kernel.ts';

export const random = createRandom(setup.seed);

export const simulatedRandom = (): number => (random.u32() * 2 ** 21 + (random.u32() >>> 11)) / 2 ** 53;

/** Returns the replacements for Node's own copies of the globals. */
export function simulateChance(): Members {
  Math.random = simulatedRandom;
  override(globalThis, { WeakRef: StrongRef, FinalizationRegistry: IdleRegistry });
  return { MathRandom: Math.random, SafeWeakRef: StrongRef, SafeFinalizationRegistry: IdleRegistry };
}

export function fillRandomly(target: ArrayBuffer | ArrayBufferView, offset: number, size: number): void {
  const bytes = ArrayBuffer.isView(target)
    ? new Uint8Array(target.buffer, target.byteOffset + offset, size)
    : new Uint8Array(target, offset, size);
  for (let i = 0; i < size; i += 1) bytes[i] = random.u32();
}

class StrongRef<Target> {
  readonly #target: Target;

  constructor(target: Target) {
    this.#target = target;
  }

  deref(): Target {
    return this.#target;
  }
}

class IdleRegistry {
  register(): void {}

  unregister(): boolean {
    return false;
  }
}
