// The lifecycle of a pod on its node. Each container has a machine of its own (container-machine.ts), which
// this one starts and stops in order.
//
//     active:       resetting → mounting → creatingSandbox → initializing → running
//                       ↑                                         │            │
//                       └────────────── the sandbox died ─────────┴────────────┘
//                   (a restart rule can also lead back to initializing, through restartingAll)
//          │ finished, deleted, evicted or past its deadline
//     terminating:  containers → sidecars → discarding
//          │
//     stopped:      completed or evicted → removing → unmounting → ended
//
// Guards read the facts that the runtime has reported, so a lost event only delays a transition until the next
// list. In `ended`, nothing of the pod is left on the node.

import { and, assertEvent, assign, cancel, enqueueActions, not, or, setup } from 'xstate';
import { awaitsTurn } from '../../../cluster/objects/records/applications/lone-workers.ts';
import { isSingleReplica } from '../../../cluster/state/volumes/exclusive-claims.ts';
import { retryDelayMs } from './backoff.ts';
import { everything, garbage, liveSandboxes, unstarted } from './cleanup.ts';
import type { Cleaner } from './cleanup.ts';
import * as order from './container-order.ts';
import type { ContainerActors } from './containers.ts';
import { currentSandbox, ephemeralContainersOf, initContainersOf, isDeleted } from './context.ts';
import type { Verdict } from './context.ts';
import type { PodDependencies } from './dependencies.ts';
import { graceMs } from './facts.ts';
import { handoverPauseMs } from './handover.ts';
import { lostRunVerdict } from './lost-run.ts';
import { handledRestartAllMs, restartAllAtMs } from './restart-all.ts';
import { runtimeCall } from './runtime-call.ts';
import type { CallEvent } from './runtime-call.ts';
import { sandboxProblem, sandboxSpec } from './sandbox-spec.ts';
import { words } from './words.ts';

export type PodMachineEvent =
  | { readonly type: 'admitted' }
  | { readonly type: 'rejected'; readonly verdict: Verdict }
  | { readonly type: 'evicted'; readonly verdict: Verdict; readonly graceMs: number }
  | { readonly type: 'node.shutdown'; readonly graceMs: number }
  | { readonly type: 'pod.updated' | 'pod.deleted' | 'sandbox.died' | 'deadline.exceeded' }
  | { readonly type: 'facts.changed' | 'runtime.up' | 'rules.check' }
  | CallEvent;

interface Input {
  readonly deps: PodDependencies;
  readonly containers: ContainerActors;
  readonly cleaner: Cleaner;
}

interface Context extends Input {
  /** The init container whose turn it is. */
  readonly initIndex: number;
  /** Why the pod failed, if its exit codes aren't the reason. */
  readonly verdict: Verdict | null;
  /** When the grace period ends, on the monotonic clock. Infinite until the pod terminates. */
  readonly killAtMs: number;
  /** Consecutive failures to create the sandbox, and the last one's message. */
  readonly sandboxFailures: number;
  readonly sandboxError: string | null;
  /** The `restartAllAtMs` that has been acted on. */
  readonly restartedAllMs: number;
}

/** Runs idempotent actions on entering a state, and again whenever the facts change. */
const repeating = <const Actions>(actions: Actions) => ({ entry: actions, on: { 'facts.changed': { actions } } });

const graceEndMs = ({ deps }: Context): number => deps.time().nowMs + handoverPauseMs(deps) + graceMs(deps.facts.pod);

export const podMachine = setup({
  types: { context: {} as Context, input: {} as Input, events: {} as PodMachineEvent },
  actors: { runtimeCall },
  guards: {
    isDeleted: ({ context }) => isDeleted(context.deps.facts),
    hasFinished: ({ context }) => context.deps.facts.finished || order.hasFinished(context),
    wouldRepeatInit: ({ context }) => order.wouldRepeatInit(context),
    isPastDeadline: ({ context: { deps } }) => (deps.facts.deadlineAtMs ?? Infinity) <= deps.time().nowMs,
    wasEvicted: ({ context }) => (context.verdict ?? context.deps.facts.pod.status)?.reason === 'Evicted',
    hasSandbox: ({ context }) => currentSandbox(context.deps.facts)?.fact.running === true,
    hasSandboxProblem: ({ context: { deps } }) => sandboxProblem(deps.facts.pod, deps.lookup) !== null,
    needsImagesFirst: ({ context: { deps: { facts } } }) =>
      facts.volumes === 'unknown' && (isSingleReplica(facts.pod) || awaitsTurn(facts.pod)),
    hasTurn: ({ context }) => !awaitsTurn(context.deps.facts.pod),
    volumesMounted: ({ context }) => context.deps.facts.volumes === 'mounted',
    volumesUnmounted: ({ context }) => context.deps.facts.volumes === 'unmounted',
    initContainerDone: ({ context }) => order.initIsDone(context, context.initIndex),
    isInitialized: ({ context }) => context.initIndex >= initContainersOf(context.deps.facts.pod).length,
    onlySidecarsLeft: ({ context }) => order.onlySidecarsLeft(context),
    mustRestartAll: ({ context }) => restartAllAtMs(context.deps.facts) > context.restartedAllMs,
    allStopped: ({ context }) => order.unstopped(context).length === 0,
    nothingCanStart: ({ context: { deps: { facts } } }) => !facts.creatingSandbox && unstarted(facts).length === 0,
    nothingLeft: ({ context }) => everything(context.deps.facts).length === 0,
  },
  delays: { sandboxRetry: ({ context }) => retryDelayMs(context.sandboxFailures) },
  actions: {
    pullImages: ({ context: { deps: { facts: { pod } }, containers } }) => {
      for (const { name } of [...initContainersOf(pod), ...pod.spec.containers]) containers.send(name, { type: 'pull' });
    },
    mountVolumes: ({ context }) => context.deps.mountVolumes(),
    cancelCreations: ({ context }) => context.deps.cancelCreations?.(),
    unmountVolumes: ({ context }) => context.deps.unmountVolumes(),

    noteSandboxFailure: assign(({ context, event }) => {
      const { facts, lookup } = context.deps;
      const cause = event.type === 'call.failed' ? event.failure.message : sandboxProblem(facts.pod, lookup);
      return { sandboxFailures: context.sandboxFailures + 1, sandboxError: words.sandboxFailed(cause ?? '') };
    }),
    reportSandboxFailure: ({ context }) =>
      context.deps.event('Warning', 'FailedCreatePodSandBox', context.sandboxError ?? ''),
    clearSandboxFailure: assign({ sandboxFailures: 0, sandboxError: null }),

    resetInit: assign({ initIndex: 0 }),
    findInitContainer: assign({ initIndex: ({ context }) => order.firstInitIndex(context) }),
    nextInitContainer: assign({ initIndex: ({ context }) => context.initIndex + 1 }),
    startInitContainer: ({ context }) => order.startInit(context, context.initIndex),
    startAppContainers: ({ context }) => order.startApp(context),
    startEphemeralContainers: ({ context: { deps, containers } }) => {
      for (const { name } of ephemeralContainersOf(deps.facts.pod)) containers.send(name, { type: 'start' });
    },

    startDeadlineTimer: enqueueActions(({ context: { deps }, enqueue }) => {
      if (deps.facts.deadlineAtMs === null) return;
      const delay = Math.max(0, deps.facts.deadlineAtMs - deps.time().nowMs);
      enqueue.cancel('deadline');
      enqueue.raise({ type: 'deadline.exceeded' }, { id: 'deadline', delay });
    }),
    cancelDeadlineTimer: cancel('deadline'),
    failForDeadline: enqueueActions(({ context, enqueue }) => {
      enqueue.assign({ verdict: { reason: 'DeadlineExceeded', message: words.overDeadline } });
      enqueue(() => context.deps.event('Normal', 'DeadlineExceeded', words.overDeadline));
    }),
    failForLostSandbox: enqueueActions(({ context, enqueue }) => {
      enqueue.assign({ verdict: { reason: 'SandboxLost', message: words.sandboxLost } });
      enqueue(() => context.deps.event('Warning', 'SandboxLost', words.sandboxLost));
    }),
    failIfRunWasLost: assign({ verdict: ({ context }) => context.verdict ?? lostRunVerdict(context.deps.facts) }),
    failWithVerdict: assign(({ event }) => {
      assertEvent(event, ['rejected', 'evicted']);
      return { verdict: event.verdict };
    }),

    limitGrace: assign(({ context, event }) => {
      const { nowMs } = context.deps.time();
      // Even a forced deletion leaves a second, so that programs can flush their data.
      const ownMs = Math.max(graceEndMs(context), context.deps.facts.removed ? nowMs + 1000 : 0);
      const evictionMs = 'graceMs' in event ? nowMs + event.graceMs : Infinity;
      return { killAtMs: Math.min(context.killAtMs, ownMs, evictionMs) };
    }),
    stopContainers: ({ context }) =>
      order.stopAll(context, { killAtMs: context.killAtMs, waitsForTurn: true, message: null }),
    stopLastSidecar: ({ context }) => order.stopLastSidecar(context, context.killAtMs),
    stopForNewSandbox: ({ context }) =>
      order.stopAll(context, { killAtMs: graceEndMs(context), waitsForTurn: false, message: words.sandboxChanged }),
    killForRestart: ({ context }) =>
      order.stopAll(context, { killAtMs: context.deps.time().nowMs, waitsForTurn: false, message: words.restartingAll }),
    noteRestartAll: assign({ restartedAllMs: ({ context }) => restartAllAtMs(context.deps.facts) }),
    supersedeRuns: ({ context }) => context.deps.supersedeRuns?.(),

    removeGarbage: ({ context }) => context.cleaner.run(garbage(context.deps.facts)),
    removeUnstarted: ({ context }) => context.cleaner.run(unstarted(context.deps.facts)),
    stopSandbox: ({ context }) => context.cleaner.run(liveSandboxes(context.deps.facts)),
    removeEverything: ({ context }) => context.cleaner.run(everything(context.deps.facts)),
  },
}).createMachine({
  id: 'pod',
  context: ({ input }) => ({
    ...input, initIndex: 0, verdict: null, killAtMs: Infinity, sandboxFailures: 0, sandboxError: null,
    restartedAllMs: handledRestartAllMs(input.deps.facts),
  }),
  initial: 'pending',
  states: {
    pending: {
      exit: 'findInitContainer',
      on: {
        rejected: { target: 'terminating', actions: 'failWithVerdict' },
        // After a restart of the peer, the pod may be at any point of its life.
        admitted: [
          { guard: or(['isDeleted', 'hasFinished']), target: 'terminating', actions: 'failIfRunWasLost' },
          { guard: 'isPastDeadline', target: 'terminating', actions: 'failForDeadline' },
          { guard: 'hasSandbox', target: 'active.sandboxed', actions: 'mountVolumes' },
          { guard: and(['nothingLeft', not('wouldRepeatInit')]), target: 'active.mounting' },
          { target: 'active.resetting' },
        ],
      },
    },
    active: {
      entry: 'startDeadlineTimer',
      exit: 'cancelDeadlineTimer',
      always: { guard: 'hasFinished', target: 'terminating', actions: 'failIfRunWasLost' },
      on: {
        'pod.updated': { actions: 'startDeadlineTimer' },
        'pod.deleted': 'terminating',
        'node.shutdown': '.shuttingDown',
        evicted: { target: 'terminating', actions: 'failWithVerdict' },
        'deadline.exceeded': { target: 'terminating', actions: 'failForDeadline' },
      },
      initial: 'mounting',
      states: {
        mounting: {
          initial: 'deciding',
          states: {
            deciding: { always: [{ guard: 'needsImagesFirst', target: 'images' }, { target: 'volumes' }] },
            // Asking for its claim or its turn stops the pod that has it, which is in vain if an image can't be pulled.
            images: { entry: 'pullImages', always: { guard: 'allStopped', target: 'turn' } },
            turn: { always: { guard: 'hasTurn', target: 'volumes' } },
            volumes: {
              entry: 'mountVolumes',
              always: [
                { guard: 'hasSandboxProblem', target: '#pod.active.sandboxBackOff' },
                { guard: 'volumesMounted', target: '#pod.active.creatingSandbox' },
              ],
            },
          },
        },
        creatingSandbox: {
          invoke: {
            src: 'runtimeCall',
            input: ({ context: { deps } }) =>
              ({ deps, call: { call: 'create-sandbox', sandbox: sandboxSpec(deps.facts, deps.lookup, deps.settings) } }),
          },
          on: {
            'call.done': [{ guard: 'hasSandbox', target: 'sandboxed' }, { target: 'resetting' }],
            'call.failed': 'sandboxBackOff',
          },
        },
        sandboxBackOff: {
          entry: ['noteSandboxFailure', 'reportSandboxFailure'],
          after: { sandboxRetry: 'resetting' },
          on: { 'runtime.up': 'resetting' },
        },
        sandboxed: {
          entry: ['clearSandboxFailure', 'findInitContainer', 'startEphemeralContainers'],
          on: {
            'sandbox.died': 'resetting',
            'rules.check': { guard: 'mustRestartAll', target: '.restartingAll' },
            'pod.updated': { actions: ['startDeadlineTimer', 'startEphemeralContainers'] },
          },
          initial: 'initializing',
          states: {
            initializing: {
              entry: 'startInitContainer',
              on: { 'facts.changed': { actions: 'removeGarbage' } },
              always: [
                { guard: 'mustRestartAll', target: 'restartingAll' },
                { guard: 'isInitialized', target: 'running' },
                { guard: 'initContainerDone', target: 'initializing', reenter: true, actions: 'nextInitContainer' },
              ],
            },
            running: repeating(['removeGarbage', 'startAppContainers']),
            restartingAll: {
              entry: 'killForRestart',
              always: { guard: 'allStopped', target: 'initializing', actions: ['supersedeRuns', 'noteRestartAll', 'resetInit'] },
            },
          },
        },
        // Stops the containers without failing the pod. The peer starts them again after the reboot.
        shuttingDown: {
          entry: ['limitGrace', 'stopContainers', 'cancelCreations'],
          initial: 'containers',
          states: {
            containers: { always: { guard: 'onlySidecarsLeft', target: 'sidecars' } },
            sidecars: repeating('stopLastSidecar'),
          },
        },
        // Clears away a dead or half-made sandbox. Volumes keep their contents.
        resetting: {
          initial: 'stopping',
          states: {
            stopping: {
              entry: 'stopForNewSandbox',
              always: [
                { guard: and(['allStopped', 'wouldRepeatInit']), target: '#pod.terminating', actions: 'failForLostSandbox' },
                { guard: and(['allStopped', not('hasFinished')]), target: 'removing', actions: 'resetInit' },
              ],
            },
            removing: {
              ...repeating('removeEverything'),
              always: { guard: and(['nothingLeft', not('hasFinished')]), target: '#pod.active.mounting' },
            },
          },
        },
      },
    },
    terminating: {
      entry: ['limitGrace', 'stopContainers', 'cancelCreations'],
      // A second deletion or an eviction can shorten the grace period.
      on: {
        'pod.deleted': { actions: ['limitGrace', 'stopContainers'] },
        evicted: { actions: ['limitGrace', 'stopContainers'] },
        'node.shutdown': { actions: ['limitGrace', 'stopContainers'] },
      },
      initial: 'containers',
      states: {
        containers: { always: { guard: 'onlySidecarsLeft', target: 'sidecars' } },
        sidecars: { ...repeating('stopLastSidecar'), always: { guard: 'allStopped', target: 'discarding' } },
        discarding: {
          ...repeating('removeUnstarted'),
          always: [
            { guard: not('allStopped'), target: 'containers' },
            { guard: and(['nothingCanStart', 'isDeleted']), target: '#pod.stopped.removing' },
            { guard: and(['nothingCanStart', 'wasEvicted']), target: '#pod.stopped.evicted' },
            { guard: 'nothingCanStart', target: '#pod.stopped.completed' },
          ],
        },
      },
    },
    stopped: {
      // A start call from before a peer restart can take effect this late.
      always: { guard: not('allStopped'), target: 'terminating' },
      initial: 'completed',
      states: {
        completed: {
          ...repeating(['stopSandbox', 'unmountVolumes']),
          always: { guard: 'isDeleted', target: 'removing' },
        },
        // Unlike a completed pod, it gives up its logs and writable layers, because the node needs the space.
        evicted: {
          ...repeating(['removeEverything', 'unmountVolumes']),
          always: { guard: 'isDeleted', target: 'removing' },
        },
        removing: { ...repeating('removeEverything'), always: { guard: 'nothingLeft', target: 'unmounting' } },
        unmounting: { entry: 'unmountVolumes', always: { guard: 'volumesUnmounted', target: '#pod.ended' } },
      },
    },
    ended: { type: 'final' },
  },
});
