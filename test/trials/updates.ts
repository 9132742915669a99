// Updates three sites fifty times under load, with slow requests and WebSockets, none of which may fail. Then one pod
// fails its health check, and must get no further request. Last, a host is cut off. Needs root, Docker, Compose, Go and traefik.
//
//     npm run trial updates -- [--updates 50] [--release CHECKOUT] [updates] [unready] [cut]
//
// With `--release`, another checkout runs the cluster and the commands, for comparison.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { count, median, printTable, spread } from '../../bench/figures.ts';
import { patienceMs } from '../e2e/host-cluster.ts';
import { until } from '../until.ts';
import { say } from './guestbook/stage.ts';
import { runTrial } from './runner/trial.ts';
import { startSites } from './updates/stage.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { updates: { type: 'string', default: '50' }, release: { type: 'string' } },
});
const { cluster, enableIngress, makeImage, deploy } = await startSites({
  lans: [0, 0, 0],
  workers: 1,
  release: values.release,
});
const { peers, router } = cluster;
const image = 'shoal.test/site:1';

/** A request is safe if it ends within the drain of 5 s, or a handover's pause of 2 s. These leave a margin for load. */
const sites = [
  { name: 'single', slowMsMax: 3_500, deploy: {} },
  { name: 'pair', slowMsMax: 3_500, deploy: { replicas: 2 } },
  { name: 'handover', slowMsMax: 1_000, deploy: { update_config: { order: 'stop-first' } } },
].map((site) => ({ ...site, host: `${site.name}.example.test` }));
const trio = { name: 'trio', host: 'trio.example.test', slowMsMax: 1_000, deploy: { replicas: 3 } };
const healthcheck = { test: ['CMD', '/site', 'check'], interval: '1s', retries: 1 };

function serviceOf({ host, deploy: settings }, version) {
  const site = { domain: host, port: 8080 };
  return {
    image,
    command: ['/site'],
    environment: { VERSION: version },
    restart: 'always',
    deploy: settings,
    'x-shoal': site,
  };
}

const deployVersion = (version) =>
  deploy(Object.fromEntries(sites.map((site) => [site.name, serviceOf(site, version)])));
const deployTrio = (version) => deploy({ trio: { ...serviceOf(trio, version), healthcheck } });

async function underLoad(title, visited, through, work) {
  const plan = JSON.stringify({ addresses: through.map(({ ip }) => ip), sites: visited });
  const crowd = router.spawn([process.execPath, join(import.meta.dirname, 'updates/crowd.ts'), plan]);
  const output = text(crowd.stdout);
  await sleep(3_000)
    .then(work)
    .finally(() => crowd.stdin.end());
  const result = JSON.parse(await output);
  const rows = Object.entries(result.kinds).map(([kind, each]) => [kind, ...Object.values(each).map(count)]);
  printTable(title, ['', 'sent', 'failed', 'longest, ms'], rows);
  const quick = result.kinds.GET.sent + result.kinds.POST.sent;
  say(`${Math.round((100 * result.reused) / quick)}% of the quick requests used a kept connection`);
  if (values.release === undefined)
    assert.ok(result.reused > quick / 4, 'Traefik kept too few connections to test them');
  return result;
}

/** The result ends the watch, and returns the time from each old pod's deletion to its end, and how many were unrouted. */
function watchDrains() {
  const columns = 'a:.metadata.name,b:.metadata.deletionTimestamp,c:.metadata.annotations.shoal\\.dev/unrouted';
  const flags = ['--kubeconfig', peers[0].kubeconfig, '-n', 'shop', '--no-headers', '-o', `custom-columns=${columns}`];
  const watch = peers[0].spawn(['kubectl', 'get', 'pods', '--watch', ...flags]);
  const pods = new Map();
  createInterface({ input: watch.stdout }).on('line', (line) => {
    const [name, deletion, mark] = line.split(/\s+/);
    if (deletion === '<none>') return;
    const { startMs = performance.now() } = pods.get(name) ?? {};
    pods.set(name, { startMs, ms: performance.now() - startMs, isUnrouted: mark !== '<none>' });
  });
  return () => {
    watch.kill();
    const all = [...pods.values()];
    return { times: all.map(({ ms }) => ms), unrouted: all.filter(({ isUnrouted }) => isUnrouted).length };
  };
}

const parts = {
  async updates() {
    const rounds = Math.ceil(Number(values.updates) / sites.length);
    const times = [];
    await deployVersion('0');
    const endWatch = watchDrains();
    const { failed } = await underLoad(`${rounds * sites.length} updates`, sites, peers, async () => {
      for (let round = 1; round <= rounds; round++) {
        const startMs = performance.now();
        await deployVersion(String(round));
        times.push(performance.now() - startMs);
      }
    });
    const drains = endWatch();
    say(
      `old pods ended after ${spread(drains.times)} ms, and ${drains.unrouted} of ${drains.times.length} were unrouted`,
    );
    if (values.release === undefined) assert.ok(drains.unrouted > 0, 'no drain could end early, so none was tested');
    assert.match(await deployVersion(String(rounds)), 'single is unchanged');
    say(`the median deployment took ${count(median(times))} ms`);
    assert.equal(failed, []);
  },
  async unready() {
    await deployTrio('unready');
    let pod;
    let unreadyMs;
    const { failed, lastSentMs } = await underLoad('a failing health check', [trio], peers, async () => {
      const url = `https://${trio.host}/sicken`;
      [pod] = (await router.ok(['curl', '-skf', '--connect-to', `::${peers[0].ip}:`, url])).split(' ');
      const isUnready = async () => / 0\/1 /.test(await peers[0].kubectl('-n', 'shop', 'get', 'pods'));
      await until('the pod to be unready', isUnready, patienceMs);
      unreadyMs = Date.now();
      await sleep(5_000);
    });
    const lateMs = (lastSentMs[pod] ?? -Infinity) - unreadyMs;
    say(`its last request was sent ${lateMs} ms after the pod was seen unready`);
    assert.equal(failed, []);
    assert.ok(lateMs < 2_000, 'a kept connection stayed with the unready pod');
  },
  async cut() {
    await deployTrio('cut');
    const [victim, ...others] = peers.toReversed();
    assert.match(
      await peers[0].kubectl('-n', 'shop', 'get', 'pods', '-o', 'wide'),
      new RegExp(`trio-.* ${victim.name} `),
    );
    let cutMs;
    const { failed } = await underLoad('a lost host', [trio], others, async () => {
      victim.cut();
      cutMs = Date.now();
      await sleep(20_000);
    });
    const later = failed.filter((line) => Date.parse(line.split(' ')[0]) > cutMs + 500);
    assert.equal(later, [], 'only requests that were sent as the host fell may fail');
  },
};

await runTrial({ cluster }, async () => {
  const program = join(router.dir, 'site');
  const source = join(import.meta.dirname, 'updates/site.go');
  execFileSync('go', ['build', '-o', program, source], { env: { ...process.env, CGO_ENABLED: '0' } });
  await Promise.all([makeImage(image, { site: program }), enableIngress()]);
  for (const name of positionals.length > 0 ? positionals : Object.keys(parts)) {
    await parts[name]();
    say(`PASS ${name}`);
  }
});
