// The site of the `power-cut` trial, on machines whose files are all on disks with a volatile cache. It reports the
// checksums of a file in its image and of one in its volume, and the notes that a visitor has added to that volume.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { hostArchitecture } from '../../../runtime/host/architecture.ts';
import { busybox, makeBusybox } from '../../docker.ts';
import { until } from '../../until.ts';
import { say, typeOn } from '../guestbook/stage.ts';
import { startMachines } from '../hosts/machines.ts';
import { withPower } from '../hosts/power.ts';

/** Longer than a container's longest back-off. */
const patienceMs = 360_000;

const program = `#!/bin/sh -e
[ -z "$QUERY_STRING" ] || { touch /data/note-$QUERY_STRING; sync /data; printf '\\r\\nsaved'; exit; }
printf '\\r\\n%s' "$(cat /www/page | md5sum; cat /data/page | md5sum; ls /data)"
`;
const web = {
  build: 'image',
  command: ['sh', '-c', 'trap exit TERM; httpd -f -p 8000 -h /www & wait'],
  restart: 'always',
  ports: ['8080:8000'],
  volumes: ['data:/data'],
};

/** Each look starts a program, which takes CPU from what it waits for. */
const patiently = (what: string, look) =>
  until(what, () => look().catch((error) => sleep(2_000).then(() => Promise.reject(error))), patienceMs);

export async function openSite(names: readonly string[]) {
  const machines = await startMachines(names, []);
  const { laptop, router } = machines;
  const servers = machines.servers.map(withPower);
  const ask = (script: string, input?: string) =>
    laptop.ok(laptop.shell(`mkdir -p site; cd site; ${script}`, 'you'), input);
  const read = async (path: string) => JSON.parse(await ask(`kubectl --request-timeout=10s get --raw ${path}`));
  let visits = 0;

  function request(query = ''): Promise<string> {
    const { ip } = servers.find((server) => server.isOn()) ?? servers[0];
    return router.ok(['curl', '-sSf', '-m', '5', `http://${ip}:8080/cgi-bin/site?${query}`]);
  }

  const site = {
    servers,
    scratch: router.dir,
    /** Several machines need a folder that all of them see. */
    repository: servers.length === 1 ? '/var/you/repository' : join(router.dir, 'repository'),
    /** What has been acknowledged. Null until the site is deployed. */
    expected: null,
    ask,
    type: (command: string) => typeOn(laptop, 'site', command),

    /** Puts this release on the laptop. */
    async install(folder: string) {
      const archive = `${folder}/shoal-*-linux-${hostArchitecture()}.tar.gz`;
      await laptop.ok(
        laptop.shell(`rm -rf /opt/shoal; tar -C /opt -xzf ${archive}; ln -sf /opt/shoal/bin/shoal /usr/bin/`),
      );
    },

    /** A restore's command lists the repository, which the nodes have written as root. */
    shareRepository: () =>
      servers.length === 1
        ? ask(`rm -rf ${site.repository}; ssh you@${servers[0].name} sudo tar -cP ${site.repository} | tar -xP`)
        : laptop.ok(laptop.shell(`chown -R you ${site.repository}`)),

    async writeProject() {
      await makeBusybox(laptop.docker);
      await ask('cat >compose.yaml', JSON.stringify({ services: { web }, volumes: { data: {} } }));
      await ask('mkdir -p image/www/cgi-bin image/data files; cat >image/Dockerfile', `FROM ${busybox}\nCOPY . /\n`);
      await ask('cd image/www/cgi-bin; cat >site; chmod +x site', program);
    },

    /** Returns the new file's checksum. */
    newPage: async (folder: string) => (await ask(`head -c 2M /dev/urandom | tee ${folder}/page | md5sum`)).trim(),

    async renew(server) {
      await server.wipe();
      await ask('rm -f ../.ssh/known_hosts');
      await server.useVolatileDisk();
    },

    async addNote() {
      const number = String(++visits);
      assert.is(await request(number), 'saved');
      return site.expected.notes.push(`note-${number}`);
    },

    async expectIntact(when: string) {
      await patiently(`a write ${when}`, site.addNote);
      const [image, data, ...files] = (await patiently(`the site ${when}`, request)).split('\n');
      const notes = site.expected.notes.filter((note) => files.includes(note));
      assert.equal({ image, data, notes }, site.expected, `the site ${when}`);
      say(`${when}, the site has its image, its data and all ${notes.length} notes`);
    },

    /** Until then, the status may be from before the cut. */
    async untilBooted(booted) {
      const ids = await Promise.all(booted.map((server) => server.run('cat /proc/sys/kernel/random/boot_id')));
      await patiently('the nodes', async () => {
        const nodes = JSON.stringify(await read('/api/v1/nodes'));
        for (const id of ids) assert.match(nodes, id.trim());
        return true;
      });
    },

    untilItSurvives: () =>
      patiently('the promise to survive a failure', async () => {
        const { survives, survival, problems } = await read('/shoal/v1/status');
        assert.ok(survives === 1 && survival.verdict === 'yes', JSON.stringify({ survives, survival, problems }));
        return true;
      }),

    home: () =>
      patiently("the site's node", async () => {
        const { items } = await read('/api/v1/namespaces/site/pods?fieldSelector=status.phase=Running');
        const pod = items.find(({ metadata }) => metadata.name.startsWith('web-') && !metadata.deletionTimestamp);
        return servers.find(({ name }) => name === pod.spec.nodeName);
      }),

    async printLogs() {
      for (const { name, log } of servers) console.log(`\n── ${name} ──\n${log().slice(-6_000)}`);
      const server = servers.find((each) => each.isOn());
      for (const command of [
        'shoal status',
        'shoal volume',
        'kubectl --request-timeout=10s get pods,events -A -o wide',
      ])
        console.log(await server?.run(`KUBECONFIG=/var/lib/shoal/kubeconfig ${command}`).catch(String));
    },

    async close() {
      await Promise.allSettled(servers.map((server) => server.close()));
      await machines.close();
    },
  };
  return site;
}
