// What becomes of a scenario before it is played on real hosts, and how its runs are summed up.

import { tmpdir } from 'node:os';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { candidatesFor } from '../../../../actors/leader/controllers/volume/replicated/observe.ts';
import { redundancyOf } from '../../../../cluster/objects/kinds/replicated-class.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import { place } from '../../../../cluster/state/indexes.ts';
import { contentsOf, createState, stateOf } from '../../../../cluster/state/state.ts';
import { imagesOf, usesReplication, withoutPulls, withTag } from '../../../../sim/real/manifests.ts';
import { pullWarnings } from '../../../../sim/real/missing-images.ts';
import { refusePrivileged } from '../../../../sim/real/privileges.ts';
import { notesOnIgnored, refuseUnreal } from '../../../../sim/real/refusals.ts';
import { rigNodesOf } from '../../../../sim/real/rig.ts';
import { checkPage, checkSaveFolder } from '../../../../sim/real/save.ts';
import { isCounted, tallyRuns as tallyOf } from '../../../../sim/real/tally.ts';
import { decide } from '../../../../sim/scenario/examine/verdict.ts';
import { createTimeline } from '../../../../sim/real/timeline.ts';
import { scenarioLimits } from '../../../../sim/scenario/limits.ts';
import { loadScenario } from '../../../../sim/scenario/file/load.ts';
import { scenarioCsv, scenarioPage } from '../../../../sim/scenario/output/scenario.ts';
import { isSkipped } from '../../../../sim/scenario/runner/manifests/apply.ts';
import { excerptOf } from '../../../../sim/scenario/runner/judging/output.ts';
import { runScenario } from '../../../../sim/scenario/runner/run.ts';
import { allManifests } from '../../../../sim/scenario/runner/images/used-images.ts';

const load = (given) => loadScenario({ nodes: [{ count: 3 }], ...given });
const pod = (container, name = 'web') => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name },
  spec: { containers: [{ name: 'main', image: 'web', ...container }] },
});

function refusalOf(check) {
  try {
    return check() ?? '';
  } catch ({ message }) {
    return message;
  }
}

test("each field that can't be real is refused by name, all at once", async () => {
  const scenario = await load({
    platform: 'kubernetes',
    nodes: [{ name: 'gpu', count: 2, resources: { 'nvidia.com/gpu': 1 } }],
    traffic: { clients: [{ service: 'web', rate: 1 }] },
    faults: [
      { at: '1s', degrade: 'node gpu-1', by: { clockAhead: '1m', loss: '1%' } },
      { at: '1s', degrade: 'pod web', by: { latency: '1s' }, direction: 'in' },
      { at: '1s', degrade: 'pod web', by: { loss: '1%' }, direction: 'in' },
    ],
    changes: [
      { fault: { degrade: 'pod web', by: { disk: 'full' } } },
      { fault: { degrade: 'all', by: { disk: 'full' } } },
    ],
  });
  const lines = refusalOf(() => refuseUnreal(scenario)).split('\n');
  assert.equal(
    lines.map((line) => line.split(': ')[1]),
    ['platform', 'traffic', 'nodes', 'faults[0].by.clockAhead', 'faults[1].by.latency', 'changes[0].fault.by.disk'],
  );
});

test('a witness keeps the quorum of two servers, runs no pod, and joins real hosts as one', async () => {
  const nodes = [{ count: 2 }, { name: 'judge', witness: true }];
  const template = { metadata: { labels: { app: 'web' } }, spec: pod({}).spec };
  const spec = { replicas: 3, selector: { matchLabels: { app: 'web' } }, template };
  const manifests = [{ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'web' }, spec }];
  const given = { nodes, manifests, duration: '40s', faults: [{ at: '1s', kill: 'node node-1' }] };
  assert.equal(Object.values((await runScenario(given)).placements), ['node-2', 'node-2', 'node-2']);
  const [first, , third] = rigNodesOf(await load(given));
  assert.equal([first.isWitness, third.isWitness, third.peerFlags], [false, true, first.peerFlags]);

  const mistakes = {
    'the first node founds': { nodes: nodes.toReversed() },
    "a worker can't be": { workers: 1 },
    'Kubernetes has no': { platform: 'kubernetes' },
    'a minority of the voters': { nodes: nodes.with(0, { count: 1 }) },
  };
  for (const [message, more] of Object.entries(mistakes))
    assert.match(await load({ nodes, ...more }).catch(String), message);
});

test("the clients' node holds no copy, and isn't a third server", async () => {
  const office = { name: 'office', taints: [{ key: 'office', effect: 'NoSchedule' }] };
  const spec = {
    storageClassName: 'replicated',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '1Gi' } },
  };
  const user = pod({ volumeMounts: [{ name: 'data', mountPath: '/data' }] });
  user.spec.volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  const given = {
    nodes: [{ count: 2 }, { name: 'judge', witness: true }, office],
    workers: 1,
    spare: ['node office', 'node node-1'],
    manifests: [{ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data' }, spec }, user],
    duration: '5s',
  };
  const contents = { ...contentsOf(createState()) };
  let volume;
  function look({ list }) {
    [volume] = list({ apiVersion: 'v1', kind: 'PersistentVolume' });
    for (const node of list({ apiVersion: 'v1', kind: 'Node' })) place(contents, keyOf(resources.nodes, node), node);
  }
  await runScenario(given, { finally: { look } });
  const candidates = candidatesFor(stateOf(contents)).map(({ name }) => name);
  assert.equal([candidates, redundancyOf(volume).minCopies], [['node-1', 'node-2'], 1]);
});

/** The table has the failures of the runs that count. */
function tallyRuns(runs, requiresFaults) {
  const { text, problems } = tallyOf(runs, requiresFaults);
  const properties = runs.filter((run) => run.hasFailed && isCounted(run)).map(() => ({ verdict: 'violated' }));
  return { text, exitCode: decide({ table: { properties, passed: properties.length === 0 }, problems }).exitCode };
}

test('the verdict names the faults that struck in no run, and fails for them only on request', () => {
  const runs = [
    ['a', 'b'],
    ['b', 'c'],
  ].map((unstruck) => ({ seed: 1, hasFailed: false, doubts: [], unstruck }));
  assert.equal(tallyRuns(runs), { text: 'Passed in 2 of 2 runs. 1 fault never struck: b.', exitCode: 0 });
  assert.is(tallyRuns(runs, true).exitCode, 1);
  assert.is(tallyRuns([runs[0], { ...runs[1], unstruck: ['c'] }], true).exitCode, 0);
});

test('any node may be removed, also the one that founds the cluster', async () => {
  const scenario = await load({ changes: [{ removeNodes: 'node node-1' }] });
  assert.is(rigNodesOf(scenario)[0].name, 'node-1');
  assert.not.throws(() => refuseUnreal(scenario));
});

test('fields that only describe an image are ignored with a note', async () => {
  const scenario = await load({ images: [{ startup: '1s' }, { match: 'db', pull: '1s' }] });
  refuseUnreal(scenario);
  assert.equal(notesOnIgnored(scenario), ['real images behave as they do, so these fields are ignored: pull, startup']);
});

test('a privileged container needs the flag, also in a step', async () => {
  async function refusalFor(securityContext) {
    const scenario = await load({ changes: [{ apply: [pod({ securityContext })] }] });
    return refusalOf(() => refusePrivileged(allManifests(scenario)));
  }
  assert.match(await refusalFor({ privileged: true }), /securityContext: a privileged container .* add --privileged/);
  assert.match(await refusalFor({ capabilities: { add: ['NET_ADMIN', 'cap_sys_admin'] } }), 'cap_sys_admin of main');
  assert.is(await refusalFor({ privileged: false, capabilities: { add: ['NET_ADMIN', 'CAP_IPC_LOCK'] } }), '');
});

test('no pod pulls its image, and the hosts get those of steps and rules too', async () => {
  const scenario = withoutPulls(
    await load({
      manifests: [pod({ image: 'db:1@sha256:0123', imagePullPolicy: 'Always' })],
      changes: [{ patch: [pod({ image: 'db:2' })] }, { delete: [pod({ image: 'gone' }, 'other')] }],
      images: [{ match: 'operand:3' }, { match: 'db' }, { match: '*:4' }, { match: 'registry:5000/db' }],
    }),
  );
  assert.equal(scenario.manifests[0].object.spec.containers, [
    { name: 'main', image: 'db:1', imagePullPolicy: 'IfNotPresent' },
  ]);
  assert.equal(imagesOf(scenario), ['db:1', 'db:2', 'operand:3']);
  const pinned = await load({ manifests: [pod({ image: 'registry:5000/db@sha256:0123' })] });
  assert.match(
    refusalOf(() => withoutPulls(pinned)),
    'image: real hosts find an image by its tag',
  );
});

test('the programs for replicated claims are needed by any replicated class', async () => {
  const storageClass = (name, rest) => ({
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name },
    ...rest,
  });
  const claim = (storageClassName) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'data' },
    spec: { storageClassName },
  });
  const ephemeral = pod({});
  ephemeral.spec.volumes = [{ name: 'data', ephemeral: { volumeClaimTemplate: { spec: claim('replicated').spec } } }];
  const uses = async (...manifests) => usesReplication(await load({ manifests }));
  assert.ok(await uses(claim('replicated')));
  assert.ok(await uses(ephemeral));
  assert.ok(await uses(storageClass('safe', { provisioner: 'replicated.shoal.dev' }), claim('safe')));
  assert.ok(usesReplication(await load({ changes: [{ patch: [storageClass('replicated')] }] })));
  assert.not(await uses(storageClass('other', { provisioner: 'example.com/other' }), claim('other'), pod({})));
});

test('the voters join first, and later nodes wait', async () => {
  const nodes = rigNodesOf(
    await load({
      nodes: [{ count: 3, cpu: '500m', memory: '1Ki', zones: ['a'] }],
      workers: 1,
      voters: ['node-2'],
      changes: [{ addNodes: { name: 'late' } }],
    }),
  );
  assert.equal(
    nodes.map(({ name, isWorker, startsLater }) => [name, isWorker, startsLater]),
    [
      ['node-2', false, false],
      ['node-1', false, false],
      ['node-3', true, false],
      ['late', false, true],
    ],
  );
  assert.is(
    nodes[0].peerFlags.join(' '),
    '--cpu=500m --memory=1024 --system-reserved=cpu=0,memory=0 --node-labels topology.kubernetes.io/zone=a',
  );
});

test('a later node with taints is tainted from its first moment', async () => {
  const taints = [{ key: 'gpu', effect: 'NoSchedule' }];
  const changes = [{ addNodes: { name: 'gpu', taints } }, { addNodes: { name: 'plain' } }];
  const nodes = rigNodesOf(await load({ nodes: [{ name: 'first', taints }], changes }));
  assert.equal(
    nodes.filter(({ peerFlags }) => peerFlags.includes('--cloud-provider=external')).map(({ name }) => name),
    ['gpu'],
  );
});

test('only the latest of an image without a tag is copied', () => {
  assert.equal(['db', 'db:1', 'registry:5000/db'].map(withTag), ['db:latest', 'db:1', 'registry:5000/db:latest']);
});

test("a page or a folder that can't be written is refused before any run", () => {
  const { filename, dirname } = import.meta;
  assert.throws(() => checkPage(`${filename}/pages/run.html`), /is not a folder/);
  assert.throws(() => checkSaveFolder(`${filename}/runs`), /is not a folder/);
  assert.throws(() => checkPage(dirname), /needs a file/);
  checkPage(`${tmpdir()}/no/such/folder/run.html`);
});

test('a run on a computer that was too busy counts neither way', () => {
  const run = (seed, hasFailed, ...doubts) => ({ seed, hasFailed, doubts });
  assert.equal(tallyRuns([run(1, true), run(1, true), run(2, false)]), {
    text: 'Failed in 2 of 3 runs (seed 1).',
    exitCode: 1,
  });
  assert.equal(tallyRuns([run(1, false), run(2, true, 'it was busy')]), {
    text: "Passed in 1 of 1 run. 1 run didn't count, the first because it was busy.",
    exitCode: 2,
  });
  assert.is(tallyRuns([run(1, true), run(2, true, 'it was busy')]).exitCode, 1);
  assert.is(tallyRuns([run(1, false), run(2, false, 'it was busy')]).exitCode, 0);
  assert.is(tallyRuns([run(1, false, 'it was busy')]).exitCode, 2);
});

test("the page and the CSV of a run that doesn't count say so", async () => {
  const passed = await runScenario({ nodes: [{}], duration: '1s', expect: [{ maxTimeWithoutQuorum: '1s' }] });
  const [counted, doubtful] = [[], ['it was busy']].map((doubts) => ({ ...passed, real: { doubts, events: [] } }));
  assert.match(scenarioPage(counted), 'Passed</b> · seed');
  assert.match(scenarioPage(doubtful), "Doesn't count</b>, because it was busy · seed");
  assert.match(scenarioCsv([counted, doubtful]), /,counts\s+.*,true\s+.*,false\s+$/);
  assert.not.match(scenarioCsv([passed]), 'counts');
});

test("a pod that can't get its image is told how to", () => {
  function warningsFor(container, reason) {
    const status = { containerStatuses: [{ name: 'main', state: { waiting: { reason } } }] };
    return pullWarnings({ object: { ...pod(container), status } });
  }
  assert.equal(warningsFor({ image: 'db:1' }, 'ErrImagePull'), [
    "the hosts can't pull db:1; list it as images: [{match: 'db:1'}]",
  ]);
  assert.match(warningsFor({ imagePullPolicy: 'Always' }, 'ImagePullBackOff')[0], /'web:latest'.*IfNotPresent/);
  assert.equal(warningsFor({}, 'CrashLoopBackOff'), []);
});

test('a failure after the last line is shown with the end of the output', () => {
  const lines = Array.from({ length: 5_000 }, (_, at) => ({ at, text: '' }));
  const lastShown = (failedAt) => excerptOf({ lines, printers: [{}] }, failedAt).output.lines.at(-1).at;
  assert.equal([undefined, 6_000, 3_000, 0].map(lastShown), [4_999, 4_999, 3_499, 1_999]);
});

test('a timeline says when it leaves Events out, and still takes what the hosts do', () => {
  const notes = [];
  const timeline = createTimeline(Date.now, (note) => notes.push(note));
  for (let i = 0; i < scenarioLimits.eventsMax; i++) timeline.add('EVENT', 'kept');
  assert.equal(notes, []);
  for (let i = 0; i < 3; i++) timeline.add('EVENT', 'dropped');
  timeline.add('HOST', 'a is off');
  assert.equal(
    timeline.entries.slice(scenarioLimits.eventsMax - 1).map(({ text }) => text),
    ['kept', 'later Events are left out', 'a is off'],
  );
  assert.equal(notes, ['the timeline has only the first 10000 Events']);
});

test('webhook configurations are applied on real hosts', async () => {
  const webhook = {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingWebhookConfiguration',
    metadata: { name: 'w' },
  };
  const scenario = await load({ manifests: [webhook] });
  assert.equal(
    [scenario, withoutPulls(scenario)].map(({ manifests }) => isSkipped(manifests[0])),
    [true, false],
  );
});

test.run();
