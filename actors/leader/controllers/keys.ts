// Finds a controller's keys, so that one bad object can't hide the keys of the others. After a throw some keys may
// have been missed, so the controller goes through all of them again, with back-off.

import { limits } from '../../../cluster/limits.ts';
import { inTurn } from '../../../cluster/state/query.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { backoffMs } from '../../core/backoff.ts';
import type { Unit } from '../../core/failures.ts';
import type { PeerServices } from '../../core/services.ts';
import { contain } from '../../core/supervisor.ts';
import type { ControllerDefinition } from './controller.ts';

export interface KeyFinder {
  keysOf(change: Change): readonly string[];
  /** As `ControllerDefinition.allKeys`. */
  allKeys(): Iterator<string>;
  startsIdle(): boolean;
  stop(): void;
}

/** `name` is the controller's unit. `resync` makes it call `allKeys` again. */
export function createKeyFinder(
  services: PeerServices,
  name: string,
  definition: ControllerDefinition,
  resync: () => void,
): KeyFinder {
  const listing: Unit = { name, key: 'its list of keys' };
  const unitOf = ({ key, object }: Change): Unit => ({ name, key, object: () => object });
  let timer: unknown = null;

  function failed(unit: Unit, error: unknown): void {
    const count = contain(services, unit, error);
    timer ??= services.clock.setTimeout(() => {
      timer = null;
      resync();
    }, retryMs(count));
  }

  // Every controller sees every change, so this allocates nothing where `attempt` would.
  function keysOf(change: Change): readonly string[] {
    try {
      const keys = definition.keysOf(services.state(), change);
      if (keys.length > 0) services.failures?.probe?.(unitOf(change));
      return keys;
    } catch (error) {
      failed(unitOf(change), error);
      return [];
    }
  }

  function* allKeys(): Generator<string> {
    const state = services.state();
    try {
      services.failures?.probe?.(listing);
      yield* definition.allKeys(state);
    } catch (error) {
      failed(listing, error);
      // Treat every object as new instead. That is slower, but fails for one object at a time.
      for (const { key, object } of inTurn(state)) {
        yield* keysOf({ type: 'ADDED', key, revision: state.revision, object, previous: null });
        yield '';
      }
    }
  }

  return {
    keysOf,
    allKeys,
    startsIdle() {
      try {
        return definition.startsIdle?.(services.state()) === true;
      } catch (error) {
        failed(listing, error);
        return false;
      }
    },
    stop() {
      if (timer !== null) services.clock.clearTimeout(timer);
    },
  };
}

/** The pause after this many throws. */
export const retryMs = (count: number): number =>
  backoffMs(count, limits.controllerBackoffMsMin, limits.controllerBackoffMsMax);
