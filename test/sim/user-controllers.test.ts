// Users' controllers in the simulator: the example's bug is found, its fixes hold, and the runtime keeps its promises.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createMachine } from 'xstate';
import { runScenario, scenarioText } from '../../sim/index.ts';

const example = (file) => `examples/controller/${file}`;

const backups = (module, faults) => runScenario({
  duration: '40s', nodes: [{ count: 3 }], manifests: [example('crd.yaml')],
  controllers: [{ module: example(module), ...faults }],
  changes: [{ at: '5s', apply: [example('backups.yaml')] }],
  faults: [{ at: '1s', crash: 'all', for: '1s' }],
  expect: [{ objects: { apiVersion: 'batch/v1', kind: 'Job' }, atMost: 2, finally: 2 }],
});

test('the example scenario finds the bug, and the seed repeats it exactly', async () => {
  let result = { passed: true };
  for (let seed = 1; seed <= 50 && result.passed; seed += 1) result = await runScenario(example('scenario.yaml'), { seed });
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
const host = (controller, options, faults = {}) => runScenario({
  duration: '10s', nodes: [{}], manifests: [template],
  controllers: [{ module: { name: 'test', for: template, ...controller }, ...faults }],
}, options);

test('a failed reconcile backs off, and a requeue waits in simulated time', async () => {
  const times = [];
  await host({
    reconcile(_, { now }) {
      if (times.push(now()) <= 2) throw new Error('not yet');
      return times.length === 3 ? { requeueAfterMs: 5000 } : undefined;
    },
  });
  assert.equal(times.map((time) => time - times[0]), [0, 100, 300, 5300]);
});

test('an owned object wakes its owner, never during a reconcile, and checks see every commit', async () => {
  const secret = { apiVersion: 'v1', kind: 'Secret', namespace: 'default' };
  const steps = [];
  const isEmpty = (cluster) => cluster.list(secret).length === 0;
  const { expectations } = await host({
    owns: [secret],
    async reconcile({ apiVersion, kind, metadata: { name, uid } }, { client, sleep }) {
      const child = { apiVersion, kind: 'Secret', metadata: { name, ownerReferences: [{ apiVersion, kind, name, uid }] } };
      await (steps.push('begin') === 1 ? client.create(child) : client.delete(child));
      await sleep(1000);
      steps.push('end');
    },
  }, { always: { isEmpty }, finally: { isEmpty } });
  assert.is(steps.join(' '), 'begin end begin end begin end');
  assert.equal(expectations.map(({ passed }) => passed), [false, true]);
});

test('no code of a crashed controller runs, not even its finally blocks', async () => {
  let begun = 0, ended = 0;
  await host({
    async reconcile(object, { client }) {
      begun += 1;
      await client.patch(object, {}).finally(() => { ended += 1; });
    },
  }, {}, { crashRate: 1 });
  assert.ok(begun > 5);
  assert.is(ended, 0);
});

test('a machine that fails is restarted', async () => {
  const fail = () => { throw new Error('broken'); };
  const { log } = await host({ machine: createMachine({ after: { 4000: { actions: fail } } }) });
  assert.equal(log.map(({ message }) => message), Array(2).fill('test: the machine for subject failed: broken; restarting it'));
});

test.run();
