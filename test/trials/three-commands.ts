// Deploys a web application with PostgreSQL and HTTPS on three fresh machines, using three commands. Then cuts off the
// database's machine repeatedly, while the registry is down. Within 25 s of each cut, the application must answer with
// every row, fully recovered connection pools and the same certificate. The application never syncs its files, and may
// lose only those written in the 2 s before a cut.
//
//   npm run trial three-commands -- [RELEASE_FOLDER] [--cuts 3] [--role db|web|leader] [--image-store classic|containerd]
//     [--docker FOLDER] [--firewall iptables|nftables]
//
// With any of the last three, the servers run Docker from Debian testing, and have the other packages preinstalled.
// FOLDER has a dockerd to run instead. The nftables backend needs Docker 29.
//
// Needs root, and what `.ci/run --install` installs.

import { loadavg } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { until } from '../e2e/cluster.ts';
import { enginesPath, newerPrograms } from '../newer/programs.ts';
import { say, startGuestbook } from './guestbook/stage.ts';
import type { Machine } from './hosts/machines.ts';
import { runTrial } from './runner/trial.ts';
import { unsyncedMsMax } from './volumes/unsynced.ts';

const recoveryMsMax = 25_000;
const { values, positionals } = parseArgs({
  options: {
    cuts: { type: 'string', default: '3' },
    role: { type: 'string', default: 'db' },
    'image-store': { type: 'string' },
    docker: { type: 'string' },
    firewall: { type: 'string' },
  },
  allowPositionals: true,
});
const { 'image-store': imageStore, docker, firewall } = values;
assert.ok([undefined, 'classic', 'containerd'].includes(imageStore), `no image store is named ${imageStore}`);
assert.ok([undefined, 'iptables', 'nftables'].includes(firewall), `no firewall backend is named ${firewall}`);
const isNewer = (imageStore ?? docker ?? firewall) !== undefined;
const guestbook = await startGuestbook(
  isNewer ? [] : ['qemu-system-common', 'qemu-utils', 'restic', 'iputils-arping'],
  unsyncedMsMax,
  isNewer ? { path: enginesPath(newerPrograms(), docker), imageStore, firewall } : undefined,
);

/** What a prune frees is what the spare images took. The cuts then depend on their coming back. */
async function pruneSpares(server: Machine): Promise<void> {
  const names = async (): Promise<string[]> =>
    (await server.docker.listImages())
      .flatMap(({ RepoTags }) => RepoTags ?? [])
      .filter((tag) => tag.includes('loaded'));
  const kibibytes = async (): Promise<number> => parseInt(await server.ok(server.shell('du -sxk /var/lib/docker')));
  const [before, used] = [await names(), await kibibytes()];
  await server.ok(server.shell('docker system prune --all --force'));
  const count = before.length - (await names()).length;
  say(
    `${server.name}: pruned ${count} spare images, which took ${Math.round((used - (await kibibytes())) / 1024)} MiB`,
  );
  await until(`the spare images of ${server.name}`, async () => (await names()).length >= before.length, 120_000);
}

await runTrial({ stage: guestbook }, async () => {
  await guestbook.deploy(positionals[0] && resolve(positionals[0]));
  const servers = [...(await guestbook.healthyRoles()).keys()],
    pulls = guestbook.pulls();
  const { ServerVersion, Driver, FirewallBackend } = await servers[0].docker.info();
  say(`the servers run Docker ${ServerVersion} with ${Driver} and ${FirewallBackend?.Driver ?? 'iptables'}`);
  // Three pods use the image: to inspect it, to seed the volume, and to run it. Only the first node may pull it from
  // the registry; the others copy it from that node.
  assert.is(pulls.postgres, 1, `PostgreSQL was pulled ${pulls.postgres} times`);
  await Promise.all(servers.map(pruneSpares));
  const rows: string[][] = [];
  let longestMs = 0;
  while (rows.length < Number(values.cuts)) {
    const roles = await guestbook.healthyRoles(),
      [victim] = [...roles].find(([, held]) => held.includes(values.role));
    const held = roles.get(victim).join(', ') || '-';
    say(`cutting off ${victim.name} (${held})`);
    const ms = await guestbook.recoveryMs(victim),
      seconds = (ms / 1000).toFixed(1);
    assert.ok(Number.isFinite(ms), `the application did not come back without ${victim.name}`);
    say(`it answered again after ${seconds} s`);
    const files = await guestbook.expectIntact(`without ${victim.name}`);
    rows.push([victim.name, held, seconds, String(guestbook.rows()), String(files), loadavg()[0].toFixed(1)]);
    longestMs = Math.max(longestMs, ms);
    victim.heal();
  }
  await guestbook.healthyRoles();
  await guestbook.expectIntact('after the last machine came back');
  printTable(
    'Recovery',
    ['cut off', 'it held', 'answers after (s)', 'rows, all kept', 'files judged, all whole', 'load'],
    rows,
  );
  say(`pulls from the registry: ${JSON.stringify(guestbook.pulls())}`);
  assert.equal(guestbook.pulls(), pulls, 'spares and failovers pull nothing');
  assert.is(guestbook.orders(), 1, 'the number of orders');
  assert.ok(longestMs <= recoveryMsMax, `the longest recovery took ${Math.round(longestMs)} ms`);
});
