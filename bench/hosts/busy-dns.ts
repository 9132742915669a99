// Times a container's DNS lookups while clients keep its peer busy with writes, by turns with Docker's resolver, which
// shares the computer with that load. One lookup runs at a time, and then 32.
//
//     npm run bench busy-dns -- [CLIENTS…]
//
// Needs root, Docker and Compose.

import { once } from 'node:events';
import { join } from 'node:path';
import { busybox, makeBusybox } from '../../test/docker.ts';
import { projectFolder } from '../../test/e2e/compose/desk.ts';
import { startHostCluster } from '../../test/e2e/host-cluster.ts';
import { startHosts } from '../../test/e2e/hosts.ts';
import type { Host } from '../../test/e2e/hosts.ts';
import { runTrial } from '../../test/trials/runner/trial.ts';
import { count, median, ms, printTable, sizeFrom } from '../figures.ts';
import type { Lookups } from './busy-dns/lookups.ts';

const loads = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [0, 8, 80];
const [cluster, stage] = await Promise.all([startHostCluster({ lans: [0] }), startHosts({ lans: [0] })]);
const peer = cluster.peer(1);
const [plain] = stage.all;
const part = (name: string): string[] => [process.execPath, join(import.meta.dirname, 'busy-dns', name)];

/** Returns a function that looks the service up from its own container's network, at that container's resolver. */
async function resolverOn(host: Host, name: string): Promise<() => Promise<Lookups>> {
  const [{ Id }] = await host.docker.listContainers({ filters: { ancestor: [busybox] } });
  const pid = (await host.docker.getContainer(Id).inspect()).State.Pid;
  const [, server] = /nameserver (\S+)/.exec(await host.ok(['docker', 'exec', Id, 'cat', '/etc/resolv.conf']));
  return async () => JSON.parse(await host.ok(['nsenter', '-t', `${pid}`, '-n', ...part('lookups.ts'), server, name]));
}

await runTrial({ cluster, stage }, async () => {
  await makeBusybox(plain.docker);
  const web = { image: busybox, command: ['sh', '-c', 'trap exit TERM; sleep 9999 & wait'], restart: 'always' };
  const [ours, theirs] = [peer, plain].map((host) => projectFolder(host, peer.kubeconfig, 'names'));
  for (const { write } of [ours, theirs]) write({ 'compose.yaml': { services: { web } } });
  await Promise.all([ours.shoal.ok('up', '-d'), theirs.compose.ok('up', '--wait')]);
  const resolvers = {
    Shoal: await resolverOn(peer, 'web.names.svc.cluster.local'),
    Docker: await resolverOn(plain, 'web'),
  };

  const rows: string[][] = [];
  for (const clients of loads) {
    const writers = peer.spawn([...part('writers.ts'), peer.kubeconfig, `${clients}`]);
    await once(writers.stdout, 'data');
    const samples: Record<string, Lookups[]> = { Shoal: [], Docker: [] };
    for (let round = 0; round < sizeFrom('ROUNDS', 3); round += 1)
      for (const [name, lookUp] of Object.entries(resolvers)) samples[name].push(await lookUp());
    if (!writers.kill()) throw new Error('the writers have failed');
    for (const [name, rounds] of Object.entries(samples)) {
      const middle = (field: keyof Lookups): number => median(rounds.map((each) => each[field]));
      const lost = rounds.reduce((sum, each) => sum + each.lost, 0);
      rows.push([`${clients}`, name, ms(middle('medianMs')), ms(middle('p99Ms')), count(middle('rate')), `${lost}`]);
    }
  }
  printTable('Lookups', ['Writing clients', 'Resolver', 'Median, ms', '99%, ms', 'A second, 32 at once', 'Lost'], rows);
});
