// `sim capacity FILE`: the highest load at which a scenario's expectations hold.

import { Command, Option } from 'commander';
import { printable, plural } from '../scenario/output/table.ts';
import type { ScenarioResult } from '../scenario/runner/result.ts';
import { BadInput } from '../world/artefact.ts';
import { range } from './options.ts';

interface CapacityFlags {
  readonly seeds: readonly [number, number];
  readonly client?: string;
  readonly output: 'text' | 'json';
}

const seedsMax = 1_000;

export function capacityCommand(): Command {
  return new Command('capacity')
    .description("find the highest load at which a scenario's expectations hold")
    .argument('<scenario>', 'a YAML file with traffic and expectations')
    .addOption(new Option('--seeds <a..b>', 'the seeds that must all pass').argParser(range).default([1, 3], '1..3'))
    .option('--client <name>', 'vary only the rate of this client')
    .addOption(new Option('-o, --output <format>', 'how to print the result').choices(['text', 'json']).default('text'))
    .action(search);
}

async function search(file: string, { seeds: [first, last], client, output }: CapacityFlags): Promise<void> {
  if (last - first >= seedsMax) throw new BadInput(`give at most ${seedsMax} seeds`);
  const { findCapacity } = await import('../scenario/runner/capacity.ts');
  const { outageLines } = await import('../scenario/output/traffic.ts');
  const seeds = Array.from({ length: last - first + 1 }, (_, i) => first + i);
  const onRun = (factor: number, { seed, passed }: ScenarioResult): void =>
    console.error(`${times(factor)} the load, seed ${seed}: ${passed ? 'holds' : 'fails'}`);
  const capacity = await findCapacity(file, { seeds, client, onRun });
  const { factor, rates, failure } = capacity;
  process.exitCode = factor === null ? 1 : 0;
  if (output === 'json') return console.log(JSON.stringify(capacity, null, 2));
  const lines =
    factor === null
      ? ['The expectations fail at any load.']
      : [
          `The expectations hold up to ${times(factor)} the scenario's load, for ${plural(seeds.length, 'seed')}:`,
          ...Object.entries(rates).map(
            ([name, rate]) => `  ${name}: ${rate.toLocaleString('en-US')} requests a second`,
          ),
        ];
  if (failure === null) lines.push('No higher load can be simulated. Does "applications" describe what requests cost?');
  else {
    const { seed, expectations, traffic } = failure.result;
    const failed = expectations
      .filter(({ passed }) => !passed)
      .map(({ expected, actual }) => `${expected} (${actual})`);
    const why = [...failed, ...(traffic === undefined ? [] : outageLines(traffic))];
    lines.push(`At ${times(failure.factor)}, seed ${seed} fails:`, ...why.map((line) => `  ${line}`));
  }
  console.log(lines.map(printable).join('\n'));
}

const times = (factor: number): string => `${Number(factor.toPrecision(3))}×`;
