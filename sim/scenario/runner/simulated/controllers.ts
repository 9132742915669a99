// Runs a user's controller beside a simulated cluster, with the faults that controllers meet in production.

import { createRandom, hash32, hashText } from '../../../../cluster/random.ts';
import { messageOf } from '../../../../sdk/environment.ts';
import type { Environment, Transport } from '../../../../sdk/environment.ts';
import { startController } from '../../../../sdk/start.ts';
import type { RunningController } from '../../../../sdk/start.ts';
import type { HostedController } from '../../file/load.ts';
import type { Cluster } from './cluster.ts';
import { ConnectionError, watchController } from './controller-health.ts';
import type { ControllerVerdict } from './controller-health.ts';
import { createTransport } from './transport.ts';

const restartMs = 1_000;

/** Returns a function that judges the controller's conduct so far. */
export function hostController(
  cluster: Cluster,
  hosted: HostedController,
  log: (message: string) => void,
): () => ControllerVerdict {
  const { controller, crashRate, lostReplyRate, watchDelay } = hosted;
  const { loop } = cluster;
  const generator = createRandom(hash32(cluster.spec.seed, hashText(controller.name)));
  const random = (): number => generator.u32() / 2 ** 32;
  const note = (message: string): void => log(`${controller.name}: ${message}`);
  const direct = createTransport(cluster.world, loop, () => {
    const peers = cluster.responsive();
    return peers[Math.floor(random() * peers.length)];
  });
  let running: RunningController | null = null;
  const health = watchController(cluster, hosted, () => {
    running?.stop();
    running = null;
  });

  const transport: Transport = {
    async request(request) {
      const response = await direct.request(request).catch((error: unknown) => {
        throw new ConnectionError(messageOf(error));
      });
      if (request.method === 'GET') return response;
      health.wrote(request, response);
      const write = `${request.method} ${request.path.split('?')[0]} → ${response.status}`;
      if (running !== null && random() < crashRate) {
        note(`${write}, then the controller crashed`);
        running.stop();
        running = null;
        loop.after(restartMs, start);
      } else if (random() < lostReplyRate) {
        note(`${write}, but the reply was lost`);
        throw new ConnectionError('connection reset by peer');
      } else note(write);
      return response;
    },
    stream(path, onText, onEnd) {
      let dueMs = 0,
        closed = false;
      const delay = (deliver: () => void): void => {
        dueMs = Math.max(dueMs, cluster.nowMs() + random() * watchDelay);
        cluster.world.heap.at(dueMs, () => {
          loop.wake();
          if (!closed) deliver();
        });
      };
      const close = direct.stream(
        path,
        (text) => delay(() => onText(text)),
        () => delay(onEnd),
      );
      return () => {
        closed = true;
        close();
      };
    },
  };

  const inspect: Environment['inspect'] =
    cluster.spec.inspect && ((event) => cluster.spec.inspect?.(null, event, cluster.nowMs()));

  function start(): void {
    running = startController(controller, { transport, clock: loop, random, log: note, inspect }, health);
  }
  start();
  return health.verdict;
}
