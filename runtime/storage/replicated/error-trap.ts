// Makes a writer freeze at a store's first error, before it can pass that error on to the file system.
//
// QEMU's quorum driver has no option for this. But it emits QUORUM_REPORT_BAD before it answers the request, on the
// thread that serves all requests, and a monitor writes each event to its output and then, blocking, to its log file.
// Here that log is a full FIFO which nobody reads. The event reaches the output, and the writer never runs again.

import { closeSync, constants, openSync, readSync, writeFileSync, writeSync } from 'node:fs';
import { awaitMonitor, awaitStart, tailOf } from './daemon.ts';
import type { Daemon } from './daemon.ts';
import { parse } from './qmp.ts';
import { tool } from './tools.ts';

export const trapExtensions = ['events.in', 'events.out', 'events.trap'] as const;

export interface StoreError {
  /** The block node of the store. */
  readonly name: string;
  readonly request: 'read' | 'write' | 'flush';
}

/** `start` must start the daemon with these arguments, and give it the descriptor, which keeps the FIFO open. */
export async function startWithTrap(
  daemon: Daemon,
  start: (args: readonly string[], descriptor: number) => void,
): Promise<void> {
  await tool('mkfifo', '-m', '600', `${daemon}.events.in`, `${daemon}.events.trap`);
  writeFileSync(`${daemon}.events.out`, '', { mode: 0o600 });
  // Opening a FIFO for reading and writing never blocks. A child's descriptor may lose O_NONBLOCK, so it gets its own.
  const open = (): number => openSync(`${daemon}.events.trap`, constants.O_RDWR | constants.O_NONBLOCK);
  const trap = open(),
    inherited = open();
  try {
    const chardev = `pipe,id=events,path=${daemon}.events,logfile=${daemon}.events.trap,logappend=on`;
    start(['--chardev', chardev, '--monitor', 'chardev=events'], inherited);
    await awaitMonitor(daemon);
    // The monitor sends events only after this command.
    writeFileSync(`${daemon}.events.in`, '{"execute":"qmp_capabilities"}\n', { flag: 'r+' });
    const page = Buffer.alloc(4096);
    let logged = '';
    await awaitStart(daemon, () => {
      logged += page.toString(
        'utf8',
        0,
        unlessBlocked(() => readSync(trap, page)),
      );
      return /"return".*\n/s.test(logged);
    });
    for (const length of [page.length, 1]) while (unlessBlocked(() => writeSync(trap, page, 0, length)) > 0);
  } finally {
    closeSync(trap);
    closeSync(inherited);
  }
}

/** Includes errors from while the peer was down. */
export const storeErrors = (daemon: Daemon): StoreError[] =>
  tailOf(`${daemon}.events.out`)
    .split('\n')
    .map(parse)
    .filter(({ event }) => event === 'QUORUM_REPORT_BAD')
    .map(({ data }) => data as { 'node-name': string; type: StoreError['request'] })
    .map((data) => ({ name: data['node-name'], request: data.type }));

function unlessBlocked(transfer: () => number): number {
  try {
    return transfer();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return 0;
    throw error;
  }
}
