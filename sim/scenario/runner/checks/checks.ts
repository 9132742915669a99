// The checks that every simulated run of programs makes, without being asked.

import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import { conditionOf, isReady } from '../../../../cluster/objects/conditions.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { list } from '../../../../cluster/state/query.ts';
import { scenarioLimits } from '../../limits.ts';
import type { Scenario } from '../../file/load.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { neverRests } from '../simulated/rest.ts';
import type { Rest } from '../simulated/rest.ts';
import type { ExpectationResult, ScenarioResult } from '../result.ts';
import { healFaults, waitUntil } from '../setup.ts';
import { allowanceMs } from './health.ts';
import { History } from './history.ts';
import { watchJobs } from './jobs.ts';
import { watchProcesses } from './processes.ts';
import { CheckRecord } from './record.ts';
import { Recovery } from './recovery.ts';

export interface Checks {
  readonly history: History;
  readonly record: CheckRecord;
  /** Waits for programs that are slow to start. Resolves to whether there were any, and they became ready. */
  awaitPrograms(): Promise<boolean>;
  /** The clock starts now. */
  begin(rest: Rest): void;
  /** Ends the faults with `heal`, unless one is meant to stay, and waits until recovery is judged. */
  awaitRecovery(heal: () => void): Promise<void>;
  /** Counts its times from `originMs`. */
  finish(originMs: number): Pick<ScenarioResult, 'checks'> & { readonly violations: readonly ExpectationResult[] };
}

/** Call it before the applications start. */
export function startChecks(cluster: AnyCluster, scenario: Scenario): Checks {
  const isOn = cluster.kernel !== undefined;
  const history = new History(cluster);
  const record = new CheckRecord(cluster, scenario);
  const recovery = new Recovery(cluster, history, record);
  const finishJobs = isOn ? watchJobs(cluster, history, record) : undefined;
  let firstStartMs = Infinity;
  let rest = neverRests;
  if (isOn) watchProcesses(cluster, history, record);
  history.events.once('start', ({ startMs }) => void (firstStartMs = startMs));

  /** A template has signalled that it is set up, so only a health check that has yet to decide can hold it up. */
  function isStarting(pod: Pod): boolean {
    if (pod.spec.restartPolicy !== 'Always' || !isActive(pod) || isReady(pod)) return false;
    if (scenario.testTemplate === undefined) return history.hasStarted(pod) && !isStandingBy(cluster, pod);
    const isUndecided = (startMs: number): boolean => cluster.nowMs() < startMs + allowanceMs(pod);
    return history.livesOf(pod).some(({ startMs, isOver }) => !isOver && isUndecided(startMs));
  }

  /** By uid. One that is ready only for moments of a crash loop mustn't hold up the clock again and again. */
  const awaited = new Set<string>();
  const startingUids = (): string[] =>
    list<Pod>(cluster.state(), resources.pods)
      .filter(isStarting)
      .map(({ metadata }) => metadata.uid);
  const areAllReady = (): boolean => startingUids().length === 0;

  return {
    history,
    record,
    async awaitPrograms() {
      const uids = isOn ? startingUids() : [];
      if (uids.every((uid) => awaited.has(uid))) return false;
      for (const uid of uids) awaited.add(uid);
      const leftMs = firstStartMs + scenarioLimits.setupMsMax - cluster.nowMs();
      await waitUntil(cluster, areAllReady, Math.min(leftMs, scenarioLimits.programStartMsMax));
      return areAllReady();
    },
    begin(given) {
      rest = given;
      if (isOn) recovery.begin(Math.max(0, cluster.nowMs() - firstStartMs));
    },
    async awaitRecovery(heal) {
      if (isOn && record.isWaived('recovery')) record.apply('recovery');
      if (!recovery.applies) return;
      // Last commands heal even a fault that has no end.
      if (history.endlessFaults > 0 && scenario.expect.every(({ command }) => command === undefined))
        return record.leaveOpen('recovery', 'a fault never ends');
      record.apply('recovery');
      await healFaults(cluster, heal);
      await recovery.judge(rest);
    },
    finish(originMs) {
      finishJobs?.();
      const { checks, violations } = record.finish(originMs);
      return { violations, ...(checks.length > 0 && { checks }) };
    },
  };
}

/** It has had twice the time that another replica took to get ready. Some applications only let their leader do so. */
function isStandingBy(cluster: AnyCluster, pod: Pod): boolean {
  const ownerUid = controllerOf(pod)?.uid;
  const startMsOf = ({ status }: Pod): number => Date.parse(status?.startTime ?? '');
  const readyMsOf = ({ status }: Pod): number =>
    Date.parse(conditionOf(status?.conditions, 'Ready')?.lastTransitionTime ?? '');
  const ageMs = cluster.loop.now() - startMsOf(pod);
  return list<Pod>(cluster.state(), resources.pods)
    .filter((other) => ownerUid !== undefined && controllerOf(other)?.uid === ownerUid && isReady(other))
    .some((other) => ageMs > 2 * (readyMsOf(other) - startMsOf(other)));
}
