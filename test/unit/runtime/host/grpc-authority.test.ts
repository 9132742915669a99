// The rewriting of `:authority` changes nothing else, however the bytes arrive.

import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { authorityRewriter } from '../../../../runtime/host/grpc/authority.ts';

const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
const frame = (type, flags, payload) =>
  Buffer.from([0, payload.length >> 8, payload.length & 255, type, flags, 0, 0, 0, 1, ...payload]);
const text = (length, byte) => [...(length < 127 ? [length] : [127, length - 127]), ...Array(length).fill(byte)];
const rewrite = (chunks) => buffer(Readable.from(chunks).pipe(authorityRewriter()));

let seed = 1;
const below = (bound) => (seed = (seed * 48_271) % 2_147_483_647) % bound;
const pick = (...choices) => choices[below(choices.length)];

function inChunks(bytes) {
  const chunks = [];
  for (let at = 0; at < bytes.length;) chunks.push(bytes.subarray(at, (at += 1 + below(60))));
  return chunks;
}

test('only the authority of a request changes', async () => {
  // The other fields' strings look like an authority's first byte.
  const other = () => text(below(250), 0x41);
  const field = () => pick([0x83], [0xff, 0x41], [0x3f, 0xe1, 0x1f], [0x44, ...other()], [0, ...other(), ...other()]);
  const fields = () => Array.from({ length: below(4) }, field).flat();
  for (let round = 0; round < 200; round++) {
    const [flags, start, end] = pick([0x4, [], []], [0x2c, [2, 0x41, 0, 0, 0, 0], [0x41, 0]]);
    const [before, name, after] = [fields(), pick(0x41, 0x01, 0x11), fields()];
    const connection = (authority) =>
      Buffer.concat([
        preface,
        frame(1, flags, [...start, ...before, name, ...authority, ...after, ...end]),
        frame(0, 0x5, [0x41, 1, 0x2f]),
      ]);
    const got = await rewrite(inChunks(connection(text(1 + below(250), 0x2f))));
    assert.is(got.toString('hex'), connection(text(1, 0x78)).toString('hex'), `round ${round}`);
  }
});

test('a frame that is too large or cut short fails the connection', async () => {
  const outcome = (bytes) => rewrite([preface, bytes]).catch(({ message }) => message);
  assert.is(await outcome(Buffer.alloc(9, 0xff)), 'an HTTP/2 frame is too large');
  assert.match(await outcome(frame(1, 0x4, [0x44])), 'out of range');
});

test.run();
