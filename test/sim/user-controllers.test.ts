// Users' controllers in the simulator: the example's bug is found, its fixes hold, and the runtime keeps its promises.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createMachine } from 'xstate';
import { runScenario, scenarioText } from '../../sim/index.ts';

const example = (file) => `examples/controller/${file}`;

const backups = (module, faults) =>
  runScenario({
    duration: '40s',
    nodes: [{ count: 3 }],
    manifests: [example('crd.yaml')],
    controllers: [{ module: example(module), ...faults }],
    changes: [{ at: '5s', apply: [example('backups.yaml')] }],
    faults: [{ at: '1s', crash: 'all', for: '1s' }],
    expect: [{ objects: { apiVersion: 'batch/v1', kind: 'Job' }, atMost: 2, finally: 2 }],
  });

test('the example scenario finds the bug, and the seed repeats it exactly', async () => {
  let result = { passed: true };
  for (let seed = 1; seed <= 50 && result.passed; seed += 1)
    result = await runScenario(example('scenario.yaml'), { seed });
  assert.match(scenarioText(result), /FAIL {2}Job objects: at most 2/);
  assert.equal(await runScenario(example('scenario.yaml'), { seed: result.seed }), result);
  assert.ok((await backups('buggy.mts', {})).passed);
});

for (const module of ['fixed.mts', 'machine.mts']) {
  test(`${module} withstands crashes and lost replies`, async () => {
    const result = await backups(module, { crashRate: 0.3, lostReplyRate: 0.3, watchDelay: '1s' });
    assert.ok(result.passed, scenarioText(result));
    assert.ok(result.log.some(({ message }) => /crashed|lost/.test(message)));
  });
}

const template = { apiVersion: 'v1', kind: 'LimitRange', metadata: { name: 'subject' }, spec: { limits: [] } };
const host = (controller, options, faults = {}) =>
  runScenario(
    {
      duration: '10s',
      nodes: [{}],
      manifests: [template],
      controllers: [{ module: { name: 'test', for: template, ...controller }, ...faults }],
    },
    options,
  );

test("an operator's pods are measured as one application, which is down only while none of them is ready", async () => {
  const kind = { apiVersion: 'example.com/v1', kind: 'Database' };
  const definition = {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: 'databases.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { kind: 'Database', plural: 'databases' },
      versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }],
    },
  };
  async function reconcile({ metadata: { namespace, name, uid } }, { client }) {
    for (const node of ['a', 'b']) {
      const ownerReferences = [{ ...kind, name, uid, controller: true }];
      const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { namespace, name: `${name}-${node}`, ownerReferences } };
      const spec = { nodeSelector: { 'kubernetes.io/hostname': node }, containers: [{ name: 'db', image: 'db' }] };
      if ((await client.get(pod)) === null) await client.create({ ...pod, spec });
    }
  }
  const { applications, symptoms } = await runScenario({
    duration: '30s',
    nodes: ['a', 'b', 'c'].map((name) => ({ name })),
    manifests: [definition, { ...kind, metadata: { name: 'orders' } }],
    controllers: [{ module: { name: 'test', for: kind, reconcile } }],
    faults: [{ at: '10s', crash: 'node a', for: '5s' }],
  });
  assert.equal(
    applications.map((each) => [each.kind, each.name, each.replicas, each.downtimeSeconds]),
    [['Database', 'orders', 2, 0]],
  );
  assert.ok(applications[0].timeline.some(({ ready }) => ready === 1));
  assert.equal(symptoms, []);
});

test('a failed reconcile backs off, and a requeue waits in simulated time', async () => {
  const times = [];
  await host({
    reconcile(_, { now }) {
      if (times.push(now()) <= 2) throw new Error('not yet');
      return times.length === 3 ? { requeueAfterMs: 5000 } : undefined;
    },
  });
  assert.equal(
    times.map((time) => time - times[0]),
    [0, 100, 300, 5300],
  );
});

test('an owned object wakes its owner, never during a reconcile, and checks see every commit', async () => {
  const secret = { apiVersion: 'v1', kind: 'Secret', namespace: 'default' };
  const steps = [];
  const isEmpty = (cluster) => cluster.list(secret).length === 0;
  const { expectations } = await host(
    {
      owns: [secret],
      async reconcile({ apiVersion, kind, metadata: { name, uid } }, { client, sleep }) {
        const child = {
          apiVersion,
          kind: 'Secret',
          metadata: { name, ownerReferences: [{ apiVersion, kind, name, uid }] },
        };
        await (steps.push('begin') === 1 ? client.create(child) : client.delete(child));
        await sleep(1000);
        steps.push('end');
      },
    },
    { always: { isEmpty }, finally: { isEmpty } },
  );
  assert.is(steps.join(' '), 'begin end begin end begin end');
  assert.equal(
    expectations.map(({ passed }) => passed),
    [false, true],
  );
});

test('no code of a crashed controller runs, not even its finally blocks', async () => {
  let begun = 0,
    ended = 0;
  await host(
    {
      async reconcile(object, { client }) {
        begun += 1;
        await client.patch(object, {}).finally(() => {
          ended += 1;
        });
      },
    },
    {},
    { crashRate: 1 },
  );
  assert.ok(begun > 5);
  assert.is(ended, 0);
});

test('a machine that fails is restarted', async () => {
  const fail = () => {
    throw new Error('broken');
  };
  const { log } = await host({ machine: createMachine({ after: { 4000: { actions: fail } } }) });
  assert.equal(
    log.map(({ message }) => message),
    Array(2).fill('test: the machine for subject failed: broken; restarting it'),
  );
});

const verdicts = ({ expectations }) => expectations.map(({ expected, actual }) => `${expected}: ${actual}`).join('\n');
const throwing = (error) => () => {
  throw error;
};

test('a controller that never succeeds fails the run, and its errors are printed', async () => {
  const result = await host({ reconcile: (object) => object.spec.nothing.here });
  assert.not.ok(result.passed);
  assert.match(
    verdicts(result),
    /^controller test succeeds: the last 7 attempts at LimitRange subject failed: TypeError/,
  );
  assert.match(scenarioText(result), /Controller test: 0 writes, 7 errors; the last: TypeError/);
  assert.match(
    verdicts(await host({ machine: createMachine({ entry: throwing(new Error('no')) }) })),
    /succeeds: .* failed: no$/,
  );
  const misspelled = await host({ for: { apiVersion: 'v1', kind: 'Limit' }, reconcile() {} });
  assert.is(verdicts(misspelled), 'controller test succeeds: the cluster has no kind "Limit" in v1');
});

test('errors after a success fail the run only if they are programming errors, and lost replies never do', async () => {
  const after = (error) => {
    let calls = 0;
    return host({ reconcile: () => ((calls += 1) === 1 ? { requeueAfterMs: 10 } : throwing(error)()) });
  };
  const waiting = await after(new Error('not yet'));
  assert.ok(waiting.passed);
  assert.match(waiting.warnings[0], /attempts at LimitRange subject failed: not yet/);
  assert.not.ok((await after(new TypeError('oops'))).passed);
  assert.ok(
    (await host({ reconcile: (object, { client }) => client.patch(object, {}) }, {}, { lostReplyRate: 1 })).passed,
  );
});

test('a controller that never settles fails the run, but periodic work does not', async () => {
  const counting = (pauseMs) =>
    host({
      async reconcile(object, { client, sleep, now }) {
        await sleep(pauseMs);
        await client.patch(object, { metadata: { labels: { at: `${now()}` } } });
      },
    });
  assert.match(verdicts(await counting(200)), /^controller test settles: it wrote to \S+\/subject \d+ times in/);
  assert.ok((await counting(1000)).passed);
  assert.match(
    verdicts(await host({ reconcile: () => ({ requeueAfterMs: 0 }) })),
    /settles: .* at once, and was stopped/,
  );
  const polling = await host({
    reconcile: (object, { client }) => client.patch(object, {}).then(() => ({ requeueAfterMs: 200 })),
  });
  assert.ok(polling.passed && polling.controllers[0].writes > 40);
});

test.run();
