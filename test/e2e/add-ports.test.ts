// `shoal add` names the ports that a firewall blocks, on a host or on the way to it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { tryPorts } from '../../runtime/admin/ssh/ports.ts';
import { needingHosts, startHosts } from './hosts.ts';

needingHosts(test, false)('only blocked ports are named, with their direction, and no rule stays', async () => {
  const { all, router, close } = await startHosts({ lans: [0, 1, 2], docker: false });
  try {
    const [a, b, c] = all;
    const block = (host, hook, rule) =>
      host.ok(['nft', `table ip wall { chain wall { type filter hook ${hook} priority 0; ${rule}; }; }`]);
    await block(router, 'forward', `ip saddr ${a.ip} ip daddr ${b.ip} udp dport 51871 drop`);
    await block(c, 'input', 'tcp dport 10900-11000 reject');
    const warnings = await tryPorts(
      all.map(({ name, ip, ok }) => ({
        ip,
        connection: { destination: name, run: (script) => ok(['sh', '-ec', script]) },
      })),
    );
    assert.equal(
      warnings.map((line) => line.split(';')[0]),
      [
        `host-2: warning: 51871/udp (WireGuard) on ${b.ip} is blocked from ${a.ip}`,
        `host-3: warning: 10810-10909/tcp (replicated volumes) on ${c.ip} is blocked from ${a.ip}, ${b.ip}`,
      ],
    );
    assert.is(await a.ok(['nft', 'list', 'tables']), '');
  } finally {
    await close();
  }
});

test.run();
