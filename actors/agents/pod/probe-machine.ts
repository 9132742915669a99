// One probe of a running container. The container machine invokes it for as long as the probe applies.
//
//     delayed → probing → judging → waiting or healthy → probing → …
//
// When a run of equal results reaches its threshold, the parent gets `<kind>.passed` or `<kind>.failed`.
// A probe that couldn't be tried counts neither way, so an outage of the runtime restarts nothing.

import { assign, fromCallback, sendParent, setup } from 'xstate';
import type { EventObject } from 'xstate';
import { probeLimits } from '../../../cluster/limits/probes.ts';
import type { Probe } from '../../../cluster/objects/lifecycle-types.ts';
import { composeServiceOf } from '../../../cluster/objects/records/projects/project-runs.ts';
import { newest } from './context.ts';
import type { PodDependencies } from './dependencies.ts';
import { runHandler } from './handler.ts';
import type { HandlerEvent } from './handler.ts';

export type ProbeKind = 'startup' | 'readiness' | 'liveness';
export interface ProbeEvent {
  readonly type: `${ProbeKind}.${'passed' | 'failed'}`;
  /** Of the last attempt, if the probe has failed. */
  readonly output?: string;
}

export interface ProbeInput {
  readonly deps: PodDependencies;
  /** The container's name. */
  readonly name: string;
  readonly kind: ProbeKind;
  readonly probe: Probe;
  /** Retry early at first, so that a server that starts in a second isn't unready for a whole period. */
  readonly eager: boolean;
}

export interface ProbeContext extends ProbeInput {
  /** Consecutive results. One of the two is always 0. */
  readonly successes: number;
  readonly failures: number;
  readonly hasSucceeded: boolean;
  readonly probedAtMs: number;
  /** Of the last failure. */
  readonly output: string;
  /**
   * The probe's last verdict. While it is true, the probe runs at its configured period, so that faster probing can't
   * make the container unready sooner than configured.
   */
  readonly isPassing: boolean;
  /** Until this time, a container that isn't ready is probed every second. */
  readonly frequentUntilMs: number;
  /** Until this time, a startup probe is tried every second, and only a success counts. */
  readonly earlyUntilMs: number;
}

const titles = { startup: 'Startup', readiness: 'Readiness', liveness: 'Liveness' } as const;
const outcomes = {
  'handler.success': 'successful',
  'handler.failure': 'failed',
  'handler.unknown': 'unknown',
} as const;

/** The wait between the probes of a healthy container. A delay of the chart can't use the routine clock. */
const routineWait = fromCallback<EventObject, ProbeContext>(({ input, sendBack }) => {
  const timer = input.deps.clock.setTimeout(() => sendBack({ type: 'due' }), restOfPeriodMs(input), 'routine');
  return () => input.deps.clock.clearTimeout(timer);
});

export const probeMachine = setup({
  types: { context: {} as ProbeContext, input: {} as ProbeInput, events: {} as HandlerEvent | { type: 'due' } },
  actors: { runHandler, routineWait },
  guards: {
    hasPassed: ({ context }) => context.successes === (context.probe.successThreshold || 1),
    keepsPassing: ({ context }) => context.successes > (context.probe.successThreshold || 1),
    isEarly: ({ context }) => context.probedAtMs < context.earlyUntilMs,
    isQuick: ({ context }) => isQuick(context),
    isSettingUp: ({ context }) => isSettingUp(context),
    hasFailed: ({ context }) => context.failures === (context.probe.failureThreshold || 3),
  },
  delays: { initialDelay: ({ context }) => delayMs(context), period: ({ context }) => restOfPeriodMs(context) },
  actions: {
    noteTime: assign({ probedAtMs: ({ context }) => context.deps.time().nowMs }),
    countSuccess: assign(({ context }) => ({
      successes: context.successes + 1,
      failures: 0,
      eager: false,
      hasSucceeded: true,
    })),
    countFailure: assign(({ context, event }) => ({
      successes: 0,
      failures: context.failures + 1,
      output: event.type === 'due' ? '' : (event.output ?? ''),
    })),
    notePassing: assign({ isPassing: true }),
    noteFailing: assign({ isPassing: false }),
    reportPassed: sendParent(({ context }) => ({ type: `${context.kind}.passed` })),
    reportFailed: sendParent(({ context }) => ({ type: `${context.kind}.failed`, output: context.output })),
    record: ({ context: { deps, kind, name, probedAtMs }, event }) => {
      if (event.type === 'due') return;
      deps.probed?.({
        container: name,
        type: titles[kind],
        outcome: outcomes[event.type],
        tookMs: deps.time().nowMs - probedAtMs,
      });
    },
    reportWarning: ({ context: { deps, kind, name }, event }) => {
      if (event.type === 'due' || event.warning === undefined) return;
      deps.event('Warning', 'ProbeWarning', `${titles[kind]} probe warning: ${event.warning}`, name);
    },
    warn: ({ context: { deps, kind, name }, event }) => {
      if (event.type === 'due') return;
      const verb = event.type === 'handler.failure' ? 'failed' : 'errored';
      deps.event('Warning', 'Unhealthy', `${titles[kind]} probe ${verb}: ${event.message}`, name);
    },
  },
}).createMachine({
  id: 'probe',
  context: ({ input }) => ({
    ...input,
    successes: 0,
    failures: 0,
    hasSucceeded: false,
    probedAtMs: 0,
    output: '',
    isPassing: !input.eager,
    frequentUntilMs: frequentUntilMs(input),
    earlyUntilMs: earlyUntilMs(input),
  }),
  initial: 'delayed',
  states: {
    delayed: { after: { initialDelay: 'probing' } },
    probing: {
      entry: 'noteTime',
      invoke: {
        src: 'runHandler',
        input: ({ context: { deps, name, probe, kind } }) => ({
          deps,
          name,
          handler: probe,
          isReadiness: kind === 'readiness',
          timeoutMs: (probe.timeoutSeconds || 1) * 1000,
        }),
      },
      on: {
        'handler.success': { target: 'judging', actions: ['record', 'countSuccess', 'reportWarning'] },
        'handler.failure': [
          { guard: 'isEarly', target: 'delayed' },
          { guard: 'isQuick', target: 'waiting' },
          { guard: 'isSettingUp', target: 'waiting', actions: ['record', 'warn'] },
          { target: 'judging', actions: ['record', 'countFailure', 'warn'] },
        ],
        'handler.unknown': { target: 'waiting', actions: ['record', 'warn'] },
      },
    },
    judging: {
      always: [
        { guard: 'hasPassed', target: 'waiting', actions: ['notePassing', 'reportPassed'] },
        { guard: 'hasFailed', target: 'waiting', actions: ['noteFailing', 'reportFailed'] },
        { guard: 'keepsPassing', target: 'healthy' },
        { target: 'waiting' },
      ],
    },
    waiting: { after: { period: 'probing' } },
    healthy: { invoke: { src: 'routineWait', input: ({ context }) => context }, on: { due: 'probing' } },
  },
});

/**
 * Counts from the container's start, which may precede this peer's. A probe that can kill the container
 * doesn't run in its first period unless it has a delay of its own: no program is up the moment it starts.
 */
function initialDelayMs(input: ProbeInput): number {
  const { kind, probe } = input;
  const wholeMs = (probe.initialDelaySeconds ?? 0) * 1000 || (kind === 'readiness' ? 0 : configuredPeriodMs(input));
  return Math.max(0, wholeMs - ageMs(input));
}

/** Waiting out the first period would add ten seconds to the failover of a database that starts in one. */
function earlyUntilMs(input: ProbeInput): number {
  const { deps, kind, probe } = input;
  if (kind !== 'startup' || probe.initialDelaySeconds || deps.usesReplicatedClaim?.() !== true) return -Infinity;
  return deps.time().nowMs + initialDelayMs(input);
}

function delayMs(context: ProbeContext): number {
  if (context.earlyUntilMs === -Infinity) return initialDelayMs(context);
  const restMs = Math.max(0, context.earlyUntilMs - context.deps.time().nowMs);
  return Math.min(restMs, probeLimits.firstReadinessIntervalMs);
}

/** Whether the container may still be filling a new volume, which is slower than the probe's author expected. */
function isSettingUp(context: ProbeContext): boolean {
  if (context.kind === 'readiness' || context.hasSucceeded) return false;
  // The container's own age bounds the wait on a node whose clock is behind the leader's.
  return Math.max(context.deps.defaultVolumeAgeMs?.() ?? Infinity, ageMs(context)) < probeLimits.volumeSetUpMs;
}

const ageMs = ({ deps, name }: ProbeInput): number =>
  Math.max(0, deps.time().wallMs - (newest(deps.facts, name)?.fact.startedAtMs ?? 0));

/**
 * Until when a deployed container is probed every second while unready. Compose's default interval of 30 s would
 * prolong an outage by up to that long.
 */
function frequentUntilMs(input: ProbeInput): number {
  const { deps, kind } = input;
  if (kind !== 'readiness' || composeServiceOf(deps.facts.pod) === undefined) return -Infinity;
  return deps.time().nowMs - ageMs(input) + probeLimits.deployedStartMs;
}

/** The age of a deployed container at its last readiness probe. Infinite for any other probe. */
const deployedAgeMs = ({ probedAtMs, frequentUntilMs: untilMs }: ProbeContext): number =>
  probedAtMs - (untilMs - probeLimits.deployedStartMs);

/** Whether a deployed server has only just started. Unlike a health check's command, trying its port costs nothing. */
const isQuick = (context: ProbeContext): boolean =>
  context.probe.tcpSocket !== undefined &&
  !context.isPassing &&
  !context.hasSucceeded &&
  deployedAgeMs(context) < probeLimits.quickStartMs;

const restOfPeriodMs = (context: ProbeContext): number =>
  Math.max(0, context.probedAtMs + periodMs(context) - context.deps.time().nowMs);

const configuredPeriodMs = ({ probe }: ProbeInput): number => (probe.periodSeconds || 10) * 1000;

function periodMs(context: ProbeContext): number {
  const { eager, failures } = context;
  const fullMs = configuredPeriodMs(context);
  const shortMs = probeLimits.firstReadinessIntervalMs;
  if (isQuick(context))
    return Math.max(probeLimits.quickIntervalMsMin, (shortMs * deployedAgeMs(context)) / probeLimits.quickStartMs);
  if (!context.isPassing && context.probedAtMs < context.frequentUntilMs) return shortMs;
  return eager && failures > 0 && failures * shortMs <= fullMs ? shortMs : fullMs;
}
