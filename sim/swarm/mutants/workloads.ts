// Bugs in StatefulSets, DaemonSets, claim binding and request options.

import type { Mutant } from './mutant.ts';

export const workloadMutants: readonly Mutant[] = [
  {
    name: 'ordinal-runs-twice',
    area: 'controllers',
    oracle: 'one-pod-per-ordinal',
    what: 'every deletion through the API is forced, so a StatefulSet replaces a pod that still runs',
    edits: [
      {
        file: 'cluster/api/verbs/remove.ts',
        find: '(grace < 0 ? 1 : grace) : null',
        replace: '(grace < 0 ? 1 : grace) : 0',
      },
    ],
    draw: { classes: ['partition', 'crash', 'pause'], users: ['database'], chaosOnly: true },
  },
  {
    name: 'failover-before-expiry',
    area: 'controllers',
    oracle: 'goes-after-its-containers',
    what: 'a fenced pod is replaced as soon as its node is down, while its lease is still valid',
    edits: [{ file: 'actors/leader/node/fencing.ts', find: 'if (leftMs > 0) return', replace: 'if (false) return' }],
    draw: { classes: ['partition', 'crash', 'pause'], users: ['database'], chaosOnly: true },
  },
  {
    name: 'volume-bound-twice',
    area: 'controllers',
    oracle: 'bound-once',
    what: 'a waiting claim may take a volume that is already bound',
    edits: [
      {
        file: 'actors/leader/controllers/volume/matching.ts',
        find: 'let free = unboundVolumes(state);',
        replace: `let free = list(state, storage.volumes)
        .map(({ spec: { claimRef, ...spec }, ...volume }) => ({ ...volume, spec }));`,
      },
    ],
    draw: { classes: ['crash-leader', 'links'], users: ['database'], chaosOnly: true },
  },
  {
    name: 'daemon-misses-node',
    area: 'controllers',
    oracle: 'converges',
    what: 'a DaemonSet does not notice nodes that join or return',
    edits: [
      {
        file: 'actors/leader/controllers/daemonset/controller.ts',
        find: 'const before = change.previous as Node;',
        replace: 'const before = change.previous as Node;\n  if (before !== undefined) return [];',
      },
    ],
    draw: { classes: ['late', 'leave', 'replace', 'crash'], users: ['daemon'], minutes: 1 },
  },
  {
    name: 'dry-run-deletes',
    area: 'api',
    oracle: 'finds-its-own',
    what: 'dryRun in the body of a deletion is ignored',
    edits: [{ file: 'cluster/api/verbs/remove.ts', find: "dryRun.includes('All')", replace: 'false' }],
    draw: { classes: ['links'], users: ['explorer'], chaosOnly: true },
  },
];
