// Everything that runs on the leader and nowhere else: node watch, scheduler, controllers.
// The peer makes it when its log becomes a ready leader and stops it when that ends. It starts from the state
// and the liveness at hand; nothing is handed over from one leader to the next.
// Each part has a supervisor of its own, and is rebuilt from the state in the same way after a throw.
// What always holds: every write carries the term it was made under, so that what this leader still has under
// way when it is deposed is refused.

import { splitKey } from '../../cluster/ids.ts';
import type { PeerId, Term } from '../../cluster/ids.ts';
import { resources } from '../../cluster/objects/objects.ts';
import { levelOf } from '../../cluster/state/level.ts';
import type { Change } from '../../cluster/state/types.ts';
import { createController } from './controllers/controller.ts';
import type { Controller, ControllerDefinition, QueueFigures } from './controllers/controller.ts';
import { createEvictionController } from './node/eviction.ts';
import type { LeaseAges } from './node/lease-ages.ts';
import { createNodeActors } from './node/members.ts';
import { isPaused } from './pause.ts';
import { createRecorder } from '../core/recorder.ts';
import { createScheduler } from './scheduler/machine.ts';
import type { SchedulerFigures } from './scheduler/machine.ts';
import type { PeerServices } from '../core/services.ts';
import { supervise } from '../core/supervisor.ts';
import type { Supervised } from '../core/supervisor.ts';
import { controllers } from './controller-table.ts';
import type { Shared } from './controller-table.ts';
import { withBacklogMeter } from './backlog.ts';

export interface LeaderActors {
  /** Each applied change, in order. */
  changes(changes: readonly Change[]): void;
  /** Gossip changed its view of this member. */
  liveness(peer: PeerId): void;
  figures(): LeaderFigures;
  stop(): void;
}

export interface LeaderFigures {
  readonly scheduler: SchedulerFigures;
  readonly queues: readonly QueueFigures[];
}

export const controllerNames: readonly string[] = controllers.map(({ name }) => name);

/** The names under which the leader's parts report failures. */
export const leaderUnits: readonly string[] =
  ['nodes', 'scheduler', ...controllerNames.map((name) => `controllers/${name}`)];

const idleScheduler: SchedulerFigures = {
  pending: { active: 0, backoff: 0, unschedulable: 0 }, attempts: { scheduled: 0, unschedulable: 0, error: 0 },
};

export function createLeaderActors(given: PeerServices, term: Term, leaseAges?: LeaseAges): LeaderActors {
  const services = withBacklogMeter(given);
  const runs = (name: string): boolean => !isPaused(services.paused, name);
  const nodes = !runs('nodes') ? null : supervise(services, { name: 'nodes' }, {
    create: (own) => createNodeActors(own, term),
  });
  const scheduler = !runs('scheduler') ? null : supervise(services, { name: 'scheduler' }, {
    create: (own, isRestart) => createScheduler(own, term, isRestart),
  });
  const shared: Shared = {
    eviction: createEvictionController(services),
    leaseAges,
    scheduling: () => scheduler?.call((child) => child.scheduling()) ?? null,
    predict: (pod, without) => scheduler?.call((child) => child.predict(pod, without)) ?? null,
  };
  const running = controllers.filter(({ name }) => runs(name))
    .map(({ name, define, author, hearsEvents }, at) =>
      ({ ...superviseController(services, term, name, (own) => ({ ...define(own, shared), author })), hearsEvents, at }));
  const hearingEvents = running.filter(({ hearsEvents }) => hearsEvents);
  let stopped = false;
  let level = levelOf(services.state());
  services.trace('leader', 'started', { term });
  return {
    changes(changes) {
      if (stopped) return;
      nodes?.call((child) => child.changes(changes));
      scheduler?.call((child) => child.changes(changes));
      // Each change goes to all controllers before the next, so that `splitKey` parses its key only once.
      const woken: string[][] = [];
      for (const change of changes) {
        for (const { keysOf, at } of splitKey(change.key).resource === resources.events ? hearingEvents : running) {
          const keys = keysOf(change);
          if (keys.length > 0) for (const key of keys) (woken[at] ??= []).push(key);
        }
      }
      woken.forEach((keys, at) => running[at]?.call((controller) => controller.wake(keys)));
      // A new feature level changes what is due for objects that haven't changed.
      if (levelOf(services.state()) === level) return;
      level = levelOf(services.state());
      for (const { call } of running) call((controller) => controller.resync());
    },
    liveness: (peer) => nodes?.call((child) => child.liveness(peer)),
    figures: () => ({
      scheduler: scheduler?.call((child) => child.figures()) ?? idleScheduler,
      queues: running.flatMap(({ call }) => call((controller) => controller.figures()) ?? []),
    }),
    stop() {
      if (stopped) return;
      stopped = true;
      for (const part of [nodes, scheduler, ...running]) part?.stop();
      services.trace('leader', 'stopped', { term });
    },
  };
}

/** A controller that is down has no keys: it goes through all of them when it restarts. */
function superviseController(
  services: PeerServices, term: Term, name: string, define: (services: PeerServices) => ControllerDefinition,
): Supervised<Controller> & Pick<Controller, 'keysOf'> {
  let current: Controller | null = null;
  const supervised = supervise<Controller>(services, { name: `controllers/${name}` }, {
    create(own) {
      const definition = define(own), recorder = createRecorder(own, definition.component);
      const controller = current = createController(own, term, recorder, definition);
      return {
        ...controller,
        stop() {
          current = null;
          controller.stop();
          recorder.stop();
        },
      };
    },
  });
  return { ...supervised, keysOf: (change) => current?.keysOf(change) ?? [] };
}
