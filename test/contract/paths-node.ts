// Runs the real paths adapter on a test host with a pod bridge. It reads calls and prints replies, as lines of JSON.

import { createInterface } from 'node:readline';
import { parseSubnet } from '../../cluster/objects/values/ipv4.ts';
import { createPaths } from '../../runtime/network/paths.ts';
import { ensureBridge } from '../../runtime/network/podnetwork/bridge.ts';

export async function serveCalls(name, hostIP, cidr) {
  const bridge = { name: 'shoalbtest', subnet: parseSubnet(cidr), mtu: 1450 };
  await ensureBridge(bridge, []);
  const paths = createPaths({
    name,
    hostIP,
    onHost: false,
    bridge: () => bridge,
    warn: console.error,
    deliver: ({ event }) => console.log(JSON.stringify(event)),
  });
  for await (const line of createInterface(process.stdin)) {
    const { method, argument } = JSON.parse(line);
    paths[method]('op', argument);
  }
  paths.close();
}
