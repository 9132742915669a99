// The way into the program of a container that is to have one (`stdin`): a named pipe, written by whoever
// attaches. Its shim holds it open meanwhile, or the program would see the end of its input at once.
//
// What always holds: what was written reaches the program before the end of its input does; the end comes
// only where the container asks for it (`stdinOnce`), with the first who was attached.

import { execFileSync } from 'node:child_process';
import { closeSync, constants, existsSync, openSync, readFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import type { Writable } from 'node:stream';
import { isAlive, send } from '../../host/proc.ts';
import { findTool } from './shim.ts';

export interface Input {
  readonly stream: Writable;
  /** Nothing more will be written. */
  end(): void;
}

/** Made before the shim starts; it looks for it. */
export function makeInput(dir: string): void {
  if (!existsSync(join(dir, 'in'))) execFileSync(findTool('mkfifo'), ['-m', '600', join(dir, 'in')]);
}

/** Null where the container has no way in. */
export function openInput(dir: string, once: boolean): Input | null {
  if (!existsSync(join(dir, 'in'))) return null;
  // For reading too: to open it for writing alone fails as long as the program has not opened it.
  const file = openSync(join(dir, 'in'), constants.O_RDWR | constants.O_NONBLOCK);
  const stream = socketOf(file);
  let ended = false;
  stream.on('error', () => undefined);
  return {
    stream,
    end() {
      if (ended) return;
      ended = true;
      // Called once all before it is written.
      stream.write('', () => {
        stream.destroy();
        if (once) letGo(dir);
      });
    },
  };
}

function socketOf(file: number): Socket {
  try {
    return new Socket({ fd: file, readable: false, writable: true });
  } catch (error) {
    closeSync(file);
    throw error;
  }
}

/** Ends the one that holds it open for the shim. */
function letGo(dir: string): void {
  const [pid = '', start = ''] = readFileSync(join(dir, 'holder'), 'utf8').trim().split(' ');
  if (isAlive({ pid: Number(pid), start })) send(Number(pid), 'SIGKILL');
}
