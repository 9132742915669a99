// `npm run bench fleet`: what ordinary events and failures cost the members of a cluster with thousands of nodes, while a
// client writes ten times a second. Time is simulated, but each member's events take the CPU time that they really need.

import { spawnSync } from 'node:child_process';
import { totalmem } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { isReadyNode } from '../../cluster/objects/conditions.ts';
import { objectKey } from '../../cluster/ids.ts';
import { resources } from '../../cluster/objects/objects.ts';
import type { Node } from '../../cluster/objects/types.ts';
import { stateBytes } from '../../cluster/state/capacity.ts';
import { get } from '../../cluster/state/query.ts';
import { countBuffersWithHeap, nodeFlags } from '../../runtime/host/node-flags.ts';
import { count, percentile, printTable, sizeFrom } from '../figures.ts';
import { startFleet } from './cluster.ts';
import type { Fleet } from './cluster.ts';
import { phases } from './phases.ts';
import type { Phase } from './phases.ts';
import { probePath } from './sample.ts';

type PhaseName = keyof typeof phases;

const usage = `usage: npm run bench fleet -- [--nodes COUNT] [--pods COUNT] [--closed] [PHASE...]
  --closed: every namespace is closed, as that of a Compose project is
  phases: ${Object.keys(phases).join(' ')}`;
const columns = [
  'phase',
  'seconds',
  'CPU s',
  'longest event, ms',
  '99% of writes, ms',
  'elections',
  'log entries',
  'state, MiB',
];
const objectives = { writeMs: 1_000, eventMs: 200 };
const writesPerSecond = 10;
const progressSeconds = 30;

export function benchFleet(args: string[]): void {
  const options = {
    nodes: { type: 'string', default: '1000' },
    pods: { type: 'string' },
    closed: { type: 'boolean', default: false },
    help: { type: 'boolean' },
  } as const;
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
  const nodes = Number(values.nodes);
  const pods = Number(values.pods ?? 30 * nodes);
  const names = positionals.length > 0 ? positionals : Object.keys(phases);
  const isSized = Number.isInteger(nodes) && nodes >= 10 && nodes <= 8_000 && pods >= 10 && pods <= 60 * nodes;
  if (values.help || !isSized || !names.every((name) => Object.hasOwn(phases, name))) {
    console.log(`${usage}\n  sizes: 10 to 8,000 nodes, with up to 60 pods each`);
    process.exitCode = values.help ? 0 : 2;
    return;
  }
  if (!nodeFlags.every((flag) => process.execArgv.includes(flag))) return runWithPeerFlags(args);
  countBuffersWithHeap();
  const fleet = startFleet({ nodes, pods, isClosed: values.closed });
  const { applications, pods: made } = fleet.population;
  const title = `${count(nodes)} nodes, ${count(made)} pods, ${count(applications.length)} Deployments: the busiest member`;
  console.log(columns.join(' | '));
  printTable(
    title,
    columns,
    names.map((name) => measure(fleet, name as PhaseName)),
  );
  console.log(process.exitCode ? '\nAn objective was missed.' : '\nAll objectives were met.');
}

/** With Node's default flags, the updates' buffers set off a full collection every few seconds, which no peer has. */
function runWithPeerFlags(args: string[]): void {
  const flags = [
    `--max-old-space-size=${Math.floor((0.75 * totalmem()) / 2 ** 20)}`,
    ...nodeFlags,
    ...process.execArgv,
  ];
  const main = join(import.meta.dirname, '../main.ts');
  process.exitCode = spawnSync(process.execPath, [...flags, main, 'fleet', ...args], { stdio: 'inherit' }).status ?? 1;
}

/** `npm run bench large` is the largest fleet. `SHOAL_BENCH_PODS` sets its size. */
export async function benchLarge(): Promise<void> {
  const pods = sizeFrom('SHOAL_BENCH_PODS', 150_000);
  benchFleet(['--nodes', String(Math.max(10, Math.ceil(pods / 30))), '--pods', String(Math.max(10, pods))]);
}

export function measure(fleet: Fleet, name: PhaseName): string[] {
  const { world, members, usages, workers } = fleet;
  const term = (): number => Math.max(...members.map(({ life }) => life?.peer.log().term ?? 0));
  const firstTerm = term();
  const firstRevision = fleet.state().revision;
  const writes: { readonly sentMs: number; tookMs?: number }[] = [];
  const wronglyDown = new Set<string>();
  for (const each of usages) Object.assign(each, { busyMs: 0, longestEventMs: 0 });

  function write(): void {
    const call: (typeof writes)[number] = { sentMs: world.heap.nowMs() };
    writes.push(call);
    fleet.request('POST', probePath, { metadata: { generateName: 'probe-' } }, ({ status }) => {
      call.tookMs = status === 201 ? world.heap.nowMs() - call.sentMs : Infinity;
    });
  }

  const phase = phases[name](fleet);
  let seconds = 0;
  let isOver = phase.isOver(0);
  while (!isOver && seconds < phase.secondsMax) {
    for (let at = 0; at < writesPerSecond; at++) {
      write();
      fleet.pass(1_000 / writesPerSecond);
    }
    seconds += 1;
    isOver = phase.isOver(seconds);
    if (seconds % progressSeconds === 0 && phase.progress) console.error(`after ${seconds} s, ${phase.progress()}`);
    const state = fleet.state();
    for (const { node } of workers.filter((worker) => worker.isUp())) {
      const stored = get<Node>(state, objectKey(resources.nodes, '', node.name));
      if (stored === null || !isReadyNode(stored)) wronglyDown.add(node.name);
    }
  }

  const times = Float64Array.from(writes, ({ sentMs, tookMs }) => tookMs ?? world.heap.nowMs() - sentMs).sort();
  const writeMs = percentile(times, 99);
  const eventMs = Math.max(...usages.map(({ longestEventMs }) => longestEventMs));
  const cpuSeconds = Math.max(...usages.map(({ busyMs }) => busyMs)) / 1_000;
  const elections = term() - firstTerm;
  const missed = missedIn(phase, { isOver, seconds, writeMs, eventMs, elections, wronglyDown: wronglyDown.size });
  if (missed.length > 0) process.exitCode = 1;
  const mebibytes = stateBytes(fleet.state()) / 2 ** 20;
  const counts = [eventMs, writeMs, elections, fleet.state().revision - firstRevision, mebibytes].map(count);
  const row = [name, count(seconds), cpuSeconds.toFixed(1), ...counts];
  // A large run takes many minutes, and may be cut short.
  console.log(`${row.join(' | ')}${missed.length > 0 ? `  MISSED: ${missed.join('; ')}` : ''}`);
  phase.end?.();
  fleet.pass(3_000);
  return row;
}

interface Outcome {
  readonly isOver: boolean;
  readonly seconds: number;
  readonly writeMs: number;
  readonly eventMs: number;
  readonly elections: number;
  readonly wronglyDown: number;
}

function missedIn(phase: Phase, { isOver, seconds, writeMs, eventMs, elections, wronglyDown }: Outcome): string[] {
  const { electionsMax = 0, secondsWanted = Infinity } = phase;
  return [
    !isOver && (phase.progress?.() ?? 'it was not over'),
    seconds > secondsWanted && `it took over ${secondsWanted} s`,
    electionsMax === 0 && writeMs > objectives.writeMs && `writes took ${count(writeMs)} ms`,
    eventMs > objectives.eventMs && `an event took ${count(eventMs)} ms`,
    elections > electionsMax && `${elections} elections`,
    wronglyDown > 0 && `${wronglyDown} healthy nodes were not Ready`,
  ].filter((text) => text !== false);
}
