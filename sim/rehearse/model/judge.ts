// Turns a finished run into an outcome for each application that it affected.

import { taintUnreachable } from '../../../actors/leader/node/lifecycle.ts';
import { isReady } from '../../../cluster/objects/conditions.ts';
import { tolerates } from '../../../cluster/objects/kinds/taints.ts';
import type { Outcome } from '../../../sdk/rehearsal.ts';
import { needsAnnotation } from '../../../cluster/objects/kinds/needs.ts';
import { localDataAnnotation } from '../../../cluster/objects/kinds/pod-data.ts';
import { shortPath } from '../copy/types.ts';
import type { Reading } from './health.ts';
import type { App } from './model.ts';
import { holdFinding, obstacleOf } from './obstacles.ts';
import type { Finding } from './obstacles.ts';
import { stallOf } from './replication.ts';
import type { Replica, Run } from './run.ts';

/** The pods that an application had ready, and for those that it lost, the last replica of each one's line. */
interface Lines {
  readonly before: readonly Replica[];
  readonly lost: readonly Replica[];
}

export function judge(run: Run): Record<string, Outcome> {
  const blocked = Map.groupBy(run.toEvict, ({ app }) => app);
  return Object.fromEntries(
    run.model.apps.flatMap((app) => {
      const isAffected = run.health.readings.has(app) || blocked.has(app) || stuckOf(run, app).length > 0;
      const outcome = isAffected ? outcomeOf(run, app, blocked.get(app)?.[0]) : null;
      return outcome === null ? [] : [[app.id, outcome]];
    }),
  );
}

/** The pods that a change has brought to a running application, and that never become ready. */
function stuckOf(run: Run, app: App): Replica[] {
  if (run.failure.kind !== 'change' || app.ready === 0) return [];
  return (run.replicas.get(app) ?? []).filter(
    ({ isUpdated, cause, phase }) => isUpdated && cause === app && ['wanted', 'pending', 'bound'].includes(phase),
  );
}

function outcomeOf(run: Run, app: App, unevicted: Replica | undefined): Outcome | null {
  const readings = run.health.readings.get(app) ?? [],
    lines = linesOf(run, app);
  if (app.service !== undefined) return serviceOutcome(run, app, readings);
  const isDaemon = app.controller === 'daemon',
    isChange = run.failure.kind === 'change';
  const stuck = stuckOf(run, app),
    preemptions = preemptionsOf(run, app);
  if (isDaemon && stuck.length === 0 && preemptions === null && readings.every(({ level }) => level === 'up'))
    return null;
  const downSeconds = duration(readings, ({ level }) => level === 'down');
  const belowBudgetSeconds = budgetBreach(readings);
  const usual = isChange ? Math.min(app.ready, app.replicas) : app.ready;
  const degradedSeconds = duration(readings, ({ ready, level }) => ready < usual || level !== 'up');
  const missing = [...new Set([...lines.lost.filter((replica) => !replica.isReady), ...stuck])];
  const worst = readings.findLast(({ level }) => level === 'down') ?? readings.findLast(({ level }) => level !== 'up');
  const blockage = unevicted?.hold ? holdFinding(unevicted.hold) : null;
  const findings = [
    missing.length > 0 && (!isDaemon || stuck.length > 0) ? obstacleOf({ run, app, missing }) : null,
    blockage,
    dependencyFinding(readings),
  ].filter((finding) => finding !== null);
  const keptItsNeed = app.needs !== undefined && worst === undefined;
  const data = dataFate(run, app, lines, keptItsNeed),
    doubts = [...data.doubts, ...doubtsOf(run, app, lines, worst === undefined)];
  const stall =
    missing.length > 0
      ? null
      : (lines.before.map(({ pod }) => stallOf(run.model, pod, run.failure)).find(Boolean)?.reason ?? null);
  if (isChange && degradedSeconds === 0 && stuck.length === 0 && data.loss === null && doubts.length === 0) return null;
  const why = [
    exposure(run, lines),
    preemptions,
    stall,
    shortage(app, worst),
    ...findings.map(([, text]) => text),
    data.loss,
    ...doubts,
  ];
  return {
    downSeconds,
    degradedSeconds,
    ...(belowBudgetSeconds !== 0 && { belowBudgetSeconds }),
    ...(data.loss !== null && { losesData: true }),
    ...(blockage !== null && { blocksDrain: true }),
    ...(stuck.length > 0 && { blocksRollout: true }),
    ...(doubts.length > 0 && { unknown: true }),
    obstacle: findings.find(([obstacle]) => obstacle !== 'dependency' || degradedSeconds === null)?.[0] ?? null,
    why: why.filter((part) => part !== null).join('; '),
    timeline: timelineOf(app, readings),
  };
}

const timelineOf = (app: App, readings: readonly Reading[]): Outcome['timeline'] => [
  { at: 0, ready: app.ready, desired: app.replicas },
  ...readings.map(({ at, ready, desired }) => ({ at, ready, desired })),
];

/** If a program moves the Service's labels, the outage may be much shorter than the pod's. */
function serviceOutcome({ model }: Run, app: App, readings: readonly Reading[]): Outcome {
  const seconds = duration(readings, ({ level }) => level === 'down');
  const pods = model.members
    .filter(({ services }) => services.includes(app.service ?? ''))
    .map(({ pod }) => pod.metadata.name);
  const isUnknown = app.doubts.length > 0;
  return {
    downSeconds: isUnknown ? 0 : seconds,
    degradedSeconds: seconds,
    ...(isUnknown && { unknown: true }),
    obstacle: 'dependency',
    why: [
      `it is open to the outside, and selects only ${pods.slice(0, 3).join(', ')}${pods.length > 3 ? ' and others' : ''}`,
      ...app.doubts,
    ].join('; '),
    timeline: timelineOf(app, readings),
  };
}

function linesOf(run: Run, app: App): Lines {
  const lines = [
    ...Map.groupBy(
      (run.replicas.get(app) ?? []).filter(({ origin }) => isReady(origin.pod)),
      ({ origin }) => origin,
    ).values(),
  ];
  return {
    before: lines.map(([first]) => first as Replica),
    lost: lines
      .filter(([first]) => first?.isReady === false)
      // A pod that a scale-down removed has no successor, and isn't missed.
      .flatMap((line) => line.findLast(({ isRetired }) => !isRetired) ?? []),
  };
}

/** Null if it still holds at the end. */
function duration(readings: readonly Reading[], holds: (reading: Reading) => boolean): number | null {
  const last = readings.at(-1);
  if (last !== undefined && holds(last)) return null;
  const seconds = readings.reduce(
    (sum, reading, i) => (holds(reading) ? sum + (readings[i + 1]?.at ?? 0) - reading.at : sum),
    0,
  );
  return Number(seconds.toFixed(3));
}

/** `minAvailable` states a need. `maxUnavailable` only paces maintenance, so a breach of it counts if it lasts. */
function budgetBreach(readings: readonly Reading[]): number | null {
  if (readings.at(-1)?.level === 'belowBudget') return null;
  const breach = ({ level, budget }: Reading): boolean =>
    level === 'belowBudget' && budget?.object.spec?.maxUnavailable === undefined;
  return duration(readings, breach);
}

function dependencyFinding(readings: readonly Reading[]): Finding | null {
  const { dependency, level } = readings.findLast((reading) => reading.dependency !== undefined) ?? {};
  if (dependency === undefined) return null;
  const state = level === 'down' ? 'down' : 'below its budget';
  return ['dependency', `it depends on ${shortPath(dependency.service)} (${dependency.source}), which is ${state}`];
}

function shortage({ needs }: App, worst: Reading | undefined): string | null {
  if (worst === undefined || worst.dependency !== undefined) return null;
  if (worst.budget !== undefined)
    return `its budget ${worst.budget.object.metadata.name} asks for ${worst.budget.desired}`;
  return needs?.source === 'annotation' && needs.replicas > 1 ? `it needs ${needs.replicas}` : null;
}

function exposure({ failure, outage }: Run, { before, lost }: Lines): string | null {
  const hit = before.flatMap(
    ({
      origin: {
        pod: { spec },
      },
    }) => failure.nodes.filter((node) => node === spec.nodeName),
  );
  const where =
    failure.kind === 'zone' && new Set(hit).size > 3 ? 'in that zone' : `on ${[...new Set(hit)].sort().join(', ')}`;
  if (lost.length > hit.length && !outage.hasQuorum) return 'its fenced pods stop when their leases expire';
  if (hit.length === 0) return before.some(({ isRetired }) => isRetired) ? 'its controller stops its old pods' : null;
  if (before.length === 1) return `its only replica is ${where}`;
  if (hit.length === before.length) return `${hit.length === 2 ? 'both' : `all ${hit.length}`} replicas are ${where}`;
  return `${hit.length} of ${before.length} replicas ${hit.length === 1 ? 'is' : 'are'} ${where}`;
}

/** Other applications are named first, because a chain begins with them. */
function preemptionsOf(run: Run, app: App): string | null {
  const victims = (run.replicas.get(app) ?? []).filter(({ preemptor }) => preemptor !== undefined);
  if (victims[0] === undefined) return null;
  const priority = ({ pod }: Replica): string => `(priority ${pod.spec.priority ?? 0})`;
  const preemptors = victims
    .map(({ preemptor }) => preemptor as Replica)
    .sort((a, b) => Number(a.app === app) - Number(b.app === app))
    .map((each) => `${each.app === app ? 'its own new pods' : each.app.name} ${priority(each)}`);
  const who = [...new Set(preemptors)].slice(0, 3).join(' and by ');
  return `${victims.length} of its pods ${priority(victims[0])} ${victims.length === 1 ? 'is' : 'are'} displaced, preempted by ${who}`;
}

const hasLeft = ({ pod, origin }: Replica): boolean =>
  pod.spec.nodeName !== undefined && pod.spec.nodeName !== origin.pod.spec.nodeName;

/** An application that states its need, and keeps it, is taken to hold its data on more than one replica. */
function dataFate(
  run: Run,
  app: App,
  { before, lost }: Lines,
  keptItsNeed: boolean,
): { loss: string | null; doubts: string[] } {
  // A fenced pod that merely stops keeps its files.
  const ended = lost.filter((replica) => run.outage.hasQuorum || replica.phase === 'lost');
  const gone = app.localData.filter(({ staysOnNode }) => (staysOnNode ? ended.some(hasLeft) : ended.length > 0));
  const data = gone.find(({ isCertain }) => isCertain) ?? gone[0];
  if (data === undefined) return { loss: null, doubts: [] };
  const fate = data.staysOnNode ? 'stays behind on the old node' : 'is lost',
    isTotal = ended.length === before.length;
  if (data.isCertain && isTotal) return { loss: `its data in ${data.place} ${fate}`, doubts: [] };
  if (data.isCertain)
    return {
      loss: null,
      doubts: keptItsNeed ? [] : [`a replica's data in ${data.place} ${fate}, and others may not have it`],
    };
  return {
    loss: null,
    doubts: isTotal ? [`whatever it keeps in ${data.place} ${fate}; ${localDataAnnotation} says if that matters`] : [],
  };
}

function doubtsOf(run: Run, app: App, { lost }: Lines, stayedUp: boolean): string[] {
  const [first] = lost;
  if (first === undefined) return [];
  const mayReturn =
    run.model.snapshot.platform === 'kubernetes' &&
    run.failure.kind !== 'drain' &&
    run.failure.kind !== 'change' &&
    first.phase !== 'lost' &&
    first.pod.spec.tolerations?.some((toleration) =>
      tolerates(toleration, { key: taintUnreachable, effect: 'NoSchedule' }),
    );
  return [
    ...app.doubts,
    ...(app.tie !== undefined && app.localData.length === 0 && lost.some(hasLeft)
      ? [`its new node may lack ${app.tie}`]
      : []),
    ...((app.controller === 'operator' || app.hasQuorum === true) && app.needs === undefined && stayedUp
      ? [`nothing says how many pods it needs: give it a disruption budget or ${needsAnnotation}`]
      : []),
    ...(mayReturn ? ['it tolerates the taints of a dead node, so a replacement may be placed there'] : []),
  ];
}
