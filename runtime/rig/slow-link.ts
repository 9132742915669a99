// Delay and loss on a link. Many kernels lack netem, so at each end `tc` diverts the outgoing frames to a TAP device,
// whose relay hands them back late or not at all. The link keeps its name, its bridge and its firewall rules.

import type { ChildProcess } from 'node:child_process';
import { attempt, python, run, startUntilReady } from './programs.ts';
import type { Prefix } from './programs.ts';
import type { LinkQuality } from './types.ts';

export interface LinkEnd {
  /** Enters the device's network namespace. */
  readonly enter: Prefix;
  readonly device: string;
}

export interface SlowLink {
  change(quality: LinkQuality): void;
  /** The frames on their way still arrive. The link may be gone already. */
  remove(): Promise<void>;
}

/** It prints its device's name, takes lines of "DELAY_MS LOSS_PERCENT", and ends after its input has. */
const relayScript = `
import collections, fcntl, os, random, select, struct, sys, time
TUNSETIFF, IFF_TAP, IFF_NO_PI = 0x400454CA, 0x0002, 0x1000
FRAMES_MAX = 20000

tap = os.open('/dev/net/tun', os.O_RDWR)
request = fcntl.ioctl(tap, TUNSETIFF, struct.pack('16sH22x', b'slow%d', IFF_TAP | IFF_NO_PI))
print(request[:16].rstrip(bytes(1)).decode(), flush=True)
delay_ms, loss_percent = map(float, sys.argv[1:])
frames = collections.deque()
sources = [0, tap]
while 0 in sources or frames:
    timeout = max(0, frames[0][0] - time.monotonic()) if frames else None
    readable = select.select(sources, [], [], timeout)[0]
    if 0 in readable:
        words = os.read(0, 65536).split()
        if words:
            delay_ms, loss_percent = map(float, words[-2:])
        else:
            sources.remove(0)
    if tap in readable:
        frame = os.read(tap, 65536)
        if random.random() * 100 >= loss_percent and len(frames) < FRAMES_MAX:
            frames.append((time.monotonic() + delay_ms / 1000, frame))
    while frames and frames[0][0] <= time.monotonic():
        os.write(tap, frames.popleft()[1])
`;

/** Slows a link down, until that is removed or this process ends. */
export async function slowDown(ends: readonly LinkEnd[], quality: LinkQuality): Promise<SlowLink> {
  const relays = new Map<LinkEnd, ChildProcess>();
  async function remove(): Promise<void> {
    const removals = [...relays].map(async ([{ enter, device }, relay]) => {
      await attempt([...enter, 'tc', 'qdisc', 'delete', 'dev', device, 'clsact']);
      relay.stdin?.end();
    });
    relays.clear();
    await Promise.all(removals);
  }
  const starts = ends.map(async (end) => {
    const command = [...end.enter, ...python, relayScript, String(quality.delayMs), String(quality.lossPercent)];
    const { child, firstLine: tap } = await startUntilReady('slow down a link', command);
    relays.set(end, child);
    await divert(end, tap);
  });
  const failure = (await Promise.allSettled(starts)).find((result) => result.status === 'rejected');
  if (failure !== undefined) {
    await remove();
    throw failure.reason;
  }
  return {
    change({ delayMs, lossPercent }) {
      for (const relay of relays.values()) relay.stdin?.write(`${delayMs} ${lossPercent}\n`);
    },
    remove,
  };
}

/** The quality of a link that has all these faults at once. */
export function combine(qualities: readonly LinkQuality[]): LinkQuality {
  const delayMs = qualities.reduce((sum, quality) => sum + quality.delayMs, 0);
  const delivered = qualities.reduce((share, quality) => share * (1 - quality.lossPercent / 100), 1);
  return { delayMs, lossPercent: 100 * (1 - delivered) };
}

async function divert({ enter, device }: LinkEnd, tap: string): Promise<void> {
  const all = 'protocol all u32 match u32 0 0';
  const script = `ip link set ${tap} addrgenmode none 2>/dev/null || true
ip link set ${tap} arp off txqueuelen 10000 up
tc -batch - <<END
qdisc add dev ${tap} clsact
filter add dev ${tap} ingress ${all} action mirred egress redirect dev ${device}
qdisc add dev ${device} clsact
filter add dev ${device} egress priority 1 ${all} indev ${tap} classid 1:1
filter add dev ${device} egress priority 2 ${all} action mirred egress redirect dev ${tap}
END`;
  await run('slow down a link', [...enter, 'sh', '-ec', script]);
}
