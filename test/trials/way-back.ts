// Tests data rollbacks. A user with access to one namespace corrupts its data with a migration, rolls back and undoes the
// rollback, first without a repository, and restores to a given time. The administrator then creates and refreshes a staging copy. Needs root,
// Docker, Docker Compose, restic and QEMU's storage daemon.

import { readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { busybox } from '../docker.ts';
import { projectFolder } from '../e2e/compose/desk.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { until } from '../until.ts';
import { runTrial } from './runner/trial.ts';

const cluster = await startHostCluster({ lans: [0] });
const host = cluster.peer(1);
const { shoal: compose, dir, write } = projectFolder(host, host.kubeconfig, 'shop');
const repository = join(host.dir, 'repository');

const commandsOf =
  (kubeconfig) =>
  async (line, expected = 0) => {
    const { code, stdout, stderr } = await host.run([
      'env',
      `--chdir=${dir}`,
      `KUBECONFIG=${kubeconfig}`,
      ...shoalCommand,
      ...line.split(' '),
    ]);
    console.log(`$ shoal ${line}\n${stdout}${stderr}`);
    assert.is(code, expected);
    return stdout + stderr;
  };
const owner = commandsOf(host.kubeconfig);
const ada = commandsOf(join(dir, 'ada'));

const saving = (word) => `echo ${word} >/db/row; echo ${word} >/files/row`;
const inApp = (script, project = 'shop') => compose.ok('-p', project, 'exec', '-T', 'app', 'sh', '-c', script);
async function expectState(expected, project) {
  assert.is(
    await until('the service', () => inApp('echo $VERSION $(cat /db/row /files/row)', project), patienceMs),
    expected,
  );
}

function writeProject(VERSION, migration, more = {}) {
  const shared = { image: busybox, volumes: ['db:/db', 'files:/files'] };
  const services = {
    migrate: { ...shared, command: ['sh', '-c', migration] },
    app: {
      ...shared,
      command: ['sh', '-c', 'trap exit TERM; sleep 9999 & wait'],
      restart: 'always',
      environment: { VERSION },
      depends_on: { migrate: { condition: 'service_completed_successfully' } },
    },
  };
  const volumes = { db: { 'x-shoal': { class: 'replicated', size: '64Mi' } }, files: {} };
  write({ 'compose.yaml': { services, volumes, ...more } });
}

async function countPointSnapshots() {
  const listing = await host.ok([
    'restic',
    '--no-cache',
    '-r',
    repository,
    '-p',
    join(dir, 'key'),
    'snapshots',
    '--json',
  ]);
  return JSON.parse(listing).filter(({ tags }) => tags.some((tag) => tag.startsWith('shoal-point='))).length;
}

await runTrial({ cluster }, async () => {
  write({ key: 'a throwaway passphrase' });
  writeProject('1', saving('saved'));
  await host.kubectl('create', 'namespace', 'shop');
  await owner('access grant ada --namespace shop --out ada');
  await ada('deploy --yes');
  writeProject('2', `${saving('ruined')}; exit 1`);

  // Without a repository, the points stay on the node.
  assert.match(await ada('deploy --yes', 1), 'shoal deploy --rollback --data');
  assert.match(await ada('backup list --namespace shop'), `stored on ${host.name}`);
  for (const expected of ['1 saved saved', '1 ruined ruined', '1 saved saved']) {
    await ada('deploy --rollback --data --yes --confirm shop');
    await expectState(expected);
  }
  const copies = () =>
    readdirSync(join(dirname(host.kubeconfig), 'volumes')).filter((name) => name.startsWith('point-'));
  await until('the copies of only the last two points', async () => copies().length === 4, patienceMs);

  assert.match(
    await owner(`backup schedule --repository ${repository} --key-file key --keep-daily 7 --now`),
    '7 daily',
  );

  await inApp(saving('recent'));
  assert.match(await ada('deploy --yes', 1), 'shoal deploy --rollback --data');
  const afterPoint = new Date().toISOString();
  assert.match(await ada('deploy --rollback --data', 1), 'pass --confirm shop --yes');
  await ada('deploy --rollback --data --yes --confirm shop');
  await expectState('1 recent recent');
  await ada('deploy --rollback --data --yes --confirm shop');
  await expectState('1 ruined ruined');
  writeProject('3', saving('migrated'), { 'x-shoal': { restore_point: 'required' } });
  await ada('deploy --yes');
  await ada('deploy --rollback');
  await expectState('1 migrated migrated');
  assert.match(await ada('deploy --rollback --data --yes --confirm shop', 1), /no restore point was taken[^]*POINT/);
  await ada(`restore --namespace shop --before ${afterPoint} --yes`);
  await expectState('1 recent recent');

  assert.is((await owner('backup list --key-file key')).match(/complete/g).length, 1);
  assert.match(
    await owner('restore --namespace shop --key-file key --before 1d', 1),
    'no backup of shop is from before',
  );
  await owner('restore --namespace shop --as staging --key-file key');
  writeProject('staging', 'true');
  await owner('deploy -p staging --yes');
  await expectState('staging saved saved', 'staging');
  assert.match(
    await owner('restore --namespace staging --as shop --refresh --key-file key --yes', 1),
    'but its original',
  );
  await owner(`restore --namespace shop --as staging --refresh --key-file key --before ${afterPoint} --yes`);
  await expectState('staging recent recent', 'staging');

  const stored = (await ada('backup list --namespace shop')).match(/stored$/gm).length;
  assert.is(await countPointSnapshots(), 2 * (stored + 1));
  await host.kubectl('delete', 'namespace', 'staging');
  await owner('backup schedule --now');
  assert.is(await countPointSnapshots(), 2 * stored);
  console.log('Passed.');
});
