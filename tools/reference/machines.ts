// Finds every XState machine in `actors/`, for the manual's page of statecharts and for the coverage of transitions.

import { globSync, readFileSync } from 'node:fs';
import { StateMachine } from 'xstate';
import type { AnyStateMachine } from 'xstate';

export interface FoundMachine {
  /** The source file's path, relative to the repository's root. */
  readonly file: string;
  readonly machine: AnyStateMachine;
}

const root = new URL('../../', import.meta.url);

/** Returns every machine in `actors/`, sorted by id. */
export async function findMachines(): Promise<readonly FoundMachine[]> {
  const found: FoundMachine[] = [];
  for (const file of globSync('actors/**/*.ts', { cwd: root })) {
    const url = new URL(file, root);
    const count = readFileSync(url, 'utf8').split('createMachine(').length - 1;
    if (count === 0) continue;
    const machines = machinesAmong(await import(url.href));
    if (machines.length < count) throw new Error(`${file} must export its machine, or a function named …Machine`);
    found.push(...machines.map((machine) => ({ file, machine })));
  }
  return found.sort((a, b) => (a.machine.id < b.machine.id ? -1 : 1));
}

/**
 * The machines that a module exports. Machine factories are called without arguments: only actions and guards use
 * those, and neither runs here.
 */
function machinesAmong(exports: Readonly<Record<string, unknown>>): readonly AnyStateMachine[] {
  return Object.entries(exports)
    .map(([name, value]) => (typeof value === 'function' && name.endsWith('Machine') ? value() : value))
    .filter((value) => value instanceof StateMachine);
}
