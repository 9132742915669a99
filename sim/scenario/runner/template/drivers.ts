// Keeps a template's drivers and `anytime` commands going. Each seed has its own pace and degree of parallelism.

import { createRandom, oneOf } from '../../../../cluster/random.ts';
import type { Random } from '../../../../cluster/random.ts';
import type { CommandKind, TestCommand } from './commands.ts';

export interface Driving {
  run(command: TestCommand): Promise<unknown>;
  sleep(ms: number): Promise<void>;
  /** No command starts once this is true. */
  isOver(): boolean;
}

const lanesMax = 4;
/** Of a lane, before a serial driver gets its chance. */
const commandsInRoundMax = 3;
/** Starting a program costs far more real time than waiting does. */
const longestPausesMs = [1_000, 3_000, 6_000];

/** Draws nothing from `random` if there are no items. */
export const oneIfAny = <T>(items: readonly T[], random: Random): T | undefined =>
  items.length === 0 ? undefined : oneOf(items, random);

export const ofKinds = (commands: readonly TestCommand[], ...kinds: CommandKind[]): TestCommand[] =>
  commands.filter(({ kind }) => kinds.includes(kind));

export async function drive(commands: readonly TestCommand[], random: Random, driving: Driving): Promise<void> {
  const { run, sleep, isOver } = driving;
  const lanes = random.between(1, lanesMax);
  const pauseMsMax = oneOf(longestPausesMs, random);
  const parallel = ofKinds(commands, 'parallel_driver');
  const serial = ofKinds(commands, 'serial_driver');

  /** It has its own generator, so that removing a fault changes as little as possible. */
  async function runInTurn(choices: readonly TestCommand[], count: number): Promise<void> {
    const own = createRandom(random.u32());
    for (let done = 0; done < count && !isOver(); done += 1) {
      const command = oneIfAny(choices, own);
      if (command === undefined) return;
      await run(command);
      await sleep(own.between(1, pauseMsMax));
    }
  }

  async function runDrivers(): Promise<void> {
    const first = oneIfAny([...parallel, ...serial, ...ofKinds(commands, 'singleton_driver')], random);
    if (first?.kind === 'singleton_driver') return runInTurn([first], 1);
    for (let next = first; next !== undefined && !isOver(); next = oneIfAny([...parallel, ...serial], random)) {
      const count = serial.length === 0 ? Infinity : random.between(1, commandsInRoundMax);
      if (next.kind === 'serial_driver') await runInTurn([next], 1);
      else await Promise.all(Array.from({ length: lanes }, () => runInTurn(parallel, count)));
    }
  }

  await Promise.all([runDrivers(), runInTurn(ofKinds(commands, 'anytime'), Infinity)]);
}
