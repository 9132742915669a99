// The services of one supervised child. Every callback that they make passes through the supervisor, and closing the
// scope silences the child: its timers and actors end, it hears no more replies, and its new calls go nowhere.

import { supervisionLimits } from '../../cluster/limits/supervision.ts';
import type { RuntimeCall } from '../../cluster/ports.ts';
import type { ActorClock, PeerServices } from './services.ts';

export interface Scope {
  readonly services: PeerServices;
  /** Calls `drained` once the writes and the calls to the engine and the host that are under way have ended. */
  close(drained?: () => void): void;
}

/** `enter` runs a callback of the child. `probe` may throw an injected failure. */
export function createScope(parent: PeerServices, enter: (work: () => void) => void, probe?: () => void): Scope {
  const timers = new Set<unknown>();
  const owned = new Set<() => void>();
  /** Calls that may take hours and are safe to repeat. They are cancelled rather than awaited. */
  const longCalls = new Set<RuntimeCall>();
  let closed = false;
  let open = 0;
  let drained: (() => void) | undefined;

  function enterIfOpen(work: () => void): void {
    if (!closed) enter(work);
  }

  function guarded<Result>(done: (result: Result) => void): (result: Result) => void {
    return (result) => enterIfOpen(() => done(result));
  }

  /** Makes a call that a successor must wait for. */
  function tracked<Result, Value>(done: (result: Result) => void, call: (reply: typeof done) => Value): Value {
    const value = call((result) => {
      ended();
      enterIfOpen(() => done(result));
    });
    open += 1;
    return value;
  }

  function ended(): void {
    open -= 1;
    if (open === 0) notifyDrained();
  }

  function notifyDrained(): void {
    const notify = drained;
    drained = undefined;
    notify?.();
  }

  const clock: ActorClock = {
    ...parent.clock,
    setTimeout(fn, ms, pace) {
      if (closed) return null;
      const id: unknown = parent.clock.setTimeout(
        () => {
          timers.delete(id);
          enter(fn);
        },
        ms,
        pace,
      );
      timers.add(id);
      return id;
    },
    clearTimeout(id) {
      if (timers.delete(id)) parent.clock.clearTimeout(id);
    },
    owned,
  };

  const { host, usage, callouts, auditAddresses, askRoutes } = parent;
  const services: PeerServices = {
    ...parent,
    clock,
    enter: enterIfOpen,
    submit(ops, fence, done) {
      if (closed) return;
      probe?.();
      tracked(done, (reply) => parent.submit(ops, fence, reply));
    },
    runtime(call, done) {
      if (closed) return;
      probe?.();
      if (call.call !== 'pull' && call.call !== 'stop-container') {
        return tracked(done, (reply) => parent.runtime(call, reply));
      }
      parent.runtime(call, (result) => {
        longCalls.delete(call);
        enterIfOpen(() => done(result));
      });
      longCalls.add(call);
    },
    cancelRuntime(call) {
      if (longCalls.delete(call)) parent.cancelRuntime?.(call);
    },
    traffic(routes) {
      if (!closed) parent.traffic(routes);
    },
    ...(auditAddresses && { auditAddresses: (nodes, done) => auditAddresses(nodes, guarded(done)) }),
    ...(host && {
      host: {
        ports: host.ports,
        expect(port, timeoutMs, done) {
          probe?.();
          if (timeoutMs >= supervisionLimits.endlessCallMs) return host.expect(port, timeoutMs, guarded(done));
          return tracked(done, (reply) => host.expect(port, timeoutMs, reply));
        },
      },
    }),
    ...(usage && { usage: (wanted, done) => usage(wanted, guarded(done)) }),
    ...(askRoutes && { askRoutes: (peers, question, done) => askRoutes(peers, question, guarded(done)) }),
    ...(callouts && {
      callouts: { ...callouts, ask: (progress, calls, done) => callouts.ask(progress, calls, guarded(done)) },
    }),
  };

  return {
    services,
    close(whenDrained) {
      if (closed) return;
      closed = true;
      for (const stop of owned) stop();
      for (const id of timers) parent.clock.clearTimeout(id);
      for (const call of longCalls) parent.cancelRuntime?.(call);
      drained = whenDrained;
      if (open === 0) notifyDrained();
    },
  };
}
