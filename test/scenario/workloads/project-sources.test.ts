// Deployers whose folders differ: in their compose files, their profiles and their env files.

import { mkdirSync, renameSync, rmSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { needingCompose } from '../../e2e/compose/desk.ts';
import { shopFile, withTeamShop } from './team-shop.ts';

const withCompose = needingCompose(test);
const variables = { SIGNING_KEY: 'first-key' };
const debugging = shopFile.replace('DATABASE:', "DEBUG: 'true'\n      DATABASE:");
const production = "services:\n  web:\n    environment: [DEBUG=false, 'WORKERS=8']\n";

withCompose('another folder with the same name needs consent to take a project over', () =>
  withTeamShop({ variables }, async (shop) => {
    const deployFrom = (folder, file) => {
      mkdirSync(`${shop.dir}/${folder}`, { recursive: true });
      shop.write(`${folder}/compose.yaml`, file);
      shop.write(`${folder}/.env`, 'SIGNING_KEY=another-key\n');
      return `deploy -f ${shop.dir}/${folder}/compose.yaml`;
    };
    await shop.succeedsAsTyped(deployFrom('colleague', shopFile.replace(':-1}', ':-2}')));
    const blog = deployFrom('blog', shopFile.replace('shop/web', 'shop/blog'));
    assert.match(
      await shop.failsAsTyped(`${blog} --yes`),
      /web would run shop\/blog:1 instead of shop\/web:2\n.* -p\n.*--confirm shop/,
    );
    assert.match(await shop.succeedsAsTyped(`${blog} --dry-run`), 'warning: this folder may hold another project');
    const down = `${blog.replace('deploy', 'compose')} down -v`;
    assert.match(await shop.failsAsTyped(down), /warning: this folder may hold another project[^]*--confirm shop/);
    assert.not.match(await shop.failsAsTyped(down.replace('blog', 'colleague')), 'another project');
    assert.is(shop.tagsOf('web'), '2');
    await shop.succeedsAsTyped(`${blog} --confirm shop`);
    await shop.succeedsAsTyped(blog);
    assert.match(await shop.fails('deploy'), 'may hold another project');

    shop.write('compose.yaml', 'services: {web: {image: shop/web:1, expose: [80], env_file: web.env}}');
    shop.write('web.env', '');
    shop.write('more.yaml', 'services: {web: {restart: always}}');
    const first = await shop.succeeds(`deploy -f ${shop.dir}/more.yaml -p shop-two --dry-run`);
    assert.match(first, 'Read compose.yaml, more.yaml, .env, web.env.');
    // Release 0.11.0's command protects a project only if it finds this.
    assert.is(JSON.parse(shop.object('core/configmaps', 'shoal-deploy.choices').data.choices).isProtected, true);
  }),
);

withCompose('a compose file that is left out stops a deployment if that changes the result', () =>
  withTeamShop({ file: debugging, variables, files: { 'production.yaml': production } }, async (shop) => {
    const whole = `deploy -f ${shop.dir}/production.yaml`;
    await shop.succeeds(whole);
    const [{ files, user }] = JSON.parse(await shop.succeeds('compose history -o json')).releases;
    assert.equal([files, user], [['compose.yaml', 'production.yaml'], 'admin']);
    assert.match(await shop.succeeds('compose history'), 'Release 2 was made from compose.yaml, production.yaml.');
    assert.match(await shop.fails('deploy --dry-run'), /the file production.yaml .* services.web.environment.DEBUG/);
    assert.match(await shop.fails('deploy --yes --confirm shop'), /not the whole project[^]*--unset production.yaml/);
    await shop.succeeds('deploy db');
    await shop.succeeds('compose down -v --confirm shop');
    await shop.succeeds('compose data undelete');
    rmSync(`${shop.dir}/production.yaml`);
    assert.match(await shop.fails('deploy'), /production.yaml .* changes settings of web\n/);

    shop.write('compose.override.yaml', production.replace('false', 'true'));
    await shop.fails(`deploy -f ${shop.dir}/compose.override.yaml`);
    shop.write('live.yaml', production);
    assert.not.match(await shop.succeeds(`deploy -f ${shop.dir}/live.yaml`), 'left out');
    renameSync(`${shop.dir}/live.yaml`, `${shop.dir}/old.yaml`);
    shop.write('compose.yaml', debugging.replace("DEBUG: 'true'", "DEBUG: 'false'\n      WORKERS: 8"));
    await shop.succeeds('deploy --dry-run');
    shop.write('compose.yaml', debugging);
    await shop.fails('deploy');
    await shop.succeeds('deploy --unset live.yaml');
    assert.is(shop.environmentOf('web').DEBUG, 'true');

    rmSync(`${shop.dir}/compose.yaml`);
    shop.write('main.yaml', debugging.replace('db:1', 'db:2'));
    assert.not.match(await shop.succeedsWith('main.yaml', 'deploy --dry-run'), 'left out');
  }),
);

withCompose('files in another order stop a deployment if that changes the result, and `run` checks them too', () => {
  const files = { 'production.yaml': production, 'more.yaml': 'services: {web: {environment: [THEME=dark]}}\n' };
  return withTeamShop({ file: debugging, variables, files }, async (shop) => {
    const flagsOf = (...names) => names.map((name) => `-f ${shop.dir}/${name}.yaml`).join(' ');
    await shop.succeeds(`deploy ${flagsOf('production', 'more')}`);
    await shop.succeeds(`deploy --dry-run ${flagsOf('more', 'production')}`);
    shop.write('more.yaml', 'services: {web: {environment: [WORKERS=1]}}\n');
    const swapped = `deploy ${flagsOf('more', 'production')}`;
    assert.match(
      await shop.fails(swapped),
      /more.yaml comes earlier .* services.web.environment.WORKERS\n.*in the order/,
    );
    await shop.succeeds(`${swapped} --unset more.yaml`);
    assert.is(shop.environmentOf('web').WORKERS, '8');

    assert.match(
      await shop.fails('compose run -d web true'),
      /production.yaml was deployed, but is left out[^]*pass -p PROJECT/,
    );
    shop.useVariables({});
    const said = await shop.succeeds(`compose ${flagsOf('more', 'production')} run -d web true`);
    assert.match(said, 'warning: SIGNING_KEY had a value, but is not set here');
  });
});

withCompose('an env file that has drifted from its import is named, in both directions', () => {
  const file = shopFile.replace('expose: [80]', 'expose: [80]\n    env_file: [.env, public.env]');
  const own = { ...variables, THEME: 'dark', NO_PROXY: 'db' };
  return withTeamShop({ file, variables: own, files: { 'public.env': 'TITLE=Shop\n' } }, async (shop) => {
    const imported = await shop.succeeds('compose env import');
    assert.match(imported, 'NO_PROXY is kept only for the services that read .env');
    assert.not.match(imported, /warning|Still stored/);
    shop.useVariables({ ...own, TAG: '1' });
    assert.not.match(await shop.succeeds('deploy --dry-run'), "doesn't store");
    await shop.succeeds('compose env rm THEME');
    assert.match(await shop.succeeds('deploy --dry-run'), "warning: your .env has THEME, which shop doesn't store");
    await shop.succeeds('compose env set THEME=dark APART=never-in-the-file');
    shop.useVariables(variables);
    assert.match(await shop.succeeds('compose env import'), /Still stored, but not in .env: THEME. .*env rm THEME`/);
  });
});

withCompose('a profile that is left out stops a deployment that its service would miss', () => {
  const worker = "services:\n  worker: {image: 'shop/worker:${TAG:-1}', expose: [80], profiles: [jobs]}\n";
  const file = shopFile.replace('services:\n', () => worker);
  return withTeamShop({ file, variables: { ...variables, COMPOSE_PROFILES: 'jobs' } }, async (shop) => {
    await shop.succeeds('compose env import');
    shop.useVariables({});
    assert.not.match(await shop.succeeds('deploy'), 'worker');
    shop.useVariables({ TAG: '2' });
    assert.match(
      await shop.fails('deploy'),
      /profile jobs .* worker stays on its old image shop\/worker:1[^]*--unset jobs/,
    );
    assert.is(shop.tagsOf('web'), '1');
    assert.match(await shop.succeeds('deploy web'), 'warning: worker stays on its old image');
    await shop.succeeds('deploy worker');
    shop.write('compose.yaml', file.replace('profiles:', 'command: [work], profiles:'));
    assert.match(await shop.fails('deploy'), 'worker keeps its old settings');
    await shop.succeeds('deploy --unset jobs');
    await shop.succeeds('deploy');
  });
});

withCompose('stored variables stand in for the env files that they were imported from', () => {
  const file = shopFile
    .replace('expose: [80]', 'expose: [80]\n    env_file: .env')
    .replace('expose: [5432]', 'expose: [5432]\n    env_file:\n    - ./db.env');
  const own = { ...variables, TAG: '1', THEME: 'dark', HTTPS_PROXY: 'http://127.0.0.1:1' };
  return withTeamShop({ file, variables: own, files: { 'db.env': 'ROOT=secret\n' } }, async (shop) => {
    assert.match(await shop.succeeds('compose env set MAIL=smtp'), /^(?![^]*get this change)[^]*no service uses MAIL/);
    await shop.succeeds('compose env rm MAIL');
    assert.match(await shop.succeeds('compose env import'), /stand in for .env[^]*TAG selects an image/);
    rmSync(`${shop.dir}/.env`);
    renameSync(`${shop.dir}/db.env`, `${shop.dir}/kept`);
    assert.match(await shop.fails('deploy'), 'runs `shoal compose env import db.env`');
    renameSync(`${shop.dir}/kept`, `${shop.dir}/db.env`);
    await shop.succeeds(`compose env import ${shop.dir}/db.env`);
    shop.write('db.env', 'THEME=light\n');
    const refusal = await shop.fails(`compose env import ${shop.dir}/db.env`);
    assert.match(refusal, /\.env was imported with other values.* pass --replace/);
    rmSync(`${shop.dir}/db.env`);
    assert.not.match(await shop.succeeds('deploy'), 'restarts');
    assert.match(await shop.succeeds('compose ps'), 'web');

    assert.not.match(await shop.succeeds('compose env set MAIL=smtp'), 'no service uses');
    process.env.TAG = '2';
    try {
      assert.match(await shop.fails('deploy'), /your shell selects an image with TAG/);
      await shop.succeeds('compose env rm TAG THEME');
      await shop.succeeds('deploy');
    } finally {
      delete process.env.TAG;
    }
    const { DATABASE: _, ...environment } = shop.environmentOf('web');
    assert.equal(environment, { ...variables, TAG: '2', MAIL: 'smtp', HTTPS_PROXY: own.HTTPS_PROXY });
    assert.equal(shop.environmentOf('db'), { ROOT: 'secret', PASSWORD: 'example' });
  });
});

withCompose('stored variables work beside variables that Compose checks, or are refused', () => {
  const checked = "expose: [80]\n    pull_policy: ${PULL:-missing}\n    deploy: {replicas: '${COUNT:-1}'}";
  const file = shopFile.replace('expose: [80]', () => checked);
  return withTeamShop({ file, variables, files: { 'more.yaml': 'services: {}\n' } }, async (shop) => {
    await shop.succeeds('compose env set SIGNING_KEY=stored COUNT=2');
    await shop.succeeds('deploy');
    assert.equal([shop.environmentOf('web').SIGNING_KEY, shop.tagsOf('web')], ['stored', '1,1']);
    await shop.succeeds('compose ps');
    shop.write('compose.yaml', `${file}include: ['\${MORE:-more.yaml}']\n`);
    assert.match(await shop.fails('compose env set A=b'), 'nothing was stored, because stored variables need files');
  });
});

test.run();
