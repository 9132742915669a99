// Asks for the project's name before a command drops a domain, a site's guard, a service or data.

import { computer } from '../../client/computer.ts';
import { agreed } from '../../client/ask.ts';

export interface ConsentFlags {
  /** The project's name. */
  readonly confirm?: string | undefined;
  readonly yes?: boolean | undefined;
}

export interface Stake {
  readonly project: string;
  /** One sentence for each thing that would be lost. A preview has none. */
  readonly losses: readonly string[];
  /** The command has a question of its own, which `--confirm` doesn't answer. */
  readonly needsYes?: boolean;
}

/** Rejects without consent. Resolves with whether the user has just given it at the terminal. */
export async function confirmLosses(
  { project, losses, needsYes }: Stake,
  { confirm, yes }: ConsentFlags,
): Promise<boolean> {
  if (confirm !== undefined && confirm !== project)
    throw new Error(`nothing was changed, because --confirm names ${confirm}, but this is the project ${project}`);
  if (losses.length === 0 || confirm === project) return false;
  const list = losses.map((text) => `  ${text}`).join('\n');
  if (!computer().process.stdin.isTTY || yes === true) {
    const flags = `--confirm ${project}${needsYes === true && yes !== true ? ' --yes' : ''}`;
    throw new Error(
      `nothing was changed, because ${project} is protected, and:\n${list}\nIf you mean it, pass ${flags}.`,
    );
  }
  computer().console.error(`${project} is protected:\n${list}`);
  await agreed(project);
  return true;
}
