// How many seeds a core tries in a minute when the pods run JavaScript programs or Linux programs, beside the same
// scenario without them, and how many useful faults a search tries, beside those seeds. SCENARIO and IMAGES_SCENARIO
// replace the examples, and PROGRESS is a regular expression for the lines that show a client's progress.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { optimizeLater, tuneForImages } from '../sim/cli/v8-flags.ts';
import { chaosMoves } from '../sim/scenario/explore/chaos-plans.ts';
import { scenarioOf } from '../sim/scenario/explore/plans.ts';
import { loadScenario, loadVariant } from '../sim/scenario/file/load.ts';
import type { Scenario } from '../sim/scenario/file/load.ts';
import type { Cluster } from '../sim/scenario/runner/simulated/cluster.ts';
import { openScenario } from '../sim/scenario/runner/open.ts';
import type { OpenScenario } from '../sim/scenario/runner/open.ts';
import { withImages } from '../sim/scenario/runner/images/run-images.ts';
import { runLoaded } from '../sim/scenario/runner/run.ts';
import { BadInput } from '../sim/world/artefact.ts';
import { count, printTable, sizeFrom } from './figures.ts';

const examples = join(import.meta.dirname, '..', 'examples', 'programs');
const tickMs = 10;

export async function benchPrograms(): Promise<void> {
  optimizeLater(true);
  await measureSeeds(
    'JavaScript programs',
    await loadScenario(process.env['SCENARIO'] ?? join(examples, 'tickets.yaml')),
  );
  const file = process.env['IMAGES_SCENARIO'] ?? join(examples, 'python', 'tickets.yaml');
  tuneForImages();
  try {
    const opened = await openScenario(file, { runImages: true });
    await measureSeeds('Linux programs', opened.scenario);
    await measureFaults(opened);
  } catch (error) {
    if (!(error instanceof BadInput)) throw error;
    console.log(`Linux programs were not measured: ${error.message}`);
  }
}

async function measureSeeds(kind: string, withPrograms: Scenario): Promise<void> {
  const seeds = sizeFrom('SEEDS', 10);
  const cases = [
    { name: `with ${kind}`, scenario: withPrograms, cpuMs: 0, nodeMs: 0 },
    { name: 'without', scenario: { ...withPrograms, runsPrograms: false }, cpuMs: 0, nodeMs: 0 },
  ];
  for (const { scenario } of cases) await runLoaded(scenario, { seed: 0 });
  for (let seed = 1; seed <= seeds; seed += 1) {
    for (const each of cases) {
      const before = process.cpuUsage();
      const childrenBeforeMs = childrenMs();
      await runLoaded(each.scenario, { seed });
      const { user, system } = process.cpuUsage(before);
      const nodeMs = (user + system) / 1000;
      each.nodeMs += nodeMs / seeds;
      each.cpuMs += (nodeMs + childrenMs() - childrenBeforeMs) / seeds;
    }
  }
  const { name, durationMs } = withPrograms;
  printTable(
    `programs: ${seeds} seeds of ${name}, ${durationMs / 1000} s each, by turns after one to warm up`,
    ['', 'CPU ms per seed', 'of that in Node.js', 'seeds per minute of CPU'],
    cases.map((each) => [each.name, count(each.cpuMs), count(each.nodeMs), count(60_000 / each.cpuMs)]),
  );
}

/** A fault is useful if a client has reported progress since the one before. Holds don't count. */
async function measureFaults({ scenario, written }: OpenScenario): Promise<void> {
  const runs = sizeFrom('RUNS', 4);
  const progress = new RegExp(process.env['PROGRESS'] ?? 'acknowledged|sold ticket');
  const calm = await runLoaded(scenario, {});
  const moves = chaosMoves(scenario, calm, { faultsMax: undefined, also: [] });
  const timed = { name: "the scenario's own", faults: 0, useful: 0, cpuMs: 0 };
  const drawn = { name: "a search's long runs", faults: 0, useful: 0, cpuMs: 0 };

  async function play(tally: typeof timed, variant: Scenario, seed: number): Promise<void> {
    let hasProgressed = true;
    function noteFault(): void {
      tally.faults += 1;
      tally.useful += Number(hasProgressed);
      hasProgressed = false;
    }
    function onCluster({ events, pods }: Cluster): void {
      pods.events.on('line', ({ text }) => void (hasProgressed ||= progress.test(text)));
      events.on('fault', (_nodes, phase, action) => phase === 'begin' && action !== 'hold' && noteFault());
      events.on('podFault', noteFault);
    }
    const beforeMs = totalMs();
    await runLoaded(variant, { seed, onCluster });
    tally.cpuMs += totalMs() - beforeMs;
  }

  for (const [index, move] of moves.slice(0, runs).entries()) {
    await play(timed, scenario, index + 1);
    // The examples have bugs, which must not end the runs.
    const variant = await loadVariant({ ...scenarioOf(written, [move], calm), untilViolation: false });
    await play(drawn, withImages(variant, scenario.linux), variant.seed);
  }
  printTable(
    `programs: faults in ${runs} runs of ${scenario.name}, by turns after one to warm up`,
    ['', 'faults', 'useful', 'CPU ms', 'useful faults per minute of CPU'],
    [timed, drawn].map(({ name, faults, useful, cpuMs }) => [
      name,
      ...[faults, useful, cpuMs, (60_000 * useful) / cpuMs].map(count),
    ]),
  );
}

function totalMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000 + childrenMs();
}

/** The CPU time of the supervisors that have ended, with their programs. */
function childrenMs(): number {
  if (!existsSync('/proc/self/stat')) return 0;
  const [user, system] = readFileSync('/proc/self/stat', 'utf8')
    .replace(/^.*\) /, '')
    .split(' ')
    .slice(13);
  return (Number(user) + Number(system)) * tickMs;
}
