// The container actors of one pod, and a plain view of each for the pod machine and the pod's status.

import type { SnapshotFrom } from 'xstate';
import { startRoot } from '../../core/root.ts';
import type { RootActor } from '../../core/root.ts';
import { crashDelayMs } from './backoff.ts';
import { holdOf, latest, restarts, wasFenced } from './container-context.ts';
import { containerMachine } from './container-machine.ts';
import type { ContainerEvent } from './container-machine.ts';
import type { Trouble } from './context.ts';
import type { PodDependencies } from './dependencies.ts';
import type { launchMachine } from './launch-machine.ts';
import { words } from './words.ts';

export interface ContainerActors {
  send(name: string, event: ContainerEvent): void;
  broadcast(event: ContainerEvent): void;
  view(name: string): ContainerView;
  /** Ends the actors. The containers keep running. */
  stop(): void;
}

export interface ContainerView {
  /** It isn't running, and no call that could start it is in flight. */
  readonly stopped: boolean;
  /** It has exited and its restart policy doesn't run it again. */
  readonly finished: boolean;
  readonly launching: boolean;
  /** Its process runs, but its postStart hook hasn't succeeded. */
  readonly inPostStart: boolean;
  readonly started: boolean;
  readonly ready: boolean;
  /** Describes the compose health check that this run has passed and now fails. */
  readonly failingCheck: string | null;
  /** Why it is waiting, if something is wrong. */
  readonly trouble: Trouble | null;
}

type Snapshot = SnapshotFrom<typeof containerMachine>;

export function createContainerActors(deps: PodDependencies): ContainerActors {
  const actors = new Map<string, RootActor<typeof containerMachine>>();
  const { metadata } = deps.facts.pod;

  // Actors start on first use, because ephemeral containers are added while the pod runs.
  function actorOf(name: string): RootActor<typeof containerMachine> {
    let actor = actors.get(name);
    if (actor === undefined) {
      const id = `container/${metadata.namespace}/${metadata.name}/${name}/${metadata.uid}`;
      actor = startRoot(containerMachine, { id, clock: deps.clock, input: { deps, name } });
      actors.set(name, actor);
    }
    return actor;
  }

  return {
    send: (name, event) => actorOf(name).send(event),
    broadcast: (event) => actors.forEach((actor) => actor.send(event)),
    view: (name) => viewOf(actorOf(name).snapshot()),
    stop: () => actors.forEach((actor) => actor.stop()),
  };
}

function viewOf(snapshot: Snapshot): ContainerView {
  const { context, value } = snapshot;
  const running = typeof value === 'object',
    launching = value === 'launching';
  return {
    stopped: value === 'stopped',
    finished: !launching && latest(context)?.fact.state === 'exited' && !restarts(context),
    launching,
    inPostStart: running && (snapshot.hasTag('postStart') || context.stopCause === 'postStart'),
    started: running && context.started,
    ready: snapshot.hasTag('ready'),
    failingCheck: context.failingCheck,
    trouble: troubleOf(snapshot),
  };
}

function troubleOf({ context, children, value }: Snapshot): Trouble | null {
  if (typeof value === 'object' && context.stopCause === 'postStart') {
    return { reason: 'PostStartHookError', message: 'PostStartHook failed' };
  }
  const hold = value === 'held' ? holdOf(context) : undefined;
  if (hold !== undefined) return { reason: hold.reason, message: hold.message };
  const launch = children['launch']?.getSnapshot() as SnapshotFrom<typeof launchMachine> | undefined;
  if (launch?.context.trouble) return launch.context.trouble;
  if (value !== 'launching' && value !== 'backOff') return null;
  const last = latest(context);
  if (last?.fact.state !== 'exited' || !restarts(context) || wasFenced(context)) return null;
  if (last.cause === 'ContainerCannotRun') return { reason: 'RunContainerError', message: last.fact.message };
  // A restart in progress has been counted already.
  const delayMs = crashDelayMs(value === 'launching' ? context.backOffStep - 1 : context.backOffStep);
  if (delayMs === 0) return null;
  return { reason: 'CrashLoopBackOff', message: words.crashWaiting(delayMs, context.name, context.deps.facts.pod) };
}
