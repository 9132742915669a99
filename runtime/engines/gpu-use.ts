// The adapter of the port `gpuUse`. It measures only on request, and one sample serves all who wait for it.

import { gpuUseLimits } from '../../cluster/limits/gpu-use.ts';
import type { GpuCard } from '../../cluster/objects/records/nodes/gpus.ts';
import type { GpuSample, GpuUsePort } from '../../cluster/ports/gpu-use.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';

type Sampler = (cards: readonly GpuCard[]) => Promise<GpuSample>;

const nothing: GpuSample = { cards: [] };

/** A node without GPUs never loads the sampler. */
const sampleThisNode: Sampler = async (cards) => (await import('./gpus/sample.ts')).sampleGpus(cards);

export function createGpuUse(
  deliver: (event: HostEvent<'gpuUse'>) => void,
  sample: Sampler = sampleThisNode,
  { freshMs, waitMs, keptMs }: Record<'freshMs' | 'waitMs' | 'keptMs', number> = gpuUseLimits,
): GpuUsePort {
  let last = { sample: nothing, atMs: -Infinity };
  /** While a sample is being taken, this resolves when it is there or overdue. */
  let taking: Promise<void> | null = null;

  function take(cards: readonly GpuCard[]): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, waitMs).unref();
    void sample(cards)
      .catch(() => nothing)
      .then((taken) => {
        last = { sample: taken, atMs: performance.now() };
        taking = null;
        clearTimeout(timer);
        resolve();
      });
    return promise;
  }

  return {
    measure(op, cards) {
      if (performance.now() - last.atMs >= freshMs) taking ??= take(cards);
      void Promise.resolve(taking).then(() => {
        const event = performance.now() - last.atMs < keptMs ? last.sample : nothing;
        deliver({ type: 'host', port: 'gpuUse', op, event });
      });
    },
  };
}
