// The leader's in-memory history of applications: when each last lost a ready pod, and when a plan for it was last
// refused.

import { plannerLimits } from '../../../cluster/limits/planner.ts';
import { conditionOf, isReady } from '../../../cluster/objects/conditions.ts';
import { numberAt } from '../../../cluster/objects/fields.ts';
import { controllerOf } from '../../../cluster/objects/objects.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { Change } from '../../../cluster/state/types.ts';
import type { Application, Plan } from './types.ts';
import { wasLostWhileReady } from '../../../cluster/objects/records/applications/outages.ts';

export class History {
  /**
   * When each application last lost a ready pod. The state keeps no trace of a pod that was preempted, or whose node
   * was removed. This map and the next are keyed by the controller's uid.
   */
  readonly #lostAtMs = new Map<string, number>();
  readonly #refusedAtMs = new Map<string, number>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  notice({ type, object, previous }: Change): void {
    if (object.kind === 'Pod' && object.apiVersion === 'v1') {
      const pod = object as Pod;
      if (previous === null || !isReady(previous as Pod)) return;
      const isDisrupted = conditionOf(pod.status?.conditions, 'DisruptionTarget')?.status === 'True';
      if (isDisrupted || wasLostWhileReady(pod)) this.#note(this.#lostAtMs, pod);
    } else if (this.#lostAtMs.has(object.metadata.uid)) {
      // Forget the lost pod when its application is deleted or scaled to 0, so that a later start counts as a new
      // application.
      if (type === 'DELETED' || numberAt(object, 'spec.replicas') === 0) this.#lostAtMs.delete(object.metadata.uid);
    }
  }

  noteRefusal({ moves }: Plan): void {
    for (const { pod } of moves) this.#note(this.#refusedAtMs, pod);
  }

  amend(owner: string, application: Application | null): Application | null {
    if (application === null) return null;
    const isRefused = this.#nowMs() - (this.#refusedAtMs.get(owner) ?? -Infinity) < plannerLimits.refusedMs;
    const ranBefore = application.ranBefore || this.#lostAtMs.has(owner);
    return { ...application, ranBefore, ...(isRefused && { movable: [], stoppable: [] }) };
  }

  #note(times: Map<string, number>, pod: Pod): void {
    const owner = controllerOf(pod);
    if (owner === null) return;
    times.delete(owner.uid);
    times.set(owner.uid, this.#nowMs());
    const [oldest = ''] = times.keys();
    if (times.size > plannerLimits.rememberedMax) times.delete(oldest);
  }
}
