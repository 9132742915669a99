// A log and an exec from another peer come in parts. Where the last of them was lost, and nothing followed
// that would have shown the gap, the client once waited for ever; and where only a log's end arrived, it took
// what it had for all. Here half of what the peer that runs the pod says is lost, a while for each request.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { accepted, calmPlan, createScene, isReady } from '../world.ts';

const rounds = 140, harshRounds = 120, lossMs = 500, patienceMs = 45_000, podsPath = '/api/v1/namespaces/default/pods';
const pod = {
  apiVersion: 'v1', kind: 'Pod', metadata: { name: 'app' },
  spec: {
    containers: [{ name: 'app', image: 'shoal/app:1', env: [{ name: 'SIM_PRINT', value: 'one|two|three' }] }],
  },
};

/** Each request has an end, whatever it is; what ends well is whole. */
function ask(subresource: string, query: string, headers: Readonly<Record<string, string>>): void {
  const plan = calmPlan(3, 3), scene = createScene(plan), { world } = scene;
  scene.form();
  accepted(scene.call(1, 'POST', podsPath, pod), 201);
  scene.until('the pod runs', () => scene.pods().some(isReady), 30_000);
  const node = scene.pods()[0]?.spec.nodeName, path = `${podsPath}/app/${subresource}`;
  const runs = world.machines.find(({ name }) => name === node)?.number ?? 0;
  const asked = runs === 1 ? 2 : 1;

  function read(what: string): string {
    let text = '', end = '';
    world.request(asked, { method: 'GET', path, query, headers, body: null }, {
      answer: ({ status }) => { end = `answered ${status}`; }, broken: (reason) => { end = reason; },
      chunk: (more) => { text += more; }, end: () => { end = 'whole'; },
      flow: (_, more) => { text += more; },
      flowEnd: (_, { type }) => { end = type === 'exited' ? 'whole' : type; },
    });
    scene.until(`an end of ${what}`, () => end !== '', patienceMs);
    return end === 'whole' ? text : '';
  }
  const whole = read('the first request');
  assert.is.not(whole, '');
  let well = 0;
  for (let round = 1; round <= rounds; round += 1) {
    const conditions = { ...plan.links, lossPpm: round <= harshRounds ? 500_000 : 100_000 };
    scene.strike({ kind: 'links', forMs: lossMs, links: [[runs, asked]], conditions });
    const text = read(`request ${round}`);
    if (text !== '') {
      assert.is(text, whole, `request ${round}`);
      well += 1;
    }
    scene.pass(lossMs);
  }
  assert.ok(well > 0 && well < rounds, `${well} of ${rounds} ended well`);
}

test('a log ends, whatever is lost of it',
  () => ask('log', '', {}));
test('an exec ends, whatever is lost of it',
  () => ask('exec', 'command=echo&command=hello&container=app&stdout=true', { upgrade: 'websocket' }));

test.run();
