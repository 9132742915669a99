// The probes' HTTP/1 parser accepts and refuses what Go's net/http does, however the bytes are split.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../cluster/random.ts';
import type { Random } from '../../../../cluster/random.ts';
import { createResponseParser } from '../../../../runtime/engines/probes/response-parser.ts';

/** The status code, whether the response was complete before the connection closed, and any error. */
function parse(text: string, pieceBytes: () => number = () => 65_536): string {
  const parser = createResponseParser(),
    bytes = Buffer.from(text, 'latin1');
  try {
    for (let at = 0; at < bytes.length;) parser.push(bytes.subarray(at, (at += pieceBytes())));
    const how = parser.isDone() ? 'complete' : 'closed';
    parser.end();
    assert.ok(parser.isDone());
    return `${parser.head()?.statusCode} ${how}`;
  } catch (error) {
    assert.is((error as Error).name, 'Error', (error as Error).stack);
    return `${parser.head()?.statusCode ?? 'no head'}: ${(error as Error).message}`;
  }
}

const ok = 'HTTP/1.1 200 OK\r\n',
  chunks = '2\r\nok\r\n0\r\n\r\n';
const cases: readonly (readonly [response: string, result: string | RegExp])[] = [
  ['HTTP/1.1 200 OK\nContent-Type: text/plain\n\nok', '200 closed'],
  ['HTTP/1.0 200\n\n', '200 closed'],
  ['HTTP/2.0  503 caf\xe9\r\n\r\n', '503 closed'],
  [`${ok}A: b\r\n\tc\r\nContent-Length:\r\n 2\r\n\r\nok`, '200 complete'],
  [`${ok}Content Type: text\r\nContent-Length : 9\r\n\r\nok`, '200 closed'],
  [`${ok}Content-Length: 2\r\ncontent-length: 2\r\n\r\nok and more`, '200 complete'],
  [`${ok}Content-Length: 99\r\nTransfer-Encoding: Chunked\r\n\r\n${chunks}`, '200 complete'],
  [`${ok}Transfer-Encoding: chunked\r\n\r\n2;a=b\r\nok\r\n0\r\nTrailer: x\r\n\r\n`, '200 complete'],
  ['HTTP/1.0 200 OK\r\nTransfer-Encoding: gzip\r\n\r\nok', '200 closed'],
  [`${ok}Cookie: ${'x'.repeat(17_000)}\r\nContent-Length: 0\r\n\r\n`, '200 complete'],
  [`${ok}Content-Length: 999999\r\n\r\n${'x'.repeat(10_240)}`, '200 complete'],
  [
    'HTTP/1.1 100 Continue\n\nHTTP/1.1 103 Early Hints\nLink: a\n\nHTTP/1.1 204 No Content\nContent-Length: 5\n\n',
    '204 complete',
  ],
  ['HTTP/1.1 101 Switching Protocols\r\n\r\n', '101 complete'],
  ['', 'no head: unexpected EOF'],
  ['HTTP/1.1 200 OK\n', 'no head: unexpected EOF'],
  ['ok\n', 'no head: malformed HTTP response "ok"'],
  ['HTTP/1.1 2000 OK\n\n', /^no head: malformed HTTP response/],
  [`${ok}no colon\r\n\r\n`, /^no head: malformed MIME header line/],
  [`${ok} A: b\r\n\r\n`, /^no head: malformed MIME header line/],
  [`${ok}A: b\0\r\n\r\n`, /^no head: malformed MIME header line/],
  [`${ok}Content-Length: 2\r\nContent-Length: 3\r\n\r\nok`, /^no head: malformed Content-Length/],
  [`${ok}Content-Length: -1\r\n\r\n`, /^no head: malformed Content-Length/],
  [`${ok}Transfer-Encoding: gzip\r\n\r\n`, /^no head: unsupported transfer encoding/],
  [`${ok}Content-Length: 3\r\n\r\nok`, '200: unexpected EOF'],
  [`${ok}Transfer-Encoding: chunked\r\n\r\nok\r\n`, '200: malformed chunk size "ok"'],
];

test('responses are judged as Go judges them', () => {
  for (const [response, expected] of cases) {
    const result = parse(response);
    assert.ok(
      typeof expected === 'string' ? result === expected : expected.test(result),
      `${response.slice(0, 80)}: ${result}`,
    );
  }
});

test('headers without end are refused', () => {
  assert.match(parse(`${ok}A: ${'x'.repeat(11 * 2 ** 20)}`), 'headers exceeded');
});

function damage(random: Random, text: string): string {
  const at = random.below(text.length + 1),
    insert = ['', '\n', '\r', ' ', ':', '0', 'f', '\0', '\xff'][random.below(9)];
  return text.slice(0, at) + insert + text.slice(at + random.below(3));
}

test('a damaged response gets the same verdict wherever it is split', () => {
  const random = createRandom(1),
    short = cases.filter(([response]) => response.length < 200);
  for (let round = 0; round < 3_000; round += 1) {
    let [response] = short[random.below(short.length)];
    for (let edits = random.below(3); edits > 0; edits -= 1) response = damage(random, response);
    assert.is(
      parse(response, () => 1 + random.below(6)),
      parse(response),
      JSON.stringify(response),
    );
  }
});

test.run();
