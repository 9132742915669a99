// Mutants of the API, and of what watches and followers are shown.

import type { Mutant } from './mutant.ts';

export const apiMutants: readonly Mutant[] = [
  {
    name: 'compare-then-write', area: 'api', oracle: 'compare-and-swap',
    what: 'an update compares revisions when it is read and writes later: two steps, with others between',
    edits: [{
      file: 'cluster/api/write/write.ts',
      find: "const op: Op = { op: 'update', key, object: stored, expect: expectSame(old) };",
      replace: "const op: Op = { op: 'update', key, object: stored };",
    }],
    draw: { classes: ['slow-disk', 'links', 'crash', 'partition'] },
  },
  {
    name: 'status-overwrites-spec', area: 'api', oracle: 'status-keeps-spec',
    what: 'an update of the status takes over the spec that its writer had seen',
    edits: [{
      file: 'cluster/api/verbs/update.ts', find: 'const prepared = below ? prepareBelow(filled, old, by)',
      replace: 'const prepared = below ? filled',
    }],
  },
  {
    name: 'generation-stands-still', area: 'api', oracle: 'generation-counts',
    what: 'an object\'s generation does not count the changes of its spec',
    edits: [{
      file: 'cluster/api/write/metadata.ts', find: 'generation: (old.metadata.generation ?? 0) + 1 }',
      replace: 'generation: old.metadata.generation ?? 0 }',
    }],
    draw: { chaosOnly: true },
  },
  {
    name: 'disruption-given-twice', area: 'api', oracle: 'evicts-within-budget',
    what: 'an eviction takes a disruption from its budget as it was read, whatever was taken since',
    edits: [{
      file: 'cluster/api/verbs/eviction.ts',
      find: 'updateOp(resources.podDisruptionBudgets, budget, withoutOne(budget, name, nowWallMs))',
      replace: '{ ...updateOp(resources.podDisruptionBudgets, budget, withoutOne(budget, name, nowWallMs)), '
        + 'expect: {} }',
    }],
    draw: { classes: ['slow-disk', 'links'] },
  },
  {
    name: 'quota-counted-late', area: 'api', oracle: 'within-quota',
    what: 'what is used of a quota is written as it was counted, whatever was made since',
    edits: [{
      file: 'actors/leader/controllers/quota.ts', find: 'ops: [updateOp(resources.resourceQuotas, quota, next)]',
      replace: 'ops: [{ ...updateOp(resources.resourceQuotas, quota, next), expect: {} }]',
    }],
    draw: { classes: ['slow-disk', 'links'], users: ['lodger', 'tenant-1'], minutes: 4, chaosOnly: true },
  },
  {
    name: 'deletes-another', area: 'api', oracle: 'compare-and-swap',
    what: 'a deletion of one version of an object deletes whatever is there',
    edits: [{
      file: 'cluster/api/verbs/remove.ts',
      find: "return differs('ResourceVersion', options.resourceVersion, metadata.resourceVersion);",
      replace: 'return null;',
    }],
    draw: { classes: ['slow-disk', 'links'], chaosOnly: true },
  },
  {
    name: 'leaves-unseen', area: 'api', oracle: 'watch-is-history',
    what: 'a watch with a selector is not told of what no longer matches',
    edits: [{
      file: 'cluster/api/verbs/watching.ts', find: "  if (!before) return '';",
      replace: "  if (!before || type !== 'DELETED') return '';",
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'pages-drift', area: 'api', oracle: 'watch-is-history',
    what: 'each page of a list shows what is there when it is asked for',
    edits: [{
      file: 'cluster/api/verbs/read.ts', find: 'of since) {', replace: 'of since.slice(0, 0)) {',
    }],
    draw: { classes: ['crash', 'links'], chaosOnly: true },
  },
  {
    name: 'watch-goes-back', area: 'api', oracle: 'watch-is-history',
    what: 'a watch that is taken up again on a peer that is behind shows the past once more',
    edits: [{
      file: 'cluster/api/handle.ts', find: 'return Number.isSafeInteger(known) && known >= 0',
      replace: 'return Number.isSafeInteger(known) && known >= 0 && !isWatch(query)',
    }],
    draw: { peers: 5, classes: ['partition', 'crash', 'clog', 'links', 'pause'] },
  },
  {
    name: 'event-dropped', area: 'api', oracle: 'watch-is-history',
    what: 'a watch with much to tell at once drops some of it',
    edits: [{
      file: 'actors/member/serving/watches.ts', find: '    group.outgoing += text;',
      replace: '    if (group.outgoing.length < 6_000) group.outgoing += text;',
    }],
    draw: { classes: ['partition', 'pause', 'clog', 'links'] },
  },
  {
    name: 'delete-lost-at-compaction', area: 'api', oracle: 'no-orphans',
    what: 'who catches up by a snapshot is not told of what was deleted meanwhile',
    edits: [{
      file: 'cluster/state/snapshot.ts',
      find: "    found.push({ type: 'DELETED', key, revision: after.revision, object, previous: object });",
      replace: '    void key;',
    }],
    draw: { peers: 4, classes: ['partition', 'pause', 'clog'] },
  },
  {
    name: 'item-replaced', area: 'api', oracle: 'finds-its-own',
    what: 'a strategic merge patch puts its list item in the place of the stored one',
    edits: [{
      file: 'cluster/api/patch/strategic.ts',
      find: 'result[at] = mergeObject(isObject(known) ? known : {}, item, schema.of);',
      replace: 'result[at] = cleaned(item); void known;',
    }],
    draw: { classes: ['links', 'crash'], chaosOnly: true },
  },
  {
    name: 'binding-without-walls', area: 'api', oracle: 'rights-have-walls',
    what: 'a RoleBinding gives its rights in every namespace',
    edits: [{
      file: 'cluster/api/access/authorize.ts', find: 'resources.roleBindings, namespace)',
      replace: 'resources.roleBindings)',
    }],
    draw: { classes: ['links', 'crash'], chaosOnly: true },
  },
  {
    name: 'force-is-no-number', area: 'api', oracle: 'goes-as-asked',
    what: 'a grace of 0 is taken for none given: who forces a pod away waits for it',
    edits: [{
      file: 'cluster/api/verbs/deletion.ts', find: 'how.graceSeconds ??', replace: 'how.graceSeconds ||',
    }],
    draw: { classes: ['links', 'crash'], chaosOnly: true },
  },
  {
    name: 'made-while-leaving', area: 'api', oracle: 'nobody-moves-in',
    what: 'an object can still be made in a namespace that is being deleted',
    edits: [{
      file: 'cluster/state/draft.ts',
      find: 'if (holder.metadata.deletionTimestamp !== undefined) return',
      replace: 'if (holder === undefined) return',
    }],
    draw: { classes: ['slow-disk', 'links'], chaosOnly: true },
  },
  {
    name: 'each-alone', area: 'api', oracle: 'within-quota',
    what: 'of several objects that one command makes, each is held to the quota as it was before them',
    edits: [{
      file: 'cluster/state/quota.ts', find: 'ledgers.get(place) ?? opened(current(place))',
      replace: 'opened(current(place))',
    }],
    draw: { classes: ['links', 'crash'], chaosOnly: true },
  },
  {
    name: 'refused-but-half-done', area: 'api', oracle: 'all-or-nothing',
    what: 'of a command that is refused, what came before the operation at fault takes effect',
    edits: [{
      file: 'cluster/state/apply.ts',
      find: 'if (isRefused(result)) return { outcome: refused(result), ...none };',
      replace: 'if (isRefused(result)) {'
        + ' return { ...none, outcome: refused(result), changes: draft.changes() }; }',
    }],
  },
];
