// A compose project on one simulated server, for tests that type real commands. An image's tag says how its program behaves.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { hasPassword } from '../../../cluster/objects/network/site.ts';
import { get } from '../../../cluster/state/query.ts';
import { behaviourOf } from '../../../sim/world/ports/containers/behaviour.ts';
import { createCluster, repository } from '../../week/cluster.ts';
import { writeReleases } from '../../week/ssh.ts';
import { createTerminal } from '../../week/terminal.ts';

/** `page` gives the status of its page by the container's age. Null is a hang. */
const programs = {
  crashes: { exitAfterMs: 200, exitCode: 1 },
  'crashes-soon': { exitAfterMs: 2_500, exitCode: 1 },
  'crashes-late': { exitAfterMs: 20_000, exitCode: 1 },
  quits: { exitAfterMs: 1_000, exitCode: 0 },
  'never-listens': { servesAfterMs: Infinity },
  errs: { page: () => 500 },
  'errs-late': { page: (ageMs) => (ageMs < 20_000 ? 200 : 500) },
  flickers: { page: (ageMs) => (ageMs > 13_000 && ageMs < 30_000 ? 200 : 500) },
  recovers: { page: (ageMs) => (ageMs < 90_000 ? 502 : 200) },
  'recovers-briefly': { page: (ageMs) => (ageMs > 90_000 && ageMs < 100_000 ? 200 : 502) },
  loops: { page: () => 302 },
  hangs: { page: () => null },
  unavailable: { page: () => 503 },
  migrates: { page: (ageMs) => (ageMs < 50_000 ? 503 : 200) },
  slow: { servesAfterMs: 25_000 },
  busy: { ignoresTerm: true },
};

const tagOf = ({ image }) => /shop\/\w+:([\w-]+)/.exec(image)?.[1];
/** A command such as `sleep 5; exit 1` does what it says. */
function scriptOf({ command }) {
  const [, seconds, code] = /^sleep (\d+); exit (\d+)$/.exec(command?.at(-1)) ?? [];
  return seconds && { exitAfterMs: seconds * 1000, exitCode: Number(code) };
}
const isSeed = (spec) => spec.pod.namespace.startsWith('shop') && (spec.name === 'seed' || tagOf(spec) === undefined);

export const backUp = `backup save ~/backup --volumes --key-file ~/key --repository ${repository.location}`;
export const restore = 'restore ~/backup --key-file ~/key --namespace shop --yes';

/** Adds a database to the services, in the form that `docker compose config` prints. */
export function composeFile(services, options) {
  const volumes = [{ type: 'volume', source: 'data', target: '/data', volume: {} }];
  return {
    name: 'shop',
    services: { db: { image: 'shop/db:1', expose: ['5432'], volumes }, ...services },
    volumes: { data: { name: 'shop_data', 'x-shoal': { class: 'local' } } },
    ...(options && { 'x-shoal': options }),
  };
}

/** Deploys the `first` file, and then runs `play`. */
export async function withShop(first, play, options) {
  const containers = new Map();
  /** Once set, containers that start behave like this tag, whatever their image. */
  let forcedTag;
  const programOf = (spec) =>
    spec.program ?? { servesAfterMs: 500, page: () => 200, ...programs[forcedTag ?? tagOf(spec)], ...scriptOf(spec) };
  const cluster = createCluster({ seed: 1, peers: 1, ...options }, () => ({
    behaviourOf: (spec) => ({ ...behaviourOf(spec), ...(isSeed(spec) ? { exitAfterMs: 10 } : programOf(spec)) }),
    observe(what, fact) {
      if (what === 'started')
        containers.set(fact.id, { ...fact, program: programOf(fact), startMs: cluster.loop.now() });
      else containers.delete(fact.id);
    },
  }));
  const containersOf = (service) => [...containers.values()].filter(({ name }) => name === service);
  const ageOf = ({ startMs }) => cluster.loop.now() - startMs;
  function pageAt(url) {
    const service = url.split('@').at(-1).split('.')[0];
    const ingress = get(cluster.state(), `networking.k8s.io/ingresses/shop/${service}`);
    if (hasPassword(ingress ?? undefined) && !url.includes('@')) return 401;
    const server = containersOf(service).findLast((each) => ageOf(each) >= programOf(each).servesAfterMs);
    return server === undefined ? 503 : programOf(server).page(ageOf(server));
  }
  const { visits, machines } = cluster.world;
  visits.pages.get = pageAt;
  visits.redirects.get = (url) => (pageAt(url) === 302 ? '/' : undefined);
  visits.broken.get = (host) => (pageAt(host) === null ? { error: 'timed out', wasConnected: true } : undefined);

  const dir = mkdtempSync(join(tmpdir(), 'shoal-shop-'));
  writeReleases(dir);
  writeFileSync(join(dir, 'key'), 'a key for the backups of a simulated shop\n');
  const terminal = createTerminal(cluster, { seed: 1, dir, look() {}, log() {} });
  let lastRun;
  async function type(expectedCode, line, file = first, faults = [], answer = undefined) {
    lastRun = await terminal.run({ line, release: { file }, faults, answer }, { onLock() {}, onFault() {} });
    const { code, said } = lastRun;
    const output = said.map(({ text }) => text).join('\n');
    assert.is(code, expectedCode, output);
    return output;
  }
  const shop = {
    cluster,
    lastRun: () => lastRun,
    succeeds: (...args) => type(0, ...args),
    fails: (...args) => type(1, ...args),
    declines: (line, file) => type(1, line, file, [], () => 'n'),
    /** Kills the command at the request after the write that matches. */
    killedAfter: (match, line, file) => type(null, line, file, [{ kind: 'kill', match, request: 1 }]),
    killedOnSaying: (printed, line, file) => type(null, line, file, [{ kind: 'kill', printed }]),
    tagsOf: (service) => containersOf(service).map(tagOf).join(),
    volume: () => get(cluster.state(), 'core/persistentvolumeclaims/shop/data').spec.volumeName,
    problem: (reason) => machines[0].life.peer.status().problems.find((each) => each.reason === reason)?.message,
    status: () => machines[0].life.peer.status(),
    visits,
    sleep: cluster.sleep,
    startAs: (tag) => (forcedTag = tag),
    deletePodOf(service) {
      const path = `/api/v1/namespaces/shop/pods/${containersOf(service).at(-1).pod.name}`;
      cluster.deliver(1, { method: 'DELETE', path }, { answer() {}, broken: assert.unreachable });
    },
  };
  async function live() {
    await cluster.start();
    await shop.succeeds(options?.firstLine ?? 'deploy');
    await play(shop);
  }
  await cluster.loop.drive(live(), terminal.pace).finally(() => rmSync(dir, { recursive: true }));
}
