// Deployers whose environments differ: what stops a deployment, and what its plan says.

import { execFileSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { expand } from '../../../actors/agents/pod/env.ts';
import { needingCompose } from '../../e2e/compose/desk.ts';
import { shopFile, withTeamShop } from './team-shop.ts';

const withCompose = needingCompose(test);
const variables = { SIGNING_KEY: 'first-key', DB_PASSWORD: 'hunter2', LOGIN: 'ada:sesame' };
const without = (name) => Object.fromEntries(Object.entries(variables).filter(([each]) => each !== name));

withCompose('a missing variable stops a deployment that would blank a value, replace it or open a site', () =>
  withTeamShop({ variables }, async (shop) => {
    shop.useVariables(without('SIGNING_KEY'));
    for (const line of ['deploy', 'deploy --yes', 'deploy --dry-run'])
      assert.match(await shop.fails(line), /SIGNING_KEY had a value, but is not set here, so web would get an empty/);
    assert.is(shop.environmentOf('web').SIGNING_KEY, 'first-key');
    await shop.succeeds('deploy db');

    shop.useVariables(without('LOGIN'));
    assert.match(await shop.fails('deploy'), /LOGIN had a value.*lose its password/);
    shop.useVariables(without('DB_PASSWORD'));
    assert.match(await shop.fails('deploy'), /DB_PASSWORD had a value, but is not set here, so db, web would lose/);
    const plan = await shop.succeeds('deploy --dry-run --unset DB_PASSWORD');
    assert.match(plan, /web restarts\n +changed variables: DATABASE\n/);
    assert.not.match(plan, /hunter2/);

    shop.useVariables(without('SIGNING_KEY'));
    await shop.succeeds('deploy --unset SIGNING_KEY');
    assert.is(shop.environmentOf('web').SIGNING_KEY, '');
    assert.match(await shop.succeeds('deploy'), /web is unchanged/);
  }),
);

withCompose('a project still misses its values after `down -v`', () =>
  withTeamShop({ variables }, async (shop) => {
    await shop.succeeds('compose down -v --confirm shop');
    await shop.succeeds('compose data undelete');
    shop.useVariables({});
    const refusal = await shop.fails('deploy');
    for (const name of Object.keys(variables)) assert.match(refusal, `  ${name} had a value`);
    shop.useVariables(variables);
    await shop.succeeds('deploy');
  }),
);

withCompose('without a record of its variables, a release is judged by its values', () =>
  withTeamShop({ variables }, async (shop) => {
    const { units } = shop.object('core/configmaps', 'shoal-deploy.releases').data;
    for (const name of units.match(/\w+-inputs-\w+/g))
      await shop.send('DELETE', `/api/v1/namespaces/shop/secrets/${name}`);
    shop.useVariables({});
    const refusal = await shop.fails('deploy');
    for (const text of [/SIGNING_KEY had a value/, /LOGIN had a value/, /DB_PASSWORD had a value/])
      assert.match(refusal, text);
    shop.useVariables(variables);
    assert.match(await shop.succeeds('deploy'), /web is unchanged/);
  }),
);

withCompose('a variable that an env_file uses or lacks is missed too', () => {
  const file = shopFile.replace('expose: [80]', 'expose: [80]\n    env_file: web.env');
  const files = { 'web.env': 'MAIL=smtp://${MAIL_PASSWORD}@mail\nTHEME=dark\n' };
  return withTeamShop({ file, files, variables: { ...variables, MAIL_PASSWORD: 'stamp' } }, async (shop) => {
    shop.useVariables(variables);
    shop.write('web.env', 'MAIL=smtp://${MAIL_PASSWORD}@mail\n');
    const refusal = await shop.fails('deploy');
    assert.match(refusal, /MAIL_PASSWORD had a value, but is not set here/);
    assert.match(refusal, /THEME had a value, but is in no env_file here/);

    shop.write('web.env', 'MAIL=smtp://${MAIL_PASSWORD}@mail\nWORKERS=10\n');
    await shop.succeeds('deploy --unset MAIL_PASSWORD --unset THEME');
    shop.write('web.env', 'MAIL=smtp://${MAIL_PASSWORD}@mail\nWORKERS=1\n');
    await shop.succeeds('deploy --dry-run');
  });
});

withCompose("a restart doesn't blank a config, and a rollback renews a command that is one string", () => {
  const additions = `expose: [5432]
    configs: [settings]
    command: serve --workers \${WORKERS} --pool="\${POOL} each" --tries \${TRIES} --depth 3`;
  const file = `${shopFile.replace('expose: [5432]', () => additions)}configs: {settings: {content: 'key=\${SIGNING_KEY}'}}\n`;
  return withTeamShop({ file, variables: { ...variables, WORKERS: '2', POOL: '5', TRIES: '3' } }, async (shop) => {
    const settings = () =>
      Object.values(shop.secret(shop.podOf('db').volumes.find((each) => each.secret).secret.secretName));
    shop.useVariables(without('SIGNING_KEY'));
    assert.match(
      await shop.succeeds('compose restart db'),
      /db keeps its old copy of \/settings: SIGNING_KEY is not set/,
    );
    assert.equal(settings(), ['key=first-key']);

    shop.useVariables(variables);
    await shop.succeeds('compose env set WORKERS=8 POOL=9 TRIES=7');
    await shop.succeeds('deploy');
    await shop.succeeds('deploy --rollback');
    const args = ['serve', '--workers', '8', '--pool=9 each', '--tries', '3', '--depth', '3'];
    assert.equal(shop.podOf('db').containers[0].args, args);
  });
});

withCompose('an Ingress that leaves a path of a site with a password open is a problem, and in the plan', () =>
  withTeamShop({ variables }, async (shop) => {
    const ingresses = '/apis/networking.k8s.io/v1/namespaces/shop/ingresses';
    const backend = { service: { name: 'db', port: { number: 5432 } } };
    const rules = [{ host: 'web.example.com', http: { paths: [{ path: '/api', pathType: 'Prefix', backend }] } }];
    await shop.send('POST', ingresses, { metadata: { name: 'paths' }, spec: { rules } });
    const plan = await shop.succeeds('deploy');
    assert.match(plan, /password, but not on every path\n +web.example.com\/api stays open to everyone/);
    assert.match(shop.problem('PathWithoutPassword'), /shop\/paths serves web.example.com\/api without the password/);

    const [, key, value] = /annotate ingress paths (\S+)=(\S+)/.exec(plan);
    const patch = { metadata: { annotations: { [key]: value } } };
    await shop.send('PATCH', `${ingresses}/paths`, patch, 'application/merge-patch+json');
    assert.not.match(await shop.succeeds('deploy'), /stays open/);
    assert.is(shop.problem('PathWithoutPassword'), undefined);
  }),
);

withCompose(
  'a password in a command or health check stays in the Secret, and a changed external secret restarts its service',
  () => {
    const additions = `expose: [5432]
    command: serve --port \${PORT} --login "$$(USER):$$\${DB_PASSWORD}"
    healthcheck: {test: 'check \${DB_PASSWORD}'}`;
    const file = shopFile.replace('expose: [5432]', () => additions);
    return withTeamShop({ file, variables: { ...variables, PORT: '5432' } }, async (shop) => {
      function running() {
        const [{ args, readinessProbe }] = shop.podOf('db').containers;
        const environment = { ...shop.environmentOf('db'), USER: 'expanded' };
        const script = readinessProbe.exec.command[2];
        const checked = execFileSync('sh', ['-c', `check() { echo $1; }; ${script}`], { env: environment }).toString();
        return [...args.map((word) => expand(word, (name) => environment[name])), checked.trim()].join(' ');
      }
      assert.is(running(), 'serve --port 5432 --login $(USER):$hunter2 hunter2');
      assert.not.match(
        JSON.stringify([shop.podOf('db'), shop.object('core/configmaps', 'shoal-deploy.releases')]),
        /hunter2/,
      );

      const secrets = '/api/v1/namespaces/shop/secrets';
      await shop.send('POST', secrets, { metadata: { name: 'key' }, stringData: { key: 'old' } });
      await shop.succeeds('compose env set DB_PASSWORD=rotated');
      shop.write(
        'compose.yaml',
        `${file.replace('expose: [80]', 'expose: [80]\n    secrets: [key]')}secrets: {key: {external: true}}\n`,
      );
      await shop.succeeds('deploy');
      await shop.send('PATCH', `${secrets}/key`, { stringData: { key: 'new' } }, 'application/merge-patch+json');
      assert.match(await shop.succeeds('deploy'), /web restarts\n +it gets the new content of key/);
      assert.match(await shop.succeeds('deploy'), /web is unchanged/);
      await shop.succeeds('deploy --rollback');
      assert.is(running(), 'serve --port 5432 --login $(USER):$rotated rotated');
    });
  },
);

withCompose(
  'a service that shows a value openly, as under 0.9.0, stays running, and a rollback renews the value',
  () => {
    const fileWith = (password) =>
      shopFile.replace(
        'expose: [5432]',
        `$&\n    command: serve ${password}\n    healthcheck: {test: 'check ${password}'}`,
      );
    return withTeamShop({ file: fileWith('hunter2'), variables }, async (shop) => {
      shop.write('compose.yaml', fileWith('${DB_PASSWORD}'));
      assert.match(await shop.succeeds('deploy'), /--force-recreate hides it[^]*db is unchanged/);
      await shop.succeeds('compose env set DB_PASSWORD=rotated');
      await shop.succeeds('deploy');
      await shop.succeeds('deploy --rollback');
      const [{ args, readinessProbe }] = shop.podOf('db').containers;
      assert.equal([...args, readinessProbe.exec.command[2]], ['serve', 'rotated', 'check rotated']);
    });
  },
);

withCompose('a plan names a variable that a command gains or loses', () => {
  const file = shopFile.replace('expose: [80]', "expose: [80]\n    command: [serve, '${LEVEL:-info}']");
  return withTeamShop({ file, variables }, async (shop) => {
    shop.useVariables({ ...variables, LEVEL: 'debug' });
    assert.match(await shop.succeeds('deploy'), /web restarts\n +new variables: LEVEL\n/);
    assert.match(await shop.succeeds('deploy --rollback'), /web restarts\n +removed variables: LEVEL\n/);
  });
});

test.run();
