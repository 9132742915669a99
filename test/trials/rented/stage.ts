// Three machines with /32 addresses, which reach each other through a router over slow links that lose packets. The
// router runs BIND and Pebble, and plays the visitor.

import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import type { PeerStatus } from '../../../actors/member/status/status.ts';
import { externalDnsImage, legoImage } from '../../../runtime/admin/ingress/images.ts';
import { hostArchitecture } from '../../../runtime/host/architecture.ts';
import { until } from '../../e2e/cluster.ts';
import { startPebble } from '../acme/pebble.ts';
import { makeTraefik } from '../acme/traefik.ts';
import { say } from '../guestbook/stage.ts';
import { startMachines } from '../hosts/machines.ts';
import type { Machine } from '../hosts/machines.ts';
import { slowLinks } from '../hosts/slow-links.ts';
import { startBind, zone } from './bind.ts';
import { buildRelease } from '../hosts/release.ts';

export type Stage = Awaited<ReturnType<typeof startStage>>;

const roundTripMs = 30;
const lossPercent = 0.5;
/** The site moves to the apex. */
const composeEdits = `s/guestbook.${zone}/${zone}/`;
const patienceMs = 480_000;

export async function startStage(givenRelease?: string) {
  const { servers, laptop, router, close } = await startMachines(['a', 'b', 'c'], []);
  const bind = await startBind(router, [
    '@ TXT "v=spf1 -all"',
    `mail A ${router.ip}`,
    '_acme-challenge.mail TXT "theirs"',
  ]);
  const release = givenRelease ?? join(router.dir, 'release');
  if (givenRelease === undefined) await buildRelease(release);
  const onLaptop = (script: string): Promise<string> => laptop.ok(laptop.shell(script, 'you'));

  async function prepare(server: Machine): Promise<void> {
    const commands = [
      'address flush dev eth0',
      `address add ${server.ip}/32 dev eth0`,
      `route add default via ${router.ip} dev eth0 onlink`,
    ];
    await server.ok(['ip', '-batch', '-'], `${commands.join('\n')}\n`);
    await makeTraefik(server.docker);
    for (const [program, image] of [
      ['external-dns', externalDnsImage],
      ['lego', legoImage],
    ]) {
      await server.ok(['sh', '-c', `${import.meta.dirname}/make-image.sh "$(command -v ${program})" ${image}`]);
    }
  }
  await Promise.all([
    ...servers.map(prepare),
    router.ok(['sysctl', 'net.ipv4.conf.all.send_redirects=0', 'net.ipv4.conf.lan0.send_redirects=0']),
    onLaptop(
      `cp -R ${import.meta.dirname}/../guestbook .; cd guestbook; ./make-postgres.sh; sed -i '${composeEdits}' compose.yaml`,
    ),
    laptop.ok(laptop.shell(`dpkg -i ${release}/shoal_*_${hostArchitecture()}.deb`)),
  ]);
  await slowLinks(
    { router, peers: servers.map(({ ip }, at) => ({ ip, name: `host-${at + 1}` })) },
    roundTripMs,
    lossPercent,
  );

  const status = async (): Promise<PeerStatus> => JSON.parse(await onLaptop('shoal status -o json || true'));
  const eventually = <T>(what: string, look: () => Promise<T>): Promise<T> =>
    until(what, () => sleep(3_000).then(look), patienceMs);

  return {
    servers,
    laptop,
    router,
    bind,
    release,
    onLaptop,
    status,
    eventually,
    close,
    /** Shows the command and its output, and returns that. */
    async type(command: string): Promise<string> {
      say(`$ ${command}`);
      const child = laptop.spawn(laptop.shell(`cd guestbook; ${command} 2>&1`, 'you'));
      const closed = once(child, 'close');
      let output = '';
      for await (const line of createInterface({ input: child.stdout })) {
        say(`    ${line}`);
        output += `${line}\n`;
      }
      assert.is((await closed)[0], 0, `the exit code of ${command}`);
      return output;
    },
    /** A Pebble that asks BIND, on four ports from this one. */
    startAuthority(port: number, lifetimeSeconds?: number) {
      const dir = join(router.dir, `pebble-${port}`);
      mkdirSync(dir);
      return startPebble(
        { ...router, dir },
        { lifetimeSeconds, dnsServer: `${router.ip}:53`, ports: [port, port + 1, port + 2, port + 3] },
      );
    },
    /** Replaces what the router drops, of the packets that it gets or sends. */
    drop(...matches: string[]): Promise<string> {
      const rules = matches.map((match) => `${match} drop;`).join(' ');
      const chains = ['prerouting', 'output'].map(
        (hook) => `chain ${hook} { type filter hook ${hook} priority 0; ${rules} };`,
      );
      return router.ok(
        ['nft', '-f', '-'],
        `table ip faults; delete table ip faults; table ip faults { ${chains.join(' ')} }\n`,
      );
    },
    healthy: (): Promise<PeerStatus> =>
      eventually('a healthy cluster with all nodes in DNS', async () => {
        assert.is((await bind.resolve(zone)).addresses.length, servers.length);
        const found = await status();
        assert.equal(
          [
            found.survives,
            found.problems.filter(({ reason }) => reason !== 'NoBackupSchedule'),
            found.domains.filter(({ state }) => state !== 'Serving'),
          ],
          [1, [], []],
          JSON.stringify([found.problems, found.domains]),
        );
        assert.match(await onLaptop('shoal volume'), /replicated .* 3\/3/);
        return found;
      }),
    /** Verifies the certificate. */
    request: (rootFile: string, host: string, address: string, ...flags: string[]): Promise<string> =>
      router.ok([
        'curl',
        '-sSf',
        '-m',
        '8',
        '--cacert',
        rootFile,
        '--resolve',
        `${host}:443:${address}`,
        ...flags,
        `https://${host}/cgi-bin/rows`,
      ]),
  };
}
