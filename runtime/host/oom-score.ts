// Makes the peer the last process that the kernel kills when the host runs out of memory.

import { readFileSync, writeFileSync } from 'node:fs';

const ownScoreFile = '/proc/self/oom_score_adj';
const peerScore = -999;
export const sandboxScore = -998;

export function protectFromOomKiller(): void {
  try {
    writeFileSync(ownScoreFile, String(peerScore));
  } catch {
    // It takes Linux and CAP_SYS_RESOURCE. Without them, `allowedScore` still ranks containers above the peer.
  }
}

/** No container scores below the peer. Where the peer couldn't lower its score, the engine may not be able to either. */
export function allowedScore(wanted = 0): number {
  try {
    return Math.max(wanted, Number(readFileSync(ownScoreFile, 'utf8')));
  } catch {
    return Math.max(wanted, 0);
  }
}
