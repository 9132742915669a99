// Logs that are large, are rotated, have long lines or end without a newline.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../cluster/random.ts';
import { createLogCursor } from '../../runtime/engines/docker/log-cursor.ts';
import { parseLogRecords } from '../../runtime/engines/docker/log-records.ts';
import { needingDocker } from '../docker.ts';
import { withRuntime } from './runtime-client.ts';

const inDocker = await needingDocker(test);
const shell = (script, extra = {}) => ({ command: ['sh', '-c', script], ...extra });

for (const [kind, register] of [
  ['process', test],
  ['docker', inDocker],
]) {
  register(`${kind}: a long line has one timestamp, and a last line needs no newline`, () =>
    withRuntime(kind, async ({ start, log }) => {
      for (const tty of [false, true]) {
        const id = await start(shell('printf "%040000d\\n" 0; sleep 0.3; printf last', { tty }));
        const text = await log(id, { follow: true, timestamps: true });
        assert.is(text.replace(/\d{4}-\S{20,}Z /g, '@').replace(/0{40000}\r?/, 'long'), '@long\n@last');
      }
    }),
  );
}

test('process: a log is sent in large chunks, with turns of the event loop between them', () =>
  withRuntime('process', async ({ start, log }) => {
    const id = await start(shell(`awk 'BEGIN { for (i = 1; i <= 60000; i++) printf "%0100d\\n", i }'`));
    await log(id, { follow: true });
    const turns = [];
    let turn = 0;
    const text = await log(id, {}, () => {
      turns.push(turn);
      setImmediate(() => {
        turn += 1;
      });
    });
    assert.equal([text.length, text.split('\n').findIndex((line, i) => Number(line) !== i + 1)], [6_060_000, 60_000]);
    assert.ok(turns.length < 600 && new Set(turns).size > 60, `${turns.length} chunks in ${new Set(turns).size} turns`);
  }));

inDocker('docker: a followed log has every line once across rotations, up to the removal of its container', () =>
  withRuntime('docker', async ({ start, log, exec, call }) => {
    // The writer waits for the reader after every 4 MB, so that a busy machine can't make it outrun the reader.
    const id = await start(
      shell(`trap 'echo bye; exit' TERM; n=0
      while [ $n -lt 6000 ]; do
        n=$((n + 1)); printf '%03999d\\n' $n
        while [ $((n % 1000)) = 0 ] && [ ! -e /tmp/$n ]; do sleep 0.05; done
      done`),
    );
    let step;
    const text = await log(id, { follow: true }, ({ length }) => {
      if (length % 4_000_000 !== 0) return;
      step =
        length < 24_000_000
          ? exec(id, `echo > /tmp/${length / 4_000}`)
          : call({ call: 'stop-container', id, graceMs: 30_000 }).then(() => call({ call: 'remove-container', id }));
    });
    await step;
    assert.equal(
      text.split('\n').filter((line, i) => Number(line) !== i + 1),
      ['bye', ''],
    );
  }),
);

test("docker's cursor yields each record once, whatever the chunks, pieces and bursts", async () => {
  for (let seed = 0; seed < 60; seed += 1) {
    const random = createRandom(seed);
    const tty = seed % 2 === 0;
    const records = Array.from({ length: 300 }, () => {
      const [stamp, stream] = [random.u32(), tty ? 1 : random.between(1, 2)];
      return [...Array(random.below(3)).fill('piece'), 'a line\n'].map((text) => ({
        stream,
        bytes: Buffer.from(`T${stamp}Z ${text}`),
      }));
    }).flat();
    let written = 0;
    async function* body(tail) {
      const kept = records.slice(Math.max(0, written - Math.min(tail ?? Infinity, 200)), written);
      const header = ({ stream, bytes }) => Buffer.from(tty ? [] : [stream, 0, 0, 0, 0, 0, 0, bytes.length]);
      const data = Buffer.concat(kept.flatMap((record) => [header(record), record.bytes]));
      for (let at = 0; at < data.length;) yield data.subarray(at, (at += random.between(1, 200)));
    }
    const readNew = createLogCursor((tail) => parseLogRecords(body(tail), tty), [null, 0, 5][seed % 3]);
    for (let read = 0; written < 300; read = written, written += random.below(random.chance(1, 4) ? 60 : 3)) {
      assert.equal((await Array.fromAsync(readNew())).flat(), records.slice(read, written), `seed ${seed}`);
    }
    written = records.length;
    assert.match(await Array.fromAsync(readNew()).catch(String), 'rotated faster than it was read');
  }
});

test.run();
