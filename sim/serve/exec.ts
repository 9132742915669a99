// Answers commands run in simulated pods from a scenario's `exec` rules, since no image really runs.

import type { ExecResult } from '../world/ports/containers/flows.ts';
import type { ExecRule } from '../scenario/schema.ts';

/** A command that matches no rule succeeds and prints nothing. */
export function createExec(
  rules: readonly ExecRule[],
  onUnscripted?: (command: string) => void,
): (command: readonly string[]) => ExecResult {
  return (words) => {
    const command = words.join(' ');
    const rule = rules.find(({ contains }) => command.includes(contains));
    if (rule === undefined) onUnscripted?.(command);
    return rule ?? { stdout: '', stderr: '', exitCode: 0 };
  };
}
