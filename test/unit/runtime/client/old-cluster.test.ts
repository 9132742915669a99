// A command changes no cluster below the assumed feature level.

import { Readable } from 'node:stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { computer, runOn } from '../../../../runtime/client/computer.ts';
import { createLevelCheck, OldCluster } from '../../../../runtime/client/old-cluster.ts';
import { NoAnswer } from '../../../../runtime/client/repeats.ts';
import { sendRequest } from '../../../../runtime/client/transport.ts';

const status = '/shoal/v1/status';
const level = '/shoal/v1/level';
const maps = '/api/v1/namespaces/shop/configmaps';

/** `answers` has the body or the error code of each path. */
function cluster(answers) {
  const sent = [];
  async function exchange(_endpoint, _server, { method, path }) {
    sent.push(`${method} ${path}`);
    const answer = answers[path] ?? (path === level ? 404 : {});
    if (answer instanceof Error) throw answer;
    const statusCode = typeof answer === 'number' ? answer : 200;
    return Object.assign(Readable.from([JSON.stringify(answer)]), { statusCode, headers: {} });
  }
  const endpoint = { servers: ['https://a'], checkLevel: createLevelCheck() };
  const send = (method, path) =>
    runOn({ ...computer(), exchange }, () => sendRequest(endpoint, { method, path }, {})).catch((error) => error);
  return { sent, send };
}

test('an old cluster may be read and told to finish its upgrade, but gets no other write', async () => {
  const { sent, send } = cluster({ [status]: { upgrade: { level: 10 } } });
  const refusal = await send('POST', maps);
  assert.instance(refusal, OldCluster);
  assert.match(refusal.message, 'at feature level 10, and this command needs 11. Upgrade it to 0.11.0');
  assert.instance(await send('DELETE', maps), OldCluster);
  await send('GET', maps);
  await send('POST', '/shoal/v1/upgrade');
  assert.equal(sent, [`GET ${level}`, `GET ${status}`, `GET ${maps}`, 'POST /shoal/v1/upgrade']);
});

test('a member of this release is asked for its level alone', async () => {
  const { sent, send } = cluster({ [level]: { level: 11 } });
  await send('POST', maps);
  assert.equal(sent, [`GET ${level}`, `POST ${maps}`]);
  assert.instance(await cluster({ [level]: { level: 10 } }).send('POST', maps), OldCluster);
});

test("an older member's level comes from the status, or from a colleague's namespace", async () => {
  for (const [answers, isRefused] of [
    [{ [status]: { upgrade: { level: 11 } } }, false],
    [{ [status]: { name: 'a peer of 0.1.0' } }, true],
    [{ [status]: { probesPaths: true } }, false],
    [{ [status]: 403, '/shoal/v1/deploy/shop': { level: 10 } }, true],
    [{ [status]: 403, '/shoal/v1/deploy/shop': { level: 12 } }, false],
    [{ [status]: 403, '/shoal/v1/deploy/shop': 403 }, false],
  ])
    assert.is((await cluster(answers).send('POST', maps)) instanceof OldCluster, isRefused, JSON.stringify(answers));
});

test('a write whose check got no answer counts as unsent, and is checked again', async () => {
  const answers = { [status]: new NoAnswer('timed out', true) };
  const { send } = cluster(answers);
  assert.is((await send('POST', maps)).wasSent, false);
  answers[status] = { upgrade: { level: 10 } };
  assert.instance(await send('POST', maps), OldCluster);
});

test.run();
