// Deliberate bugs that the dense test must find: the swarm's, and some that only this test reaches.

import type { Mutant } from '../../sim/swarm/mutants/mutant.ts';
import { volumeMutants } from '../../sim/swarm/mutants/volumes.ts';

const leader = 'actors/leader/controllers/volume/replicated';
const agent = 'actors/agents/replicated';
const table = 'cluster/objects/records/volumes/hash-table.ts';
const noDoubts = { file: table, find: 'return matchesEntry || isDisputed', replace: 'return false' };
/** For bugs in what a volume does until its copies have tables of hashes. */
const noTables = { file: `${leader}/tables.ts`, find: '&& record.tables === undefined;', replace: '&& false;' };

export const denseMutants: readonly Pick<Mutant, 'name' | 'edits'>[] = [
  ...volumeMutants,
  {
    name: 'stale-copy-is-trusted',
    edits: [
      {
        file: `${agent}/primary-tasks.ts`,
        find: "currentSince: resync === 'caughtUp' ? copy.caughtUp : mark,",
        replace: 'currentSince: checkpointMark(record.checkpoint),',
      },
      // Otherwise a false alarm would end the run before any write is lost.
      noDoubts,
    ],
  },
  {
    name: 'outdated-entry-is-trusted',
    edits: [{ file: table, find: "entry === null ? state : 'unproven'", replace: "entry === null ? state : 'valid'" }],
  },
  {
    name: 'write-keeps-entry',
    edits: [{ file: table, find: "state: state === 'none' ? 'none' : 'written',", replace: 'state, entry,' }],
  },
  {
    name: 'no-runoff',
    edits: [{ file: `${leader}/epochs.ts`, find: 'record.vote?.isRunoff !== true &&', replace: 'false &&' }, noTables],
  },
  {
    name: 'comparison-is-forgotten',
    edits: [
      {
        file: `${agent}/primary-tasks.ts`,
        find: 'comparison === null || hashed !== runOf(comparison)',
        replace: 'true',
      },
      noTables,
    ],
  },
  { name: 'doubt-goes-unreported', edits: [noDoubts] },
  {
    name: 'every-doubt-lasts',
    edits: [{ file: `${leader}/tables.ts`, find: 'if (isDamaged || primary', replace: 'if (true || primary' }],
  },
  {
    name: 'every-doubt-passes',
    edits: [{ file: `${leader}/tables.ts`, find: 'mayBeWrites(record, transfer.node, mismatch)', replace: 'true' }],
  },
  {
    name: 'doubt-is-not-saved',
    edits: [
      {
        file: 'cluster/objects/records/volumes/volume-doubt.ts',
        find: 'name: id, blocks, isDone: false',
        replace: 'name: id, blocks, isDone: true',
      },
    ],
  },
  {
    name: 'zeros-unasked',
    edits: [
      {
        file: `${agent}/primary-tasks.ts`,
        find: 'zeroed: copy.inSync ? [] : (record.acceptedLoss ?? []),',
        replace: 'zeroed: [...Array(16).keys()],',
      },
    ],
  },
  {
    name: 'failed-repair-is-repeated',
    edits: [{ file: `${leader}/unreadable.ts`, find: 'copies.length > 1 && !(hasSameVoters', replace: '!(false' }],
  },
  {
    name: 'absent-copy-saves-nothing',
    edits: [
      {
        file: `${leader}/tables.ts`,
        find: 'idleHolders(record)',
        replace: 'idleHolders(record).filter((copy) => !copy.inSync)',
      },
    ],
  },
  {
    name: 'slow-copy-stays',
    edits: [{ file: `${agent}/slow-copies.ts`, find: 'return hasSpare &&', replace: 'return false &&' }],
  },
  {
    name: 'stale-copy-is-salvaged',
    edits: [
      {
        file: 'actors/member/serving/routes/volumes/salvage-requests.ts',
        find: 'if (isStale &&',
        replace: 'if (false &&',
      },
      {
        file: 'actors/member/serving/routes/volumes/salvage-requests.ts',
        find: 'if (isBlank &&',
        replace: 'if (false &&',
      },
    ],
  },
];
