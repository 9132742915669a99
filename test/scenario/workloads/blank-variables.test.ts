// A variable that is unset when a service first uses it: what stops, and what counts as consent.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { get } from '../../../cluster/state/query.ts';
import { needingCompose } from '../../e2e/compose/desk.ts';
import { withTeamShop } from './team-shop.ts';

const withCompose = needingCompose(test);
const fileWith = (services = '') => `name: shop\nservices:\n  db: {image: shop/db:1, expose: [5432]}\n${services}`;
const service = (name, more) => `  ${name}: {image: shop/web:1, expose: [80], ${more}}\n`;
const webWith = (more) => fileWith(service('web', more));
const secret = "environment: {JWT_SECRET: '${JWT_SECRET}'}";
const withDb = (play) => withTeamShop({ file: fileWith(), variables: {} }, play);
const stop = /JWT_SECRET is not set, so web would get an empty value[^]*--unset JWT_SECRET/;

withCompose('a first deployment stops for an unset variable, and takes consent once', () =>
  withDb(async (shop) => {
    shop.write('compose.yaml', webWith(secret));
    assert.match(await shop.fails('deploy -p fresh'), stop);
    assert.not.ok(get(shop.cluster.state(), 'core/namespaces//fresh'));
    for (const line of ['deploy', 'deploy --yes', 'deploy --dry-run']) assert.match(await shop.fails(line), stop);
    assert.not.ok(shop.object('apps/deployments', 'web'));
    assert.match(await shop.succeeds('deploy --print'), 'kind: Deployment');
    await shop.succeeds('deploy db');

    await shop.succeeds('deploy --unset JWT_SECRET');
    assert.is(shop.environmentOf('web').JWT_SECRET, '');
    assert.match(await shop.succeeds('deploy'), 'web is unchanged');
    shop.write('compose.yaml', webWith("environment: {KEY: 'v2:${JWT_SECRET}'}, pre_start: [{command: [migrate]}]"));
    await shop.succeeds('deploy --dry-run');
    shop.write('compose.yaml', webWith(secret));
    await shop.succeeds('compose down --confirm shop');
    await shop.succeeds('deploy');

    for (const name of shop.object('core/configmaps', 'shoal-deploy.releases').data.units.match(/\w+-inputs-\w+/g))
      await shop.send('DELETE', `/api/v1/namespaces/shop/secrets/${name}`);
    assert.match(await shop.succeeds('deploy'), 'web is unchanged', 'also without a record');
  }),
);

withCompose('an empty value, a default, a build argument and an inactive profile stop nothing', () =>
  withDb(async (shop) => {
    const environment =
      "{A: '${EMPTY}', B: '${JWT_SECRET:-}', C: '${SET:-${JWT_SECRET}}', D: '$$JWT_SECRET', JWT_SECRET: null}";
    const web = service('web', `environment: ${environment}, build: {context: ., args: {A: '\${ARGUMENT}'}}`);
    shop.write('compose.yaml', fileWith(web + service('tool', `profiles: [tools], ${secret}`)));
    shop.useVariables({ EMPTY: '', SET: 'yes' });
    await shop.succeeds('deploy --dry-run');
    assert.match(await shop.fails('deploy --dry-run --profile tools'), 'JWT_SECRET is not set, so tool would');
  }),
);

withCompose('a deployed service stops for an unset variable that it gains, also in an env_file', () =>
  withTeamShop({ file: webWith("environment: {JWT_SECRET: '${JWT_SECRET:-dev}'}"), variables: {} }, async (shop) => {
    for (const more of [secret, "command: [serve, '$JWT_SECRET']", 'env_file: web.env']) {
      shop.write('web.env', '# OLD=${GONE}\nKEY=${JWT_SECRET}\n');
      shop.write('compose.yaml', webWith(more));
      assert.match(await shop.fails('deploy'), stop);
    }
    await shop.succeeds('deploy --unset JWT_SECRET');
    assert.match(await shop.succeeds('deploy'), 'web is unchanged');
  }),
);

withCompose('`run` stops for the services that it deploys, and not for its own', () =>
  withDb(async (shop) => {
    const tool = service('tool', "environment: {A: '${OWN}'}, depends_on: [web], pre_start: [{command: [migrate]}]");
    shop.write('compose.yaml', fileWith(service('web', secret) + tool));
    const refusal = await shop.fails('compose run -d tool');
    assert.match(refusal, stop);
    assert.not.match(refusal, 'OWN is not set, so');
    shop.useVariables({ JWT_SECRET: '' });
    await shop.succeeds('compose run -d tool');
    assert.match(await shop.fails('deploy'), 'OWN is not set, so');
  }),
);

test.run();
