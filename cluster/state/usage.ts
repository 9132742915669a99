// How large the state is, and what takes the room. Sizes are the charges of `charge.ts`.

import type { ResourceName } from '../ids.ts';
import { Tree } from './tree.ts';

export interface Usage {
  readonly bytes: number;
  /** By resource and namespace. */
  readonly parts: Tree<UsagePart>;
  /** The memory of everything that was replaced or deleted since this peer loaded the state. It differs between peers. */
  readonly retiredBytes: number;
}

export interface UsagePart {
  readonly resource: ResourceName;
  readonly namespace: string;
  readonly bytes: number;
}

export const noUsage: Usage = { bytes: 0, parts: Tree.empty, retiredBytes: 0 };

/** The usage after a write that changed the charge by `growth`, and left `retired` bytes of memory to the history. */
export function usageAfter(
  usage: Usage,
  resource: ResourceName,
  namespace: string,
  growth: number,
  retired: number,
): Usage {
  const retiredBytes = usage.retiredBytes + retired;
  if (growth === 0) return { bytes: usage.bytes, parts: usage.parts, retiredBytes };
  const key = `${resource}/${namespace}`;
  const bytes = (usage.parts.get(key)?.bytes ?? 0) + growth;
  const parts = bytes === 0 ? usage.parts.without(key) : usage.parts.with(key, { resource, namespace, bytes });
  return { bytes: usage.bytes + growth, parts, retiredBytes };
}
