// Sets up machines that serve WordPress and Gitea over HTTPS. Each keeps its files on a disk that can simulate
// a power cut.

import { execFile } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { hostArchitecture } from '../../../runtime/host/architecture.ts';
import { until } from '../../until.ts';
import { startPebble } from '../acme/pebble.ts';
import { makeTraefik } from '../acme/traefik.ts';
import { typeOn } from '../guestbook/stage.ts';
import { startMachines } from '../hosts/machines.ts';
import { cutPowerOfAll as cutPower, withPower } from '../hosts/power.ts';
import { buildRelease } from '../hosts/release.ts';
import { typeKillable } from '../hosts/typing.ts';
import { domains } from './sites.ts';
import type { Curl } from './sites.ts';

export type Stage = Awaited<ReturnType<typeof openStage>>;

/** Folders with a prebuilt release and prebuilt images, to skip building them. */
export interface Prebuilt {
  readonly release?: string;
  readonly images?: string;
}

export const services = ['wordpress', 'mariadb', 'gitea'];
export const virtualIP = '10.88.0.100';
const patienceMs = 300_000;
const run = promisify(execFile);

/** Only the `deployed` services run. With `prepareWitness`, the last machine is a witness, which that function sets up. */
export async function openStage({ names = ['a', 'b', 'c'], deployed = services, prepareWitness = undefined } = {}) {
  const witness = prepareWitness && names.at(-1);
  const machines = await startMachines(names, []);
  const { laptop, router } = machines;
  const servers = machines.servers.map(withPower);
  const pebble = await startPebble(router, { ports: [14000, 15000, 53, 8055] });
  const ask = (script: string): Promise<string> => laptop.ok(laptop.shell(script, 'you'));
  const type = (command: string): Promise<void> => typeOn(laptop, 'project', command);
  let addFlags = '';
  const add = (words: string): Promise<void> => type(`shoal add ${words} ${addFlags}`);
  const curlCommand = ['curl', '-sS', '-m', '10', '--cacert', pebble.rootFile, '--resolve', `*:443:${virtualIP}`];
  const curl: Curl = (args, input) => router.ok([...curlCommand, '--fail-with-body', ...args], input);

  async function prepareServer({ dir }, index: number): Promise<void> {
    await servers[index].useVolatileDisk();
    if (names[index] === witness) await prepareWitness(servers[index], join(dir, 'disk'));
    else await makeTraefik(servers[index].docker);
    servers[index].flush();
  }

  /** The server dies, and an empty machine takes its name and address. */
  async function renew(server: (typeof servers)[number]): Promise<void> {
    await server.wipe();
    await ask(`ssh-keygen -R ${server.name}`);
    await server.powerOn();
    await prepareServer(server, servers.indexOf(server));
  }

  /** Installs a release on the laptop, whose `shoal add` then puts it on the servers. */
  async function install(release: string): Promise<void> {
    await laptop.ok(laptop.shell(`dpkg -i ${release}/shoal_*_${hostArchitecture()}.deb`));
    addFlags = `--release ${release} --yes`;
  }

  async function prepareImages(folder = join(router.dir, 'images')): Promise<void> {
    if (!deployed.every((name) => existsSync(join(folder, `${name}.tar`))))
      await run(join(import.meta.dirname, 'make-images.sh'), [folder]);
    for (const name of deployed) await ask(`docker import ${folder}/${name}.tar ${name}`);
    await ask(`cp -R ${import.meta.dirname}/project .`);
  }

  /** Everything before the first deployment. */
  async function prepare(prebuilt: Prebuilt): Promise<void> {
    const release = prebuilt.release ?? join(router.dir, 'release');
    await Promise.all([
      prebuilt.release ?? buildRelease(release),
      prepareImages(prebuilt.images),
      ...machines.servers.map(prepareServer),
      ...domains.map((domain) => pebble.point(domain, virtualIP)),
    ]);
    await install(release);
    const destinations = names.map((name) => `${name === witness ? '--witness ' : ''}you@${name}`);
    await add(`${destinations.join(' ')} --virtual-ip ${virtualIP}`);
    await type(`shoal ingress enable --acme you@example.com ${pebble.flags.join(' ')}`);
  }

  async function deploy(prebuilt: Prebuilt): Promise<void> {
    await prepare(prebuilt);
    await type(deployed === services ? 'shoal deploy' : `shoal deploy ${deployed.join(' ')}`);
  }

  async function assertAllCopies(): Promise<true> {
    const volumes = await ask('shoal volume');
    const complete = witness ? /replicated .* 2\/2/g : /replicated .* 3\/3/g;
    assert.is(volumes.match(complete)?.length, deployed.length, volumes);
    return true;
  }

  /** Waits until the status says that the applications survive a failure, and returns each service's machine. */
  function settledHosts(): Promise<Map<string, (typeof servers)[number]>> {
    async function look() {
      await sleep(2_000);
      const { survival, problems } = JSON.parse(await ask('shoal status -o json'));
      assert.is(survival.verdict, 'yes', JSON.stringify({ survival, problems }));
      await assertAllCopies();
      const pods = await ask('kubectl -n applications get pods -o wide');
      const hosts = deployed.map((service) => {
        const host = servers.find(({ name }) => new RegExp(`^${service}-.* Running .* ${name} `, 'm').test(pods));
        assert.ok(host, pods);
        return [service, host];
      });
      return new Map(hosts);
    }
    return until('a settled cluster', look, patienceMs);
  }

  /** Returns each URL's body, even for an error status. Throws if a site is unreachable or answers 502, 503 or 504. */
  async function download(urls: readonly string[]): Promise<string[]> {
    const files = urls.map((_, index) => join(router.dir, `download-${index}`));
    for (const file of files) writeFileSync(file, '');
    const transfers = urls.flatMap((url, index) => ['-o', files[index], url]);
    const statuses = await router.ok([...curlCommand, '--fail-early', '-w', '%{http_code} ', ...transfers]);
    assert.not.match(statuses, /50[234]/, `the statuses are ${statuses}`);
    return files.map((file) => readFileSync(file, 'utf8'));
  }

  async function blackOut(): Promise<void> {
    await cutPower(servers);
    await Promise.all(servers.map((server) => server.powerOn()));
  }

  async function printLogs(): Promise<void> {
    for (const { name, log } of servers) console.log(`\n── ${name} ──\n${log().slice(-4_000)}`);
    const kubectl = 'kubectl --request-timeout=10s -n applications';
    const logs = deployed.map((service) => `${kubectl} logs --tail=30 deployment/${service}`);
    for (const command of ['shoal status', 'shoal volume', `${kubectl} get pods,events -o wide`, ...logs])
      console.log(await ask(command).catch(String));
  }

  async function close(): Promise<void> {
    pebble.close();
    await Promise.allSettled(servers.map((server) => server.close()));
    await machines.close();
  }

  return {
    servers,
    router,
    laptop,
    pebble,
    ask,
    type,
    kill: (command: string, options) => typeKillable(laptop, 'project', command, options),
    add,
    install,
    renew,
    assertAllCopies,
    curl,
    download,
    prepare,
    deploy,
    settledHosts,
    cutPower,
    blackOut,
    printLogs,
    close,
  };
}
