// Keeps a deployment from repeating the warnings about the file that the last one gave, so that a new one stands out.

import { hashText } from '../../../cluster/random.ts';
import type { Choices } from '../../admin/deploy/live/choices.ts';
import { computer } from '../../client/computer.ts';
import { warn } from '../../admin/deploy-steps/report.ts';

/** Each takes about 10 bytes of the project's record. Those beyond it are repeated. */
const rememberedMax = 500;

interface Occasion {
  /** As in a dry run, or after a failed deployment, which a warning may explain. */
  readonly showsAll: boolean;
  /** Only some services are deployed, so the warnings about the others stay known. */
  readonly isPartial: boolean;
}

/** Prints the warnings that are new, and returns what to remember. */
export function warnOnce(warnings: readonly string[], { warned = [] }: Choices, occasion: Occasion): Choices {
  const fresh = warnings.filter((text) => occasion.showsAll || !warned.includes(hashText(text)));
  fresh.forEach(warn);
  const omitted = warnings.length - fresh.length;
  if (omitted > 0)
    computer().console.error(
      `${omitted} earlier ${omitted === 1 ? 'warning still applies' : 'warnings still apply'}; see \`shoal deploy --dry-run\`.`,
    );
  const known = new Set([...warnings.map((text) => hashText(text)), ...(occasion.isPartial ? warned : [])]);
  if (known.size === 0 && warned.length === 0) return {};
  return { warned: [...known].slice(0, rememberedMax).sort((a, b) => a - b) };
}
