// Runs volume calls in worker processes, which start on demand and exit when idle.
//
// A call takes one file at a time, and a worker has a thread for each of its calls. When all of them are taken,
// another worker starts, so no number of hung calls holds up a healthy one.

import { extname, join } from 'node:path';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import type { VolumeCall, VolumeResult } from '../../../cluster/ports/volumes.ts';
import { startHelperProcess } from '../../host/helper-process.ts';
import type { NodeStorage } from './node-storage.ts';
import { outcomeOf } from './worker-protocol.ts';
import type { FromWorker, Outcome, Service, ToWorker, WorkerSetup } from './worker-protocol.ts';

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
  const helper = startHelperProcess<ToWorker, FromWorker, Outcome<VolumeResult>>({
    title: 'the volume worker',
    args: [program, JSON.stringify(setup)],
    env: { UV_THREADPOOL_SIZE: String(volumeLimits.workerCallsMax) },
    idleMs: volumeLimits.workerIdleMs,
    onMessage: receive,
    onEnd: retire,
  });
  const progressListeners = new Map<number, () => void>();
  let sent = 0;

  function receive(message: FromWorker): void {
    const { id } = message;
    if (message.type === 'done') return helper.answer(id, message.outcome);
    if (message.type === 'progress') return progressListeners.get(id)?.();
    void outcomeOf(serve(storage, message.service, message.args)).then((outcome) =>
      helper.send({ type: 'served', id, outcome }),
    );
  }

  return {
    isFull: () => progressListeners.size >= volumeLimits.workerCallsMax,
    async run(call, onProgress) {
      const id = (sent += 1);
      progressListeners.set(id, onProgress);
      helper.send({ type: 'call', id, call });
      const outcome = await helper.expect(id).finally(() => progressListeners.delete(id));
      if ('error' in outcome) throw new Error(outcome.error);
      return outcome.value;
    },
  };
}

async function serve(
  storage: NodeStorage,
  service: Service,
  [first = '', second = '', third]: readonly string[],
): Promise<unknown> {
  if (service === 'erase') return storage.engine?.erase(first);
  return service === 'unpack' ? storage.engine?.unpack?.(first, second, third) : storage[service](first);
}
