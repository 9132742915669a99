// Plans containers' mounts in a helper process, because a plan reads volumes and creates mount points in them.
//
// One helper takes the requests in turn. If one takes long, the helper is left to it and a new one takes the rest.

import { spawn } from 'node:child_process';
import { extname, join } from 'node:path';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import type { ContainerMount } from '../../../cluster/ports.ts';
import type { Outcome } from '../../storage/volumes/worker-protocol.ts';
import type { Bind } from './mount-plan.ts';

export interface PlanRequest {
  readonly mounts: readonly ContainerMount[];
  readonly scratch: string;
}

/** A helper's first message is `ready`. */
export type PlanReply = 'ready' | Outcome<Bind[]>;

interface Helper {
  /** Sends the request, if there is one, and rejects if the helper exits before its next message. */
  next(request?: PlanRequest): Promise<PlanReply>;
  isAlive(): boolean;
  end(): void;
}

const program = join(import.meta.dirname, `planner-main${extname(import.meta.filename)}`);

let current: Helper | null = null;
let queue: Promise<void> = Promise.resolve();

/** Rejects if the helper fails or `signal` aborts. A plan that can't be made is an outcome. */
export function planInHelper(request: PlanRequest, signal: AbortSignal): Promise<Outcome<Bind[]>> {
  return new Promise((resolve, reject) => {
    queue = queue
      .then(async () => {
        signal.throwIfAborted();
        if (current?.isAlive() !== true) await (current = startHelper()).next();
        signal.throwIfAborted();
        const helper = current;
        signal.addEventListener('abort', helper.end);
        const answered = helper
          .next(request)
          .then((reply) => resolve(reply as Outcome<Bind[]>), reject)
          .finally(() => signal.removeEventListener('abort', helper.end));
        if (await settlesWithin(answered, volumeLimits.turnWaitMs)) return;
        current = null;
        void answered.then(helper.end);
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
  const child = spawn(process.execPath, ['--disable-warning=ExperimentalWarning', program], {
    cwd: '/',
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  let pending: PromiseWithResolvers<PlanReply> | null = null,
    alive = true;
  const idle = setTimeout(() => pending === null && end(), volumeLimits.workerIdleMs).unref();

  function end(): void {
    alive = false;
    clearTimeout(idle);
    child.kill('SIGKILL');
    child.channel?.unref();
    pending?.reject(new Error('the process that plans mounts exited'));
  }

  child
    .on('disconnect', end)
    .on('error', () => alive && end())
    .on('message', (reply: PlanReply) => {
      pending?.resolve(reply);
      pending = null;
      idle.refresh();
      child.channel?.unref();
    })
    .unref();
  return {
    end,
    isAlive: () => alive,
    next(request) {
      pending = Promise.withResolvers();
      child.channel?.ref();
      if (request !== undefined) child.send(request, (error) => error !== null && end());
      return pending.promise;
    },
  };
}
