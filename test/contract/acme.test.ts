// The ACME port's contract: the real adapter against Pebble on loopback, and the simulated one.

import { execFile, spawn, spawnSync } from 'node:child_process';
import { createHash, createPublicKey, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { newKeyPair, newSiteKey } from '../../cluster/api/certificates/key-pair.ts';
import { createAcme } from '../../runtime/api/acme.ts';
import { createSimAcme } from '../../sim/world/ports/acme.ts';
import { createHeap } from '../../sim/world/ports/heap.ts';
import { until } from '../e2e/cluster.ts';
import { startPebble } from '../trials/acme/pebble.ts';
import { beforeAll } from '../before-all.ts';

const accountKey = newKeyPair(randomUUID).pem;
const [key, otherKey] = [1, 2].map(() => newSiteKey(randomUUID));
const { crv, kty, x, y } = createPublicKey(accountKey).export({ format: 'jwk' });
const thumbprint = createHash('sha256').update(JSON.stringify({ crv, kty, x, y })).digest('base64url');

async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return server.address().port;
}

async function real() {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-acme-'));
  const proxy = createServer(({ url, headers }, response) =>
    response.end(headers.host.startsWith('silent') ? '\x1b[2J' : `${url.split('/').at(-1)}.${thumbprint}`),
  );
  const spares = [1, 2, 3, 4].map(() => createServer()),
    [httpPort, ...ports] = await Promise.all([proxy, ...spares].map(listen));
  await Promise.all(spares.map((spare) => once(spare.close(), 'close')));
  const pebble = await startPebble(
    {
      ip: '127.0.0.1',
      dir,
      ok: async ([program, ...args]) => (await promisify(execFile)(program, args)).stdout,
      spawn: ([program, ...args], log) =>
        spawn(program, args, { stdio: ['ignore', openSync(log, 'a'), openSync(log, 'a')] }),
    },
    { httpPort, ports, lifetimeSeconds: 180 },
  );
  for (const name of ['shop', 'www', 'silent']) await pebble.point(`${name}.example.test`, '127.0.0.1');
  let reply;
  const port = createAcme(({ event }) => reply(event));
  return {
    ...pebble,
    address: '127.0.0.1',
    httpPort,
    ca: readFileSync(pebble.files.ca, 'utf8'),
    ask: (call) => new Promise((resolve) => port.call('op', call, (reply = resolve))),
    close() {
      for (const part of [port, pebble, proxy]) part.close();
      rmSync(dir, { recursive: true });
    },
  };
}

function simulated() {
  const heap = createHeap(),
    acme = createSimAcme(heap, { isRouted: (name) => !name.startsWith('silent'), addresses: () => ['10.0.0.1'] });
  acme.zone.set('A shop.example.test', ['192.0.2.1']);
  acme.dns.set('missing.example.test', null);
  let reply;
  const port = acme.open(({ event }) => (reply = event));
  return {
    address: '192.0.2.1',
    orders: () => acme.orders.length,
    ask(call) {
      port.call('op', call);
      while (heap.step());
      return reply;
    },
    close() {},
  };
}

function contract(title, start) {
  const test = suite(title);
  let rig;
  beforeAll(test, async () => void (rig = await start()));
  test.after(() => rig?.close());

  const step = (call, changes = {}) =>
    rig.ask({
      accountKey,
      settings: { email: 'you@example.com', directory: rig.directory, ca: rig.ca, ...changes },
      ...call,
    });
  const decided = (url) =>
    until(
      'the authority',
      async () => {
        const reply = await step({ type: 'inspect', url });
        return !['validating', 'processing', 'pending'].includes(reply.status) && reply;
      },
      60_000,
    );

  test('every step can be repeated, and they make one order', async () => {
    const names = ['shop.example.test', 'www.example.test'],
      { url } = await step({ type: 'create', names });
    assert.equal([(await step({ type: 'create', names })).url, rig.orders()], [url, 1]);
    assert.is((await step({ type: 'inspect', url })).status, 'pending');
    for (const [type, status] of [
      ['accept', 'ready'],
      ['finalize', 'valid'],
    ]) {
      for (const time of ['first', 'second'])
        assert.is((await step({ type, url, names, key })).type, 'order', `${time} ${type}`);
      assert.is((await decided(url)).status, status);
    }
    const { notBeforeMs, notAfterMs } = await step({ type: 'download', url, names, key });
    assert.is(Math.round((notAfterMs - notBeforeMs) / 10_000), 18);
    assert.match((await step({ type: 'download', url, names, key: otherKey })).detail, 'for another key');
  });

  test("a lookup gives a name's records, and an empty list if it has none", async () => {
    const questions = ['A shop.example.test', 'TXT shop.example.test'];
    const { answers } = await rig.ask({
      type: 'lookup',
      zone: { zone: 'example.test', server: rig.resolver },
      questions,
    });
    assert.equal(
      questions.map((each) => answers[each]),
      [[rig.address], []],
    );
  });

  test('a wrong answer to the challenge ends the order, and an unknown order is not found', async () => {
    const { url } = await step({ type: 'create', names: ['silent.example.test'] });
    await step({ type: 'accept', url });
    const { type, of, detail } = await decided(url);
    assert.equal([type, of, detail.includes('\x1b')], ['refused', 'challenge', false]);
    assert.is((await step({ type: 'inspect', url: `${url}9` })).type, 'not-found');
  });

  test('an order is found again among many', async () => {
    const create = (n) => step({ type: 'create', names: [`site-${n}.example.test`] });
    for (let n = 0; n < 6; n++) await create(n);
    const before = rig.orders();
    assert.equal([(await create(5)).type, rig.orders()], ['order', before]);
  });

  test('the check finds a name without an address, and a proxy without the answer', async () => {
    const proxies = [{ node: 'a', ip: rig.address, port: rig.httpPort }];
    const check = (name) =>
      rig.ask({
        type: 'check',
        names: ['shop.example.test', `${name}.example.test`],
        resolver: rig.resolver,
        proxies,
        thumbprint,
      });
    assert.equal(await check('www'), { type: 'checked', missing: [], addresses: [rig.address], unanswered: null });
    assert.equal((await check('missing')).missing, ['missing.example.test']);
    assert.is((await check('silent')).unanswered.node, 'a');
  });

  if (start === real) {
    test("an authority that isn't trusted, or a URL that is no directory, is unavailable", async () => {
      const create = { type: 'create', names: ['shop.example.test'] };
      const untrusted = await step(create, { ca: undefined, email: 'other@example.com' });
      assert.match(`${untrusted.type}: ${untrusted.detail}`, /^unavailable: .*certificate/);
      assert.match((await step(create, { directory: `${rig.directory}ectory` })).detail, 'status 404');
    });
  }
  test.run();
}

contract('simulated', simulated);
if (spawnSync('pebble', ['-h']).error === undefined) contract('Pebble', real);
else console.log('SKIP pebble is not installed');
