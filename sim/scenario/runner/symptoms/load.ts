// Harm that passes, but that neither a fault nor the load accounts for: requests that fail in a planned change, and
// an autoscaler that overshoots.

import { applicationId, listApplications } from '../applications.ts';
import type { AnyCluster } from '../any-cluster.ts';
import type { Measures } from '../judging/measure.ts';
import { displayName } from '../result.ts';
import type { ApplicationResult, ClientResult } from '../result.ts';
import type { Report } from './applications.ts';
import type { Causes } from './causes.ts';
import { autoscalersOf, isRecreated } from './requirements.ts';
import type { Autoscaler } from './requirements.ts';
import type { Happening } from './story.ts';

/** Less than this much of a client's traffic is the ordinary cost of pods that stop. */
const droppedSecondsMin = 1;
/** The loss of half the nodes may double the others' use for a while. */
const overshootMax = 2;
const rateTolerance = 0.01;

/** Why a client's requests failed between these times. */
export type ExplainClient = (client: ClientResult, fromMs?: number, untilMs?: number) => Happening[];

/** Call the function that it returns at the end of the run. */
export function watchLoad(
  cluster: AnyCluster,
  causes: Causes,
  report: Report,
): (measures: Measures, explain: ExplainClient) => void {
  const { events, nowMs } = cluster;
  const originMs = nowMs();
  let plannedMs: number | undefined;
  let faultMs = Infinity;
  const notePlan = (): void => void (plannedMs ??= nowMs());
  const noteFault = (): void => void (faultMs = Math.min(faultMs, nowMs()));
  events.on('write', notePlan);
  events.on('podFault', noteFault);
  events.on('fault', (_nodes, _phase, action) => (action === 'drain' ? notePlan() : noteFault()));
  const timeOf = ({ at }: { at: number }): number => originMs + at * 1000;

  /** When the client's rate first changed. */
  function steadyUntilMs({ timeline }: ClientResult): number {
    const first = timeline[0]?.requests ?? 0;
    return timeOf(
      timeline.find(({ requests }) => Math.abs(requests - first) > first * rateTolerance) ?? { at: Infinity },
    );
  }

  const reachesRecreated = ({ name }: ClientResult): boolean =>
    listApplications(cluster.state()).some(
      (each) =>
        cluster.paths.get(name)?.has(applicationId(each)) &&
        isRecreated(each) &&
        each.metadata.annotations?.['deployment.kubernetes.io/revision'] !== '1',
    );

  function judgeClient(client: ClientResult, untilMs: number, explain: ExplainClient): void {
    const { name, timeline } = client;
    const [first] = timeline,
      atMs = plannedMs;
    if (atMs === undefined || first === undefined || reachesRecreated(client)) return;
    const usual = timeline.findLast((each) => timeOf(each) <= atMs)?.succeeded ?? first.succeeded;
    const failed = timeline
      .filter((each) => timeOf(each) > atMs && timeOf(each) < untilMs)
      .reduce((sum, { succeeded }) => sum + (usual - succeeded) * first.at, 0);
    if (failed < Math.max(1, first.requests * droppedSecondsMin)) return;
    const text = `loses ${Math.round(failed).toLocaleString('en-US')} requests to a planned change`;
    report({ kind: 'dropped', subject: `client ${name}`, text, atMs }, explain(client, atMs, untilMs));
  }

  function judgeScaling({ kind, namespace, name, timeline }: ApplicationResult): void {
    const workload = { kind, metadata: { namespace, name } };
    const [scaler] = autoscalersOf(cluster, workload);
    if (scaler === undefined) return;
    const peak = timeline.reduce((a, b) => (b.desired > a.desired ? b : a));
    const enough = Math.max(timeline[0]?.desired ?? 0, neededReplicas(scaler));
    if (peak.desired <= enough * overshootMax) return;
    const text = `is scaled to ${peak.desired} replicas under an unchanged load, for which ${enough} are enough`;
    report({ kind: 'overshoot', subject: displayName(workload.metadata), text, atMs: timeOf(peak) }, [
      causes.lastWrite(workload),
    ]);
  }

  return ({ traffic, applications }, explain) => {
    if (traffic === undefined) return;
    const steadyMs = Math.min(...traffic.clients.map(steadyUntilMs));
    if (steadyMs === Infinity) applications.forEach(judgeScaling);
    for (const client of traffic.clients)
      if (client.staysDown === null) judgeClient(client, Math.min(steadyMs, faultMs), explain);
  };
}

/** By its last readings. It may be holding more, because it scales down slowly. */
function neededReplicas({ spec, status }: Autoscaler): number {
  const ratios = (spec.metrics ?? []).map(({ resource }, i) => {
    const current = status?.currentMetrics?.[i]?.resource?.current.averageUtilization;
    const target = resource?.target.averageUtilization;
    return current === undefined || target === undefined ? 1 : current / target;
  });
  return Math.max(spec.minReplicas ?? 1, ...ratios.map((ratio) => Math.ceil(ratio * (status?.currentReplicas ?? 0))));
}
