// Deliberate bugs in the protocol of replicated volumes.

import type { Draw, Mutant } from './mutant.ts';

const leader = 'actors/leader/controllers/volume/replicated',
  agent = 'actors/agents/replicated';
const draw: Draw = { peers: 3, classes: ['replicas', 'power', 'outage'], users: ['keeper'], chaosOnly: true };

export const volumeMutants: readonly Mutant[] = [
  {
    name: 'dropped-copy-stays-in-sync',
    area: 'controllers',
    oracle: 'promotes-in-sync-only',
    draw,
    what: 'a copy that an epoch leaves out can still be promoted',
    edits: [{ file: `${leader}/epochs.ts`, find: ': { ...copy, inSync: false },', replace: ': copy,' }],
  },
  {
    name: 'survivors-not-resynced',
    area: 'controllers',
    oracle: 'copies-are-equal',
    draw,
    what: 'a new epoch leaves the writes that reached only some of the in-sync copies',
    edits: [{ file: `${leader}/epochs.ts`, find: '(copy.inSync && record.identical)', replace: 'copy.inSync' }],
  },
  {
    name: 'learner-joins-unsynced',
    area: 'controllers',
    oracle: 'copies-are-equal',
    draw,
    what: 'a learner joins without what was written during its last pass',
    edits: [
      {
        file: `${leader}/epochs.ts`,
        find: "primary.node === record.primary) return 'caughtUp';",
        replace: "primary.node === record.primary) return 'none';",
      },
    ],
  },
  {
    name: 'mount-outlives-its-writes',
    area: 'controllers',
    oracle: 'synced-writes-survive',
    draw,
    what: 'a file system stays mounted although its primary has lost writes that were not flushed',
    edits: [
      {
        file: `${leader}/epochs.ts`,
        find: 'plan.primary?.restarted === true ? null : record.attachment',
        replace: 'record.attachment',
      },
      {
        file: `${leader}/epochs.ts`,
        find: 'primary.restarted,\n    -members.size,',
        replace: '!primary.restarted, -members.size,',
      },
    ],
  },
  {
    name: 'formats-each-attachment',
    area: 'controllers',
    oracle: 'formatted-once',
    draw,
    what: 'every new attachment formats the volume',
    edits: [
      {
        file: `${agent}/attachment-tasks.ts`,
        find: 'if (record.formattedBytes > 0)',
        replace: "if (record.formattedBytes > 0 && device.state === 'formatted')",
      },
    ],
  },
];
