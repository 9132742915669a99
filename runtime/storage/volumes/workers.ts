// Runs volume calls in worker processes, which start on demand and exit when idle.
//
// A call takes one file at a time, and a worker has a thread for each of its calls. When all of them are taken,
// another worker starts, so no number of hung calls holds up a healthy one.

import { spawn } from 'node:child_process';
import { extname, join } from 'node:path';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import type { VolumeCall, VolumeResult } from '../../../cluster/ports/volumes.ts';
import type { NodeStorage } from './node-storage.ts';
import { outcomeOf, settle } from './worker-protocol.ts';
import type { FromWorker, Service, ToWorker, WorkerSetup } from './worker-protocol.ts';

const program = join(import.meta.dirname, `worker-main${extname(import.meta.filename)}`);

type Run = (call: VolumeCall, onProgress: () => void) => Promise<VolumeResult>;

interface Worker {
  readonly run: Run;
  isFull(): boolean;
}

export function createWorkers(storage: NodeStorage): Run {
  const workers = new Set<Worker>();
  return (call, onProgress) => {
    const worker: Worker =
      [...workers].find((each) => !each.isFull()) ?? startWorker(storage, () => workers.delete(worker));
    workers.add(worker);
    return worker.run(call, onProgress);
  };
}

function startWorker(storage: NodeStorage, retire: () => void): Worker {
  const { dir, engine, kubeletRoot } = storage;
  const setup: WorkerSetup = {
    dir,
    kubeletRoot,
    pods: storage.podPath(),
    engine: engine?.unpack ? 'unpacks' : engine ? 'erases' : 'none',
  };
  const child = spawn(process.execPath, ['--disable-warning=ExperimentalWarning', program, JSON.stringify(setup)], {
    cwd: '/',
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    env: { ...process.env, UV_THREADPOOL_SIZE: String(volumeLimits.workerCallsMax) },
  });
  const calls = new Map<number, PromiseWithResolvers<VolumeResult> & { onProgress(): void }>();
  const idle = setTimeout(() => calls.size === 0 && end('was idle'), volumeLimits.workerIdleMs).unref();
  let sent = 0;

  // A failure to send shows as `disconnect`.
  const send = (message: ToWorker): void => void child.send?.(message, () => undefined);

  function end(cause: string): void {
    retire();
    clearTimeout(idle);
    if (child.connected) child.disconnect();
    for (const call of calls.values()) call.reject(new Error(`the volume worker ${cause}`));
    calls.clear();
  }

  function receive(message: FromWorker): void {
    const { id } = message;
    if (message.type === 'serve') {
      void outcomeOf(serve(storage, message.service, message.args)).then((outcome) =>
        send({ type: 'served', id, outcome }),
      );
    } else if (message.type === 'progress') {
      calls.get(id)?.onProgress();
    } else {
      settle(calls.get(id), message.outcome);
      calls.delete(id);
      idle.refresh();
      if (calls.size === 0) child.channel?.unref();
    }
  }

  child
    .on('message', receive)
    .on('disconnect', () => end('exited'))
    .on('error', ({ message }) => end(`failed: ${message}`))
    .unref();
  return {
    isFull: () => calls.size >= volumeLimits.workerCallsMax,
    run(call, onProgress) {
      const pending = { ...Promise.withResolvers<VolumeResult>(), onProgress };
      sent += 1;
      calls.set(sent, pending);
      child.channel?.ref();
      send({ type: 'call', id: sent, call });
      return pending.promise;
    },
  };
}

async function serve(
  storage: NodeStorage,
  service: Service,
  [first = '', second = '']: readonly string[],
): Promise<unknown> {
  if (service === 'erase') return storage.engine?.erase(first);
  return service === 'unpack' ? storage.engine?.unpack?.(first, second) : storage[service](first);
}
