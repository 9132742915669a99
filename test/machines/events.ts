// What happens to a machine in its owner's hands. Each event begins with a site that serves.

import assert from 'node:assert/strict';
import type { Pod } from '../../cluster/objects/types.ts';
import { until } from '../until.ts';
import { growthEvents } from './growth.ts';
import { patienceMs } from './guest.ts';
import type { Guest } from './guest.ts';
import type { Stage } from './stage.ts';

export interface Event {
  /** The worst that the database may suffer. */
  readonly allows: 'nothing' | 'restart' | 'kill';
  happen(guest: Guest, stage: Stage): Promise<unknown>;
}

const aptGet = 'DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get -qq --no-install-recommends';

export const events: Readonly<Record<string, Event>> = {
  'upgrade-docker': {
    allows: 'restart',
    async happen({ run }) {
      const version = (): Promise<string> => run('docker version --format {{.Server.Version}}');
      const before = await version();
      await run(`echo 'deb [trusted=yes] file:/srv/testing ./' >>/etc/apt/sources.list; ${aptGet} update`);
      // Unlike Docker's own package, Debian's leaves the restart to the owner.
      await run(`${aptGet} install docker.io containerd runc; systemctl restart docker`);
      const after = await version();
      assert.notEqual(after, before);
      console.log(`  Docker ${before} is now ${after}`);
    },
  },
  'restart-docker': { allows: 'restart', happen: ({ run }) => run('systemctl restart docker') },
  'restart-peer': {
    allows: 'nothing',
    happen: (guest, stage) => keepingDaemons(guest, stage, () => guest.run('systemctl restart shoal')),
  },
  // Debian's nftables.service flushes all rules.
  'restart-firewall': {
    allows: 'nothing',
    happen: ({ run }) => run('systemctl start nftables; systemctl restart nftables'),
  },
  'restart-network': {
    allows: 'nothing',
    happen: ({ run }) => run('systemctl restart systemd-networkd systemd-resolved'),
  },
  'restart-systemd': {
    allows: 'nothing',
    happen: ({ run }) => run('systemctl daemon-reexec; udevadm trigger --settle -s block -s net'),
  },
  'enable-ufw': {
    allows: 'nothing',
    happen: ({ run }) => run('ufw allow from 10.88.0.0/24; ufw --force enable; ufw reload'),
  },
  'out-of-memory': {
    allows: 'nothing',
    happen: (guest, stage) =>
      expectOomKill(guest, stage, () =>
        assert.rejects(stage.type('kubectl -n ledger exec deployment/web -- /bin/ledger leak')),
      ),
  },
  'out-of-memory-unseen': {
    allows: 'nothing',
    happen: (guest, stage) => expectOomKill(guest, stage, (id) => guest.run(leakBehindShim(id))),
  },
  'upgrade-qemu': {
    allows: 'nothing',
    async happen({ run }, stage) {
      assert.equal(await isRebootDue(stage), false);
      const peer = await run('systemctl show -P MainPID shoal');
      // Ubuntu's servers run needrestart like this after each run of apt.
      await run(`${aptGet} update; ${aptGet} install --reinstall qemu-utils; needrestart -l -r a`);
      assert.equal(await run('systemctl show -P MainPID shoal'), peer);
      await until('the status to ask for a reboot', () => isRebootDue(stage), patienceMs);
    },
  },
  reboot: {
    allows: 'restart',
    async happen({ name, run }, stage) {
      const boot = await run('cat /proc/sys/kernel/random/boot_id');
      // Docker's rpm leaves it like this.
      await run('systemctl disable docker.service docker.socket');
      await stage.type(`shoal reboot owner@${name} --allow-outage --yes`);
      assert.notEqual(await run('cat /proc/sys/kernel/random/boot_id'), boot);
      assert.equal(await isRebootDue(stage), false);
    },
  },
  'power-off': { allows: 'restart', happen: turnOffAndOn },
  'power-off-without-peer': {
    allows: 'restart',
    async happen(guest) {
      // Docker then leaves its containers running too, as containerd does.
      await guest.run(`echo '{"live-restore": true}' >/etc/docker/daemon.json; systemctl reload docker`);
      await until(
        'live-restore',
        () => guest.run('docker info --format {{.LiveRestoreEnabled}} | grep true'),
        patienceMs,
      );
      await guest.run('rm /etc/docker/daemon.json; systemctl stop shoal');
      await turnOffAndOn(guest);
    },
  },
  'power-off-stalled': {
    allows: 'kill',
    async happen(guest) {
      // To the volume, this is like the loss of the other machines.
      await guest.run('systemctl stop shoal; kill -STOP $(pidof qemu-storage-daemon)');
      assertNoLine(await guest.powerOff(), lingering);
      await guest.powerOn();
    },
  },
  'power-cut': {
    allows: 'kill',
    async happen(guest, { type }) {
      const data = await guest.run(
        `findmnt -nro TARGET,SOURCE | awk '$2 ~ "^/dev/(mapper/shoal-|dm-)" { print $1 "/data"; exit }'`,
      );
      // The new image is still in the page cache, unless Shoal has flushed it.
      await type('date >>ledger; shoal deploy --yes');
      await guest.run(appendThenCommit(data));
      await guest.cutPower();
      await guest.powerOn();
      const read = (): Promise<string> => guest.run(`cat ${data.replace(/attachments\/[^/]+/, 'attachments/*')}/notes`);
      assert.equal(await until('the appended file', read, patienceMs), 'first second');
    },
  },
  ...growthEvents,
};

/**
 * Has ext4 commit a log's size after an unsynced append. Without data journaling, the append would come back as zeros.
 * The syncer is paused, because it would soon write the data.
 */
const appendThenCommit = (data: string): string =>
  `cd ${data}; kill -STOP $(pidof shoal-syncer); printf first >notes; sync notes; printf ' second' >>notes; touch notes; sync .`;

/** On a busy machine, systemd can remove the container's cgroup before the engine's shim has read why it ended. */
const leakBehindShim = (id: string): string => `
pid=$(docker inspect --format {{.State.Pid}} ${id})
shim=$(ps -o ppid= $pid) cgroup=/sys/fs/cgroup$(cut -d: -f3 /proc/$pid/cgroup)
cp /proc/$pid/root/bin/ledger /tmp/
kill -STOP $shim
sh -c "echo \\$\\$ >$cgroup/cgroup.procs; exec /tmp/ledger leak" || :
timeout 60 sh -c "while [ -d $cgroup ]; do sleep 0.1; done"
kill -CONT $shim`;

/** After `exhaust`, the web server's whole container must end as OOMKilled. */
async function expectOomKill(
  { run }: Guest,
  { type }: Stage,
  exhaust: (id: string) => Promise<unknown>,
): Promise<void> {
  const id = await run('docker ps -q --no-trunc --filter name=shoal_web_web');
  await exhaust(id);
  async function findEnd(): Promise<{ reason?: string } | undefined> {
    const { items } = JSON.parse(await type('kubectl -n ledger get pods -o json')) as { items: Pod[] };
    return items
      .flatMap(({ status }) => status?.containerStatuses ?? [])
      .flatMap(({ state, lastState }) => [state?.terminated, lastState?.terminated])
      .find((end) => end?.containerID?.endsWith(id));
  }
  await until('the whole container to end', findEnd, patienceMs);
  await until('the reason OOMKilled', async () => (await findEnd())?.reason === 'OOMKilled');
  console.log(`  Docker says OOMKilled: ${await run(`docker inspect --format {{.State.OOMKilled}} ${id}`)}`);
}

/** What systemd prints about processes that have outlasted their units and ignore SIGTERM. */
const lingering = /Waiting for process.*qemu|SIGKILL to PID.*qemu/;

async function turnOffAndOn(guest: Guest): Promise<void> {
  const startMs = performance.now();
  const printed = await guest.powerOff();
  console.log(`  off after ${Math.round((performance.now() - startMs) / 1000)} s`);
  await guest.powerOn();
  assertNoLine(printed, lingering);
  assertNoLine(printed, /I\/O error/);
}

function assertNoLine(lines: readonly string[], pattern: RegExp): void {
  assert.equal(
    lines.find((line) => pattern.test(line)),
    undefined,
  );
}

async function isRebootDue({ type }: Stage): Promise<boolean> {
  const { problems = [] } = JSON.parse(await type('shoal status -o json')) as { problems?: { reason: string }[] };
  return problems.some(({ reason }) => reason === 'RebootDue');
}

/** After `restart`, the same daemons must run, in their scope. */
export async function keepingDaemons({ run }: Guest, { type }: Stage, restart: () => Promise<unknown>): Promise<void> {
  const daemons = 'pidof qemu-nbd qemu-storage-daemon shoal-syncer';
  const before = await run(daemons);
  await restart();
  await until('the peer', () => type('kubectl get --raw /readyz'), patienceMs);
  const areInScope = `for pid in ${before}; do grep 'shoal-volumes-.*scope' /proc/$pid/cgroup; done`;
  await until('the daemons to be in their scope', () => run(areInScope), patienceMs);
  assert.equal(await run(daemons), before);
}
