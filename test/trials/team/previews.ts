// Five pull requests, each with a preview of the whole application, and the limits that only real hosts enforce.

import * as assert from 'uvu/assert';
import { virtualIP } from '../applications/stage.ts';
import { domain, eventually } from './stage.ts';

/** Some names nearly collide. Only the last has replicated volumes, which cost more CPU. */
const names = ['shop-pr-1', 'shop-pr-11', 'shop-pr-1-web', 'shop-pr-2', 'shop-pr-3'];
const asHolder = { folder: 'clone', grant: 'branches' };

const hostOf = (name) => `${name}.pr.example.test`;

function runJob(team, name, action, options) {
  const storage = name === names.at(-1) ? 'replicated' : 'local';
  const variables = `PREVIEW=${name} DOMAIN=${hostOf(name)} ACTION=${action} STORAGE=${storage} COMPOSE_FILE=compose.yaml`;
  return team.runWorkflow('preview-workflow', 'branches', variables, options);
}

async function deployAll(team, action, version) {
  await team.commit(version);
  // The jobs share their CPU with the servers here, so five at once would starve a peer until its address fails over.
  for (const name of names) await runJob(team, name, action);
  for (const name of names) assert.is(await team.page('/release.php', hostOf(name)), `${version} preview-key`);
}

export async function open(team) {
  await team.grant('branches', "--previews 'shop-pr-*' --preview-domains '*.pr.example.test'");
  for (const name of names) await team.pebble.point(hostOf(name), virtualIP);
  await deployAll(team, 'opened', 4);
  assert.match(await runJob(team, 'shop-pr-6', 'opened', { code: 1 }), 'allows 5 at a time');
  await team.type('shoal preview list', asHolder);
}

export const update = (team) => deployAll(team, 'synchronize', 5);

export async function boundary({ type, servers, router }) {
  async function reachedFrom(namespace, targets, options) {
    const tries = targets.map((target) => `(nc -w 4 ${target} -e true 2>/dev/null && echo ${target}) &`);
    const output = await type(
      `kubectl -n ${namespace} exec deployment/web -c web -- sh -c '${tries.join(' ')} wait'`,
      options,
    );
    return targets.filter((target) => output.split('\n').includes(target));
  }
  const addresses = [virtualIP, ...servers.map(({ ip }) => ip)];
  const others = [
    'mariadb.shop 3306',
    `${router.ip} 9000`,
    ...addresses.map((ip) => `${ip} 2222`),
    ...servers.map(({ ip }) => `${ip} 22`),
  ];
  const allowed = ['mariadb 3306', `${domain} 443`];
  const targets = [...allowed, ...others, `mariadb.${names[1]} 3306`];
  assert.equal(await reachedFrom('shop', targets), [...allowed, ...others]);
  assert.equal(await reachedFrom(names[0], targets, asHolder), allowed);
}

export async function sizes({ type, ask }) {
  const upload = (name) =>
    type(`kubectl -n ${name} exec deployment/web -c web -- dd if=/dev/zero of=/data/large bs=1M count=64`, {
      ...asHolder,
      code: null,
    });
  assert.match(await upload(names.at(-1)), 'No space left');
  await upload(names[0]);
  await eventually(
    'the end of the writer',
    async () => !(await ask(`kubectl -n ${names[0]} get pods`)).includes('web-'),
  );
  assert.match(await type(`shoal compose -p ${names[0]} ps`, asHolder), 'more than its size of 32Mi');
}

export async function close(team) {
  for (const name of names) await runJob(team, name, 'closed');
  async function isClean() {
    const containers = await Promise.all(team.servers.map(({ docker }) => docker.listContainers({ all: true })));
    const listed = await team.ask('kubectl get namespaces,pv; shoal image list');
    return !`${JSON.stringify(containers)}${listed}`.includes('shop-pr-');
  }
  await eventually("the removal of the previews' containers, volumes and images", isClean, 60_000);
  assert.match(await team.page('/release.php'), /^2 /);
}
