// For a controller that serves many objects under one key. An object whose work throws, or whose write is refused, backs
// off alone. The key doesn't, because every other object would then wait with it.

import type { ResourceName } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { keyOf } from '../../../cluster/objects/objects.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { PeerServices } from '../../core/services.ts';
import { contain } from '../../core/supervisor.ts';
import { retryMs } from './keys.ts';

export interface PerObject {
  /** Runs pure work on one object. Undefined if it throws, which is reported for that object. */
  attempt<Result>(resource: ResourceName, object: KubeObject, work: () => Result): Result | undefined;
  /** Whether the object is backing off. Steps that are `about` it are dropped meanwhile. A change ends that. */
  isResting(object: KubeObject): boolean;
}

export interface Culprits extends PerObject {
  failed(object: KubeObject): void;
  /** Until the next one is due again, or null. */
  waitMs(): number | null;
}

/** For callers without a supervisor. */
export const unguarded: PerObject = { attempt: (_resource, _object, work) => work(), isResting: () => false };

/** `name` is the controller's unit. */
export function createCulprits(services: PeerServices, name: string): Culprits {
  const rests = new Map<string, { readonly revision: string; readonly count: number; readonly untilMs: number }>();

  function isResting({ metadata }: KubeObject): boolean {
    const rest = rests.get(metadata.uid);
    return rest !== undefined && rest.revision === metadata.resourceVersion && services.nowMs() < rest.untilMs;
  }

  function failed(object: KubeObject): void {
    if (isResting(object)) return;
    const { uid, resourceVersion: revision } = object.metadata;
    const count = (rests.get(uid)?.count ?? 0) + 1;
    rests.set(uid, { revision, count, untilMs: services.nowMs() + retryMs(count) });
  }

  return {
    isResting,
    failed,
    attempt(resource, object, work) {
      try {
        return work();
      } catch (error) {
        if (!isResting(object)) contain(services, { name, key: keyOf(resource, object), object: () => object }, error);
        failed(object);
        return undefined;
      }
    },
    waitMs() {
      let soonest: number | null = null;
      for (const [uid, { untilMs }] of rests) {
        const leftMs = untilMs - services.nowMs();
        if (leftMs > 0) soonest = Math.min(soonest ?? leftMs, leftMs);
        else if (-leftMs > limits.controllerBackoffMsMax) rests.delete(uid);
      }
      return soonest;
    },
  };
}
