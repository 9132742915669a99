// The parts of the simulated kernel that need no thread: files under power cuts, commands, HTTP, output and the mailbox.

import { constants } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../../cluster/random.ts';
import { commandOf } from '../../../../../sim/programs/kernel/command.ts';
import { createFiles } from '../../../../../sim/programs/kernel/files.ts';
import { chunkOf, parseRequest } from '../../../../../sim/programs/kernel/http.ts';
import { createOutput } from '../../../../../sim/programs/kernel/output.ts';
import { Volume } from '../../../../../sim/programs/kernel/volume.ts';
import { CodeCache } from '../../../../../sim/programs/protocol/code-cache.ts';
import { Mailbox, sides } from '../../../../../sim/programs/protocol/mailbox.ts';

const { O_APPEND, O_CREAT, O_RDWR, O_TRUNC } = constants;

function newDisk(capacityBytes = Infinity) {
  const clock = { ms: 0 };
  const volume = new Volume({ nowMs: () => clock.ms, capacityBytes, writeBack: { dataMs: 30_000, namesMs: 5_000 } });
  const { calls, sync } = createFiles({
    mounts: [{ disk: { volume, works: () => true }, target: [], inner: [], isReadOnly: false }],
    wallMs: () => clock.ms,
    diskState: () => ({ isFull: false, syncMs: 0 }),
    flushDisk: (done) => done(),
  });
  function write(path, text, flags = O_TRUNC) {
    calls.open(path, 1, O_CREAT | O_RDWR | flags, 0o644);
    calls.write(1, Buffer.from(text), -1);
  }
  function syncPath(path) {
    calls.open(path, 2, 0, 0);
    sync(2, () => {});
  }
  function read(path) {
    calls.open(path, 3, 0, 0);
    return Buffer.from(calls.read(3, 1e6, 0)).toString();
  }
  return { clock, volume, calls, write, read, sync: syncPath };
}

function codeOf(action) {
  try {
    return action();
  } catch (failure) {
    return failure.code;
  }
}

/** Everything that a power cut can leave in /file, after it held `old` durably. */
function outcomesOf(act, old = 'old') {
  const found = new Set();
  for (let seed = 0; seed < 200; seed += 1) {
    const disk = newDisk();
    disk.write('/file', old);
    disk.sync('/file');
    act(disk);
    disk.volume.cutPower(createRandom(seed));
    found.add(codeOf(() => disk.read('/file')));
  }
  return [...found].sort();
}

test('a power cut keeps, tears or loses an append that was not synced', () => {
  assert.equal(
    outcomesOf((disk) => disk.write('/file', 'abc', O_APPEND)),
    ['old', 'olda', 'oldab', 'oldabc'],
  );
});

test('a file that was being rewritten may be empty', () => {
  assert.equal(
    outcomesOf((disk) => disk.write('/file', 'ab')),
    ['', 'a', 'ab', 'old'],
  );
});

test('an overwrite is torn between sectors, in any order', () => {
  const outcomes = outcomesOf((disk) => disk.write('/file', 'n'.repeat(1024), 0), 'o'.repeat(1024));
  const sectors = outcomes.map((text) => text.replaceAll(/(.)\1{511}/g, '$1'));
  assert.equal(sectors, ['nn', 'no', 'on', 'oo']);
});

test('a rename needs a sync of the file before it, and of the folder after it', () => {
  const replace = (syncsFile, syncsFolder) => (disk) => {
    disk.write('/next', 'ab');
    if (syncsFile) disk.sync('/next');
    disk.calls.rename('/next', '/file');
    if (syncsFolder) disk.sync('/');
  };
  assert.equal(outcomesOf(replace(false, true)), ['', 'a', 'ab']);
  assert.equal(outcomesOf(replace(true, false)), ['ab', 'old']);
  assert.equal(outcomesOf(replace(true, true)), ['ab']);
});

test('names are written back after 5 s, and data after 30 s', () => {
  const removeAndWait = (ms) => (disk) => {
    disk.calls.remove('/file', 'file');
    disk.clock.ms += ms;
  };
  assert.equal(outcomesOf(removeAndWait(4_999)), ['ENOENT', 'old']);
  assert.equal(outcomesOf(removeAndWait(5_000)), ['ENOENT']);
  const writeAndWait = (disk) => {
    disk.write('/file', 'new');
    disk.clock.ms += 30_000;
  };
  assert.equal(outcomesOf(writeAndWait), ['new']);
});

test('a full volume refuses growth until a file is removed', () => {
  const { calls, write } = newDisk(10);
  write('/a', '12345678');
  assert.is(
    codeOf(() => write('/b', '123')),
    'ENOSPC',
  );
  write('/a', 'overwrite', 0);
  calls.remove('/a', 'file');
  write('/b', '123');
  assert.equal(calls.space('/'), [10, 7]);
});

test('calls on files fail with the codes of Linux', () => {
  const { calls, write } = newDisk();
  calls.makeFolder('/a/b', 0o755, true);
  write('/file', 'x');
  calls.symlink('loop', '/loop');
  const attempts = {
    ENOTEMPTY: () => calls.remove('/a', 'folder'),
    EISDIR: () => calls.rename('/file', '/a'),
    ENOTDIR: () => calls.stat('/file/x', true),
    EINVAL: () => calls.rename('/a', '/a/b/c'),
    EEXIST: () => calls.makeFolder('/a', 0o755, false),
    ELOOP: () => calls.stat('/loop', true),
    EBADF: () => calls.read(99, 1, 0),
    ENAMETOOLONG: () => write(`/${'n'.repeat(256)}`, ''),
  };
  assert.equal(Object.values(attempts).map(codeOf), Object.keys(attempts));
});

test("a program's arguments are what follows its script", () => {
  const cases = [
    [[], ['--port', '80'], ['--port', '80']],
    [['node', '--import', 'x', '--trace-gc', 'server.js', 'a'], ['b'], ['a', 'b']],
    [[], ['node', 'server.js', 'a'], ['a']],
    [['/app/server', 'a'], [], ['a']],
    [['/sbin/tini', '--', 'npm', 'start', '--', 'a'], [], ['a']],
    [['sh', '-c'], ['exec node server.js --port=80\n'], ['--port=80']],
    [['sh', '-c', 'node migrate.js && node server.js'], [], null],
    [['sh', '-c', 'sleep 5'], [], null],
    [['node', '-e', '1'], [], null],
    [['node', '--require', './tracing.js', '--max-old-space-size', '100', 'server.js', 'a'], [], ['a']],
    [[], ['server.js', '--port', '1'], ['--port', '1']],
    [['docker-entrypoint.sh', 'node', 'server.js'], [], []],
    [['tini', '-g', '--', 'node', 'server.js', 'a'], [], ['a']],
    [['yarn', 'start', '--port', '1'], [], ['--port', '1']],
    [['npm', '--silent', 'run', '-s', 'migrate'], [], []],
  ];
  for (const [command, args, expected] of cases)
    assert.equal(commandOf({ command, args, env: [] })?.args ?? null, expected, command.join(' '));
});

test("Node's flags come from NODE_OPTIONS and the command, without those that change nothing", () => {
  const command = 'node -r a --import tsx --enable-source-maps --env-file=x=y --expose-gc s.js --import c'.split(' ');
  const { flags } = commandOf({ command, args: [], env: [{ name: 'NODE_OPTIONS', value: '--import b' }] });
  assert.equal(
    flags.map((flag) => flag.join(' ')),
    ['--import b', '--require a', '--env-file x=y', '--expose-gc '],
  );
});

test('the code cache gives every thread the newest entry, and takes none that does not fit', () => {
  const memory = new SharedArrayBuffer(64);
  const [first, second] = [new CodeCache(memory), new CodeCache(memory)];
  first.set('é', Buffer.from('old'));
  assert.is(second.get('é').toString(), 'old');
  second.set('é', Buffer.from('new'));
  second.set('large', Buffer.alloc(30));
  assert.equal([first.get('é').toString(), first.get('large')], ['new', undefined]);
});

test('a request is parsed once it is whole, wherever it is cut and whatever its body holds', () => {
  const random = createRandom(1);
  for (let round = 0; round < 100; round += 1) {
    const piece = () =>
      Buffer.from(Array.from({ length: random.between(1, 20) }, () => '\r\n0a;'.charCodeAt(random.below(5))));
    const pieces = Array.from({ length: random.below(4) }, piece);
    const body = Buffer.concat(pieces);
    const isChunked = random.chance(1, 2);
    const field = isChunked ? 'Transfer-Encoding: chunked' : `Content-Length: ${body.length}`;
    const rest = isChunked ? [...pieces, Buffer.alloc(0)].map(chunkOf) : pieces;
    const whole = Buffer.concat([Buffer.from(`PUT /a?b HTTP/1.1\r\n${field}\r\n\r\n`), ...rest]);
    assert.is(parseRequest(whole.subarray(0, random.below(whole.length))), 'incomplete');
    const parsed = parseRequest(Buffer.concat([whole, Buffer.from('GET /')]));
    assert.equal([parsed.target, parsed.length, parsed.body.toString()], ['/a?b', whole.length, body.toString()]);
  }
  assert.is(parseRequest(Buffer.from('PRI * HTTP/2.0\r\n\r\n')), 'malformed');
  assert.is(parseRequest(Buffer.from('GET / HTTP/1.1\r\ncontent-length: -1\r\n\r\n')), 'malformed');
});

test('output is cut into lines by stream, and a long line between two characters', () => {
  const lines = [];
  const output = createOutput((line) => lines.push(line));
  output.write(1, Buffer.from('a'));
  output.write(2, Buffer.from('error\r\n'));
  output.write(1, Buffer.from(`b\n${'€'.repeat(6_000)}`));
  output.end();
  assert.equal(lines, ['error', 'ab', '€'.repeat(5_461), '€'.repeat(539)]);
});

test('the mailbox returns what was written', () => {
  const memory = new SharedArrayBuffer(1024);
  const value = ['send', -1.5, null, true, 'é€😀', [Buffer.from([0, 255]), []], { port: 1 }];
  const writer = new Mailbox(memory);
  writer.write(value);
  writer.passTo(sides.kernel);
  const reader = new Mailbox(memory);
  assert.ok(reader.awaitTurn(sides.kernel, 0));
  assert.equal(reader.read(), value);
  assert.not(reader.hasMore());
});

test.run();
