// Starts a user's controller in an environment.

import type { KubeObject } from '../cluster/objects/types.ts';
import { createClient } from './client.ts';
import type { Controller, ControllerContext, ControllerObserver } from './controller.ts';
import { sleep } from './environment.ts';
import type { Environment } from './environment.ts';
import { runInformer } from './informer.ts';
import { createReconciler } from './reconciler.ts';
import { revocable } from './revocable.ts';
import { createSupervisor } from './supervisor.ts';

export interface RunningController {
  /** Stops at once, abandoning the calls in flight. */
  stop(): void;
}

export function startController(
  controller: Controller,
  surroundings: Environment,
  observer?: ControllerObserver,
): RunningController {
  const environment = revocable(surroundings);
  const { clock, random, log } = environment;
  const client = createClient(environment.transport, controller.name);
  const context: ControllerContext = { client, random, log, now: () => clock.now(), sleep: (ms) => sleep(clock, ms) };
  const driver =
    'machine' in controller
      ? createSupervisor(controller, context, clock, observer, environment.inspect)
      : createReconciler(controller, context, clock, observer);
  const objects = new Map<string, KubeObject>();

  function track(object: KubeObject, deleted: boolean): void {
    const { uid } = object.metadata;
    if (deleted) {
      objects.delete(uid);
      driver.deleted(uid);
    } else {
      objects.set(uid, object);
      driver.changed(object);
    }
  }

  function wakeOwners({ metadata }: KubeObject): void {
    for (const { uid } of metadata.ownerReferences ?? []) {
      const owner = objects.get(uid);
      if (owner !== undefined) driver.changed(owner);
    }
  }

  const { namespace, owns = [] } = controller;
  void runInformer(environment, client, { kind: controller.for, namespace, onChange: track });
  for (const kind of owns) void runInformer(environment, client, { kind, namespace, onChange: wakeOwners });
  return {
    stop() {
      environment.revoke();
      for (const uid of objects.keys()) driver.deleted(uid);
    },
  };
}
