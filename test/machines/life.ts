// One machine's life: from `shoal add` through its events to `shoal uninstall`.

import assert from 'node:assert/strict';
import { events, keepingDaemons } from './events.ts';
import type { Event } from './events.ts';
import type { Guest } from './guest.ts';
import type { Stage } from './stage.ts';
import { step } from './step.ts';
import { describe, startVisitor } from './visitor.ts';
import type { Visitor } from './visitor.ts';

/** A longer election timeout gives pods a longer lease, which a slow guest needs. */
const addFlags = '--election-timeout 20s --yes';

const leftovers = `
ps -eo comm | grep -E 'qemu|shoal|shim' || :
docker ps -aq
{ ip -br link; nft list tables; iptables -S; cat /proc/mounts; } | grep shoal || :
systemctl list-units --no-legend 'shoal*.service' 'shoal*.scope'
ls -d /etc/shoal /var/lib/shoal /{etc,run}/systemd/system/shoal*.service /etc/needrestart/conf.d/shoal* /sys/block/nbd*/pid /sys/block/dm-* || :`;

/** With a `previous` release, the machine first has a short life that starts on that one. */
export async function live(stage: Stage, names: readonly string[], release: string, previous?: string): Promise<void> {
  const guest = stage.guests[0] as Guest;

  async function install(folder: string): Promise<Visitor> {
    await stage.useRelease(folder);
    await step(`install ${await stage.type('shoal --version')}`, async () => {
      await stage.type(`shoal add owner@${guest.name} ${addFlags}`);
    });
    const visitor = startVisitor(stage.laptop, guest.ip);
    await step('deploy', async () => {
      await stage.type('shoal deploy --yes');
      await guest.run('cat /sys/block/nbd*/pid; grep /attachments/ /proc/mounts');
      return describe(await visitor.tally());
    });
    return visitor;
  }

  const undergo = (name: string, { allows, happen }: Event, visitor: Visitor): Promise<void> =>
    step(name, async () => {
      await happen(guest, stage);
      const tally = await visitor.tally();
      if (allows !== 'kill') assert.equal(tally.kills, 0, 'the database did not stop cleanly');
      if (allows === 'nothing') assert.equal(tally.restarts, 0, 'the database restarted');
      return describe(tally);
    });

  const uninstall = (visitor: Visitor): Promise<void> =>
    step('uninstall', async () => {
      visitor.stop();
      await guest.run('shoal uninstall --yes --delete-volumes');
      assert.equal(await guest.run(leftovers), '');
      await guest.run('dpkg --purge shoal');
      await stage.type('rm "$KUBECONFIG"');
    });

  await step('boot', async () => {
    await guest.powerOn();
    assert.equal(await guest.run('stat -f -c %T /sys/fs/cgroup'), 'cgroup2fs');
    return guest.run('echo Linux $(uname -r), $(systemctl --version | head -1)');
  });
  if (previous !== undefined) {
    const visitor = await install(previous);
    await stage.useRelease(release);
    await undergo('upgrade', upgrade, visitor);
    await uninstall(visitor);
  }
  const visitor = await install(release);
  for (const name of names) await undergo(name, events[name] as Event, visitor);
  await uninstall(visitor);
}

const upgrade: Event = {
  allows: 'nothing',
  async happen(guest, stage) {
    await keepingDaemons(guest, stage, () => stage.type(`shoal upgrade owner@${guest.name} --yes`));
    assert.equal(await guest.run('shoal --version'), await stage.type('shoal --version'));
    await guest.run('test -e /etc/needrestart/conf.d/shoal.conf');
  },
};
