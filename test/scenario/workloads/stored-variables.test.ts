// The variables that the cluster stores for a project, in deployments and rollbacks.

import { execFileSync, spawn } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { needingCompose } from '../../e2e/compose/desk.ts';
import { awkwardValues } from '../../e2e/compose/details.ts';
import { seededPicker } from '../../file-trees.ts';
import { backUp, restore } from './deployed-shop.ts';
import { shopFile, withTeamShop } from './team-shop.ts';

const withCompose = needingCompose(test);
const variables = { SIGNING_KEY: 'first-key', DB_PASSWORD: 'hunter2' };
const storedPath = '/api/v1/namespaces/shop/secrets/shoal-deploy.variables';
const storeDirectly = (shop, stringData) =>
  shop.send('PATCH', storedPath, { stringData }, 'application/merge-patch+json');

withCompose('stored variables serve a deployer who has none, and count more than those of one who has', () => {
  const file = shopFile.replace('${SIGNING_KEY}', '${SIGNING_KEY:?needed}');
  return withTeamShop({ file, variables }, async (shop) => {
    shop.write(
      '.env',
      '\uFEFFSIGNING_KEY=first-key\r\nexport DB_PASSWORD="hunter2"\r\nDOCKER_HOST=tcp://127.0.0.1:1\r\n',
    );
    assert.match(
      await shop.succeeds('compose env import'),
      /DOCKER_HOST is left out[^]*Stored for shop: DB_PASSWORD, SIGNING_KEY/,
    );
    assert.is(await shop.succeeds('compose env ls'), 'DB_PASSWORD\nSIGNING_KEY');
    assert.match(await shop.fails(`compose env import ${shop.dir}/none.env`), /there is no file/);
    shop.write('broken.env', 'A="open\n');
    assert.match(await shop.fails(`compose env import ${shop.dir}/broken.env`), /broken\.env: .*unterminated/);
    execFileSync('mkfifo', [`${shop.dir}/pipe`]);
    spawn('sh', ['-c', 'echo DB_PASSWORD=hunter2 >pipe'], { cwd: shop.dir });
    assert.match(await shop.succeeds(`compose env import ${shop.dir}/pipe`), /already has these values/);
    assert.match(await shop.fails('compose env set PATH=/tmp'), /would configure programs/);
    shop.useVariables({});
    assert.match(
      await shop.succeeds('deploy'),
      /web is unchanged[^]*db is unchanged|db is unchanged[^]*web is unchanged/,
    );
    assert.match(await shop.succeeds('compose history'), /current/);

    shop.useVariables({ SIGNING_KEY: 'mine', TAG: '2' });
    assert.match(await shop.succeeds('deploy'), /warning: shop has stored values for SIGNING_KEY that differ/);
    assert.is(shop.environmentOf('web').SIGNING_KEY, 'first-key');
    assert.match(await shop.fails(`deploy --env-file ${shop.dir}/.env`), /meant for another project/);
    assert.match(await shop.fails('compose env import'), /other values for SIGNING_KEY; to replace them/);
    shop.write('.env', 'NEW=pa$word\n');
    assert.match(await shop.fails('compose env import'), /put that value in single quotes/);
    shop.useVariables({});
    assert.match(await shop.fails('deploy --yes'), /TAG had a value/);

    await shop.succeeds('compose env rm DB_PASSWORD');
    await shop.succeeds('deploy --unset TAG');
    assert.is(shop.environmentOf('db').PASSWORD, 'example');
    await shop.succeeds('compose down -v --confirm shop');
    assert.is(await shop.succeeds('compose env ls --values'), 'SIGNING_KEY="first-key"');
  });
});

withCompose('any stored text reaches the service unchanged, also over an env_file', () => {
  const texts = awkwardValues(seededPicker(1), 300).map((text) => text.replaceAll('\0', ''));
  const values = Object.fromEntries(
    [...texts, '\\', '\\$A', '\\n', '\\0101', '"\'', '${A}'].map((text, index) => [`V${index}`, text]),
  );
  const file = shopFile.replace(
    "environment: ['PASSWORD",
    `env_file: db.env\n    environment: [${Object.keys(values)}, 'PASSWORD`,
  );
  return withTeamShop({ file, variables, files: { 'db.env': 'TOKEN=old\n' } }, async (shop) => {
    await shop.succeeds('compose env set TOKEN=new');
    await storeDirectly(shop, { ...values, COMPOSE_FILE: '/nowhere' });
    assert.match(await shop.succeeds('deploy'), /stored values for TOKEN that differ/);
    assert.equal(shop.environmentOf('db'), { ...values, TOKEN: 'new', PASSWORD: 'hunter2' });
  });
});

withCompose("a stored variable selects no file outside the project's folder", () => {
  const file = `${shopFile.replace('expose: [80]', "expose: [80]\n    env_file: ${EXTRA:-a.env}\n    volumes: ['${CONF:-./a.env}:/conf:ro']")}`;
  return withTeamShop({ file, variables, files: { 'a.env': 'A=1\n', 'b.env': 'A=2\n' } }, async (shop) => {
    symlinkSync(tmpdir(), `${shop.dir}/link`);
    for (const setting of ['CONF=/nowhere/key', 'CONF=../key', 'CONF=./link/key', 'CONF=./b.env EXTRA=../key']) {
      await shop.succeeds(`compose env set ${setting}`);
      assert.match(await shop.fails('deploy'), /must not select files outside[^]*leads to ".*key"/);
    }
    await shop.succeeds('compose env set EXTRA=b.env');
    await shop.succeeds('deploy');
    assert.is(shop.environmentOf('web').A, '2');
  });
});

withCompose("a rollback by hand keeps today's stored values, and an automatic one those that last worked", () => {
  // A `web` that names `db` may migrate it, and wouldn't roll back by itself.
  const stateless = shopFile.replace('@db', '@db.example.com');
  const file = `${stateless.replace('expose: [80]', 'expose: [80]\n    secrets: [key]').replace('DATABASE:', 'VERSION: ${TAG:-1}\n      MODE: ${MODE}\n      DATABASE:')}secrets: {key: {environment: SIGNING_KEY}}\n`;
  return withTeamShop({ file, variables: { ...variables, MODE: 'old', LOGIN: 'ada:first' } }, async (shop) => {
    function running() {
      const { SIGNING_KEY, VERSION, MODE } = shop.environmentOf('web');
      const [keyFile] = Object.values(shop.secret(shop.podOf('web').volumes[0].secret.secretName));
      const login = shop.object('networking.k8s.io/ingresses', 'web').metadata.annotations['shoal.dev/password-secret'];
      return [shop.tagsOf('web'), VERSION, MODE, SIGNING_KEY, keyFile, shop.secret(login).password].join(' ');
    }
    shop.useVariables({ DB_PASSWORD: 'hunter2', MODE: 'new' });
    await shop.succeeds('compose env set SIGNING_KEY=second-key LOGIN=ada:second TAG=2');
    await shop.succeeds('deploy');
    const plan = await shop.succeeds('deploy --rollback');
    assert.match(plan, /keeps today's stored values of LOGIN, SIGNING_KEY[^]*changed variables: MODE, VERSION\n/);
    assert.is(running(), '1 1 old second-key second-key second');

    await shop.succeeds('compose env set SIGNING_KEY=third-key TAG=crashes');
    assert.match(await shop.fails('deploy --rollback-on-failure'), /Rolled back: release 3 serves again/);
    assert.is(running(), '1 1 old second-key second-key second');

    await shop.succeeds('deploy --rollback --to 2 --yes --release-variables');
    assert.is(running(), '2 2 new second-key second-key second');
    await shop.killedAfter('PATCH .*/deployments/web[?](?!.*dryRun)', 'deploy --rollback');
    await shop.succeeds('deploy --rollback');
    assert.is(running(), '1 1 old third-key third-key second');

    assert.match(await shop.succeeds('compose history'), /Release 5 is release 1 with newer stored values/);
    assert.match(await shop.succeeds('deploy --rollback --to 2 --dry-run'), /Going forward to release 2/);
    await shop.succeeds('deploy --rollback --to 1 --yes --release-variables');
    assert.is(running(), '1 1 old first-key first-key first');
  });
});

withCompose('a key that was replaced by mistake returns, also after a rollback that kept the mistake', () =>
  withTeamShop({ variables }, async (shop) => {
    await shop.succeeds('compose env set SIGNING_KEY=a-slip');
    await shop.succeeds('deploy');
    const [, flags] = /For those that it had, pass (.*)\./.exec(await shop.succeeds('deploy --rollback'));
    assert.is(shop.environmentOf('web').SIGNING_KEY, 'a-slip');
    await shop.succeeds(`deploy --rollback ${flags} --yes`);
    assert.is(shop.environmentOf('web').SIGNING_KEY, 'first-key');
  }),
);

withCompose('a restore in place changes no stored variable, and a copy gets none', () =>
  withTeamShop({ variables }, async (shop) => {
    await shop.succeeds('compose env set SIGNING_KEY=first-key OLD=removed');
    await shop.succeeds('deploy');
    await shop.succeeds(backUp);
    await shop.succeeds('compose env set SIGNING_KEY=rotated DB_PASSWORD=rotated NEXT=only-copy');
    await shop.succeeds('compose env rm OLD');
    await shop.succeeds('deploy');
    assert.match(
      await shop.succeeds(restore),
      /from the backup: OLD\.\n.*backup's values of DB_PASSWORD, SIGNING_KEY,/,
    );
    assert.is(shop.environmentOf('web').SIGNING_KEY, 'first-key');
    const stored = { SIGNING_KEY: 'rotated', DB_PASSWORD: 'rotated', NEXT: 'only-copy', OLD: 'removed' };
    assert.equal(shop.secret('shoal-deploy.variables'), stored);

    await shop.succeeds(`${restore} --as shop-copy`);
    assert.match(await shop.succeeds('compose -p shop-copy env ls'), 'has no stored variables');
    await shop.succeeds('compose -p shop-copy start');
    await shop.succeeds('compose -p shop-copy env set DB_PASSWORD=hunter2');
    shop.useVariables({});
    assert.match(await shop.fails('deploy -p shop-copy'), 'SIGNING_KEY had a value');
  }),
);

withCompose('a data rollback warns of a password that the data may hold', () =>
  withTeamShop({ variables }, async (shop) => {
    shop.write('compose.yaml', shopFile.replace('db:1', 'db:2'));
    await shop.succeeds('compose env set DB_PASSWORD=rotated');
    await shop.succeeds('deploy');
    assert.match(
      await shop.succeeds('deploy --rollback --data --yes --confirm shop'),
      /warning: if the data itself holds a password from DB_PASSWORD/,
    );
    assert.equal([shop.tagsOf('db'), shop.environmentOf('db').PASSWORD], ['1', 'rotated']);
    await shop.succeeds('deploy --rollback --data --yes --confirm shop');
    assert.is(shop.tagsOf('db'), '2');
  }),
);

test.run();
