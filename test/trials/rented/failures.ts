// What happens to the zone and to a visitor when hosts are cut off or drained, and when nothing happens at all.

import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { say } from '../guestbook/stage.ts';
import type { Machine } from '../hosts/machines.ts';
import { zone } from './bind.ts';
import type { Stage } from './stage.ts';

const removalMsMax = 45_000;
const patienceMs = 480_000;
/** The site is back after this many answers in a row. */
const steadyAnswers = 10;

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

async function rolesOf({ servers, healthy, onLaptop }: Stage): Promise<Map<Machine, string[]>> {
  const { members } = await healthy();
  const pods = await onLaptop('kubectl get pods -A -o wide');
  const held = ({ name }: Machine): string[] => [
    ...['external-dns', 'db', 'web'].filter((pod) => new RegExp(` ${pod}-.* Running .* ${name} `).test(pods)),
    ...(members.some((member) => member.name === name && member.leader) ? ['leader'] : []),
  ];
  return new Map(servers.map((server) => [server, held(server)]));
}

/** Cuts off each host in turn, and then that of external-dns from its peers only. */
export async function cuts(stage: Stage, rootFile: string): Promise<void> {
  const left = new Set(stage.servers);
  const acknowledged: string[] = [];
  const times: number[] = [];
  for (const role of ['leader', 'external-dns', 'db', 'external-dns']) {
    const roles = await rolesOf(stage);
    const reachesBind = left.size === 0;
    const choice = reachesBind ? stage.servers : [...left];
    const victim = choice.find((server) => roles.get(server).includes(role)) ?? choice[0];
    left.delete(victim);
    say(`cutting off ${victim.name} (${roles.get(victim).join(', ')})${reachesBind ? ' from its peers only' : ''}`);
    times.push(await cutOff(stage, rootFile, victim, reachesBind, acknowledged));
  }
  assert.ok(Math.max(...times) <= removalMsMax, `the addresses left after ${times.map(seconds).join(', ')}`);
}

/** Returns how long its address stayed. The visitor keeps an answer for its TTL, and uses its addresses in turn. */
async function cutOff(
  stage: Stage,
  rootFile: string,
  victim: Machine,
  reachesBind: boolean,
  acknowledged: string[],
): Promise<number> {
  const { bind, router, request, drop } = stage;
  acknowledged.push(await request(rootFile, zone, victim.ip, '-XPOST'));
  const unlessRouter = (field: string): string => (reachesBind ? `ip ${field} != ${router.ip}` : '');
  await drop(`ip saddr ${victim.ip} ${unlessRouter('daddr')}`, `ip daddr ${victim.ip} ${unlessRouter('saddr')}`);
  const cutMs = performance.now();
  const elapsedMs = (): number => performance.now() - cutMs;
  const visits: { atMs: number; isServed?: boolean }[] = [];
  const sinceFailure = () => visits.slice(visits.findLastIndex(({ isServed }) => isServed === false) + 1);
  const isSteady = (): boolean =>
    sinceFailure()
      .slice(0, steadyAnswers)
      .filter(({ isServed }) => isServed).length === steadyAnswers;
  const running: Promise<unknown>[] = [];
  let cache = { addresses: [victim.ip], untilMs: 0 };
  let removedMs = Infinity;
  for (; cache.addresses.includes(victim.ip) || !isSteady(); await sleep(1_000)) {
    assert.ok(elapsedMs() < patienceMs, `the site is not back; the address left after ${seconds(removedMs)}`);
    const { addresses, ttlMs } = await bind.resolve(zone);
    assert.ok(addresses.length > 0, 'the last address was removed');
    if (addresses.includes(victim.ip)) assert.is(removedMs, Infinity, 'the address came back during the cut');
    else removedMs = Math.min(removedMs, elapsedMs());
    if (elapsedMs() >= cache.untilMs) cache = { addresses, untilMs: elapsedMs() + ttlMs };
    const visit: (typeof visits)[number] = { atMs: elapsedMs() };
    const address = cache.addresses[visits.push(visit) % cache.addresses.length];
    running.push(
      request(rootFile, zone, address, '-XPOST').then(
        (row) => {
          visit.isServed = true;
          acknowledged.push(row);
        },
        () => (visit.isServed = false),
      ),
    );
  }
  const servedMs = sinceFailure()[0].atMs;
  await Promise.all(running);
  const stored = (await request(rootFile, zone, cache.addresses[0])).split('\n');
  assert.is(new Set(acknowledged).size, acknowledged.length, "a row's number was given out twice");
  assert.equal(
    acknowledged.filter((row) => !stored.includes(row)),
    [],
    'rows were lost',
  );
  say(
    `it left the zone after ${seconds(removedMs)}; every request was served from ${seconds(servedMs)} on, with all ${acknowledged.length} rows; load ${loadavg()[0]}`,
  );
  await drop();
  const healedMs = performance.now();
  await stage.eventually('its return', async () => (await bind.resolve(zone)).addresses.includes(victim.ip));
  say(`it returned to the zone ${seconds(performance.now() - healedMs)} after the cut ended`);
  return removedMs;
}

export async function drain(stage: Stage): Promise<void> {
  const [[{ name, ip }]] = [...(await rolesOf(stage))].sort(([, a], [, b]) => a.length - b.length);
  await stage.type(`kubectl drain ${name} --ignore-daemonsets --delete-emptydir-data --timeout=5m`);
  assert.not.ok((await stage.bind.resolve(zone)).addresses.includes(ip), 'the drained node is still in the zone');
  await stage.type(`kubectl uncordon ${name}`);
}

/** Measures PostgreSQL's commits, and then watches for 15 minutes. */
export async function quiet({ healthy, status, onLaptop, bind }: Stage): Promise<void> {
  await healthy();
  const commits = 200;
  const inserts = `yes 'insert into rows default values;' | head -${commits}`;
  const timings = await onLaptop(
    `${inserts} | kubectl -n guestbook exec -i deploy/db -- psql -qU postgres -c '\\timing' -f -`,
  );
  const totalMs = [...timings.matchAll(/Time: ([\d.]+)/g)].reduce((sum, [, ms]) => sum + Number(ms), 0);
  say(`one client of PostgreSQL commits ${((commits * 1000) / totalMs).toFixed(1)} times a second`);
  const look = async () => ({
    ...(await status()),
    revision: Number(JSON.parse(await onLaptop('kubectl get --raw /api/v1/namespaces')).metadata.resourceVersion),
    pods: (await onLaptop('kubectl get pods -A -o name --field-selector status.phase=Running')).split('\n'),
    serial: Number(/SOA\s+\S+ \S+ (\d+)/.exec(await bind.all())[1]),
  });
  const quietSeconds = 900;
  const before = await look();
  await sleep(quietSeconds * 1000);
  const after = await look();
  const changes = {
    elections: after.term - before.term,
    evictions: before.pods.filter((pod) => !after.pods.includes(pod)).length,
    zoneChanges: after.serial - before.serial,
  };
  const entries = ((after.revision - before.revision) / quietSeconds).toFixed(2);
  say(`15 quiet minutes: ${JSON.stringify(changes)}, and ${entries} log entries a second; load ${loadavg()[2]}`);
  assert.equal(changes, { elections: 0, evictions: 0, zoneChanges: 0 });
}
