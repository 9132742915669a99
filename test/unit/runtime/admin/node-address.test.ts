// Which address takes the place of a node's own when that lapses.

import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { mock } from 'node:test';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { chooseAddress, watchAddress } from '../../../../runtime/admin/machine/node-address.ts';
import { floatingAddresses, hostAddresses } from '../../../../runtime/host/interfaces.ts';

const { networkInterfaces } = os;
function show(interfaces: Record<string, readonly string[]>): void {
  const infoOf = (cidr: string) => ({
    address: cidr.split('/')[0],
    netmask: cidr.endsWith('/32') ? '255.255.255.255' : '255.255.255.0',
    family: 'IPv4',
    internal: false,
  });
  const shown = Object.fromEntries(Object.entries(interfaces).map(([label, all]) => [label, all.map(infoOf)]));
  os.networkInterfaces = () => shown as never;
  syncBuiltinESMExports();
}
test.after.each(() => {
  mock.reset();
  os.networkInterfaces = networkInterfaces;
  syncBuiltinESMExports();
});

const lapsed = { hostIP: '203.0.113.2', hostIPSource: 'detected', hostDevice: 'lan9' } as const;
const request = { given: undefined, listen: '0.0.0.0:7443', member: undefined };

test("another program's /32 doesn't replace a lapsed address, but a new lease does", async () => {
  show({ lan9: ['203.0.113.200/32'] });
  assert.is((await chooseAddress(lapsed, request)).hostIP, '203.0.113.2');
  show({ lan9: ['203.0.113.200/32', '203.0.113.3/24'] });
  assert.is((await chooseAddress(lapsed, request)).hostIP, '203.0.113.3');
});

test('a host whose own address is a /32 follows it', async () => {
  show({ lan9: ['203.0.113.2/32'] });
  const first = await chooseAddress(null, request);
  show({ lan9: ['203.0.113.3/32'] });
  assert.is((await chooseAddress(first, request)).hostIP, '203.0.113.3');
});

test("an address that has long been beside the node's doesn't replace it", async () => {
  let isOwn = true,
    scheduled = Promise.withResolvers<() => void>();
  mock.method(globalThis, 'setTimeout', (check: () => void) => {
    scheduled.resolve(check);
    return { unref: () => undefined };
  });
  show({ lan9: ['203.0.113.2/24', '203.0.113.200/24'] });
  const watch = watchAddress(lapsed, async () => isOwn);
  async function step(): Promise<string> {
    const check = await scheduled.promise;
    scheduled = Promise.withResolvers();
    check();
    return Promise.race([watch.changed.then(() => 'changed'), scheduled.promise.then(() => 'waiting')]);
  }
  for (let checks = 0; checks < 30; checks++) await step();
  isOwn = false;
  show({ lan9: ['203.0.113.200/24'] });
  assert.is(await step(), 'waiting');
  assert.match(watch.problem() ?? '', 'no longer has the address 203.0.113.2');
  show({ lan9: ['203.0.113.200/24', '203.0.113.3/24'] });
  assert.is(await step(), 'changed');
});

test("the twin of a floating address on lo is not one of the host's own", () => {
  show({ enx001122334455: ['203.0.113.2/24', '203.0.113.100/32'], 'lo:shoal': ['203.0.113.100/32'] });
  assert.equal(
    hostAddresses().map(({ ip }) => ip),
    ['203.0.113.2'],
  );
  assert.equal([...new Set(floatingAddresses())], ['203.0.113.100']);
});

test.run();
