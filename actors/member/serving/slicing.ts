// Answers that are still being made, slice by slice: they keep their seats, and no flow takes them all.

import type { RequestId } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';

export interface Slicing {
  /** False where there are too many, of this flow or of all. */
  add(id: RequestId, flow: string): boolean;
  has(id: RequestId): boolean;
  delete(id: RequestId): void;
}

export function createSlicing(): Slicing {
  const flows = new Map<RequestId, string>(), counts = new Map<string, number>();
  return {
    add(id, flow) {
      const own = counts.get(flow) ?? 0;
      if (flows.size >= limits.slicedAnswersMax || own >= limits.slicedAnswersPerFlowMax) return false;
      flows.set(id, flow);
      counts.set(flow, own + 1);
      return true;
    },
    has: (id) => flows.has(id),
    delete(id) {
      const flow = flows.get(id);
      if (flow === undefined) return;
      flows.delete(id);
      const left = (counts.get(flow) ?? 1) - 1;
      if (left === 0) counts.delete(flow);
      else counts.set(flow, left);
    },
  };
}
