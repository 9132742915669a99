// Turns a fault timeline, random failures and a failure trace into node outages.

import { labelOf } from '../../../cluster/objects/selector.ts';
import { BadInput } from '../../world/artefact.ts';
import { expandFaults, targetError, targetNodes } from '../../scenario/faults.ts';
import type { ScenarioNode } from '../../scenario/nodes.ts';
import { drawMs, randomFor } from '../model/distribution.ts';
import { labLimits } from '../model/limits.ts';
import type { FailuresSpec } from '../model/schema.ts';
import { outageActions } from '../model/types.ts';
import type { Outage, OutageAction } from '../model/types.ts';
import { extentOf, lanlFailures, replayLanl } from '../traces/lanl.ts';
import type { LanlFailure } from '../traces/lanl.ts';
import { checkDomain, mistake } from './section.ts';
import type { Section } from './section.ts';

export interface Failures extends Omit<FailuresSpec, 'trace'> {
  readonly traced: readonly LanlFailure[];
}

type Nodes = readonly ScenarioNode[];

export const syntheticDomainsNote = 'The LANL trace has no racks or zones, so all failure domains are synthetic.';

export function loadFailures({ faults, random, trace }: FailuresSpec, section: Section): Failures {
  if (trace === undefined) return { faults, random, traced: [] };
  const traced = section.readTrace(trace.file, lanlFailures(trace.system)),
    { spanMs } = extentOf(traced);
  if (spanMs < section.durationMs) {
    throw mistake(section, ['trace'], `it covers only ${(spanMs / 86_400_000).toFixed(1)} days; shorten the duration`);
  }
  section.note(syntheticDomainsNote);
  return { faults, random, traced };
}

/** Checks that the failures make sense on every cluster and with every workload. */
export function checkFailures(failures: Failures, clusters: readonly Nodes[], fills: boolean, section: Section): void {
  const { faults, random, traced } = failures,
    { nodes: systemNodes } = extentOf(traced);
  if (fills && faults.length + random.length + traced.length > 0) {
    throw mistake(section, [], 'a workload with "fill" has no time in which to fail; move it to its own experiment');
  }
  for (const nodes of clusters) {
    for (const [i, { action, targets, when }] of faults.entries()) {
      if (when) throw mistake(section, ['faults', i, 'when'], 'only a study of a scenario can wait for a state');
      const error =
        !outageActions.some((each) => each === action) || targets.includes('leader')
          ? 'the lab has no Raft or gossip, so it can only kill, isolate, pause or crash nodes; write a scenario for `shoal sim run` instead'
          : targets.map((target) => targetError(target, nodes)).find((each) => each !== null);
      if (error !== undefined) throw mistake(section, ['faults', i, action], error);
    }
    for (const [i, { domain }] of random.entries()) checkDomain(section, ['random', i, 'domain'], domain, nodes);
    if (traced.length === 0 || nodes.length === systemNodes) continue;
    const how = nodes.length < systemNodes ? 'only a part of them' : 'several windows side by side';
    section.note(`The LANL system has ${systemNodes} nodes; a cluster of ${nodes.length} replays ${how}.`);
  }
}

export const isRandom = ({ faults, random, traced }: Failures): boolean =>
  random.length + traced.length > 0 || faults.some(({ everyMs }) => everyMs !== undefined);

/** The most nodes that two overlapping random outages take down. */
export function nodesInTwoOutages({ random }: Failures, nodes: Nodes): number {
  const [first = 0, second = 0] = [...new Set(random.map(({ domain }) => domain))]
    .flatMap((domain) => [...Map.groupBy(nodes, ({ labels }) => labelOf(labels, domain))])
    .flatMap(([name, members]) => (name === undefined ? [] : members.length))
    .sort((a, b) => b - a);
  return Math.min(nodes.length, first + second);
}

export function drawOutages(failures: Failures, nodes: Nodes, seed: number, durationMs: number): Outage[] {
  const outages: Outage[] = [];
  for (const outage of allOutages(failures, nodes, seed, durationMs)) {
    if (outages.push(outage) <= labLimits.outagesMax) continue;
    throw new BadInput(`more than ${labLimits.outagesMax} node outages; choose a longer uptime or a shorter duration`);
  }
  return outages;
}

function* allOutages(failures: Failures, nodes: Nodes, seed: number, durationMs: number): Generator<Outage> {
  const takeDown = (some: Nodes, fromMs: number, untilMs: number, how: Partial<Outage>): Outage[] =>
    some.map(({ name }) => ({ node: name, fromMs, untilMs, ...how }));
  for (const { action, targets, atMs, forMs } of expandFaults(failures.faults, nodes, seed, durationMs)) {
    const how = { action: action as OutageAction };
    for (const target of targets) yield* takeDown(targetNodes(target, nodes), atMs, atMs + (forMs ?? Infinity), how);
  }
  for (const [i, { domain, uptime, downtime, action, flap }] of failures.random.entries()) {
    for (const [name, members] of Map.groupBy(nodes, ({ labels }) => labelOf(labels, domain))) {
      if (name === undefined) continue;
      const random = randomFor(seed, `failures ${i} ${name}`);
      for (let fromMs = drawMs(uptime, random); fromMs < durationMs;) {
        const untilMs = fromMs + drawMs(downtime, random);
        for (let downMs = fromMs; downMs < Math.min(untilMs, durationMs);) {
          const upMs = flap === undefined ? untilMs : Math.min(untilMs, downMs + drawMs(flap.down, random));
          yield* takeDown(members, downMs, upMs, { action, sinceMs: fromMs });
          downMs = flap === undefined ? untilMs : upMs + drawMs(flap.up, random);
        }
        fromMs = untilMs + drawMs(uptime, random);
      }
    }
  }
  if (failures.traced.length === 0) return;
  yield* replayLanl(
    failures.traced,
    nodes.map(({ name }) => name),
    durationMs,
    randomFor(seed, 'trace'),
  );
}
