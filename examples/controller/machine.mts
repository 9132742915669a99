// The fixed controller as an XState machine. Each Backup gets its own actor.

import type { Controller, MachineEvent, MachineInput } from 'shoal';
import { assign, fromPromise, setup } from 'xstate';
import { backupKind, jobFor } from './backup.mts';
import type { Backup } from './backup.mts';

type Context = MachineInput<Backup>;

const machine = setup({
  types: {} as { input: Context; context: Context; events: MachineEvent<Backup> },
  guards: { hasJob: ({ context }) => context.object.status?.job !== undefined },
  actors: {
    startJob: fromPromise<void, Context>(async ({ input: { client, object } }) => {
      const job = await client.apply(jobFor(object, { name: `backup-${object.metadata.name}` }));
      await client.patchStatus(object, { job: job.metadata.name });
    }),
  },
}).createMachine({
  context: ({ input }) => input,
  on: { changed: { actions: assign({ object: ({ event }) => event.object }) } },
  initial: 'checking',
  states: {
    checking: { always: [{ guard: 'hasJob', target: 'started' }, { target: 'starting' }] },
    starting: { invoke: { src: 'startJob', input: ({ context }) => context, onDone: 'started', onError: 'backingOff' } },
    backingOff: { after: { 2000: 'checking' } },
    started: { type: 'final' },
  },
});

export default { name: 'backups', for: backupKind, machine } satisfies Controller;
