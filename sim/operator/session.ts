// Connects an operator to one simulated cluster: it records the operator's traffic, restarts it, and judges each write.

import { setTimeout } from 'node:timers/promises';
import type { ResourceName } from '../../cluster/ids.ts';
import { resources } from '../../cluster/objects/objects.ts';
import type { UserInfo } from '../../cluster/protocol/request.ts';
import { get } from '../../cluster/state/query.ts';
import { contentsOf } from '../../cluster/state/state.ts';
import { BadInput } from '../world/artefact.ts';
import { retrying } from '../scenario/runner/manifests/apply.ts';
import type { Cluster } from '../scenario/runner/simulated/cluster.ts';
import { operatorLimits } from '../serve/limits.ts';
import type { Pace } from '../serve/pace.ts';
import type { Baseline } from './baseline.ts';
import { disruptionNote } from './doubts.ts';
import { createJournal } from './journal.ts';
import type { Journal } from './journal.ts';
import { isTampering, nameOf } from './records.ts';
import type { OperatorFault, Run, Symptom, Write } from './records.ts';
import { isCertificateField, regeneratedField } from './secrets.ts';
import { createSilence } from './silence.ts';
import type { Silence } from './silence.ts';
import type { Supervisor } from './supervisor.ts';
import { exits, lastWords, neverSettles, regenerated, wrongDeletion } from './symptoms.ts';
import type { Place } from './symptoms.ts';
import { createTap } from './tap.ts';
import type { Tap } from './tap.ts';

export interface SessionOptions {
  readonly run: Run;
  readonly operator: Supervisor;
  readonly baseline: Baseline | null;
  readonly fault: OperatorFault | null;
  readonly realTime: boolean;
  readonly ignore: readonly string[];
  readonly user?: UserInfo | undefined;
  /** Whether the cluster is waiting for a webhook. */
  isCalling(): boolean;
}

export interface Session {
  readonly tap: Tap;
  readonly journal: Journal;
  readonly silence: Silence;
  beginStage(place: Place, lengthMs: number): void;
  /** Lets a moment pass. Rejects with `Failure` once the run has gone wrong. */
  tick(): Promise<void>;
  /** Kills the operator if it runs, and starts it again as the leader. */
  restart(): Promise<void>;
  /** Whether the operator has made a request since it started. */
  isConnected(): boolean;
  /** Whether it also watches all that it watched after starting in the clean runs. */
  isUp(): boolean;
  /** Whether the fault is holding back a write. */
  isHolding(): boolean;
  release(): void;
  /** Notes that the fault strikes now. */
  strike(what: string): void;
}

/** Ends a run early. */
export class Failure extends Error {
  readonly symptom: Symptom;

  constructor(symptom: Symptom) {
    super(symptom.headline);
    this.symptom = symptom;
  }
}

const bookkeeping: readonly string[] = [resources.leases, resources.events, 'events.k8s.io/events'];

const verbs: Readonly<Record<string, Write['verb']>> = {
  POST: 'create',
  PUT: 'update',
  PATCH: 'update',
  DELETE: 'delete',
};

export function createSession(cluster: Cluster, pace: Pace, options: SessionOptions): Session {
  const { run, operator, baseline, fault } = options;
  const silence = createSilence(cluster, pace, operator.isBusy, !options.realTime, options.isCalling);
  const watched = new Set<ResourceName>();
  const [first] = baseline?.runs ?? [];
  const startupWatches = [...(first?.startupWatches ?? [])].filter((resource) =>
    baseline?.runs.every((each) => each.startupWatches.has(resource)),
  );
  let place: Place = { stage: 0, title: '' },
    symptom: Symptom | null = null;
  let held: (() => void) | null = null;
  let sentWrites = 0;
  let isConnected = false,
    hasCrashed = false,
    isLagging = false,
    exitCount = 0,
    matchingWrites = 0,
    pauseMs = 0;

  const journal = createJournal(cluster, run, options.ignore, () => {
    pauseMs = silence.ms();
    silence.reset();
  });
  const tap = createTap(
    cluster,
    {
      request(target, { isWatch, allowsStale }) {
        silence.heard();
        if (!operator.isRunning()) return;
        if (!isConnected) silence.reset();
        isConnected = true;
        if (target === null) return;
        if (allowsStale) run.cached.add(target.resourceName);
        if (!isWatch) return;
        run.watched.add(target.resourceName);
        watched.add(target.resourceName);
      },
      writes({ resourceName, subresource }, method) {
        const isAimed =
          fault !== null && 'resource' in fault && fault.resource === resourceName && fault.stage === place.stage;
        if (!isAimed || run.struck !== null) return null;
        if (fault.type === 'watch-lag') {
          strike(`delaying its watches of ${resourceName}`);
          tap.stall(resourceName);
          isLagging = true;
        }
        if (fault.type !== 'refusal' || fault.verb !== verbs[method] || fault.isStatus !== (subresource === 'status'))
          return null;
        if (fault.code === 409 && method !== 'PUT') return null;
        strike(`refusing its ${fault.verb} of ${resourceName} with ${fault.code}`);
        return fault.code;
      },
      sends({ resourceName }, send) {
        if (fault?.stage !== place.stage || bookkeeping.includes(resourceName)) return send();
        sentWrites += 1;
        if (fault.type === 'two-instances') release();
        if (sentWrites !== (fault.type === 'early-step' ? fault.nth : fault.type === 'two-instances' ? 1 : 0))
          return send();
        held = send;
        silence.reset();
      },
      refused(message) {
        if (run.refusals.size < operatorLimits.refusalsMax)
          run.refusals.add(message.slice(0, operatorLimits.errorCharsMax));
      },
      wrote(changes, { subresource }, method) {
        silence.heard();
        const writes = changes.flatMap(
          (change) => journal.wrote(change, subresource === 'status', method === 'PUT') ?? [],
        );
        if (writes.length > 0) run.longestPauseMs = Math.max(run.longestPauseMs, pauseMs);
        for (const write of writes) symptom ??= judge(write);
        const trigger = writes.find(isTrigger);
        if (trigger === undefined) return true;
        hasCrashed = fault?.type === 'crash';
        strike(
          `${hasCrashed ? 'killing the operator' : 'dropping the reply'} after its ${trigger.verb} of ${nameOf(trigger.object)}`,
        );
        if (hasCrashed) void operator.kill();
        return false;
      },
    },
    options.user,
  );

  function release(): void {
    const send = held;
    held = null;
    if (send !== null) silence.reset();
    send?.();
  }

  function isTrigger({ stage, verb, key, isStatus }: Write): boolean {
    if (fault?.type !== 'crash' && fault?.type !== 'lost-reply') return false;
    const matches =
      stage === fault.stage &&
      verb === fault.verb &&
      isStatus === fault.isStatus &&
      baseline?.idOf(key) === fault.object;
    return matches && (matchingWrites += 1) === fault.nth;
  }

  function judge(write: Write): Symptom | null {
    const loop = journal.hotLoop();
    if (loop !== null) return neverSettles(place, write, loop.count, loop.ms);
    // Replacing an object is a fair way to repair it.
    if (run.struck === null || baseline === null || baseline.isIgnored(write.object) || isTampering(fault)) return null;
    const disruption = disruptionNote(run.writes, baseline.runs);
    if (disruption !== null) run.notes.add(disruption);
    const field = regeneratedField(run.writes, baseline.runs);
    if (field !== null && !baseline.isIgnored(write.object, `data.${field}`)) {
      const found = regenerated(place, write, field);
      if (!isCertificateField(field)) return found;
      run.notes.add(`Note: after a fault, ${found.headline}. That is right if nothing keeps the old one.`);
    }
    if (write.verb !== 'delete') return null;
    const id = baseline.idOf(write.key);
    const count = [...journal.checkpoint().deletions].reduce(
      (sum, [key, times]) => sum + (baseline.idOf(key) === id ? times : 0),
      0,
    );
    // Deleting a duplicate or a temporary object again is how an operator recovers.
    const wasNeeded = id === write.key ? baseline.keeps(place.stage, write.key) : predatesStage(write);
    return wasNeeded && count > baseline.deletionsMax(place.stage, id) ? wrongDeletion(place, write, id) : null;
  }

  function predatesStage({ key }: Write): boolean {
    const struck = run.struck as NonNullable<Run['struck']>;
    const before = fault?.type === 'stale-view' ? struck : run.checkpoints[struck.stage - 1];
    return before !== undefined && get(before.state, key) !== null;
  }

  function strike(what: string): void {
    run.struck = { stage: place.stage, writes: run.writes.length, state: contentsOf(cluster.state()) };
    operator.note(what);
    silence.reset();
  }

  async function restart(): Promise<void> {
    await operator.kill();
    // In a real cluster the successor would wait for the lease to expire, usually for 15 s.
    for (const lock of journal.locks.values()) await retrying(cluster, () => cluster.client.delete(lock));
    journal.locks.clear();
    watched.clear();
    isConnected = false;
    operator.note('starting the operator');
    operator.start();
    silence.reset();
  }

  async function exited(status: number): Promise<void> {
    operator.note(`the operator exited with status ${status}`);
    if (run.struck === null && (!isConnected || place.stage === 0) && run.writes.length === 0) {
      const when = isConnected ? 'while it was starting' : 'before it made a request';
      throw new BadInput(`the operator exited with status ${status} ${when}. ${lastWords(operator.tail())}`);
    }
    exitCount += 1;
    // Exiting is a fair way to deal with a fault, since the kubelet restarts the container.
    if (run.struck === null || exitCount > operatorLimits.restartsMax)
      throw new Failure(exits(place, status, exitCount, operator.tail()));
    await setTimeout(operatorLimits.restartMs);
    await restart();
  }

  return {
    tap,
    journal,
    silence,
    restart,
    strike,
    release,
    isHolding: () => held !== null,
    isConnected: () => isConnected,
    isUp: () => isConnected && operator.isRunning() && startupWatches.every((resource) => watched.has(resource)),
    beginStage(next, lengthMs) {
      place = next;
      operator.note(next.title);
      journal.beginStage(next.stage);
      silence.beginStage(lengthMs);
    },
    async tick() {
      await silence.tick();
      if (symptom !== null) throw new Failure(symptom);
      const lagWrites = run.writes.length - (run.struck?.writes ?? 0);
      if (isLagging && (silence.ms() >= operatorLimits.briefMs || lagWrites >= operatorLimits.lagWritesMax)) {
        isLagging = false;
        operator.note('the watches catch up');
        tap.resume('catch-up');
        silence.reset();
      }
      // With leader election, the other instance never writes.
      if (fault?.type === 'two-instances' && silence.ms() >= operatorLimits.briefMs) release();
      const status = operator.takeExit();
      if (status !== null) await exited(status);
      if (hasCrashed) {
        hasCrashed = false;
        await restart();
      }
      if (operator.isRunning() && !isConnected && silence.ms() > operatorLimits.connectMs) {
        throw new BadInput(
          `the operator made no request in ${operatorLimits.connectMs / 1000} s. It must use the file that ` +
            `KUBECONFIG names; to pass that as a flag, write '$(KUBECONFIG)'. ${lastWords(operator.tail())}`,
        );
      }
    },
  };
}
