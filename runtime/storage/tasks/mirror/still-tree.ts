// Notices that a tree has changed although it should stand still, as it does when a pause reaches its limit.

import { messageOf } from '../../../../cluster/error-message.ts';
import { runChecked } from '../programs.ts';

/** Something has written to the tree during the last pass. What was copied before is still good. */
export class TreeChanged extends Error {}

/** How find and tar complain of an entry that changes while they read it. */
const changedEntry =
  /No such file or directory|Not a directory|File removed before we read it|file changed as we read it/;

/** Runs find or tar on such a tree. */
export async function readStillTree(command: readonly string[], signal: AbortSignal): Promise<void> {
  try {
    await runChecked(command, { signal, env: { ...process.env, LC_ALL: 'C' } });
  } catch (error) {
    if (signal.aborted || !changedEntry.test(messageOf(error))) throw error;
    throw new TreeChanged(`a file changed although the claim's pods stood still; try again (${messageOf(error)})`);
  }
}
