// Bugs in which something that failed once is not tried again.

import type { Mutant } from './mutant.ts';

export const retryMutants: readonly Mutant[] = [
  {
    name: 'lost-chunk-not-resent',
    area: 'raft',
    oracle: 'snapshot-resumes',
    what: 'a lost chunk of a snapshot is never sent again',
    edits: [{ file: 'cluster/log/snapshot.ts', find: '  transfer.sent = transfer.reported;\n', replace: '' }],
    draw: { classes: ['rough-return'], users: ['bookkeeper', 'lodger'], chaosOnly: true },
  },
  {
    name: 'orphan-sweep-gives-up',
    area: 'controllers',
    oracle: 'no-orphans',
    what: 'an orphaned container whose removal failed once is never removed',
    edits: [
      {
        file: 'actors/agents/kubelet/orphans.ts',
        find: 'if (failed) underWay.delete(uid);',
        replace: 'if (failed) return;',
      },
    ],
    draw: { classes: ['rough-return'], users: ['hasty', 'replacer'] },
  },
  {
    name: 'failed-init-counts',
    area: 'controllers',
    oracle: 'init-first',
    what: 'an init container that fails counts as done',
    edits: [
      {
        file: 'actors/agents/pod/container-order.ts',
        find: 'return view.finished && runInSandbox(group, container)?.fact.exitCode === 0;',
        replace: "return runInSandbox(group, container)?.fact.state === 'exited';",
      },
    ],
    draw: { classes: ['links'], users: ['prober'], chaosOnly: true },
  },
];
