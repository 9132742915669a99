// Two servers and a witness, with `nbd` and the kernel's WireGuard. The database's machine loses power.

import assert from 'node:assert/strict';
import { addressOf } from '../../runtime/rig/network.ts';
import { until } from '../until.ts';
import { patienceMs } from './guest.ts';
import type { Guest } from './guest.ts';
import type { Stage } from './stage.ts';
import { step } from './step.ts';
import { describe, startVisitor } from './visitor.ts';

const siteIp = addressOf(0, 101);

export async function failOver({ guests, laptop, type, useRelease }: Stage, release: string): Promise<void> {
  const [first, second, witness] = guests as [Guest, Guest, Guest];
  await step('boot', async () => {
    await Promise.all([useRelease(release), ...guests.map((guest) => guest.powerOn())]);
  });
  await step('install', async () => {
    const network = `--pod-network wireguard --load-balancer-range ${siteIp}-${siteIp}`;
    await type(`shoal add owner@m1 owner@m2 --witness owner@m3 ${network} --election-timeout 8s --yes`);
    assert.doesNotMatch(await witness.run('systemctl show -P Wants shoal'), /docker|containerd/);
  });
  const visitor = startVisitor(laptop, siteIp);
  await step('deploy', async () => {
    await type('shoal deploy --yes');
    await until('the site to survive a failure', () => type('shoal status | grep "^The cluster survives"'), patienceMs);
    return describe(await visitor.tally());
  });

  const [, podIp, node] =
    /^db-.* Running .* (\d+\.[\d.]+) +(m\d) /m.exec(await type('kubectl -n ledger get pods -o wide')) ?? [];
  const [home, spare] = node === first.name ? [first, second] : [second, first];
  await step('reach the database through WireGuard', async () => {
    const [{ dev }] = JSON.parse(await spare.run(`ip -json route get ${podIp}`));
    const [{ linkinfo }] = JSON.parse(await spare.run(`ip -json -details link show ${dev}`));
    assert.equal(linkinfo.info_kind, 'wireguard');
    assert.match(await spare.run(`exec 3<>/dev/tcp/${podIp}/8080; echo >&3; cat <&3`), /"rows"/);
  });
  await step(`cut the power of ${home.name}`, async () => {
    await home.run('cat /sys/block/nbd*/pid; grep /attachments/ /proc/mounts');
    await home.cutPower();
    const tally = await visitor.tally();
    await spare.run('cat /sys/block/nbd*/pid; grep /attachments/ /proc/mounts');
    return describe(tally);
  });
  visitor.stop();
}
