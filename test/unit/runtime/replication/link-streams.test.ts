// Which of two streams to the same peer a link writes to. Frames on different streams can overtake each other, and
// exec, cp and logs end when that happens.

import { setImmediate as turn } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { limits } from '../../../../cluster/limits.ts';
import { createFrameReader, frameHeaderBytes } from '../../../../runtime/replication/libp2p/frames.ts';
import { createLink } from '../../../../runtime/replication/libp2p/link.ts';
import type { Stream } from '../../../../runtime/replication/libp2p/types.ts';

const keepaliveTicks = limits.keepaliveMs / limits.linkTendMs;
const ignore = (): void => {};

function openLink() {
  const counters = { bytesIn: 0, bytesOut: 0, dropped: 0 };
  const handlers = { onFrame: ignore, onHeard: ignore, onBroken: ignore };
  const link = createLink({ frameBytesMax: 100, queueBytesMax: 1000, keepalive: true, counters, ...handlers });
  let carrier = '';
  return {
    tend: link.tend,
    attach(name: string) {
      const events = new EventTarget();
      const reader = createFrameReader(100, (frame) => {
        if (frame.length > 0) carrier = name;
      });
      const addEventListener = events.addEventListener.bind(events);
      link.attach({
        status: 'open',
        writeStatus: 'writable',
        addEventListener,
        send: reader.take,
      } as unknown as Stream);
      return {
        hear: () => events.dispatchEvent(new MessageEvent('message', { data: new Uint8Array(frameHeaderBytes) })),
        close: () => events.dispatchEvent(new Event('close')),
      };
    },
    /** Sends a frame, and returns the name of the stream that carried it. */
    async send(): Promise<string> {
      link.send(new Uint8Array(1));
      await turn();
      return carrier;
    },
  };
}

for (const busy of ['older', 'newer'] as const) {
  test(`all frames take one stream while the other end writes to the ${busy} and keeps both alive`, async () => {
    const link = openLink();
    const streams = { older: link.attach('older'), newer: link.attach('newer') };
    const carriers = new Set<string>();
    for (let tick = 1; tick <= 4 * keepaliveTicks; tick++) {
      link.tend();
      carriers.add(await link.send());
      streams[busy].hear();
      carriers.add(await link.send());
      if (tick % keepaliveTicks === 0) for (const stream of Object.values(streams)) stream.hear();
      carriers.add(await link.send());
    }
    assert.equal([...carriers], ['older']);
  });
}

test('a stream that comes seconds later takes over, since the older may be left from before a power cut', async () => {
  const link = openLink();
  link.attach('older');
  for (let tick = 0; tick < 3; tick++) link.tend();
  assert.is(await link.send(), 'older');
  link.attach('newer');
  assert.is(await link.send(), 'newer');
});

test('the second stream of a simultaneous dial does not take over', async () => {
  const link = openLink();
  link.attach('older');
  assert.is(await link.send(), 'older');
  link.tend();
  link.attach('newer');
  assert.is(await link.send(), 'older');
});

test('a stream is given up only once it has been silent for too long', async () => {
  const link = openLink();
  link.attach('older');
  const newer = link.attach('newer');
  for (let tick = 0; tick <= limits.streamSilenceMsMax / limits.linkTendMs; tick++) {
    assert.is(await link.send(), 'older');
    newer.hear();
    link.tend();
  }
  assert.is(await link.send(), 'newer');
});

test('the other stream takes over from one that closes', async () => {
  const link = openLink();
  const older = link.attach('older');
  link.attach('newer');
  older.close();
  assert.is(await link.send(), 'newer');
});

test.run();
