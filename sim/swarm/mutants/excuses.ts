// Bugs that look much like what an excuse allows. Each shows that the check still bites beside that excuse.

import type { ExcuseName } from '../../world/check/excuses.ts';
import type { Mutant } from './mutant.ts';

const votes = 'cluster/objects/records/volumes/volume-votes.ts';

const byExcuse: Partial<Record<ExcuseName, Omit<Mutant, 'area'>>> = {
  'pod-on-lost-node': {
    name: 'lost-node-keeps-its-pods',
    oracle: 'converges',
    draw: { classes: ['crash'], users: ['claimant'] },
    what: 'a pod with the default toleration is never evicted from a lost node',
    edits: [
      {
        file: 'actors/leader/node/eviction-rules.ts',
        find: 'Math.min(least, tolerationSeconds)',
        replace: 'Math.min(least, tolerationSeconds < 300 ? tolerationSeconds : Infinity)',
      },
    ],
  },
  'restored-without-node': {
    name: 'restore-forces-live-pods',
    oracle: 'goes-after-its-containers',
    draw: { classes: [], users: ['archivist'] },
    what: 'a restore in place deletes pods by force although their node is ready',
    edits: [
      {
        file: 'actors/leader/controllers/volume-task/replace.ts',
        find: 'deletion(resources.pods, pod, { nowWallMs })',
        replace: 'deletion(resources.pods, pod, { nowWallMs, graceSeconds: 0 })',
      },
    ],
  },
  'copy-on-lost-node': {
    name: 'dead-node-blocks-volume',
    oracle: 'data-reads-back',
    draw: { classes: ['crash'], users: ['keeper'] },
    what: 'a volume starts no epoch while a node with one of its copies is down',
    edits: [
      {
        file: 'actors/leader/controllers/volume/replicated/epochs.ts',
        find: '  return best ?? {',
        replace: "  return (record.copies.some(({ node }) => facts.node(node).presence === 'down') ? null : best) ?? {",
      },
    ],
  },
  'short-rollback': {
    name: 'odd-copy-wins',
    oracle: 'promotes-in-sync-only',
    draw: { peers: 3, classes: ['replicas'], users: ['keeper'], chaosOnly: true },
    what: 'a copy that was rolled back by a moment wins the vote against the majority',
    edits: [
      {
        file: votes,
        find: 'const winner = majorityOf(ballots) ??',
        replace:
          'const most = majorityOf(ballots), winner = (most && ballots.find(({ value }) => value !== most.value)) ??',
      },
    ],
  },
  'damage-without-majority': {
    name: 'tie-goes-unreported',
    oracle: 'data-reads-back',
    draw: { peers: 2, classes: ['replicas'], users: ['keeper'] },
    what: 'a comparison passes over the blocks in which two copies differ',
    edits: [{ file: votes, find: 'undecided.push(block);', replace: 'continue;' }],
  },
  'ready-time-ahead': {
    name: 'ready-in-an-hour',
    oracle: 'converges',
    draw: { classes: [], users: ['database', 'daemon'] },
    what: 'a node with a true clock writes a time of readiness that is an hour ahead',
    edits: [
      {
        file: 'cluster/objects/conditions.ts',
        find: '?? now : now;',
        replace: "?? now : next.type === 'Ready' && !reason ? now.replace('T00', 'T01') : now;",
      },
    ],
  },
  'salvaged-stale-copy': {
    name: 'recovery-trusts-old-copies',
    oracle: 'volumes-recover',
    draw: { classes: [], users: ['keeper'] },
    what: 'after `shoal recover`, the copies that are left count as in sync, as in release 0.4.0',
    edits: [
      { file: 'actors/leader/controllers/volume/replicated/recovery.ts', find: 'lost.length === 0', replace: 'true' },
    ],
  },
  'salvaged-copy-lost': {
    name: 'salvaged-volume-never-opens',
    oracle: 'data-reads-back',
    draw: { classes: [], users: ['archivist'] },
    what: 'a salvaged volume starts no epoch, although its copy is alive',
    edits: [
      {
        file: 'actors/leader/controllers/volume/replicated/epochs.ts',
        find: '  return best ?? {',
        replace: '  return (record.beforeSalvage ? null : best) ?? {',
      },
    ],
  },
  'disk-on-lost-node': {
    name: 'pod-misses-its-disk',
    oracle: 'data-reads-back',
    draw: { classes: [], users: ['attacher'] },
    what: 'a pod gets an empty directory of its node in place of its CSI disk',
    edits: [
      {
        file: 'actors/agents/pod/volumes/csi/pod-mounts.ts',
        find: 'path: mount.path,',
        replace: "path: '/empty' + mount.path,",
      },
    ],
  },
};

export const excuseMutants: readonly Mutant[] = Object.values(byExcuse).map((mutant) => ({
  ...mutant,
  area: 'controllers',
}));
