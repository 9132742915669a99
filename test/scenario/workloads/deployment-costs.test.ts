// What a deployment costs in round trips and in runs of Compose, and which of its steps overlap.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { list } from '../../../cluster/state/query.ts';
import { needingCompose } from '../../e2e/compose/desk.ts';
import { handshakes } from '../../round-trips.ts';
import { composeFile, withShop } from './deployed-shop.ts';
import { withTeamShop } from './team-shop.ts';

const withCompose = needingCompose(test);
const file = `name: shop
services:
  web:
    image: shop/web:1
    expose: [80]
    environment: {MODE: '\${MODE}'}
    depends_on: [db]
    x-shoal:
      domain: web.example.com
      schedule: {report: {cron: '@daily', command: report}}
  db:
    image: shop/db:1
    expose: [5432]
    volumes: ['data:/data']
${Array.from({ length: 8 }, (_, count) => `  s${count}: {image: 'shop/s:1', expose: [80]}`).join('\n')}
volumes:
  data: {x-shoal: {class: local}}
`;

withCompose('an unchanged deployment of ten services takes at most 15 round trips, and runs Compose five times', () =>
  withTeamShop({ file, variables: { MODE: 'live' } }, async (shop) => {
    assert.is((await shop.succeeds('deploy')).match(/ is unchanged/g).length, 10);
    const { counts, programs } = shop.lastRun();
    assert.ok(counts.roundTrips + handshakes <= 15, `${counts.roundTrips} round trips after the handshakes`);
    // Its version, the files without and with their values, the volumes' settings, and the variables.
    const ofCompose = programs.filter((line) => line.startsWith('docker compose'));
    assert.is(ofCompose.length, 5, ofCompose.join('\n'));
  }),
);

const startedAt = (shop, service) =>
  list(shop.cluster.state(), 'core/pods', 'shop').find(({ metadata }) => metadata.name.startsWith(service)).metadata
    .creationTimestamp;

test("a new service's dependents start once it is ready, and the deployment still fails if it doesn't stay so", () =>
  withShop(composeFile({}), async (shop) => {
    const depends_on = { api: { condition: 'service_started' } };
    const api = { image: 'shop/api:crashes-soon', expose: ['80'] };
    const output = await shop.fails(
      'deploy',
      composeFile({ api, web: { image: 'shop/web:1', expose: ['80'], depends_on } }),
    );
    assert.match(output, 'api failed: it exited with code 1');
    assert.ok(startedAt(shop, 'web'));
  }));

test('a running service is left alone if its new dependency does not stay ready', () =>
  withShop(composeFile({ web: { image: 'shop/web:1', expose: ['80'] } }), async (shop) => {
    const depends_on = { api: { condition: 'service_started' } };
    const api = { image: 'shop/api:crashes-soon', expose: ['80'] };
    await shop.fails('deploy', composeFile({ api, web: { image: 'shop/web:2', expose: ['80'], depends_on } }));
    const sets = list(shop.cluster.state(), 'apps/replicasets', 'shop');
    assert.is(sets.filter(({ metadata }) => metadata.name.startsWith('web')).length, 1);
  }));

withCompose('an import of more than a project can store is refused before anything is sent', () =>
  withTeamShop({ variables: { SIGNING_KEY: 'key' } }, async (shop) => {
    const lines = (count) => Array.from({ length: count }, (_, index) => `VARIABLE_${index}=value\n`).join('');
    for (const [count, reason] of [
      [30_000, 'the variables would take'],
      [100_000, 'large.env is too large'],
    ]) {
      shop.write('large.env', lines(count));
      assert.match(await shop.fails(`compose env import ${shop.dir}/large.env`), reason);
      assert.is(shop.lastRun().counts.requests, 0);
    }
    shop.write('large.env', lines(8_000));
    await shop.succeeds(`compose env import ${shop.dir}/large.env`);
    assert.is(shop.secret('shoal-deploy.variables').VARIABLE_7999, 'value');
  }),
);

test.run();
