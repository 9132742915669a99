// Turns a fault timeline, random failures and a failure trace into node outages.

import { evictionPaces } from '../../../actors/leader/node/eviction-rules.ts';
import type { SchedulingPolicy } from '../../../cluster/objects/records/applications/scheduling-policy.ts';
import { labelOf } from '../../../cluster/objects/selector.ts';
import { BadInput } from '../../world/artefact.ts';
import { expandFaults, isDrawnTarget, targetError, targetNodes } from '../../scenario/file/faults.ts';
import type { FaultRule } from '../../scenario/file/faults.ts';
import { zoneOf } from '../../scenario/file/nodes.ts';
import type { ScenarioNode } from '../../scenario/file/nodes.ts';
import { printable } from '../../scenario/output/table.ts';
import { isFixed, randomFor } from '../model/distribution.ts';
import { labLimits } from '../model/limits.ts';
import type { FailuresSpec } from '../model/schema.ts';
import { isSlow, outageActions } from '../model/types.ts';
import type { Drain, Outage, OutageAction, Span } from '../model/types.ts';
import { parseInfiniteHbd, replayServers, spanMsOf } from '../traces/infinitehbd.ts';
import type { ServerFaults } from '../traces/infinitehbd.ts';
import { extentOf, lanlFailures, replayLanl } from '../traces/lanl.ts';
import type { LanlFailure } from '../traces/lanl.ts';
import { eventsOn, readSacctmgr } from '../traces/logs/sacctmgr.ts';
import type { NodeEvent } from '../traces/logs/sacctmgr.ts';
import { readOutages } from '../traces/plain/outages.ts';
import type { OutageRow } from '../traces/plain/outages.ts';
import { extentMsOf, shareCovered } from './played.ts';
import { domainsOf, loadRule, randomOutages } from './random-failures.ts';
import { checkReplay, replayed } from './replay.ts';
import type { Replay } from './replay.ts';
import { checkDomain, mistake } from './section.ts';
import type { Section } from './section.ts';

export interface Failures extends Omit<FailuresSpec, 'trace'> {
  readonly traced: readonly LanlFailure[];
  /** The outages listed in a plain CSV file. */
  readonly listed?: readonly OutageRow[];
  readonly replay?: Replay;
  readonly servers?: ServerFaults;
  readonly events?: readonly NodeEvent[];
}

type Nodes = readonly ScenarioNode[];

export const syntheticDomainsNote = 'The LANL trace has no racks or zones, so all failure domains are synthetic.';

export function loadFailures({ faults, random: rules, trace }: FailuresSpec, section: Section): Failures {
  const random = rules.map((rule) => loadRule(rule, section));
  if (trace === undefined) return { faults, random, traced: [] };
  if (trace.format === 'csv') {
    const listed = readOutages(trace, section);
    checkReplay(listed, trace, section);
    if (listed.length > 0 && listed.every(({ untilMs }) => untilMs === Infinity))
      section.note(`No outage in ${trace.file} has an end or a duration, so the nodes never return.`);
    return { faults, random, traced: [], listed, replay: { repeat: trace.repeat, from: trace.from } };
  }
  if (trace.format === 'sacctmgr') return { faults, random, traced: [], events: readSacctmgr(trace, section) };
  if (trace.format === 'infinitehbd') return { faults, random, traced: [], servers: loadServers(trace, section) };
  const traced = section.readTrace(trace.file, lanlFailures(trace.system)),
    { spanMs } = extentOf(traced);
  if (spanMs < section.durationMs) {
    throw mistake(section, ['trace'], `it covers only ${(spanMs / 86_400_000).toFixed(1)} days; shorten the duration`);
  }
  section.note(syntheticDomainsNote);
  return { faults, random, traced };
}

function loadServers(trace: { file: string; servers: number; from: number }, section: Section): ServerFaults {
  const { file, servers, from } = trace;
  const all = section.readText(file, (text) => parseInfiniteHbd(text, file));
  const named = new Set(all.map(({ server }) => server)).size;
  if (named > servers) throw mistake(section, ['trace'], `it names ${named} servers; raise "servers" to at least that`);
  if (spanMsOf(all) < from + section.durationMs) {
    throw mistake(section, ['trace'], `it covers only ${spanMsOf(all) / 86_400_000} days; shorten the duration`);
  }
  section.note(`${file} names ${named} of ${servers} servers. The other ${servers - named} never fail.`);
  const faults = all.map((fault) => ({ ...fault, fromMs: fault.fromMs - from, untilMs: fault.untilMs - from }));
  return { servers, faults };
}

/** Checks that the failures make sense on every cluster and with every workload. */
export function checkFailures(failures: Failures, clusters: readonly Nodes[], fills: boolean, section: Section): void {
  const { faults, random, traced, listed = [] } = failures,
    { nodes: systemNodes } = extentOf(traced);
  if (
    fills &&
    [faults, random, traced, listed, failures.servers?.faults, failures.events].some((each) => each?.length)
  ) {
    throw mistake(section, [], 'a workload with "fill" has no time in which to fail; move it to its own experiment');
  }
  for (const nodes of clusters) {
    const known = nodesByTarget(nodes);
    const unknown = listed.find(({ target }) => known(target) === undefined);
    if (unknown !== undefined)
      throw mistake(
        section,
        ['trace'],
        `there is no ${printable(unknown.target)}; use the names of the cluster's nodes and zones`,
      );
    for (const [i, fault] of faults.entries()) checkFault(fault, i, nodes, section);
    checkRandom(failures, nodes, section);
    noteEvents(failures, nodes, section);
    if (traced.length === 0 || nodes.length === systemNodes) continue;
    const how = nodes.length < systemNodes ? 'only a part of them' : 'several windows side by side';
    section.note(`The LANL system has ${systemNodes} nodes; a cluster of ${nodes.length} replays ${how}.`);
  }
}

function checkFault(fault: FaultRule, i: number, nodes: Nodes, section: Section): void {
  const { action, targets, when, apartFrom, direction, by } = fault;
  if (apartFrom ?? direction)
    throw mistake(section, ['faults', i], 'the lab has no links to cut; use "from" and "direction" in a scenario');
  if (when) throw mistake(section, ['faults', i, 'when'], 'only a study of a scenario can wait for a state');
  const effect = Object.keys(by ?? {}).find((name) => name !== 'slowdown');
  if (effect !== undefined)
    throw mistake(
      section,
      ['faults', i, 'by', effect],
      'the lab degrades nodes only by "slowdown"; write a scenario for `shoal sim run` instead',
    );
  const error =
    ![...outageActions, 'degrade'].includes(action) || targets.includes('leader')
      ? 'the lab has no Raft or gossip, so it can only kill, isolate, pause or crash nodes, or degrade them by a slowdown; write a scenario for `shoal sim run` instead'
      : targets.map((target) => targetError(target, nodes)).find((each) => each !== null);
  if (error !== undefined) throw mistake(section, ['faults', i, action], error);
}

export const maySlow = ({ faults, random, listed = [] }: Failures): boolean =>
  faults.some(({ action }) => action === 'degrade') || random.some(isSlow) || listed.some(isSlow);

/** The share of a run of `endMs` that a file of outages covers. Undefined without a file, or if it repeats. */
export function traceShareOf(failures: Failures, seed: number, durationMs: number, endMs: number): number | undefined {
  const { listed = [], replay = {}, events } = failures;
  if (replay.repeat !== undefined) return undefined;
  return shareCovered(events ?? replayed(listed, replay, seed, durationMs), endMs);
}

/**
 * When the study's record of outages ends. Beyond that a task would meet no failures, which favours the policy that
 * takes risks. A file that leaves most of the window calm is a list of incidents, not a record.
 */
export function recordEndMsOf(failures: Failures, seed: number, durationMs: number): number {
  const { listed = [], replay = {}, events, servers } = failures;
  if (servers !== undefined) return Math.max(durationMs, extentMsOf(servers.faults).lastMs);
  if ((traceShareOf(failures, seed, durationMs, durationMs) ?? 0) < labLimits.traceShareMin) return Infinity;
  return Math.max(durationMs, extentMsOf(events ?? replayed(listed, replay, seed, durationMs)).lastMs);
}

function noteEvents({ events: all = [] }: Failures, nodes: Nodes, section: Section): void {
  const { events, areRenamed } = eventsOn(all, nodes);
  const late = events.filter(({ fromMs }) => fromMs >= section.durationMs).length;
  if (areRenamed) section.note("The events name none of the cluster's nodes, so their nodes stand for its first ones.");
  if (events.length < all.length)
    section.note(
      `${all.length - events.length} of the ${all.length} events are left out, because the cluster lacks their nodes.`,
    );
  if (late > 0) section.note(`${late} of the ${all.length} events begin after the run ends.`);
}

export const drainsOf = ({ events = [] }: Failures, nodes: Nodes): Drain[] =>
  eventsOn(events, nodes).events.filter(({ isDown }) => !isDown);

const newNodesNote =
  'All nodes are new at time 0, so with a fixed uptime none fails before it has passed. Give the rule "ages: random", or "ages: new" to keep this.';

function checkRandom({ random, servers: trace }: Failures, nodes: Nodes, section: Section): void {
  for (const [i, rule] of random.entries()) {
    if (rule.ages === undefined && isFixed(rule.uptime)) section.note(newNodesNote);
    checkDomain(section, ['random', i, 'domain'], rule.domain, nodes);
    if (domainsOf(rule, nodes).length === 0)
      throw mistake(section, ['random', i, 'nodeSelector'], 'it matches no node');
  }
  if (trace === undefined || nodes.length === trace.servers) return;
  const sizes = `trace has ${trace.servers} servers`;
  if (nodes.length > trace.servers)
    throw mistake(section, ['trace'], `the ${sizes}, too few for ${nodes.length} nodes`);
  section.note(`The ${sizes}; a cluster of ${nodes.length} replays a random part of them.`);
}

/**
 * Indexes nodes by fault target. A CSV file or a percentage can name thousands of targets, too many for linear
 * searches.
 */
function nodesByTarget(nodes: Nodes): (target: string) => Nodes | undefined {
  const index = new Map([
    ...Map.groupBy(nodes, ({ name }) => `node ${name}`),
    ...Map.groupBy(nodes, (node) => `zone ${zoneOf(node) ?? ''}`),
  ]);
  return (target) => index.get(target) ?? index.get(otherSpelling(target));
}

/**
 * Converts between the targets `node 1` and `node 1.0`. pandas writes 1 as 1.0 in a column with empty cells, so the
 * nodes file and the outages file may spell a name differently.
 */
const otherSpelling = (target: string): string =>
  /^\w+ \d+$/.test(target) ? `${target}.0` : target.replace(/^(\w+ \d+)[.,]0$/, '$1');

export const isRandom = ({ faults, random, traced, servers, replay }: Failures): boolean =>
  servers !== undefined || replay?.from === 'random' || random.length + traced.length > 0 || faults.some(isDrawn);

export const isDrawn = ({ everyMs, forMsMax, targets }: FaultRule): boolean =>
  (everyMs ?? forMsMax) !== undefined || targets.some(isDrawnTarget);

/**
 * Whether two overlapping random outages can take down enough nodes to slow or stop evictions, or to make a loss of
 * quorum likely.
 */
export function canHalt(
  { random }: Failures,
  nodes: Nodes,
  rules: SchedulingPolicy['rules'],
  hasVoters: boolean,
): boolean {
  const [first = [], second = []] = [...new Set(random.filter((rule) => !isSlow(rule)).map(({ domain }) => domain))]
    .flatMap((domain) => [...Map.groupBy(nodes, ({ labels }) => labelOf(labels, domain))])
    .flatMap(([name, members]) => (name === undefined ? [] : [members]))
    .sort((a, b) => b.length - a.length);
  const down = new Set([...first, ...second]);
  if (hasVoters && 2 * down.size >= nodes.length) return true;
  const health = nodes.map((node) => ({ ...node, isDown: down.has(node) }));
  return evictionPaces(health, rules)
    .values()
    .some((pace) => pace !== 'normal');
}

/** Files also give the outages from before the span, which are the nodes' history. A later span has only its own. */
export function drawOutages(
  failures: Failures,
  nodes: Nodes,
  seed: number,
  durationMs: number,
  span: Span = { fromMs: 0, untilMs: durationMs },
): Outage[] {
  const outages: Outage[] = [];
  for (const outage of allOutages(failures, nodes, seed, durationMs, span)) {
    if (outage.fromMs >= span.untilMs || (span.fromMs > 0 && outage.fromMs < span.fromMs)) continue;
    if (outages.push(outage) <= labLimits.outagesMax) continue;
    throw new BadInput(
      `more than ${labLimits.outagesMax} node outages; choose a longer uptime or repeat, or a shorter duration`,
    );
  }
  return outages;
}

function* allOutages(
  failures: Failures,
  nodes: Nodes,
  seed: number,
  durationMs: number,
  span: Span,
): Generator<Outage> {
  const takeDown = (some: Nodes, fromMs: number, untilMs: number, how: Partial<Outage>): Outage[] =>
    some.map(({ name }) => ({ node: name, fromMs, untilMs, ...how }));
  const known = nodesByTarget(nodes);
  const nodesOf = (target: string): Nodes => known(target) ?? targetNodes(target, nodes);
  for (const { target, fromMs, untilMs, ...how } of replayed(
    failures.listed ?? [],
    failures.replay ?? {},
    seed,
    durationMs,
    span,
  ))
    yield* takeDown(nodesOf(target), fromMs, untilMs, how);
  for (const { action, by, targets, atMs, forMs } of expandFaults(failures.faults, nodes, seed, span.untilMs)) {
    const how: Partial<Outage> = by ? { action: 'slow', factor: by.slowdown } : { action: action as OutageAction };
    for (const target of targets) yield* takeDown(nodesOf(target), atMs, atMs + (forMs ?? Infinity), how);
  }
  for (const [i, rule] of failures.random.entries()) yield* randomOutages(rule, i, nodes, seed, span);
  yield* eventsOn(failures.events ?? [], nodes).events.filter(({ isDown }) => isDown);
  const names = nodes.map(({ name }) => name);
  if (failures.servers !== undefined) yield* replayServers(failures.servers, names, randomFor(seed, 'servers'));
  if (failures.traced.length > 0) yield* replayLanl(failures.traced, names, durationMs, randomFor(seed, 'trace'), span);
}
