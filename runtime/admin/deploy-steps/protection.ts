// Asks before a command drops a domain, a site's password, a service or data. A protected project needs its name as
// consent. Any other is asked only at a terminal, so that scripts go on as they always have.

import { computer } from '../../client/computer.ts';
import { agreed, confirmed } from '../../client/ask.ts';

export interface ConsentFlags {
  /** The project's name. */
  readonly confirm?: string | undefined;
  readonly yes?: boolean | undefined;
}

export interface Stake {
  readonly project: string;
  readonly isProtected: boolean;
  /** One sentence for each thing that would be lost. */
  readonly losses: readonly string[];
}

/** Rejects without consent. Resolves with whether the user has just given it at the terminal. */
export async function confirmLosses(
  { project, isProtected, losses }: Stake,
  { confirm, yes }: ConsentFlags,
): Promise<boolean> {
  if (confirm !== undefined && confirm !== project)
    throw new Error(`nothing was changed, because --confirm names ${confirm}, but this is the project ${project}`);
  if (losses.length === 0 || confirm === project) return false;
  const list = losses.map((text) => `  ${text}`).join('\n');
  const mayAsk = computer().process.stdin.isTTY && yes !== true;
  if (isProtected && !mayAsk)
    throw new Error(
      `nothing was changed, because ${project} is protected, and:\n${list}\nIf you mean it, pass --confirm ${project}.`,
    );
  if (!mayAsk) return false;
  computer().console.error(`${isProtected ? `${project} is protected` : `In ${project}`}:\n${list}`);
  if (isProtected) await agreed(project);
  else if (!(await confirmed('Go on?'))) throw new Error('nothing was changed');
  return true;
}
