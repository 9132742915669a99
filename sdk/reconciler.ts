// The work queue behind a reconcile function. It holds each object at most once.

import type { KubeObject } from '../cluster/objects/types.ts';
import type { ControllerContext, ControllerObserver, Driver, ReconcileController } from './controller.ts';
import { messageOf } from './environment.ts';
import type { Cancel, Clock } from './environment.ts';
import { retryDelayMs, sdkLimits } from './limits.ts';

interface Item {
  object: KubeObject;
  failures: number;
  cancelRequeue?: Cancel;
}

export function createReconciler(
  controller: ReconcileController,
  context: ControllerContext,
  clock: Clock,
  observer?: ControllerObserver,
): Driver {
  const items = new Map<string, Item>();
  const queued = new Set<Item>();
  const running = new Set<Item>();

  function enqueue(item: Item): void {
    queued.add(item);
    dispatch();
  }

  function dispatch(): void {
    for (const item of queued) {
      if (running.size >= sdkLimits.reconcilesMax) return;
      if (!running.has(item)) void process(item);
    }
  }

  async function process(item: Item): Promise<void> {
    queued.delete(item);
    running.add(item);
    item.cancelRequeue?.();
    const delayMs = await reconcile(item);
    running.delete(item);
    if (delayMs !== undefined && items.get(item.object.metadata.uid) === item) {
      item.cancelRequeue = clock.after(delayMs, () => enqueue(item));
    }
    dispatch();
  }

  /** Resolves to the delay before the next call, if one is due. */
  async function reconcile(item: Item): Promise<number | undefined> {
    try {
      const result = await controller.reconcile(structuredClone(item.object), context);
      item.failures = 0;
      observer?.succeeded(item.object);
      return result?.requeueAfterMs;
    } catch (error) {
      context.log(`reconciling ${item.object.metadata.name}: ${messageOf(error)}; retrying`);
      item.failures += 1;
      observer?.failed(item.object, error);
      return retryDelayMs(item.failures - 1);
    }
  }

  return {
    changed(object) {
      const item = items.get(object.metadata.uid) ?? { object, failures: 0 };
      item.object = object;
      items.set(object.metadata.uid, item);
      enqueue(item);
    },
    deleted(uid) {
      const item = items.get(uid);
      if (item === undefined) return;
      item.cancelRequeue?.();
      queued.delete(item);
      items.delete(uid);
    },
  };
}
