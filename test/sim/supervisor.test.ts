// The supervisor of Linux programs, compiled from its sources with warnings as errors, and run under sanitizers.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { machine, release, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { supervisorPrograms } from '../../sim/programs/supervisor/binary.ts';
import { runScenario } from '../../sim/index.ts';
import { requireSupervisor } from '../../sim/programs/linux/computer.ts';
import { launchSupervisor } from '../../sim/programs/linux/launcher.ts';
import { sides } from '../../sim/programs/protocol/mailbox.ts';
import { outcomesOf } from '../../sim/programs/protocol/outcomes.ts';
import { beforeAll } from '../before-all.ts';
import { until } from '../until.ts';
import { isPortable } from './warnings.ts';

const sources = 'sim/programs/supervisor';
const dir = mkdtempSync(join(tmpdir(), 'shoal-supervisor-'));
const project = join(dir, 'project');
process.env.XDG_CACHE_HOME = join(dir, 'cache');
test.after(() => rmSync(dir, { recursive: true }));

function testWith(programs, obstacle = '') {
  const missing = programs.find((name) => !existsSync(`/usr/bin/${name}`));
  if (!missing && !obstacle) return test;
  if (missing && process.env.SHOAL_PROGRAMS === 'required') throw new Error(`${missing} is missing`);
  console.log(`SKIP tests of the supervisor: ${obstacle || `${missing} is missing`}`);
  return test.skip;
}
const onLinux = testWith(
  [process.env.SHOAL_SUPERVISOR ? 'gcc' : 'g++', 'python3'],
  await requireSupervisor().then(() => '', String),
);

beforeAll(test, () => {
  if (onLinux !== test) return;
  mkdirSync(join(project, 'folder'), { recursive: true });
  cpSync('test/sim/supervisor/calls.py', join(project, 'calls.py'));
  execFileSync('gcc', ['-pthread', '-o', join(project, 'awkward'), 'test/sim/supervisor/awkward.c']);
  if (process.env.SHOAL_SUPERVISOR) return;
  process.env.SHOAL_SUPERVISOR = join(dir, 'supervisor');
  // Older sanitizers can't place a relocatable program where the kernel randomizes addresses widely.
  const flags = ['-no-pie', '-fsanitize=address,undefined', '-fno-sanitize-recover=all'];
  execFileSync('sh', [`${sources}/build.sh`, process.env.SHOAL_SUPERVISOR, ...flags]);
});

const python = (script) => `python3 -Sc "import mmap, os, socket, time\n${script}"`;

/** One pod, with a container for each shell script. They work in a shared volume. */
function scenarioOf(scripts, rest) {
  const volumeMounts = [{ name: 'data', mountPath: '/data' }];
  const containers = scripts.map((script, index) => ({
    name: `c${index}`,
    image: 'tools:1',
    command: ['sh', '-c', `cd /data; ${script}; sleep 999`],
    volumeMounts,
  }));
  const spec = { containers, volumes: [{ name: 'data', hostPath: { path: '/srv/data' } }] };
  return {
    duration: '8s',
    nodes: [{ name: 'server' }],
    images: [{ executable: join(project, 'calls.py') }],
    manifests: [{ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'p' }, spec }],
    ...rest,
  };
}

async function run(scripts, rest, seed = 1) {
  const result = await runScenario(scenarioOf(scripts, rest), { runImages: true, seed });
  const warnings = result.warnings.filter(isPortable);
  return { ...result, warnings, lines: result.output.lines.map(({ text }) => text) };
}

/** Plays a kernel without volumes or a network, and returns the supervisor's last call. */
async function lastCallOf(script, options) {
  const binds = [...['/usr', '/bin', '/lib', '/lib64'].map((path) => [path, path]), [project, '/app']];
  const setup = [
    1,
    '',
    ['sh', '-c', script],
    ['PATH=/usr/bin'],
    '/',
    [],
    'p',
    '10.0.0.2',
    0,
    Object.entries({ binds, ...options }),
  ];
  const { mailbox, awaitTurn, stop } = launchSupervisor(process.env.SHOAL_SUPERVISOR, setup);
  let nowMs = 0;
  while (awaitTurn() === 'ended') {
    let name;
    let value;
    while (mailbox.hasMore()) [name, value] = mailbox.read();
    if (name === 'exit' || name === 'giveUp') return stop().then(() => `${name} ${value}`);
    if (name === 'wait') nowMs = value;
    mailbox.offset = 0;
    mailbox.write([nowMs, nowMs, null, name === 'wait' ? ['timer'] : null]);
    mailbox.passTo(sides.program);
  }
  throw await stop();
}

test('each of its binaries takes at most 500 KB', () => {
  for (const [architecture, program] of Object.entries(supervisorPrograms)) {
    const bytes = brotliDecompressSync(Buffer.from(program, 'base64')).length;
    assert.ok(bytes <= 500_000, `${bytes} bytes for ${architecture}`);
  }
});

testWith(['cppcheck', 'clang-format-14'])('its sources are formatted, and the linter finds nothing', () => {
  const checks = [
    '--enable=warning,portability',
    '--std=c++23',
    '--library=posix',
    '-D__x86_64__',
    '--error-exitcode=1',
    '--inline-suppr',
    '--quiet',
  ];
  for (const [program, ...args] of [
    ['clang-format-14', '--dry-run', '--Werror', ...globSync(`${sources}/**/*.{c,cpp,h}`)],
    ['cppcheck', ...checks, sources],
  ]) {
    const { status, stderr } = spawnSync(program, args, { encoding: 'utf8' });
    assert.is(status, 0, stderr);
  }
});

onLinux("calls give Linux's answers, on a volume and in the root", async () => {
  const { lines, warnings } = await run(['python3 /app/calls.py', 'cd /tmp; python3 /app/calls.py']);
  assert.equal([lines, warnings], [['22 cases', '22 cases'], []]);
});

testWith(['python3', 'ip'], process.getuid?.() === 0 ? '' : 'the comparison with Linux needs root')(
  'Linux itself gives the answers that those cases expect',
  () => {
    // Every user must be able to reach the folder. The network has no uplink.
    const folder = mkdtempSync(join(tmpdir(), 'shoal-calls-'));
    const script = 'chmod 755 .; ip link set lo up; ip route add default dev lo; /usr/bin/python3 "$0" 2>&1';
    const command = ['--net', '--ipc', 'sh', '-ec', script, resolve('test/sim/supervisor/calls.py')];
    const { stdout } = spawnSync('unshare', command, { cwd: folder, encoding: 'utf8' });
    rmSync(folder, { recursive: true });
    assert.is(stdout, '22 cases\n');
  },
);

onLinux('bad pointers and lengths fail only the call', async () => {
  assert.match((await run(['cd /tmp; /app/awkward arguments'])).lines.join(), /^\d{3,} faults$/);
});

onLinux('the order of threads, random bytes, clocks and /proc follow from the seed alone', async () => {
  const script =
    '/app/awkward chance; ls -li --full-time /dev/null /proc/self/fd/ /tmp; cd /proc; cat self/stat self/status self/maps stat meminfo';
  const [first, second, other] = [await run([script]), await run([script]), await run([script], {}, 2)];
  assert.equal([first.lines, first.trace], [second.lines, second.trace]);
  assert.match(first.lines[0], /^[01]{80}$/);
  for (const [index, line] of first.lines.slice(0, 6).entries()) assert.is.not(line, other.lines[index]);
});

onLinux('a restarted call keeps its arguments', async () => {
  assert.is(await lastCallOf('/app/awkward restart'), 'exit 0');
});

onLinux('a parent sees that its child was stopped at the entry of a call', async () => {
  assert.equal((await run(['/app/awkward stop; echo $?'])).lines, ['0']);
});

(process.arch === 'x64' ? onLinux : () => {})('a loop may poll while it computes in x87 registers', async () => {
  assert.equal((await run(['/app/awkward floats'])).lines, ['released']);
});

onLinux('a loop of atomic instructions may wait for a lock, poll, or merely count', async () => {
  const [first, second] = [await run(['/app/awkward atomics']), await run(['/app/awkward atomics'])];
  assert.equal([first.lines, first.trace], [second.lines, second.trace]);
  assert.match(first.lines.join(), /^locked,polled \d+ times$/);
  assert.is(await lastCallOf('/app/awkward tally'), 'exit 0');
});

onLinux('programs see the same processor and pages, however they ask', async () => {
  const pageBytes = execFileSync('getconf', ['PAGESIZE'], { encoding: 'utf8' }).trim();
  const script =
    'uname -m; grep -c ^processor /proc/cpuinfo; grep -cwE "rdrand|rng|sve" /proc/cpuinfo; /app/awkward pages';
  assert.equal((await run([script])).lines, [machine(), '2', '0', `${pageBytes} 1 1 0 16384`]);
});

onLinux('every mapping seems to have shared and dirty pages, which Redis demands on arm64', async () => {
  assert.equal((await run(['grep Shared_Dirty /proc/self/smaps | sort -u'])).lines, ['Shared_Dirty: 4 kB']);
});

(process.arch === 'arm64' ? onLinux : () => {})('it warns of what an arm64 computer can not hide', async () => {
  const { warnings } = await runScenario(scenarioOf(['true']), { runImages: true });
  const [major, minor] = release().split('.').map(Number);
  assert.equal(
    [warnings.join().includes('its counter'), warnings.join().includes('its random number generator')],
    [major < 6 || (major === 6 && minor < 12), /\brng\b/.test(readFileSync('/proc/cpuinfo', 'utf8'))],
  );
});

onLinux('threads are held at breakpoints, also in a file whose table of sections is damaged', async () => {
  const damaged = readFileSync(join(project, 'awkward'));
  const sectionsAt = Number(damaged.readBigUInt64LE(40));
  for (let at = sectionsAt + 24; at < damaged.length; at += 64) damaged.fill(0xf7, at, at + 16);
  writeFileSync(join(project, 'damaged'), damaged, { mode: 0o755 });
  const { lines, holds } = await run(['sleep 3; /app/damaged signal; /app/awkward signal']);
  assert.equal(lines, ['40', '40']);
  assert.ok(holds.count > 0);
});

onLinux('a thread may stall between two calls while another goes on, except in a calm run', async () => {
  const script = python(`
time.sleep(3)
ticks = memoryview(mmap.mmap(-1, 8)).cast('q')
if os.fork() == 0:
  for _ in range(2000): time.sleep(0.001); ticks[0] += 1
  os._exit(0)
for _ in range(10000):
  before = ticks[0]; os.getuid()
  if ticks[0] > before + 5: print('overtaken'); break
else: print('kept up')`);
  assert.equal((await run([script])).lines, ['overtaken']);
  assert.equal((await run([script], { outcomes: 'calm' })).lines, ['kept up']);
});

onLinux('a woken thread may run before its waker has returned, except in a calm run', async () => {
  const script = 'sleep 3; /app/awkward overtake';
  const count = Number((await run([script])).lines[0]);
  assert.ok(count > 2 && count < 20, `${count} of 40 times`);
  assert.equal((await run([script], { outcomes: 'calm' })).lines, ['0']);
});

onLinux('data may arrive before its sender has returned, except in a calm run', async () => {
  const script = 'sleep 3; /app/awkward arrive';
  const seed = [1, 3, 5, 7, 9].find((each) => outcomesOf(each).stallOdds === 100);
  const count = Number((await run([script], {}, seed)).lines[0]);
  assert.ok(count > 0 && count < 30, `${count} of 1,000 times`);
  assert.equal((await run([script], { outcomes: 'calm' })).lines, ['0']);
});

onLinux('no other thread takes a signal that the main thread sends to its process', async () => {
  assert.equal((await run(['sleep 3; /app/awkward signal'])).lines, ['40']);
});

onLinux('stalls spare the set-up, and then take at most half of the time, however many calls there are', async () => {
  const script = python(`
for _ in range(2):
  start = time.monotonic()
  for _ in range(20000): os.getuid()
  print(time.monotonic() - start, flush=True); time.sleep(3)`);
  // The calls themselves take 40 ms, and this seed would stall for 3 s.
  const seed = [1, 3, 5, 7, 9].find((each) => outcomesOf(each).stallOdds === 100);
  const [inSetup, later] = (await run([script], {}, seed)).lines.map(Number);
  assert.ok(inSetup < 0.2 && later > 0.2 && later < 1.3, `${inSetup} s, then ${later} s`);
});

onLinux(
  'the clock hurries for a loop that computes between its readings, but not for one that only reads',
  async () => {
    const script = python(`
def rounds(work):
  time.sleep(0.01)
  count, end = 0, time.monotonic() + 0.1
  while time.monotonic() < end: count += 1; work()
  return count
print(rounds(lambda: sum(range(2000))) < 300, rounds(int) > 10000)`);
    const [first, second] = [await run([script], { outcomes: 'calm' }), await run([script], { outcomes: 'calm' })];
    assert.equal([first.lines, first.trace], [['True True'], second.trace]);
  },
);

onLinux("the clock doesn't hurry for a program that times its work from many places, as Node.js does", async () => {
  const script = python(`
def timed(depth): return sum(map(timed, [depth - 1])) if depth else sum(range(2000)) + time.monotonic()
start = time.monotonic()
for count in range(1000): timed(count % 10)
print(time.monotonic() - start < 0.01)`);
  assert.equal((await run([script], { outcomes: 'calm' })).lines, ['True']);
});

onLinux('the clock hurries soon for a loop that follows readings from many places', async () => {
  const script = python(`
def timed(depth): return sum(map(timed, [depth - 1])) if depth else time.monotonic()
time.sleep(0.01)
for depth in range(10): timed(depth)
count, end = 0, time.monotonic() + 0.1
while time.monotonic() < end: count += 1; sum(range(2000))
print(count < 400 or count)`);
  assert.equal((await run([script], { outcomes: 'calm' })).lines, ['True']);
});

onLinux('a crash loses no write, and a power cut only those that were not synced', async () => {
  const writes = python(`
create = lambda name, flags=0: os.open(name, os.O_CREAT | os.O_RDWR | flags)
data = mmap.mmap(-1, 65536); data.write(b'x' * 65536)
maps = []
for name in 'mapped', 'msynced':
  fd = create(name); os.ftruncate(fd, 65536); os.fsync(fd)
  maps.append(mmap.mmap(fd, 0)); maps[-1].write(data)
maps[1].flush()
os.write(create('direct', os.O_DIRECT), data)
os.write(create('synced', os.O_SYNC), data)
time.sleep(99)`);
  const script = `[ -e synced ] || ${writes}; for name in *; do [ $(tr -cd x <$name | wc -c) = 65536 ] && echo $name; done`;
  const wholeAfter = async (fault, seed) =>
    (await run([script], { duration: '20s', faults: [{ at: '1s', ...fault }] }, seed)).lines;
  assert.equal(await wholeAfter({ crash: 'pod p' }), ['direct', 'mapped', 'msynced', 'synced']);
  let alwaysWhole = ['direct', 'mapped', 'msynced', 'synced'];
  for (let seed = 1; seed <= 10 && alwaysWhole.length > 2; seed += 1) {
    const whole = await wholeAfter({ kill: 'node server', for: '1s' }, seed);
    alwaysWhole = alwaysWhole.filter((name) => whole.includes(name));
  }
  assert.equal(alwaysWhole, ['msynced', 'synced']);
});

onLinux('msync keeps the whole of its last page through a power cut', async () => {
  const writes = python(`
fd = os.open('file', os.O_CREAT | os.O_RDWR); os.ftruncate(fd, mmap.PAGESIZE); os.sync()
page = mmap.mmap(fd, 0); page[:] = b'x' * mmap.PAGESIZE; page.flush(0, 1); time.sleep(99)`);
  const faults = [{ at: '1s', kill: 'node server', for: '1s' }];
  const { lines } = await run([`[ -e file ] || ${writes}; tr -d x <file | wc -c`], { duration: '20s', faults });
  assert.equal(lines, ['0']);
});

onLinux("containers see each other's renames, and reach each other's Unix sockets", async () => {
  const rotates = 'mkdir a; echo one >a/log; sleep 2; mv a b; mv b/log b/old; echo two >>b/old; echo new >b/log';
  const serves = python(
    "s = socket.create_server('socket', family=socket.AF_UNIX).accept()[0]; s.send(s.recv(1).upper())",
  );
  const asks = python(
    "s = socket.socket(socket.AF_UNIX); s.connect('socket'); s.send(b'x'); print(s.recv(9, socket.MSG_WAITALL))",
  );
  const { lines } = await run([
    `${rotates}; ${serves}`,
    `sleep 1; exec 3<a/log; sleep 3; cat - b/log <&3; echo * $(ls -A b); ${asks}`,
  ]);
  assert.equal(lines, ['one', 'two', 'new', 'b socket log old', "b'X'"]);
});

onLinux("the user's files, servers and processes are out of reach", async () => {
  const file = join(project, 'folder/file');
  writeFileSync(file, 'kept');
  execFileSync('mkfifo', [join(project, 'folder/pipe')]);
  const servers = [createServer().listen(0, '127.0.0.1'), createServer().listen(join(project, 'folder/socket'))];
  try {
    await once(servers[0], 'listening');
    const { lines } = await run([
      python(`
import errno
os.chdir('/app/folder')
for action, *arguments in [(open, 'file', 'w'), (os.unlink, 'file'), (os.chmod, 'file', 0), (open, '${file}'), (open, 'pipe', 'w'),
    (socket.socket(socket.AF_UNIX).connect, 'socket'), (socket.socket().connect, ('127.0.0.1', ${servers[0].address().port}))]:
  try: action(*arguments)
  except OSError as error: print(errno.errorcode[error.errno])
print(*filter(str.isdigit, os.listdir('/proc')))`),
    ]);
    assert.equal(lines, ['EROFS', 'EROFS', 'EROFS', 'ENOENT', 'EACCES', 'EACCES', 'ECONNREFUSED', '1 2']);
    assert.is(readFileSync(file, 'utf8'), 'kept');
  } finally {
    for (const server of servers) server.close();
  }
});

onLinux('an unlisted call is denied and named, but a known probe is not', async () => {
  const { lines, warnings } = await run(['/app/awkward unlisted']);
  assert.equal([lines, warnings.length], [['-1 -1'], 1]);
  assert.match(warnings[0], 'system call quotactl');
});

onLinux('process 1 ignores signals that it does not handle, but dies of a fault', async () => {
  assert.is(await lastCallOf('sleep 99 & kill 1; kill -STOP 1; kill -9 1; exit 5'), 'exit 5');
  assert.is(await lastCallOf('exec /app/awkward fault'), 'exit 139');
});

onLinux('an endless loop ends the run, but a long one is left alone', async () => {
  assert.is(await lastCallOf('/app/awkward count'), 'exit 0');
  for (const script of ['exec /app/awkward spin', '/app/awkward spin; true'])
    assert.match(await lastCallOf(script), 'giveUp computes for ever');
});

onLinux("containers see each other's stores to mapped files, and share no locks on the user's files", async () => {
  const stores = python(`
time.sleep(1); pages = mmap.mmap(os.open('file', os.O_RDWR), 0); pages[:3] = b'new'
time.sleep(2); pages[2:3] = b't'; pages.close(); time.sleep(99)`);
  const { lines } = await run([
    `echo old >file; flock /app/calls.py ${stores}`,
    'sleep 2; flock -n /app/calls.py cat file; sleep 2; printf X 1<>file; cat file',
  ]);
  assert.equal(lines, ['new', 'Xet']);
});

onLinux('stores are seen in mappings that become writable later, whatever else is unmapped', async () => {
  const stores = python(`
import ctypes
libc = ctypes.CDLL(None); libc.mmap.restype = ctypes.c_void_p
for name in 'a', 'b':
  file = os.open(name, os.O_RDWR)
  at = ctypes.c_void_p(libc.mmap(None, 3, mmap.PROT_READ, mmap.MAP_SHARED, file, ctypes.c_long(0)))
  libc.mprotect(at, 3, mmap.PROT_READ | mmap.PROT_WRITE)
  mmap.mmap(-1, 1).close(); time.sleep(0.1)
  ctypes.memmove(at, b'new', 3)
time.sleep(99)`);
  assert.equal((await run([`echo old >a; echo old >b; ${stores}`, 'sleep 3; cat a b'])).lines, ['new', 'new']);
});

onLinux("two containers share a database in SQLite's WAL mode, and lose no update", async () => {
  const counts = python(`
import sqlite3
database = sqlite3.connect('db', isolation_level=None)
for _ in range(100): database.execute('update counter set n = n + 1'); time.sleep(0.002)
time.sleep(3)
print(*database.execute('select n from counter').fetchone(), *database.execute('pragma integrity_check').fetchone())`);
  const creates = python(`
import sqlite3
sqlite3.connect('new').executescript('pragma journal_mode=wal; create table counter as select 0 as n').connection.close()`);
  const { lines } = await run([`${creates}; mv new db; ${counts}`, `until [ -e db ]; do sleep 0.05; done; ${counts}`], {
    duration: '15s',
  });
  assert.equal(lines, ['200 ok', '200 ok']);
});

onLinux('an endless loop ends a run in its last second too, but a loop that is released does not', async () => {
  const outcomeOf = (script) => run([script], { duration: '1s' }).then(({ passed }) => passed, String);
  assert.match(await outcomeOf('sleep 0.7; /app/awkward spin'), /computes for ever.* at main\+0x\w+ in \/app\/awkward/);
  assert.is(await outcomeOf('sleep 0.7; timeout 0.9 /app/awkward spin'), true);
  assert.is(await outcomeOf('sleep 0.7; timeout 20 /app/awkward spin'), true);
});

onLinux('a JavaScript program and a container that starts later see stores to a mapped file at once', async () => {
  const program = join(dir, 'read.cjs');
  writeFileSync(program, "console.log(require('fs').readFileSync('/data/file', 'utf8')); setInterval(() => {}, 1e5)");
  const stores = python("pages = mmap.mmap(os.open('file', os.O_RDWR), 0); pages[:] = b'new'; time.sleep(99)");
  const {
    manifests: [reader],
    images,
  } = scenarioOf(['cat file; echo']);
  const [linux] = reader.spec.containers;
  for (const container of [linux, { ...linux, image: 'js', command: [] }]) {
    const later = { ...reader, metadata: { name: 'later' }, spec: { ...reader.spec, containers: [container] } };
    const rest = {
      duration: '4s',
      images: [{ match: 'js', program }, ...images],
      changes: [{ at: '1s', apply: [later] }],
    };
    assert.equal((await run([`printf old >file; ${stores}`], rest)).lines, ['new']);
  }
});

onLinux("a pod's containers share /dev/shm, and names that aren't UTF-8 keep their bytes", async () => {
  const withNames = (script) =>
    python(`
import random
random.seed(1); os.chdir('/dev/shm')
pieces = [bytes.fromhex(text) for text in '61 80 af ff c3 c3a9 c080 eda080 efbfbd f09f9880 f48f f48fbdbf f48fbe80 f4908080'.split()]
names = {b''.join(random.choices(pieces, k=3)) for _ in range(100)}
${script}`);
  const { lines } = await run([
    withNames('os.setuid(7)\nfor name in names: os.symlink(name, name)'),
    withNames("time.sleep(2); print(set(os.listdir(b'.')) == set(map(os.readlink, names)) == names)"),
  ]);
  assert.equal(lines, ['True']);
});

onLinux('a huge preallocated file fits into a volume, and keeps its data and its time in a crash', async () => {
  const creates = '[ -e file ] || { truncate -s 100G file; echo data 1<>file; }';
  const script = `${creates}; echo $(head -c 4 file) $(stat -c '%s %.9Y' file)`;
  const { lines } = await run([script], { duration: '20s', faults: [{ at: '1s', crash: 'pod p' }] });
  assert.match(lines.join(), /^(data 107374182400 [\d.]+),\1$/);
});

onLinux('cluster DNS answers over TCP', async () => {
  const asks = python("print(socket.gethostbyname('kubernetes'))");
  const { lines } = await run([`${asks}; RES_OPTIONS=use-vc ${asks}`]);
  assert.match(lines.join(), /^([\d.]+),\1$/);
});

onLinux('a connection notices a partition as soon as its options say', async () => {
  const waits = (options, data) =>
    python(`
time.sleep(1); s = socket.create_connection(('server', 80))
for option in ${options}: s.setsockopt(*option)
time.sleep(3); start = time.time(); s.send(b'${data}')
try: s.recv(1)
except TimeoutError: print(round(time.time() - start))`);
  const probing =
    '(1, socket.SO_KEEPALIVE, 1), (6, socket.TCP_KEEPIDLE, 3), (6, socket.TCP_KEEPINTVL, 2), (6, socket.TCP_KEEPCNT, 2)';
  const [client] = scenarioOf([waits('[(6, socket.TCP_USER_TIMEOUT, 2000)]', 'x'), waits(probing, '')]).manifests;
  const [server] = scenarioOf([python("s = socket.create_server(('', 80)); time.sleep(99)")]).manifests;
  const metadata = { name: 'server', labels: { app: 'server' } };
  const service = {
    apiVersion: 'v1',
    kind: 'Service',
    metadata,
    spec: { selector: metadata.labels, ports: [{ port: 80 }] },
  };
  const { lines } = await run([], {
    duration: '12s',
    manifests: [client, { ...server, metadata }, service],
    faults: [{ at: '2s', isolate: 'pod server' }],
  });
  assert.equal(lines, ['2', '4']);
});

onLinux('data stops flowing while only its acknowledgements are cut off, and none is lost', async () => {
  const sends = python(`
time.sleep(1); s = socket.create_connection(('server', 80))
for _ in range(60): s.send(b'.'); time.sleep(0.1)`);
  const hears = python(`
s = socket.create_server(('', 80)).accept()[0]; times = []
while data := s.recv(99): times += [time.monotonic()] * len(data)
print(len(times), max(b - a for a, b in zip(times, times[1:])) > 2.5)`);
  const metadata = { name: 'server', labels: { app: 'server' } };
  const spec = { selector: metadata.labels, ports: [{ port: 80 }] };
  const service = { apiVersion: 'v1', kind: 'Service', metadata, spec };
  const { lines } = await run([], {
    duration: '14s',
    manifests: [...scenarioOf([sends]).manifests, { ...scenarioOf([hears]).manifests[0], metadata }, service],
    faults: [{ at: '3s', isolate: 'pod server', direction: 'out', for: '3s' }],
  });
  assert.equal(lines, ['60 True']);
});

onLinux('a program that outgrows a limit ends the run', async () => {
  assert.match(
    await lastCallOf('/app/awkward compute', { computeSeconds: 0.3 }),
    /^giveUp computes for more than 0.3 s .*, last in awkward at .* in \/\S+;/,
  );
  assert.match(await lastCallOf('/app/awkward threads', { threadsMax: 20 }), /^giveUp .* 20 processes and threads/);
  assert.match(await lastCallOf('cat /dev/zero >file', { fileBytes: 2 ** 20 }), /^giveUp .* limit on files/);
  const hoards = python("data = b'x' * 2**25\nfor count in range(10**9): pass");
  assert.match(await lastCallOf(hoards, { memoryBytes: 2 ** 24 }), /^giveUp .* 16 MiB of memory/);
});

onLinux('nothing outlives the simulator, even after kill -9', async () => {
  const read = (path) => spawnSync('cat', globSync(path), { encoding: 'utf8' }).stdout;
  const family = (pid) => [pid, ...(read(`/proc/${pid}/task/*/children`).match(/\d+/g) ?? []).flatMap(family)];
  const file = join(dir, 'endless.json');
  writeFileSync(file, JSON.stringify(scenarioOf(['setsid sleep 999', 'sleep 2; /app/awkward compute'])));
  const simulator = spawn(process.execPath, ['sim/main.ts', 'run', '--run-images', file], { stdio: 'ignore' });
  let pids;
  try {
    await until(
      'the program computes',
      () => {
        pids = family(simulator.pid);
        return pids.some((pid) => read(`/proc/${pid}/comm`) === 'awkward\n');
      },
      3_600_000,
    );
  } finally {
    simulator.kill('SIGKILL');
  }
  await until('all have ended', () => pids.every((pid) => read(`/proc/${pid}/cmdline`) === ''), 600_000);
});

test.run();
