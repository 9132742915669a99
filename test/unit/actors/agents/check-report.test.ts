// How a failing health check is described, and that the description keeps the service's secrets.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createActor, createMachine } from 'xstate';
import { failingCheckText } from '../../../../actors/agents/pod/check-report.ts';
import { runHandler } from '../../../../actors/agents/pod/handler.ts';

function described(command, output, env = {}, files = {}) {
  const container = { envFrom: [{ secretRef: { name: 'env' } }], readinessProbe: { exec: { command } } };
  const pod = { metadata: {}, spec: { containers: [container], volumes: [{ secret: { secretName: 'files' } }] } };
  const secret = (_, name) => ({
    data: Object.fromEntries(Object.entries({ env, files }[name]).map(([key, value]) => [key, btoa(value)])),
  });
  return failingCheckText({ facts: { pod }, lookup: { secret } }, output).replace('fails its health check ', '');
}

test('a check is named by its program and its URL, without the arguments that may be passwords', () => {
  const script = 'TOKEN=one curl -fu ada:two "http://bob:three@localhost:80/up?key=four" || exit 1';
  assert.is(described(['/bin/sh', '-c', script], 'refused'), '`curl http://localhost:80/up`: "refused"');
  assert.is(described(['redis-cli', '-a', 'five', 'ping'], 'LOADING\n'), '`redis-cli`: "LOADING"');
});

test("the values of variables and of secret files are replaced, and so is a URL's password", () => {
  const env = { KEY: 'a.b(c', LONGER: 'a.b(c)d', PORT: '8080', DEBUG: 'true', DB: 'postgres://shop:sesame@db/shop' };
  assert.is(
    described(['check'], 'a.b(c a.b(c)d 8080 true sesame from-file', env, { token: 'from-file\n' }),
    '`check`: "$(KEY) $(LONGER) 8080 true $(DB) $(token)"',
  );
});

test('a script whose variables were filled in is named by its program alone', () => {
  const env = { SHOAL_HEALTHCHECK: 'wget -q http://localhost/up/0123456789abcdef' };
  assert.is(
    described(['/bin/sh', '-c', 'eval "$SHOAL_HEALTHCHECK"'], 'no /up/0123456789abcdef', env),
    '`wget`: "no /up/$(SHOAL_HEALTHCHECK)"',
  );
});

test('a long output is quoted by its end, on one line, and never where the node has cut it off', () => {
  assert.match(described(['check'], `${'trace\n'.repeat(100)}\u001B[0m Error`), /^`check`: "….{150} \[0m Error"$/);
  assert.not.match(described(['check'], `${'x'.repeat(10_236)}sesa`, { KEY: 'sesame' }), 'sesa');
});

test('the output of a check that timed out leaves out its command', () => {
  const command = ['redis-cli', '-a', 'sesame', 'ping'];
  const message = `command "${command.join(' ')}": timed out after 5s`;
  const facts = { pod: { metadata: {}, spec: { containers: [{ name: 'db' }] } }, sandboxes: [], containers: [] };
  const deps = { facts, probe: (_, done) => done({ outcome: 'failure', message }) };
  const input = { deps, name: 'db', handler: { exec: { command } }, timeoutMs: 5_000 };
  const outputs = [];
  const on = { 'handler.failure': { actions: ({ event }) => outputs.push(event.output) } };
  createActor(createMachine({ invoke: { src: runHandler, input }, on })).start();
  assert.equal(outputs, ['command …: timed out after 5s']);
});

test.run();
