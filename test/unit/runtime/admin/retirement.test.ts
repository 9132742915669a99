// Tests the planning of a node removal: when it is refused, which nodes are drained, and which data is moved or lost.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { decideRetirement } from '../../../../runtime/admin/chores/retirement.ts';

const on = (kind, subject, volume) => ({
  node: 'c',
  kind,
  subject,
  volume: { name: volume },
  message: 'Here.',
  fix: 'Fix.',
});
const localClaim = on('local-data', 'claim/shop/db', 'local');
const lastCopy = on('last-copy', 'claim/shop/rows', 'replicated');
const podFiles = on('local-data', 'deployment/shop/web');

const replicatedOn = (...nodes) => ({
  name: 'replicated',
  claim: 'shop/rows',
  requiredCopies: 2,
  copies: nodes.map((node) => ({ node, state: 'InSync' })),
});

/** Plans the removal of the `leaving` nodes, by default c, from a cluster of a, b and c. */
function decide({ leaving = ['c'], dead = [], cordoned = [], dependencies = [], volumes = [], ...flags }) {
  const names = ['a', 'b', 'c'];
  const nodes = names.map((name) => ({
    metadata: { name },
    spec: { unschedulable: cordoned.includes(name) },
    status: { conditions: [{ type: 'Ready', status: dead.includes(name) ? 'Unknown' : 'True' }] },
  }));
  const members = names.map((name) => ({ name, liveness: dead.includes(name) ? 'dead' : 'alive' }));
  const storage = { volumes: [{ name: 'local', claim: 'shop/db', requiredCopies: 1, copies: [] }, ...volumes] };
  const decision = decideRetirement({ leaving, nodes, status: { members }, storage, dependencies }, flags);
  const subjects = (items) => items.map(({ subject }) => subject);
  return { ...decision, lost: subjects(decision.lost), warnings: subjects(decision.warnings) };
}

const refused = (text) => `nothing was changed. ${text} To give that data up, pass --force.`;
const both = ['b', 'c'];

const lacksMemory = { ...on('pod', 'deployment/shop/db'), missingBytes: 1 };
const shortage =
  'nothing was changed. Here. Add a node with `shoal add`, or stop a service first. To go on without moving any pod, pass --force.';

const cases = [
  ['removal is refused if the other nodes lack memory', { dependencies: [lacksMemory] }, { refusal: shortage }],
  ['--force accepts a lack of memory', { dependencies: [lacksMemory], force: true }, { refusal: null }],
  [
    'a dead node is removed even if the other nodes lack memory',
    { dependencies: [lacksMemory], dead: ['c'] },
    { refusal: null },
  ],
  ['a live node is drained before it is removed', {}, { refusal: null, drained: ['c'], stopsPods: false }],
  ['a dead node has no pods left to stop', { dead: ['c'] }, { drained: [], stopsPods: false }],
  ["--force stops a node's pods without a drain", { force: true }, { drained: [], stopsPods: true }],
  ['nothing is drained if no other node takes pods', { cordoned: ['a', 'b'] }, { drained: [], stopsPods: true }],
  [
    "a leaving node's local claim is moved",
    { dependencies: [localClaim] },
    { refusal: null, claimsToMove: ['shop/db'], lost: [] },
  ],
  [
    '--force abandons the data of a local claim',
    { dependencies: [localClaim], force: true },
    { refusal: null, claimsToMove: [], lost: ['claim/shop/db'] },
  ],
  [
    'with --move-claims, a local claim is moved even if --force is given',
    { dependencies: [localClaim], force: true, moveClaims: true },
    { claimsToMove: ['shop/db'], lost: [] },
  ],
  [
    'removing a dead node with a local claim is refused, without suggesting a fix that needs the node',
    { dependencies: [localClaim], dead: ['c'] },
    { refusal: refused('Here.') },
  ],
  [
    "removal is refused if a pod keeps data outside a claim, where it can't be moved",
    { dependencies: [podFiles] },
    { refusal: refused('Here. Fix.') },
  ],
  ["a volume's last copy is moved off a live node", { dependencies: [lastCopy] }, { refusal: null, lost: [] }],
  [
    "removing a dead node with a volume's last copy is refused",
    { dependencies: [lastCopy], dead: ['c'] },
    { refusal: refused('Here.') },
  ],
  ["--force abandons a volume's last copy", { dependencies: [lastCopy], force: true }, { lost: ['claim/shop/rows'] }],
  [
    '--force abandons a volume whose good copies are all on leaving nodes',
    { leaving: both, volumes: [replicatedOn('b', 'c')], force: true },
    { lost: ['claim/shop/rows'] },
  ],
  [
    "access grants and pods that depend on the node cause warnings, but its Raft vote doesn't",
    { dependencies: [on('grant', 'grant/ada'), on('pod', 'pod/shop/x'), on('vote', 'cluster')] },
    { refusal: null, warnings: ['grant/ada', 'pod/shop/x'] },
  ],
  [
    "shrinking to one node requires lowering the volumes' minimum copies, including moved claims",
    { leaving: both, volumes: [replicatedOn('a', 'b', 'c')], dependencies: [localClaim] },
    { shrinking: { copies: 1, claims: ['shop/rows', 'shop/db'], isRequired: true } },
  ],
  [
    "dead nodes can be removed without lowering the volumes' minimum copies",
    { leaving: both, dead: both, volumes: [replicatedOn('a')] },
    { shrinking: { copies: 1, claims: ['shop/rows'], isRequired: false } },
  ],
];

for (const [title, given, expected] of cases) {
  test(title, () => {
    const decision = decide(given);
    for (const [field, value] of Object.entries(expected)) assert.equal(decision[field], value, field);
  });
}

test('the last member cannot leave, even by force', () => {
  assert.match(decide({ leaving: ['a', 'b', 'c'], force: true }).refusal, 'the last member cannot leave');
});

test.run();
