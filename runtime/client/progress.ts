// Progress of long steps: one line that is rewritten on a terminal, plain lines without one.

import { styleText } from 'node:util';
import { computer } from './computer.ts';

export interface Progress {
  /** A step began, or moved on. */
  step(text: string): void;
  /** It is over. */
  done(text: string): void;
  /** Something happened meanwhile. */
  note(text: string): void;
}

export function createProgress(out: NodeJS.WriteStream = computer().process.stdout): Progress {
  const live = out.isTTY === true;
  let last = '';
  return {
    step(text) {
      if (live) out.write(`\r\u001b[K${styleText('cyan', '…')} ${text}`);
      else if (text !== last) out.write(`${text}\n`);
      last = text;
    },
    done(text) {
      out.write(live ? `\r\u001b[K${styleText('green', '✓')} ${text}\n` : `${text}\n`);
      last = '';
    },
    note(text) {
      const under = live && last !== '' ? `${styleText('cyan', '…')} ${last}` : '';
      out.write(live ? `\r\u001b[K${text}\n${under}` : `${text}\n`);
    },
  };
}

/** Shorter waits pass without a word. */
const quietMsMax = 2_000;

/** Returns a function for each check of a wait. Once that has taken a while, it says why on the standard error. */
export function waitNotices(isShown = true): (waitedMs: number, reason: string) => void {
  let last = '';
  return (waitedMs, reason) => {
    if (!isShown || waitedMs < quietMsMax || reason === last) return;
    last = reason;
    computer().console.error(reason);
  };
}
