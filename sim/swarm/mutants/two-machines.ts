// Deliberate bugs in the rules for two machines alone.

import type { Edit, Mutant } from './mutant.ts';
import { writers } from './mutant.ts';

const mutant = (name: string, what: string, edit: Edit): Mutant => ({
  name,
  area: 'controllers',
  oracle: 'two-machines',
  draw: { peers: 2, classes: [], users: writers },
  what,
  edits: [edit],
});

export const twoMachineMutants: readonly Mutant[] = [
  mutant('volume-pod-ignores-voter', 'on two machines, a pod with a replicated volume runs on either', {
    file: 'actors/leader/scheduler/sole-voter.ts',
    find: 'view.nodes.size === 2',
    replace: 'false',
  }),
  mutant(
    'pair-spreads-late',
    'on two machines, replicas wait a minute before they spread to the node that has returned',
    { file: 'actors/leader/planner/controller.ts', find: ' || soleVoterIn(current.view) !== undefined', replace: '' },
  ),
  mutant('stale-copy-accepted', 'a recovery accepts a copy that was known to be behind', {
    file: 'cluster/state/recovery.ts',
    find: 'unconfirmed.kept.includes(node)',
    replace: 'true',
  }),
  mutant('acceptance-salvages-again', 'a repeated acceptance starts a working volume over', {
    file: 'actors/member/serving/routes/volumes/salvage-requests.ts',
    find: '  if (!record.unconfirmed) return { ops: [], answer: {} };\n',
    replace: '',
  }),
  mutant('lost-copy-stays-in-use', "the old voter's copy is no leftover when its node joins again", {
    file: 'actors/leader/controllers/volume/replicated/recovery.ts',
    find: "record.copies.filter(({ node }) => facts.membership(node) !== 'none')",
    replace: 'record.copies',
  }),
  mutant('old-voter-asks-late', 'an old voter that boots runs its pods until gossip finds the survivor silent', {
    file: 'actors/member/membership/membership.ts',
    find: 'caughtUp: askIfSoleVoter,',
    replace: 'caughtUp() {},',
  }),
  mutant('leftover-is-no-problem', "the status doesn't mention the old voter's copy", {
    file: 'actors/member/status/volumes/leftover-problems.ts',
    find: '!file.isBeingDeleted && !isRetained(state, file)',
    replace: 'false',
  }),
  mutant('split-copy-not-taken', 'a leftover that becomes a new claim stays under its old name', {
    file: 'actors/agents/replicated/store-tasks.ts',
    find: 'copy.takenFrom !== undefined',
    replace: 'false',
  }),
];
