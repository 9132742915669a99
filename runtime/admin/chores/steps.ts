// The loop that every chore runs on: print the plan, ask, and carry out one step after another.
//
// A plan is made from what the machines and the cluster show, so a chore that was interrupted is simply repeated.

import { messageOf } from '../../../cluster/error-message.ts';

export interface Step {
  /** The machine as the user typed it. Without one, the step changes the cluster. */
  readonly machine?: string;
  /** What it will do. A step without lines only checks or tidies up. */
  readonly lines: readonly string[];
  readonly consent?: Consent | undefined;
  run(): Promise<void>;
  /** Whether an earlier step has done a part of this one. */
  hasBegun?(): boolean;
}

/** For what `--yes` doesn't cover: the user answers a question of its own, or passes its flag. */
export interface Consent {
  readonly flag: string;
  /** The flag's value, or undefined to ask. */
  readonly isGiven: boolean | undefined;
  /** Completes "Pass FLAG to …". */
  readonly action: string;
  /** Why the chore can't go on without it. Otherwise a refusal only leaves the step out. */
  readonly need?: string | undefined;
}

export interface Dialogue {
  print(line: string): void;
  /** Rejects unless the user agrees to the plan. */
  confirm(): Promise<void>;
  /** Absent in a script, and with `--yes`. */
  readonly ask?: ((question: string) => Promise<boolean>) | undefined;
}

export async function runSteps(offered: readonly Step[], dialogue: Dialogue): Promise<void> {
  const steps = await agreeOn(offered, dialogue);
  for (const [index, step] of steps.entries()) {
    await on(step.machine, step.run, () => describeRest(steps.slice(index + 1)));
  }
}

/** The lines that say which machines a failure has left behind. */
function describeRest(steps: readonly Step[]): string {
  const rest = steps.filter(({ machine, lines }) => machine !== undefined && lines.length > 0);
  const groups = Map.groupBy(rest, (step) => (step.hasBegun?.() === true ? 'Not finished' : 'Not changed'));
  return [...groups].map(([title, own]) => `\n${title}: ${own.map(({ machine }) => machine).join(', ')}.`).join('');
}

/** Names the machine in the error of `work`. */
export async function on<T>(machine: string | undefined, work: () => T | Promise<T>, more = () => ''): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    throw new Error(`${machine === undefined ? '' : `${machine}: `}${messageOf(cause)}${more()}`, { cause });
  }
}

async function agreeOn(offered: readonly Step[], { print, confirm, ask }: Dialogue): Promise<Step[]> {
  const isShown = ({ consent }: Step): boolean =>
    consent === undefined || consent.need !== undefined || (consent.isGiven ?? ask !== undefined);
  printPlan(offered.filter(isShown), print);
  const steps: Step[] = [];
  for (const step of offered) {
    if (step.consent === undefined) {
      steps.push(step);
      continue;
    }
    const { flag, isGiven, action, need } = step.consent;
    if (isGiven ?? (await ask?.(`${action.charAt(0).toUpperCase()}${action.slice(1)}?`))) steps.push(step);
    else if (need !== undefined) throw new Error(`nothing was changed: ${need}. Pass ${flag} to ${action}.`);
    else if (isGiven === undefined && ask === undefined) print(`Pass ${flag} to ${action}.`);
  }
  if (steps.some(({ lines }) => lines.length > 0)) await confirm();
  return steps;
}

function printPlan(steps: readonly Step[], print: Dialogue['print']): void {
  const sections: string[][] = [];
  for (const { machine, lines } of steps.filter((step) => step.lines.length > 0)) {
    const heading = machine === undefined ? 'In the cluster:' : `On ${machine}:`;
    if (sections.at(-1)?.[0] !== heading) sections.push([heading]);
    sections.at(-1)?.push(...lines);
  }
  for (const section of sections) print(section.join('\n  - '));
}

/** The connection to a machine has ended during a step, whose script may go on. */
export class ConnectionLost extends Error {}
