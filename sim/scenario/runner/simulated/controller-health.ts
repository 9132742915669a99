// Counts what a user's controller does, and notices one that keeps failing or never settles.

import type { KubeObject } from '../../../../cluster/objects/types.ts';
import type { ControllerObserver } from '../../../../sdk/controller.ts';
import { ApiError } from '../../../../sdk/client.ts';
import { messageOf } from '../../../../sdk/environment.ts';
import type { HttpRequest, HttpResponse } from '../../../../sdk/environment.ts';
import { scenarioLimits } from '../../limits.ts';
import type { HostedController } from '../../file/load.ts';
import type { Cluster } from './cluster.ts';
import type { ControllerResult, ExpectationResult } from '../result.ts';
import { selectObjects, unknownKind } from '../select.ts';

export interface ControllerVerdict {
  readonly result: ControllerResult;
  readonly failures: readonly ExpectationResult[];
  readonly warnings: readonly string[];
}

export interface ControllerHealth extends ControllerObserver {
  wrote(request: HttpRequest, response: HttpResponse): void;
  verdict(): ControllerVerdict;
}

/** A request that failed because of the scenario's faults, which is not the controller's doing. */
export class ConnectionError extends Error {}

interface Attempts {
  readonly object: KubeObject;
  hasSucceeded: boolean;
  errors: number;
  lastError: unknown;
}
/** Changes to one object, or creations in one collection, with no pause between them. */
interface Burst {
  count: number;
  fromMs: number;
  lastMs: number;
  version: string | undefined;
}

/** Errors in a row after which an object counts as failing. The first retries follow each other within a second. */
const errorsMin = 3;
/** A longer pause ends a burst, so that a controller may report progress every second. */
const pauseMs = 900;
/** A burst of this size and length that lasts until the end of the run is a loop. */
const loopWritesMin = 20,
  loopMsMin = 1_000;
/** Calls closer together than this had no delay but the timers' least, which is 1 ms. */
const spinMs = 1.5;
/** These are meant to be written again and again. */
const periodic = /\/(leases|events)(\/|$)/;

/** `halt` is called when the controller has looped for so long that the run would hardly end. */
export function watchController(cluster: Cluster, hosted: HostedController, halt: () => void): ControllerHealth {
  const { name, for: kind } = hosted.controller;
  const quietMs = pauseMs + hosted.watchDelay;
  const attempts = new Map<string, Attempts>();
  const bursts = new Map<string, Burst>();
  const spin = { atMs: 0, calls: 0 };
  let writes = 0,
    errors = 0;
  let lastError: string | null = null,
    runaway: string | null = null;

  function attemptsOf(object: KubeObject): Attempts {
    const known = attempts.get(object.metadata.uid) ?? { object, hasSucceeded: false, errors: 0, lastError: null };
    attempts.set(object.metadata.uid, known);
    return known;
  }

  function stop(reason: string): void {
    runaway = `${reason}, and was stopped`;
    halt();
  }

  function loop(): string | null {
    const found = [...bursts].find(
      ([, { count, fromMs, lastMs }]) =>
        count >= loopWritesMin && lastMs - fromMs >= loopMsMin && cluster.nowMs() - lastMs < quietMs,
    );
    return found === undefined ? null : `${describeBurst(...found)}, and was still at it when the run ended`;
  }

  function failing(): Attempts[] {
    const existing = new Set(selectObjects(cluster.state(), kind)?.map(({ metadata }) => metadata.uid));
    return [...attempts.values()].filter((each) => each.errors >= errorsMin && existing.has(each.object.metadata.uid));
  }

  const describe = (each: Attempts): string =>
    `the last ${each.errors} attempts at ${kind.kind} ${each.object.metadata.name} failed: ${errorText(each.lastError)}`;

  return {
    succeeded(object) {
      Object.assign(attemptsOf(object), { hasSucceeded: true, errors: 0 });
      Object.assign(spin, { atMs: cluster.nowMs(), calls: cluster.nowMs() - spin.atMs < spinMs ? spin.calls + 1 : 1 });
      if (spin.calls > scenarioLimits.loopTurnsMax + attempts.size)
        stop('it asked again and again to be called at once');
    },
    failed(object, error) {
      errors += 1;
      lastError = errorText(error);
      if (error instanceof ConnectionError || (error instanceof ApiError && error.code > 500)) return;
      const known = attemptsOf(object);
      Object.assign(known, { errors: known.errors + 1, lastError: error });
    },
    wrote({ path: url }, { status, body }) {
      writes += 1;
      const [path = ''] = url.split('?');
      const version = /"resourceVersion":"(\d+)"/.exec(body)?.[1],
        before = bursts.get(path),
        nowMs = cluster.nowMs();
      if (status >= 300 || periodic.test(path) || (version !== undefined && version === before?.version)) return;
      const goesOn = before !== undefined && nowMs - before.lastMs < quietMs;
      const burst = {
        count: goesOn ? before.count + 1 : 1,
        fromMs: goesOn ? before.fromMs : nowMs,
        lastMs: nowMs,
        version,
      };
      bursts.set(path, burst);
      if (burst.count > scenarioLimits.loopTurnsMax + attempts.size) stop(describeBurst(path, burst));
    },
    verdict() {
      // A controller may throw to say "not yet", so an object that it has handled before only earns a warning.
      const { broken = [], waiting = [] } = Object.groupBy(failing(), (each) =>
        !each.hasSucceeded || isProgrammingError(each.lastError) ? 'broken' : 'waiting',
      );
      const failure = (expected: string, actual: string | null | undefined): ExpectationResult[] =>
        actual ? [{ expected: `controller ${name} ${expected}`, actual, passed: false }] : [];
      const isServed = selectObjects(cluster.state(), kind) !== null;
      const fault = isServed ? broken.map(describe)[0] : unknownKind(kind);
      return {
        result: { name, writes, errors, lastError },
        failures: [...failure('succeeds', fault), ...failure('settles', runaway ?? loop())],
        warnings: waiting.slice(0, 1).map((each) => `controller ${name}: ${describe(each)}`),
      };
    },
  };
}

const describeBurst = (path: string, { count, fromMs, lastMs }: Burst): string =>
  `it wrote to ${path} ${count} times in ${((lastMs - fromMs) / 1000).toFixed(1)} s`;

const isProgrammingError = (error: unknown): boolean =>
  [TypeError, ReferenceError, RangeError, SyntaxError].some((type) => error instanceof type);

const errorText = (error: unknown): string => (isProgrammingError(error) ? String(error) : messageOf(error));
