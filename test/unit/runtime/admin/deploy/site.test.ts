// Tests the `x-shoal` keys that apply to a service with a domain.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';

function translated(options, service = {}, changes = {}) {
  const web = { ...service, 'x-shoal': { domain: 'example.com', port: 80, ...options } };
  const surroundings = { imageOf: () => 'app:1', claims: new Map(), headless: new Map(), ...changes };
  const { plan, refusals } = translate({ name: 'shop', services: { web } }, surroundings);
  return { ...plan.units[0], refused: refusals.join() };
}

test("the x-shoal keys www, sticky, check and password don't change the workload, and the password is stored only in a Secret", () => {
  const { workload, network, secrets, refused } = translated({
    www: true,
    sticky: 'true',
    check: '/up',
    password: 'ada:open sesame',
  });
  assert.equal([refused, workload], ['', translated({}).workload]);
  assert.equal(
    network.at(-1).spec.tls.flatMap(({ hosts }) => hosts),
    ['example.com', 'www.example.com'],
  );
  assert.equal(secrets[0].stringData, { username: 'ada', password: 'open sesame' });
  assert.not.match(JSON.stringify(network), 'sesame');
  assert.equal(translated({ www: false, sticky: 'false', password: 'false', check: true }), translated({}));
});

test("an invalid x-shoal value is refused with its key's name, and the error never shows the password", () => {
  const wrong = {
    password: ['', null, true, 1234, 'sesame', 'ada:', ':sesame', '{{a}}:sesame', 'ada:sesame\n', { ada: 'sesame' }],
    check: ['', null, 'health', '/a b', '/a\r\n', '/é', 'https://example.com/'],
    www: ['redirect', 1],
    sticky: [null, 'yes'],
  };
  for (const [key, values] of Object.entries(wrong))
    for (const value of values) {
      const { refused } = translated({ [key]: value });
      assert.match(refused, `x-shoal.${key}: expected`, JSON.stringify(value));
      assert.not.match(refused, 'sesame');
    }
  assert.match(translated({ domain: 'www.example.com', www: true }).refused, 'without www');
});

test("a site password that can't be enforced is refused", () => {
  const password = 'ada:sesame';
  const published = { target: 80, published: '8080' };
  for (const rest of [[{ ports: [published] }], [{ network_mode: 'host' }], [{}, { isPortable: true }]])
    assert.match(translated({ password }, ...rest).refused, "can't be enforced");
  assert.is(translated({ password }, { ports: [{ ...published, host_ip: '127.0.0.1' }] }).refused, '');
  assert.match(translated({ password, domain: [], port: undefined }).refused, 'add x-shoal.domain');
});

test.run();
