// Values of the command line's flags, and flags that several commands share. What always holds: a value that
// is wrong is refused with what would be right.

import { availableParallelism } from 'node:os';
import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import { canaries, isCanary } from '../world/canary.ts';
import type { Canary } from '../world/canary.ts';
import { drawFocus } from '../world/faults/focus.ts';
import { drawPlan, faultClasses } from '../world/faults/plan.ts';
import type { FaultClass, FaultPlan } from '../world/faults/plan.ts';
import { userNames } from '../world/faults/users.ts';
import { BadInput } from '../world/artefact.ts';
import { createRandom, hash32 } from '../../cluster/random.ts';

/** What plans are drawn with. */
export interface DrawFlags {
  readonly peers?: number;
  readonly workerNodes?: number;
  readonly witness?: boolean;
  readonly minutes?: number;
  readonly classes?: readonly FaultClass[];
  readonly users?: 'all' | readonly string[];
  readonly canary?: Canary;
  readonly mutant?: string;
}

export const peersMax = 200, minutesMax = 1_000, workersMax = 64;
const peersDefault = 5;

/** `--peers`, `--minutes`, `--classes`, `--users`, `--canary`, `--mutant`. */
export function drawFlags(command: Command): Command {
  return command
    .option('--peers <n>', `number of peers (default: drawn, or ${peersDefault} with --classes, --users or --worker-nodes)`, integer(1, peersMax))
    .option('--worker-nodes <n>', 'how many of the peers are workers (default: some, in one run of four)', integer(0, peersMax))
    .option('--witness', 'make one of three or more members a witness (default: in one run of four)')
    .option('--no-witness', 'make no member a witness')
    .option('--minutes <n>', 'simulated minutes (default: drawn, or 10 with --classes or --users)', minutes)
    .option('--classes <list>', 'inject only these classes of fault; "list" names them', orList(faultClasses, classes))
    .option('--users <list>', 'simulated users to run, or "all"; "list" names them', orList(userNames, users))
    .option('--canary <name>', 'inject a defect that the checks must catch; "list" names them',
      orList(Object.keys(canaries), canary))
    .option('--mutant <name>', 'patch a known bug into the code (see `sim mutants --list`)');
}

/** Like `--help`, the value "list" prints its answer and ends the command. */
function orList<T>(names: readonly string[], parse: (text: string) => T): (text: string) => T {
  return (text) => {
    if (text !== 'list') return parse(text);
    console.log(names.join('\n'));
    process.exit(0);
  };
}

export const workersOption = ['--jobs <n>', 'number of worker processes', integer(1, workersMax), 1] as const;

/** For a scenario, whose runs take all cores unless the flag is given. */
export const jobsOf = (command: Command): number => (command.getOptionValueSource('jobs') === 'cli'
  ? command.getOptionValue('jobs') as number : Math.min(workersMax, availableParallelism()));

export const shrinkDefaults = { runs: 500, seconds: 900 } as const;

export function draw(number: number, flags: DrawFlags): FaultPlan {
  const { minutes: length, classes: allowed, users: who } = flags;
  const focus = allowed === undefined && who === undefined ? drawFocus(number) : { peers: peersDefault, minutes: 10 };
  const peers = flags.peers ?? (flags.workerNodes === undefined ? peersOf(number, focus.peers, flags) : peersDefault);
  return drawPlan(number, {
    ...focus, peers, minutes: length ?? focus.minutes, workers: workerNodesOf(peers, flags), ...allowed === undefined ? {} : { classes: allowed },
    ...who === undefined ? {} : { users: who }, witness: flags.witness ?? (flags.mutant === undefined && 'some'),
  });
}

/** Of so many runs that would have three peers, one has two machines alone. */
const twoMachinesOneIn = 8;

function peersOf(number: number, usual: number, { witness, mutant }: DrawFlags): number {
  const mayShrink = usual === 3 && witness !== true && mutant === undefined;
  return mayShrink && createRandom(hash32(number, 0x74776f)).chance(1, twoMachinesOneIn) ? 2 : usual;
}

function workerNodesOf(peers: number, { workerNodes, mutant }: DrawFlags): number | 'some' {
  if (workerNodes !== undefined && workerNodes >= peers) throw new BadInput(`--worker-nodes must be less than --peers, which is ${peers}`);
  // A mutant's known seeds were found without workers.
  return workerNodes ?? (mutant === undefined ? 'some' : 0);
}

/** The flags that draw this seed's plan again. */
export const seedText = (number: number, flags: DrawFlags): string => `--seed ${number} ${drawText(flags)}`.trim();

/** The flags that `draw` was called with, for a command to be printed. */
export function drawText(flags: DrawFlags): string {
  const { peers, minutes: length, classes: allowed, users: who, canary: name, mutant } = flags;
  return [
    ...peers === undefined ? [] : [`--peers ${peers}`], ...length === undefined ? [] : [`--minutes ${length}`],
    ...flags.workerNodes === undefined ? [] : [`--worker-nodes ${flags.workerNodes}`],
    ...flags.witness === undefined ? [] : [flags.witness ? '--witness' : '--no-witness'],
    ...allowed === undefined ? [] : [`--classes ${allowed.join()}`],
    ...who === undefined ? [] : [`--users ${who === 'all' ? who : who.join()}`],
    ...name === undefined ? [] : [`--canary ${name}`],
    ...mutant === undefined ? [] : [`--mutant ${mutant}`],
  ].join(' ');
}

export function integer(low: number, high: number): (text: string) => number {
  return (text) => {
    const n = Number(text);
    if (text.trim() === '' || !Number.isInteger(n) || n < low || n > high) {
      throw new InvalidArgumentError(`It must be a whole number, ${low} to ${high}.`);
    }
    return n;
  };
}

export const seed = integer(0, Number.MAX_SAFE_INTEGER);

export function minutes(text: string): number {
  const n = Number(text);
  if (!(n > 0 && n <= minutesMax)) {
    throw new InvalidArgumentError(`It must be more than 0 and at most ${minutesMax}.`);
  }
  return n;
}

export const classes = (text: string): FaultClass[] => among(text, faultClasses) as FaultClass[];

export const users = (text: string): 'all' | readonly string[] =>
  text === 'all' ? text : among(text, userNames);

function among(text: string, known: readonly string[]): string[] {
  const wanted = text.split(',').filter((word) => word !== '');
  const unknown = wanted.find((word) => !known.includes(word));
  if (unknown !== undefined) throw new InvalidArgumentError(`"${unknown}" is not one of ${known.join(', ')}.`);
  return wanted;
}

export function canary(text: string): Canary {
  if (!isCanary(text)) {
    throw new InvalidArgumentError(`"${text}" is not one of ${Object.keys(canaries).join(', ')}.`);
  }
  return text;
}

export function range(text: string): readonly [number, number] {
  const [, a = 1, b] = /^(?:(\d+)\.\.)?(\d+)$/.exec(text) ?? [];
  const from = Number(a), to = Number(b);
  if (!(from <= to) || !Number.isSafeInteger(to)) {
    throw new InvalidArgumentError('It must be a range, such as 1..1000, or a count.');
  }
  return [from, to];
}

/** `10%` or `0.1`. */
export function share(text: string): number {
  const [, digits, percent] = /^(\d+(?:\.\d+)?)(%?)$/.exec(text) ?? [];
  const n = Number(digits) / (percent === '%' ? 100 : 1);
  if (!(n > 0 && n <= 1)) throw new InvalidArgumentError('It must be a fraction, such as 10% or 0.1.');
  return n;
}

export const runImagesOption = ['--run-images', "run the scenario's images in the simulator; needs Linux"] as const;
