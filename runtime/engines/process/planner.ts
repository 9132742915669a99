// Plans containers' mounts in a helper process, because a plan reads volumes and creates mount points in them.
//
// One helper takes the requests in turn. If one takes long, the helper is left to it and a new one takes the rest.

import { extname, join } from 'node:path';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import type { ContainerMount } from '../../../cluster/ports.ts';
import { startHelperProcess } from '../../host/helper-process.ts';
import type { HelperProcess } from '../../host/helper-process.ts';
import type { Outcome } from '../../storage/volumes/worker-protocol.ts';
import type { Bind } from './mount-plan.ts';

export interface PlanRequest {
  readonly mounts: readonly ContainerMount[];
  readonly scratch: string;
}

/** A helper's first message is `ready`. */
export type PlanReply = 'ready' | Outcome<Bind[]>;

type Helper = HelperProcess<PlanRequest, PlanReply>;

/** A helper has one call at a time, so all share an id. */
const callId = 0;

const program = join(import.meta.dirname, `planner-main${extname(import.meta.filename)}`);

let current: Helper | null = null;
let queue: Promise<void> = Promise.resolve();

/** Rejects if the helper fails or `signal` aborts. A plan that can't be made is an outcome. */
export function planInHelper(request: PlanRequest, signal: AbortSignal): Promise<Outcome<Bind[]>> {
  return new Promise((resolve, reject) => {
    queue = queue
      .then(async () => {
        signal.throwIfAborted();
        const helper = current ?? startHelper();
        if (current === null) await (current = helper).expect(callId);
        signal.throwIfAborted();
        signal.addEventListener('abort', helper.kill);
        helper.send(request);
        const answered = helper
          .expect(callId)
          .then((reply) => resolve(reply as Outcome<Bind[]>), reject)
          .finally(() => signal.removeEventListener('abort', helper.kill));
        if (await settlesWithin(answered, volumeLimits.turnWaitMs)) return;
        current = null;
        void answered.then(helper.kill);
      })
      .catch(reject);
  });
}

export function settlesWithin(work: Promise<unknown>, timeoutMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    // After a stall of this process, an answer that has already arrived is read first.
    const timer = setTimeout(() => setImmediate(resolve, false), timeoutMs).unref();
    const settled = (): void => {
      clearTimeout(timer);
      resolve(true);
    };
    work.then(settled, settled);
  });
}

function startHelper(): Helper {
  const helper: Helper = startHelperProcess({
    title: 'the process that plans mounts',
    args: [program],
    idleMs: volumeLimits.workerIdleMs,
    onMessage: (reply: PlanReply) => helper.answer(callId, reply),
    onEnd() {
      if (current === helper) current = null;
    },
  });
  return helper;
}
