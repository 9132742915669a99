// The commands of docs/first-site.md, which begin with the README's three. They put a guestbook with PostgreSQL on HTTPS, on three fresh machines. They get
// PostgreSQL and Traefik from a registry that is off during each cut. Needs root on Debian,
// and what `.ci/run --install` installs.

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import type { PeerStatus } from '../../../actors/member/status/status.ts';
import { traefikImage } from '../../../runtime/admin/ingress/manifest.ts';
import { hostArchitecture } from '../../../runtime/host/architecture.ts';
import { until } from '../../e2e/cluster.ts';
import { startPebble } from '../acme/pebble.ts';
import { packTraefik } from '../acme/traefik.ts';
import { startMachines } from '../hosts/machines.ts';
import type { Engine, Machine } from '../hosts/machines.ts';
import { hubName, startHub } from '../registry/hub.ts';
import { startWebhook } from '../hosts/webhook.ts';
import { buildRelease } from '../hosts/release.ts';
import { expectFiles } from './files.ts';
import type { Entry } from './files.ts';

const virtualIP = '10.88.0.100',
  domain = 'guestbook.example.test';
/** The application is back once it has failed no request for this long. */
const steadyMs = 15_000,
  requestEveryMs = 500,
  patienceMs = 120_000;

/** These two values must match compose.yaml and pgbouncer.ini. */
const replicas = 2;
const poolSize = 3;
/** Before cutting off a host, wait until this many new files are old enough that they must survive. */
const filesAtStakeMin = 5;

interface Answer {
  readonly body: string;
  readonly certificate: string;
}

export const say = (text: string): void =>
  console.log(`${(performance.now() / 1000).toFixed(0).padStart(4)} s  ${text}`);

/** Runs a command in a project's folder on the laptop, and shows it and its output as the user would see them. */
export async function typeOn(laptop: Machine, folder: string, command: string): Promise<void> {
  say(`$ ${command}`);
  const child = laptop.spawn(laptop.shell(`cd ${folder}; ${command} 2>&1`, 'you'));
  const closed = once(child, 'close');
  for await (const line of createInterface({ input: child.stdout })) say(`    ${line}`);
  assert.is((await closed)[0], 0, `the exit code of ${command}`);
}

/**
 * Starts the test machines for the guestbook site. The servers lack the `removed` packages, so `shoal add` has to
 * install them. The checks allow damage to files written less than `unsyncedMs` before a host is cut off.
 */
export async function startGuestbook(removed: readonly string[], unsyncedMs: number, engine?: Engine) {
  const machines = await startMachines(['a', 'b', 'c'], removed, engine, [hubName]);
  const { servers, laptop, router } = machines;
  const pebble = await startPebble(router, { ports: [14000, 15000, 53, 8055] });
  const hub = await startHub(machines);
  const onLaptop = (script: string): Promise<string> => laptop.ok(laptop.shell(script, 'you'));
  const acknowledged: Entry[] = [];
  const cutsMs: number[] = [];
  let certificate = '';

  async function request(method: 'GET' | 'POST', page = 'rows'): Promise<Answer> {
    const curl = [
      'curl',
      '-sS',
      '--fail-with-body',
      '-m',
      '5',
      '--cacert',
      pebble.rootFile,
      '--resolve',
      `${domain}:443:${virtualIP}`,
    ];
    const output = await router.ok([...curl, '-X', method, '-w', '|%{certs}', `https://${domain}/cgi-bin/${page}`]);
    return {
      body: output.slice(0, output.indexOf('|')).trim(),
      certificate: new X509Certificate(output.slice(output.indexOf('-----BEGIN'))).fingerprint256,
    };
  }

  /** Waits until nothing is wrong, and returns what each machine holds. */
  async function healthyRoles(): Promise<Map<Machine, string[]>> {
    const { members, floatingIPs } = await until(
      'a cluster without problems',
      async () => {
        await sleep(2_000);
        const status = JSON.parse(await onLaptop('shoal status -o json')) as PeerStatus;
        assert.equal(
          [
            status.survives,
            ...status.problems.flatMap(({ reason, message }) => (reason === 'NoBackupSchedule' ? [] : message)),
          ],
          [1],
          JSON.stringify(status.problems),
        );
        assert.is.not(status.survival?.verdict, 'no', JSON.stringify(status.survival));
        assert.match(await onLaptop('shoal volume'), /replicated .* 3\/3/);
        await request('GET');
        return status;
      },
      patienceMs,
    );
    const pods = await onLaptop('kubectl -n guestbook get pods -o wide');
    const rolesOf = ({ name }: Machine): string[] => [
      ...['db', 'web'].filter((service) => new RegExp(`^${service}-.* Running .* ${name} `, 'm').test(pods)),
      ...(floatingIPs?.some(({ holder }) => holder === name) ? ['virtual IP'] : []),
      ...(members.some((member) => member.name === name && member.leader) ? ['leader'] : []),
    ];
    const roles = new Map(servers.map((server) => [server, rolesOf(server)]));
    const hasDistantPool = [...roles.values()].some((held) => held.includes('web') && !held.includes('db'));
    assert.ok(hasDistantPool, `no pool would outlive the database's host:\n${pods}`);
    return roles;
  }

  /** Waits until every replica has a full pool of working connections. The request opens any that are missing. */
  async function expectWholePools(): Promise<void> {
    const whole = new Set<string>();
    async function areWhole(): Promise<boolean> {
      const [replica, connections] = (await request('GET', 'pool')).body.split(' ');
      if (Number(connections) === poolSize) whole.add(replica);
      return whole.size === replicas;
    }
    await until(`${poolSize} working connections in the pool of each replica`, areWhole, patienceMs);
  }

  /** Adds rows at a steady rate, from before the cut until the application is steady again. Returns when it came back. */
  async function recoveryMs(victim: Machine): Promise<number> {
    await expectWholePools();
    await hub.turn('off');
    const calls: { startMs: number; endMs: number; answer: Answer | null }[] = [];
    const running: Promise<unknown>[] = [];
    const reasons = new Map<string, number>();
    async function visit(): Promise<void> {
      const startMs = performance.now();
      const answer = await request('POST').catch((error: Error) => {
        const reason = /curl: \(\d+\) \D*(\d{3}$)?/m.exec(error.message)?.[0] ?? error.message;
        reasons.set(reason, (reasons.get(reason) ?? 0) + 1);
        return null;
      });
      calls.push({ startMs, endMs: performance.now(), answer });
    }
    const visitor = setInterval(() => running.push(visit()), requestEveryMs);
    let cutMs = Infinity;
    const lastFailureMs = (): number =>
      Math.max(cutMs, ...calls.filter(({ answer }) => answer === null).map(({ startMs }) => startMs));
    try {
      const hasWritten = (): boolean => calls.filter(({ answer }) => answer !== null).length >= filesAtStakeMin;
      await until('the files that must survive the cut', hasWritten, patienceMs);
      await sleep(unsyncedMs);
      victim.cut();
      cutMs = performance.now();
      cutsMs.push(cutMs);
      while (performance.now() < Math.min(lastFailureMs() + steadyMs, cutMs + patienceMs)) await sleep(requestEveryMs);
    } finally {
      clearInterval(visitor);
    }
    await Promise.all(running);
    await hub.turn('on');
    for (const [reason, count] of reasons) say(`${count} requests failed: ${reason}`);
    for (const { startMs, endMs, answer } of calls) {
      if (answer === null) continue;
      assert.is(answer.certificate, certificate, `the certificate without ${victim.name}`);
      acknowledged.push({ id: answer.body, startMs, endMs });
    }
    const later = calls.filter(({ startMs }) => startMs > lastFailureMs());
    return Math.min(...later.map(({ endMs }) => endMs)) - cutMs;
  }

  /** Verifies the rows, the files and the connection pools. Returns how many files were required to be intact. */
  async function expectIntact(when: string): Promise<number> {
    const ids = acknowledged.map(({ id }) => id);
    const stored = new Set((await until('the rows', () => request('GET'), patienceMs)).body.split('\n'));
    assert.is(new Set(ids).size, ids.length, `a row's number was given out twice ${when}`);
    assert.equal(
      ids.filter((id) => !stored.has(id)),
      [],
      `rows were lost ${when}`,
    );
    const { body } = await until('the files', () => request('GET', 'files'), patienceMs);
    const files = expectFiles(body, acknowledged, cutsMs, unsyncedMs);
    await expectWholePools();
    return files;
  }

  /** Without a folder that holds a release, it builds one. */
  async function deploy(given?: string): Promise<void> {
    const release = given ?? join(router.dir, 'release');
    if (given === undefined) await buildRelease(release);
    await Promise.all([
      pebble.point(domain, virtualIP),
      packTraefik().then((image) => hub.publish(traefikImage, image)),
      onLaptop(`cp -R ${import.meta.dirname} .; guestbook/make-postgres.sh; docker push postgres`),
      laptop.ok(laptop.shell(`dpkg -i ${release}/shoal_*_${hostArchitecture()}.deb`)),
    ]);
    const messages = [];
    startWebhook(router, (message) => messages.push(message));
    for (const command of readFileSync('docs/first-site.md', 'utf8').match(/(?<=^ {4}|^\$ )shoal .*/gm))
      await typeOn(
        laptop,
        'guestbook',
        command
          .replace('ADDRESS', `${virtualIP} --release ${release} --yes`)
          .replace(/--acme \S+/, `$& ${pebble.flags.join(' ')}`)
          .replace('REPOSITORY', join(router.dir, 'repository'))
          .replace('WEBHOOK', `http://${router.ip}:9000/`),
      );
    await until('the test message', () => messages.length > 0);
    assert.not.match(await onLaptop('shoal image list'), 'postgres', 'the database comes from the registry');
    ({ certificate } = await until('an answer over HTTPS', () => request('GET'), patienceMs));
  }

  async function printLogs(): Promise<void> {
    for (const server of servers) console.log(`\n── ${server.name} ──\n${server.log().slice(-4_000)}`);
    const kubectl = (args: string): Promise<string> => onLaptop(`kubectl --request-timeout=10s ${args}`).catch(String);
    console.log(await kubectl('get pods,events -A -o wide'));
    console.log(await kubectl('-n shoal-ingress logs -l app.kubernetes.io/name --prefix --tail=20'));
  }

  async function close(): Promise<void> {
    pebble.close();
    hub.close();
    await machines.close();
  }

  const rows = (): number => acknowledged.length;
  return {
    deploy,
    healthyRoles,
    recoveryMs,
    expectIntact,
    rows,
    orders: pebble.orders,
    pulls: hub.pulls,
    printLogs,
    close,
  };
}
