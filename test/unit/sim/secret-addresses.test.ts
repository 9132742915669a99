// Only a Service's address leaves a Secret, and never a part of a password.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../cluster/random.ts';
import { serviceAddressIn } from '../../../sim/scenario/file/secret-addresses.ts';

test('a URL or a host variable gives its address, and any other value gives nothing', () => {
  const cases = [
    ['URL', 'postgres://ada:secret@db:5432/shop?sslmode=off\n', 'postgres://db:5432'],
    ['URL', 'jdbc:mysql://db.shop.svc/shop', 'mysql://db.shop.svc'],
    ['DB_HOST', 'db', 'tcp://db'],
    ['PASSWORD', 'db', undefined],
    ['URL', 'https://hooks.example.com/secret', undefined],
    ['URL', 'redis://cache?password=p@ssword', undefined],
    ['URL', 'postgresql+psycopg2://ada:se/cret@db/shop', 'postgresql+psycopg2://db'],
    ['URL', 'pover://user@token', undefined],
    ['URL', 'ntfy://secret-topic', undefined],
    ['URL', 'https://hooks.example.com/group@tenant/secret', undefined],
    ['URL', 'http://web:80/@ada', undefined],
  ];
  for (const [key, value, address] of cases) assert.is(serviceAddressIn(key, value), address, value);
});

test('no password shows in the address, whatever it contains', () => {
  const random = createRandom(1);
  for (let round = 0; round < 2_000; round++) {
    const password = Array.from({ length: 8 }, () => 'ab1@/:?;#'[random.between(0, 8)]).join('');
    const address = serviceAddressIn('URL', `redis://ada:${password}@cache:6379/0`);
    assert.ok(address === undefined || address === 'redis://cache:6379', password);
  }
});

test.run();
