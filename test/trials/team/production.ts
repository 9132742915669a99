// What the team does to production. Each step builds on the ones before it.

import * as assert from 'uvu/assert';
import { virtualIP } from '../applications/stage.ts';
import { startWebhook } from '../hosts/webhook.ts';
import { eventually } from './stage.ts';

const inCi = { folder: 'clone', grant: 'ci' };
const rotatedKey = `se$cond "key" #it's \\n é`;
const sshKey = 'BEGIN KEY\nabc=\nEND KEY\n';

const deployInCi = (team, options) => team.runWorkflow('workflow', 'ci', 'GITHUB_EVENT_NAME=push', options);

/** On the previous release. */
export async function begin({ type, grant, site, writeProject }) {
  await writeProject();
  await type('shoal deploy');
  await site.install();
  await site.post('Opening');
  await grant('ci', '--namespace shop');
  await type('shoal backup keygen ~/backup.key');
}

export async function upgrade({ type, install, add, release, router }) {
  await install(release);
  await add('you@a you@b you@c');
  await type('shoal upgrade finish');
  await type('shoal ingress update');
  await type(`shoal backup schedule --repository ${router.dir}/backups --key-file ~/backup.key --now`);
}

export async function pipeline(team) {
  const { type, page, router, curl } = team;
  const messages = [];
  startWebhook(router, (message) => messages.push(JSON.stringify(message)));
  await type(`shoal notify http://${router.ip}:9000/ --releases`);
  await team.commit(2, 'cp additions.yaml compose.override.yaml');
  assert.match(await deployInCi(team, { code: 1 }), 'SIGNING_KEY had a value');
  await type('shoal compose env import');
  await type('shoal compose env set DEPLOY_KEY', { input: sshKey });
  await deployInCi(team);
  assert.is(await page('/release.php'), '2 first-key');
  assert.is(await type(`shoal compose exec -T api sh -c 'echo "$DEPLOY_KEY."' 2>/dev/null`), `${sshKey}.`);
  assert.is(await page('/api'), 'api');
  assert.match(await page('/apiary').catch(String), '404');
  assert.match(await curl([`http://${virtualIP}:2222/hostname`]), 'git');
  const commit = await team.ask('git -C clone rev-parse --short HEAD');
  assert.match(await type('shoal compose history'), RegExp(`ci.*${commit}`));
  await eventually('the message of the release', async () => messages.join().includes(commit), 60_000);
}

export async function slips({ type }) {
  const refused = { ...inCi, code: 1 };
  assert.match(await type('shoal deploy --no-build --env-file preview.env --yes', refused), 'SIGNING_KEY');
  assert.match(
    await type('DOMAIN=other.example.test shoal deploy --no-build -f compose.yaml --yes', refused),
    '--confirm shop',
  );
  assert.match(await type('shoal compose down -v', refused), '--confirm shop');
}

export async function rotation(team) {
  const { type, page } = team;
  await type('shoal compose env set SIGNING_KEY', { input: `${rotatedKey}\n` });
  await team.commit(3);
  // The owner's `.env` still has the old key.
  assert.match(await type('shoal deploy'), /differ from yours[^]*changed variables: SIGNING_KEY/);
  assert.is(await page('/release.php'), `3 ${rotatedKey}`);
  await type('shoal deploy --rollback', inCi);
  assert.is(await page('/release.php'), `2 ${rotatedKey}`);
}

/** Cuts off the node of the database and of the run, while that is in progress. */
export async function failover({ type, objects, servers, site }) {
  await type(`NIGHTLY='* * * * *' shoal deploy --no-build mariadb`, inCi);
  const runs = () => objects('pods -n shop -l shoal.dev/schedule');
  const run = await eventually('a run', async () => (await runs()).find(({ status }) => status.phase === 'Running'));
  const victim = servers.find(({ name }) => name === run.spec.nodeName);
  const [{ name: job }] = run.metadata.ownerReferences;
  victim.cut();
  try {
    const hasEnded = async () =>
      (await objects('jobs -n shop')).find(({ metadata }) => metadata.name === job).status.conditions?.length > 0;
    await eventually('the end of the run', hasEnded, 420_000);
    await type('shoal status', { code: null });
    assert.match(await type(`shoal compose schedules ${job}`, inCi), /succeeded[^]*\d+ posts/);
    assert.ok((await eventually('the posts', site.titles)).includes('Opening'));
  } finally {
    victim.heal();
  }
  await type('shoal deploy --no-build --unset NIGHTLY mariadb', inCi);
}

async function expectRestored({ type }, project) {
  const compose = `shoal compose -p ${project}`;
  assert.match(await type(`${compose} env ls --values`), /SIGNING_KEY="se\$\$cond/);
  assert.match(await type(`${compose} down`, { code: 1 }), `--confirm ${project}`);
}

export async function backup(team) {
  await team.type('shoal backup schedule --now');
  // The servers write the repository as root.
  await team.router.ok(['chmod', '-R', 'a+rwX', `${team.router.dir}/backups`]);
  await team.type('shoal restore --namespace shop --as copy --key-file ~/backup.key --yes');
  await expectRestored(team, 'copy');
  await team.type('kubectl delete namespace copy --wait=false');
}

export async function disaster(team) {
  await team.type('kubectl delete namespace shop');
  await team.type('shoal restore --namespace shop --key-file ~/backup.key --yes');
  await expectRestored(team, 'shop');
  assert.is(await eventually('the site', () => team.page('/release.php')), `2 ${rotatedKey}`);
  assert.ok((await team.site.titles()).includes('Opening'));
}
