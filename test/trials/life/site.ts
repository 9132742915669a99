// The site of the `life` trial: the guestbook over HTTPS, with scheduled backups, notifications and a second user. A
// visitor adds a row and a file each second. Needs root on Debian, and what `.ci/run --install` installs.

import { join } from 'node:path';
import { hostArchitecture } from '../../../runtime/host/architecture.ts';
import { startPebble } from '../acme/pebble.ts';
import { makeTraefik } from '../acme/traefik.ts';
import { say } from '../guestbook/stage.ts';
import { startMachines } from '../hosts/machines.ts';
import { withPower } from '../hosts/power.ts';
import { typeKillable } from '../hosts/typing.ts';
import { startWebhook } from '../hosts/webhook.ts';
import { buildRelease } from '../hosts/release.ts';
import { traefikImage } from '../../../runtime/admin/ingress/images.ts';

const domain = 'guestbook.example.test';

export async function openSite(names: readonly string[], unsyncedMs: number, given?: string) {
  const machines = await startMachines(names, []);
  const { laptop, router } = machines;
  const servers = machines.servers.map(withPower);
  const pebble = await startPebble(router, { ports: [14000, 15000, 53, 8055] });
  const release = given ?? join(router.dir, 'release');
  const repository = join(router.dir, 'repository');
  const pending = new Set();
  /** An earlier release may ask for another version of Traefik. */
  let firstTraefik = traefikImage;

  const site = {
    laptop,
    router,
    servers,
    /** Oldest first. */
    members: servers.slice(0, 1),
    release,
    repository,
    /** The folder of the release that the site runs. */
    installed: release,
    /** Where visitors go. */
    address: '',
    isVisited: false,
    /** The row that each request was given, or null if it failed. */
    visits: [],
    /** The requests that were acknowledged, with their times. */
    entries: [],
    /** How long before a fault a file must have been written to survive it. */
    unsyncedMs,
    alarms: [],

    ask: (script) => laptop.ok(laptop.shell(`cd guestbook; ${script}`, 'you')),
    status: async () => JSON.parse(await site.ask('shoal status -o json')),

    type: (command, options) => typeKillable(laptop, 'guestbook', command, options),

    request(method, page = 'rows') {
      const curl = ['curl', '-sSf', '-m', '5', '--cacert', pebble.rootFile, '-X', method];
      return router.ok([...curl, '--resolve', `${domain}:443:${site.address}`, `https://${domain}/cgi-bin/${page}`]);
    },

    async stopVisits() {
      site.isVisited = false;
      await Promise.all(pending);
    },

    point: (address) => pebble.point(domain, (site.address = address)),

    async install(folder) {
      site.installed = folder;
      const archive = `${folder}/shoal-*-linux-${hostArchitecture()}.tar.gz`;
      await laptop.ok(
        laptop.shell(`rm -rf /opt/shoal; tar -C /opt -xzf ${archive}; ln -sf /opt/shoal/bin/shoal /usr/bin/`),
      );
    },

    /** Makes it an empty machine. There is no registry, so it gets Traefik's image here. */
    async renew(server) {
      if (server.isUsed) {
        await server.wipe();
        await site.ask(`flock ../.ssh ssh-keygen -R ${server.name}`);
      }
      server.isUsed = true;
      await server.powerOn();
      await makeTraefik(server.docker);
      await server.run(`docker tag ${traefikImage} ${firstTraefik}`);
    },

    /** Takes effect on each server at its next boot. */
    async moveToNetwork(number) {
      await router.ok(['ip', 'address', 'replace', `10.88.${number}.254/24`, 'dev', 'lan0']);
      for (const server of servers) server.ip = server.ip.replace(/\d+(?=\.\d+$)/, number);
      const edits = servers.map(({ name, ip }) => `-e 's/.* ${name}$/${ip} ${name}/'`);
      await laptop.ok(laptop.shell(`sed -i ${edits.join(' ')} /etc/hosts`));
    },

    async grant() {
      await site.ask('rm -f ../ada');
      await site.type('shoal access grant ada --namespace guestbook --out ../ada');
    },

    /** The first day, on one machine. */
    async moveIn(from = release) {
      await Promise.all([
        given ?? buildRelease(release),
        site.point(servers[0].ip),
        site.renew(servers[0]),
        laptop.ok(laptop.shell(`cp -R ${import.meta.dirname}/../guestbook .; guestbook/make-postgres.sh`, 'you')),
      ]);
      await site.install(from);
      [, firstTraefik] = /image: (\S+)/.exec(await site.ask('shoal ingress enable --print'));
      await servers[0].run(`docker tag ${traefikImage} ${firstTraefik}`);
      await site.type(`shoal add you@${servers[0].name} --release ${from} --yes`);
      await site.type(`shoal ingress enable --acme you@example.com ${pebble.flags.join(' ')}`);
      await site.type('shoal deploy');
      site.isVisited = true;
      await site.type(`shoal notify http://${router.ip}:9000/`);
      await site.grant();
      await site.type('shoal backup keygen ../key');
      await site.type(`shoal backup schedule --repository ${repository} --key-file ../key --now`);
    },

    async printLogs() {
      for (const { name, log } of site.members.filter((each) => each.isOn()))
        console.log(`\n── ${name} ──\n${log().slice(-4_000)}`);
      for (const command of [
        'shoal status',
        'shoal volume',
        'kubectl --request-timeout=10s get pods,events -A -o wide',
      ])
        console.log(await site.ask(command).catch(String));
    },

    async close() {
      clearInterval(visitor);
      pebble.close();
      await Promise.allSettled(servers.map((server) => server.close()));
      await machines.close();
    },
  };

  const visitor = setInterval(() => {
    if (!site.isVisited) return;
    const startMs = performance.now();
    const visit = site
      .request('POST')
      .catch(() => null)
      .then((row) => {
        const isAcknowledged = /^\d+$/.test(row);
        site.visits.push(isAcknowledged ? row : null);
        if (isAcknowledged) site.entries.push({ id: row, startMs, endMs: performance.now() });
        pending.delete(visit);
      });
    pending.add(visit);
  }, 1_000);

  startWebhook(router, ({ problems = [] }) => {
    for (const problem of problems) {
      say(`webhook: ${problem.state} ${problem.reason} ${problem.subject}`);
      if (problem.state === 'firing') site.alarms.push(problem);
    }
  });
  return site;
}
