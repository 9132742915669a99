// Counts the API's writes on two servers, by turns with a fast, near witness and with a slow, distant one.
// The second must reach 0.9 of the first. Needs root and an otherwise idle machine.

import { loadavg } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { count, median, printTable, ratio } from '../figures.ts';
import { peerOn, shoalCommand } from '../../test/e2e/host-cluster.ts';
import { startHosts } from '../../test/e2e/hosts.ts';
import { runTrial } from '../../test/trials/runner/trial.ts';
import { until } from '../../test/until.ts';
import { mountDisk } from '../../test/trials/hosts/disks.ts';
import { makeSmall } from '../../test/trials/witness/small-machine.ts';

const rounds = 6;
const turnSeconds = 3;
const ratioMin = 0.9;

const hosts = await startHosts({ lans: [0, 0, 0], docker: false });
const peers = hosts.all.map(peerOn);
const [first, second, witness] = peers;
const shoal = (...args) => first.ok([...shoalCommand, ...args, '--kubeconfig', first.kubeconfig]);
const statusOf = async () => JSON.parse(await shoal('status', '-o', 'json'));
const joining = async (...flags) => [
  ...shoalCommand,
  'join',
  `${first.ip}:7443`,
  '--token',
  await shoal('token', 'create', ...flags),
];
const writer = [process.execPath, join(import.meta.dirname, 'witness-rates/writer.ts'), first.kubeconfig];
let small;

async function measure(clients) {
  const rates = { near: [], far: [] };
  for (let round = 0; round < rounds; round++) {
    // Each goes first in every other round.
    for (const kind of round % 2 === 0 ? ['near', 'far'] : ['far', 'near']) {
      await small.setSlow(kind === 'far');
      rates[kind].push(Number(await first.ok([...writer, String(clients), String(turnSeconds)])));
    }
  }
  console.log(`${clients} clients: near ${rates.near.map(count).join(' ')}; far ${rates.far.map(count).join(' ')}`);
  const [near, far] = [median(rates.near), median(rates.far)];
  if (far < ratioMin * near) process.exitCode = 1;
  return [String(clients), count(near), count(far), ratio(far, near), loadavg()[0].toFixed(1)];
}

const trial = {
  cluster: { peers, close: hosts.close },
  async beforeClose() {
    await small?.setSlow(false);
    await Promise.all(peers.map((peer) => peer.stop('SIGKILL')));
  },
  afterClose: () => small?.remove(),
};

await runTrial(trial, async () => {
  small = await makeSmall(hosts.router, witness, mountDisk(witness).dir);
  await first.start([...shoalCommand, 'start', '--runtime', 'process']);
  await second.start([...(await joining()), '--runtime', 'process']);
  await witness.start(['sh', '-c', `${small.confine('$$')}; exec "$@"`, 'sh', ...(await joining('--witness'))]);
  await until('three voters', async () => (await statusOf()).survives === 1, 60_000);
  const { term } = await statusOf();
  const rows = [await measure(1), await measure(32)];
  printTable(`Writes a second, median of ${rounds} turns`, ['clients', 'near', 'far', 'ratio', 'load'], rows);
  assert.is((await statusOf()).term, term, 'the leader changed');
});
