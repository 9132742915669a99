// The lifecycle of one container across its restarts. The pod machine sends it `start` and `stop`.
//
//     stopped → launching → running → exited → backOff → launching → …
//                              │         └───→ finished
//                              ├ lifecycle: postStart → startup → started → preStop → awaitingTurn → signalling
//                              └ readiness: unready ⇄ ready ⇄ failing (a compose health check, for which the leader may order a restart)
//
// `deciding` picks the state that matches what the runtime has, which is also how a restarted peer resumes.

import { and, assertEvent, assign, cancel, forwardTo, not, or, raise, setup } from 'xstate';
import { healthRestartLimits } from '../../../cluster/limits/health-restarts.ts';
import { kubeletLimits } from '../../../cluster/limits/kubelet.ts';
import { isUnrouted } from '../../../cluster/objects/records/projects/drains.ts';
import { clearsBackoff, retryDelayMs } from './backoff.ts';
import { failingCheckText, hasHealthCheck } from './check-report.ts';
import * as container from './container-context.ts';
import type { ContainerContext, ContainerInput, StopOrder } from './container-context.ts';
import { searchForDatabases } from './database-search.ts';
import type { SearchEvent } from './database-search.ts';
import { awaitClosedConnections } from './drain.ts';
import type { DrainEvent } from './drain.ts';
import { runHandler } from './handler.ts';
import type { HandlerEvent } from './handler.ts';
import { launchMachine } from './launch-machine.ts';
import { probeMachine } from './probe-machine.ts';
import type { ProbeEvent, ProbeKind } from './probe-machine.ts';
import { runtimeCall } from './runtime-call.ts';
import type { CallEvent } from './runtime-call.ts';
import { recoveredRunMs } from './service-returns.ts';
import { words } from './words.ts';
import { dueDifferences } from './resize.ts';
import { handoverPauseMs } from './handover.ts';

export type ContainerEvent =
  | { readonly type: 'start' | 'pull' }
  | ({ readonly type: 'stop' } & StopOrder)
  | { readonly type: 'facts.changed' | 'runtime.up' | 'grace.expired' }
  | CallEvent
  | DrainEvent
  | HandlerEvent
  | ProbeEvent
  | SearchEvent;

interface Args {
  readonly context: ContainerContext;
}

const probe = (kind: ProbeKind) => ({
  src: 'probeMachine' as const,
  input: ({ context }: Args) => container.probeInput(context, kind),
});

const hook = (name: 'postStart' | 'preStop') => ({
  src: 'runHandler' as const,
  input: ({ context }: Args) => container.hookInput(context, name),
});

/** The substates of a pause for the pod's clients, which ends early with `connections.closed`. */
const drain = <const Guard>(guard: Guard) =>
  ({
    initial: 'routed',
    states: {
      routed: { always: { guard, target: 'unrouted' } },
      unrouted: { invoke: { src: 'awaitClosedConnections', input: ({ context }: Args) => context } },
    },
  }) as const;

const afterHandover = [{ guard: 'needsPreStop', target: 'preStop' }, { target: 'awaitingTurn' }] as const;

const launchEvents = {
  stop: { actions: ['acceptStop', 'tellLaunch'] },
  'facts.changed': { actions: 'tellLaunch' },
  'runtime.up': { actions: 'tellLaunch' },
} as const;

export const containerMachine = setup({
  types: { context: {} as ContainerContext, input: {} as ContainerInput, events: {} as ContainerEvent },
  actors: { awaitClosedConnections, launchMachine, probeMachine, runHandler, runtimeCall, searchForDatabases },
  guards: {
    isWanted: ({ context }) => context.wanted,
    mustStop: ({ context }) => context.stop !== null,
    isCreated: ({ context }) => container.latest(context)?.fact.state === 'created',
    isRunning: ({ context }) => container.latest(context)?.fact.state === 'running',
    hasRun: ({ context }) => container.hasRun(context),
    runEnded: ({ context }) => container.runEnded(context),
    mayRestart: ({ context }) => container.restarts(context),
    mayFinish: ({ context }) => container.mayFinish(context),
    restartIsDue: ({ context }) => container.restartDelayMs(context) === 0,
    imageChanged: ({ context }) => container.latest(context)?.fact.image !== container.specOf(context).image,
    specChanged: ({ context }) => container.specChanged(context),
    serviceReturned: ({ context }) => container.newlyReturned(context).length > 0,
    endedWithHost: ({ context }) => container.endedWithHost(context),
    wasFenced: ({ context }) => container.wasFenced(context),
    wasKilledForMemory: ({ context }) => container.wasKilledForMemory(context),
    isHeld: ({ context }) => container.holdOf(context) !== undefined,
    resizeNeedsRestart: ({ context }) =>
      dueDifferences(context.deps.facts).some(({ name, needsRestart }) => needsRestart && name === context.name),
    needsPostStart: ({ context }) =>
      container.specOf(context).lifecycle?.postStart !== undefined && container.reportedStatus(context) === null,
    needsStartupProbe: ({ context }) => container.specOf(context).startupProbe !== undefined && !context.started,
    hasLivenessProbe: ({ context }) => container.specOf(context).livenessProbe !== undefined,
    hasReadinessProbe: ({ context }) => container.specOf(context).readinessProbe !== undefined,
    hasStarted: ({ context }) => context.started,
    wasReady: ({ context }) => container.reportedStatus(context)?.ready === true,
    wasFailing: ({ context }) => container.reportedFailingCheck(context) !== null,
    hasHealthCheck: ({ context }) => hasHealthCheck(context.deps.facts.pod, context.name),
    isRestartOrdered: ({ context }) => container.mustRestartForHealth(context),
    isHandingOver: ({ context }) => handoverPauseMs(context.deps) > 0,
    needsPreStop: ({ context }) => container.needsPreStop(context),
    isUnrouted: ({ context }) => isUnrouted(context.deps.facts.pod),
    sleepsUnrouted: ({ context }) =>
      isUnrouted(context.deps.facts.pod) && container.specOf(context).lifecycle?.preStop?.sleep !== undefined,
    isItsTurn: ({ context }) => context.stop?.waitsForTurn !== true,
    shortensGrace: ({ context, event }) => event.type === 'stop' && event.killAtMs < (context.stop?.killAtMs ?? 0),
  },
  delays: {
    crashBackOff: ({ context }) => container.restartDelayMs(context),
    finishDelay: kubeletLimits.finishDelayMs,
    handoverPause: ({ context }) => handoverPauseMs(context.deps),
    graceLeft: ({ context }) => container.graceLeftMs(context),
    searchRetry: healthRestartLimits.searchRetryMs,
    retry: ({ context }) => retryDelayMs(context.failures),
  },
  actions: {
    acceptStart: assign({ wanted: true }),
    acceptStop: assign(({ context, event }) => {
      assertEvent(event, 'stop');
      const killAtMs = Math.min(event.killAtMs, context.stop?.killAtMs ?? Infinity);
      return { wanted: false, stop: { killAtMs, waitsForTurn: event.waitsForTurn, message: event.message } };
    }),
    clearStop: assign({ stop: null }),
    stopBecause: assign(({ context }, cause: container.StopCause) => container.stopBecause(context, cause)),
    tellLaunch: forwardTo('launch'),
    beginRun: assign(({ context }) => container.newRun(context)),
    markFinished: assign({ finishedId: ({ context }) => container.latest(context)?.fact.id ?? null }),
    markStopped: assign({ stoppedId: ({ context }) => context.id }),
    markStarted: assign({ started: true }),
    noteFailingCheck: assign({
      failingCheck: ({ context, event }) =>
        event.type === 'readiness.failed'
          ? failingCheckText(context.deps, event.output ?? '')
          : container.reportedFailingCheck(context),
    }),
    clearFailingCheck: assign({ failingCheck: null }),
    countFailure: assign({ failures: ({ context }) => context.failures + 1 }),
    countRestart: assign({ backOffStep: ({ context }) => context.backOffStep + 1 }),
    clearBackOff: assign({ backOffStep: 0 }),
    // Records a restart that skipped its back-off because another service recovered. The back-off returns to its first
    // step, because that service may not accept connections yet.
    countEarlyRestart: assign(({ context }) => ({
      backOffStep: 1,
      restartedFor: [...context.restartedFor, ...container.newlyReturned(context)],
    })),
    noteResources: assign({ launchedWith: ({ context }) => container.specOf(context).resources }),
    forgiveLongRun: assign({
      backOffStep: ({ context }) => (clearsBackoff(container.ranMs(context)) ? 0 : context.backOffStep),
      restartedFor: ({ context }) => (container.ranMs(context) >= recoveredRunMs ? [] : context.restartedFor),
    }),
    startGraceTimer: raise({ type: 'grace.expired' }, { id: 'grace', delay: 'graceLeft' }),
    cancelGraceTimer: cancel('grace'),
    reportKilling: ({ context: { deps, name, stop } }) =>
      deps.event('Normal', 'Killing', stop?.message ?? words.stopping(name), name),
    reportBackOff: ({ context: { deps, name } }) =>
      deps.event('Warning', 'BackOff', words.crashBackOff(name, deps.facts.pod), name),
    // A hook's output may contain secrets, so the event leaves it out, as in Kubernetes.
    reportHookFailure: ({ context: { deps, name } }, which: 'PostStart' | 'PreStop') =>
      deps.event('Warning', `Failed${which}Hook`, `${which}Hook failed`, name),
  },
}).createMachine({
  id: 'container',
  context: ({ input }) => container.initialContext(input),
  initial: 'stopped',
  on: { start: { actions: 'acceptStart' }, stop: { actions: 'acceptStop' } },
  states: {
    stopped: {
      always: [
        { guard: 'isWanted', target: 'deciding', actions: 'clearStop' },
        { guard: and(['mustStop', 'isRunning']), target: 'running' },
      ],
      on: { pull: 'pulling' },
    },
    // Fetches the image ahead of the pod's start.
    pulling: {
      invoke: {
        id: 'launch',
        src: 'launchMachine',
        input: ({ context: { deps, name } }) => ({ deps, name, imageOnly: true }),
        onDone: 'stopped',
      },
      on: launchEvents,
    },
    deciding: {
      always: [
        { guard: 'isRunning', target: 'running' },
        { guard: not('isWanted'), target: 'stopped' },
        { guard: 'isCreated', target: 'launching' },
        { guard: 'hasRun', target: 'exited' },
        { target: 'launching' },
      ],
    },
    launching: {
      entry: ['clearStop', 'noteResources'],
      invoke: {
        id: 'launch',
        src: 'launchMachine',
        input: ({ context: { deps, name } }) => ({ deps, name }),
        onDone: 'deciding',
      },
      on: launchEvents,
    },
    running: {
      entry: 'beginRun',
      always: { guard: 'runEnded', target: 'deciding' },
      type: 'parallel',
      states: {
        lifecycle: {
          initial: 'up',
          states: {
            up: {
              always: [
                { guard: 'mustStop', target: 'stopping' },
                { guard: 'isHeld', target: 'stopping', actions: { type: 'stopBecause', params: 'hold' } },
                { guard: 'imageChanged', target: 'stopping', actions: { type: 'stopBecause', params: 'image' } },
                { guard: 'resizeNeedsRestart', target: 'stopping', actions: { type: 'stopBecause', params: 'resize' } },
              ],
              on: {
                'search.clear': {
                  guard: 'isRestartOrdered',
                  target: 'stopping',
                  actions: { type: 'stopBecause', params: 'health' },
                },
              },
              initial: 'spawned',
              states: {
                spawned: { always: [{ guard: 'needsPostStart', target: 'postStart' }, { target: 'startup' }] },
                postStart: {
                  tags: 'postStart',
                  invoke: hook('postStart'),
                  on: {
                    'handler.success': 'startup',
                    'handler.*': {
                      target: '#stopping',
                      actions: [
                        { type: 'reportHookFailure', params: 'PostStart' },
                        { type: 'stopBecause', params: 'postStart' },
                      ],
                    },
                  },
                },
                startup: { always: [{ guard: 'needsStartupProbe', target: 'probingStartup' }, { target: 'started' }] },
                probingStartup: {
                  invoke: probe('startup'),
                  on: {
                    'startup.passed': 'started',
                    'startup.failed': { target: '#stopping', actions: { type: 'stopBecause', params: 'startup' } },
                  },
                },
                started: { entry: 'markStarted', always: { guard: 'hasLivenessProbe', target: 'probingLiveness' } },
                probingLiveness: {
                  invoke: probe('liveness'),
                  on: {
                    'liveness.failed': { target: '#stopping', actions: { type: 'stopBecause', params: 'liveness' } },
                  },
                },
              },
            },
            stopping: {
              id: 'stopping',
              entry: ['markStopped', 'reportKilling'],
              initial: 'draining',
              states: {
                // What precedes SIGTERM counts against the grace period.
                draining: {
                  entry: 'startGraceTimer',
                  exit: 'cancelGraceTimer',
                  on: {
                    'grace.expired': 'signalling',
                    stop: { actions: ['acceptStop', 'cancelGraceTimer', 'startGraceTimer'] },
                  },
                  initial: 'deciding',
                  states: {
                    deciding: {
                      always: [
                        { guard: 'isHandingOver', target: 'handingOver' },
                        { guard: 'needsPreStop', target: 'preStop' },
                        { target: 'awaitingTurn' },
                      ],
                    },
                    handingOver: {
                      ...drain('isUnrouted'),
                      after: { handoverPause: afterHandover },
                      on: { 'connections.closed': afterHandover },
                    },
                    preStop: {
                      ...drain('sleepsUnrouted'),
                      invoke: hook('preStop'),
                      on: {
                        'connections.closed': 'awaitingTurn',
                        'handler.success': 'awaitingTurn',
                        'handler.*': {
                          target: 'awaitingTurn',
                          actions: { type: 'reportHookFailure', params: 'PreStop' },
                        },
                      },
                    },
                    awaitingTurn: { always: { guard: 'isItsTurn', target: '#stopping.signalling' } },
                  },
                },
                // The runtime sends SIGTERM now, and SIGKILL when the grace period ends.
                signalling: {
                  invoke: { src: 'runtimeCall', input: ({ context }) => container.stopCall(context) },
                  on: {
                    stop: { guard: 'shortensGrace', target: 'signalling', reenter: true, actions: 'acceptStop' },
                    'call.done': 'awaitingExitCode',
                    'call.failed': { target: 'retrying', actions: 'countFailure' },
                  },
                },
                retrying: { after: { retry: 'signalling' }, on: { 'runtime.up': 'signalling' } },
                awaitingExitCode: {},
              },
            },
          },
        },
        // Probing continues while the container stops, so that endpoints know whether it still serves.
        readiness: {
          initial: 'waiting',
          states: {
            waiting: {
              always: [
                { guard: and(['hasStarted', not('hasReadinessProbe')]), target: 'ready' },
                { guard: and(['hasStarted', 'wasReady']), target: 'probing.ready' },
                { guard: and(['hasStarted', 'wasFailing']), target: 'probing.failing' },
                { guard: 'hasStarted', target: 'probing' },
              ],
            },
            probing: {
              invoke: probe('readiness'),
              initial: 'unready',
              states: {
                unready: { on: { 'readiness.passed': 'ready' } },
                ready: {
                  tags: 'ready',
                  on: {
                    'readiness.failed': [
                      { guard: 'hasHealthCheck', target: 'failing.awaitingOrder' },
                      { target: 'unready' },
                    ],
                  },
                },
                // Only a run that was ready gets here, so a start is never interrupted.
                failing: {
                  entry: 'noteFailingCheck',
                  exit: 'clearFailingCheck',
                  on: { 'readiness.passed': 'ready' },
                  initial: 'resumed',
                  states: {
                    // The container may have recovered while this peer was away.
                    resumed: { on: { 'readiness.failed': 'awaitingOrder' } },
                    awaitingOrder: {
                      always: { guard: and(['isRestartOrdered', not('mustStop')]), target: 'searching' },
                    },
                    searching: {
                      invoke: { src: 'searchForDatabases', input: ({ context: { deps, name } }) => ({ deps, name }) },
                      on: { 'search.*': 'searched' },
                    },
                    searched: { after: { searchRetry: 'awaitingOrder' } },
                  },
                },
              },
            },
            ready: { tags: 'ready' },
          },
        },
      },
    },
    exited: {
      entry: 'forgiveLongRun',
      always: [
        { guard: not('mayRestart'), target: 'finished' },
        { guard: 'mayFinish', target: 'finishing' },
        { guard: 'isHeld', target: 'held' },
        {
          guard: or(['specChanged', 'endedWithHost', 'wasFenced', 'wasKilledForMemory']),
          target: 'launching',
          actions: 'clearBackOff',
        },
        { guard: 'restartIsDue', target: 'launching', actions: 'countRestart' },
        { guard: 'serviceReturned', target: 'launching', actions: 'countEarlyRestart' },
        { target: 'backOff' },
      ],
    },
    finishing: {
      after: { finishDelay: { target: 'finished', actions: 'markFinished' } },
      always: { guard: or([not('isWanted'), not('mayFinish'), 'isRunning']), target: 'deciding' },
    },
    // The node lets it run again after a pause.
    held: { always: { guard: or([not('isWanted'), not('isHeld'), 'isRunning']), target: 'deciding' } },
    backOff: {
      entry: 'reportBackOff',
      after: { crashBackOff: { target: 'launching', actions: 'countRestart' } },
      always: {
        guard: or([not('isWanted'), 'isRunning', 'isHeld', 'specChanged', 'serviceReturned']),
        target: 'deciding',
      },
    },
    finished: { always: { guard: or([not('isWanted'), 'isRunning']), target: 'deciding' } },
  },
});
