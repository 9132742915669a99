// A volume worker: carries out the calls that its peer sends, until the peer hangs up or dies.

import { flushCompileCache } from 'node:module';
import { storagePaths } from './node-storage.ts';
import type { NodeStorage } from './node-storage.ts';
import { perform } from './operations.ts';
import { withProgress } from './progress.ts';
import { outcomeOf, settle } from './worker-protocol.ts';
import type { FromWorker, Service, ToWorker, WorkerSetup } from './worker-protocol.ts';

const setup = JSON.parse(process.argv[2] ?? '') as WorkerSetup;
const asked = new Map<number, PromiseWithResolvers<unknown>>();
let questions = 0;

const send = (message: FromWorker): void => void process.send?.(message);

function ask<Value>(service: Service, ...args: string[]): Promise<Value> {
  const pending = Promise.withResolvers<unknown>();
  questions += 1;
  asked.set(questions, pending);
  send({ type: 'serve', id: questions, service, args });
  return pending.promise as Promise<Value>;
}

const storage: NodeStorage = {
  ...storagePaths(setup.dir, setup.pods),
  kubeletRoot: setup.kubeletRoot,
  engine:
    setup.engine === 'none'
      ? undefined
      : {
          erase: (path) => ask('erase', path),
          ...(setup.engine === 'unpacks' && {
            unpack: (image: string, path: string, folder = '/') => ask<void>('unpack', image, path, folder),
          }),
        },
  canMount: () => ask('canMount'),
  createMemory: (pod) => ask('createMemory', pod),
  findMemory: (pod) => ask('findMemory', pod),
  warnOnce: (line) => void ask('warnOnce', line),
};

flushCompileCache();
// An ordinary exit would wait for the threads that hang.
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
process.on('message', (message: ToWorker) => {
  const { id } = message;
  if (message.type === 'served') {
    settle(asked.get(id), message.outcome);
    asked.delete(id);
    return;
  }
  const work = withProgress(
    () => send({ type: 'progress', id }),
    () => perform(storage, message.call),
  );
  void outcomeOf(work).then((outcome) => send({ type: 'done', id, outcome }));
});
