// Threads of Linux programs are held at breakpoints. That finds races, and harms no program that has none.

import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runScenario } from '../../sim/index.ts';
import { requireSupervisor } from '../../sim/programs/linux/computer.ts';
import { beforeAll } from '../before-all.ts';
import { isPortable } from './warnings.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-holds-'));
const project = join(dir, 'project');
// Go keeps its own cache, which spares it compiling its runtime.
const compilersEnv = { ...process.env };
process.env.XDG_CACHE_HOME = join(dir, 'cache');
test.after(() => rmSync(dir, { recursive: true }));

const obstacle = await requireSupervisor().then(() => '', String);

function testWith(name, isInstalled, isRequired = process.env.SHOAL_PROGRAMS === 'required') {
  if (isInstalled && !obstacle) return test;
  if (!isInstalled && isRequired) throw new Error(`${name} is missing`);
  console.log(`SKIP tests of holds: ${obstacle || `${name} is missing`}`);
  return test.skip;
}
const withC = testWith('gcc', existsSync('/usr/bin/gcc'));
const withPython = testWith('python3', withC === test && existsSync('/usr/bin/python3'), false);
const withGo = testWith('go', withC === test && spawnSync('go', ['version']).status === 0, false);
const withRust = testWith('rustc', withC === test && spawnSync('rustc', ['--version']).status === 0, false);

function compile(command, name, ...args) {
  const [program, ...first] = command.split(' ');
  const options = { cwd: 'test/sim/holds', env: compilersEnv, stdio: 'pipe' };
  execFileSync(program, [...first, '-o', join(project, name), ...args], options);
}

beforeAll(test, () => {
  if (withC !== test) return;
  mkdirSync(project);
  compile('gcc -O2 -shared -fPIC -Wl,-soname,/app/library.so', 'library.so', 'library.c');
  compile('gcc -O2 -pthread -fPIE -pie', 'races', 'races.c', join(project, 'library.so'));
  compile('gcc -O2 -pthread -s', 'stripped', 'races.c', join(project, 'library.so'));
  compile('gcc -O2 -pthread -static', 'static', 'races.c', 'library.c');
  compile('gcc -O2 -pthread -fPIE -pie', 'awkward', 'awkward.c');
  compile('gcc -O2 -pthread -static', 'awkward-static', 'awkward.c');
  if (withGo === test) compile('go build', 'go', 'race.go');
  if (withRust === test) compile('rustc -O', 'rust', 'race.rs');
});

/** The pod isn't a server, so its threads are held from the start. */
async function run(script, rest = {}, seed = 1) {
  const containers = [{ name: 'c', image: 'tools:1', command: ['sh', '-c', `${script}; sleep 999`] }];
  const scenario = {
    duration: '2s',
    nodes: [{ name: 'server' }],
    images: [{ executable: join(project, 'races') }],
    manifests: [
      { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'p' }, spec: { restartPolicy: 'Never', containers } },
    ],
    ...rest,
  };
  const result = await runScenario(scenario, { runImages: true, seed });
  const warnings = result.warnings.filter(isPortable);
  return { ...result, warnings, lines: result.output.lines.map(({ text }) => text) };
}

const expect = [{ neverPrints: 'WRONG' }];
const python = (script) => `python3 -Sc "import threading, time\n${script}"`;

/** In these files, a function's address is its offset. */
function placeOf(name, functionName) {
  const symbols = execFileSync('nm', [join(project, name)], { encoding: 'utf8' });
  const [, address] = symbols.match(new RegExp(`^(\\w+) t ${functionName}$`, 'm'));
  return { file: `/app/${name}`, offset: Number.parseInt(address, 16) };
}

/** Odd seeds always hold threads. */
async function firstFailureOf(script, rest) {
  for (let seed = 1; seed < 30; seed += 2) {
    const result = await run(script, { expect, ...rest }, seed);
    if (!result.passed) return { ...result, seed };
  }
  throw new Error(`${script} passes with 15 seeds`);
}

for (const [withCompiler, title, command, place, duration = '2s'] of [
  [withC, 'a stripped C program', 'stripped threads', /at 0x\w+ in \/app\/stripped[,.]/],
  [withC, 'a static C program', 'static threads', /at deposit\+0x\w+ in \/app\/static[,.]/],
  [
    withC,
    'a shared library',
    'races library',
    /at deposit_in_library\+0x\w+ in \/app\/library\.so, after a call from work\+0x\w+ in \/app\/races\./,
  ],
  [withC, 'processes that share a mapping', 'races mmap', /at deposit\+0x\w+ in \/app\/races[,.]/],
  [withC, 'processes that share a System V segment', 'races shmat', /at deposit\+0x\w+ in \/app\/races[,.]/],
  [withGo, 'a Go program', 'go', /at (main|sync|internal\/sync)\.\S+ in \/app\/go[,.]/],
  [withRust, 'a Rust program', 'rust', /at \S*deposit\S* in \/app\/rust[,.]/, '5s'],
]) {
  withCompiler(`a lost update is found in ${title}, and none in its corrected twin`, async () => {
    const { seed, repeats, diagnosis } = await firstFailureOf(`/app/${command}`, { duration });
    assert.equal([repeats, diagnosis.isCause], [true, true]);
    assert.match(diagnosis.text, place);
    const twin = await run(`/app/${command} fixed`, { duration }, seed);
    assert.equal([[...new Set(twin.lines)], twin.warnings], [['right'], []]);
    assert.ok(twin.holds.count > 0);
  });
}

withC('programs see two CPUs, unless the scenario says otherwise', async () => {
  const script = 'echo $(nproc) $(grep -c ^processor /proc/cpuinfo) $(cat /sys/devices/system/cpu/online)';
  assert.equal((await run(script)).lines, ['2 2 0-1']);
  assert.equal((await run(script, { cpus: 1 })).lines, ['1 1 0']);
});

const pollsInPython = python(`
done = []
threading.Timer(0.3, done.append, [1]).start()
count = 0
while not done: count += 1
print('released after', count)`);

for (const [withCompiler, title, script] of [
  [withC, 'a library that was loaded late', '/app/awkward poll-in-library'],
  [withC, 'a static program', '/app/awkward-static poll'],
  [withPython, 'Python', pollsInPython],
]) {
  withCompiler(`a thread that polls in ${title} lets the others run, and counts the same each time`, async () => {
    const [first, second] = [await run(script), await run(script)];
    assert.match(first.lines.join(), /^released after \d{3,}$/);
    assert.equal([first.lines, first.trace], [second.lines, second.trace]);
  });
}

const countsInPython = python(`
def tick():
  while True: time.sleep(0.05)
def count(total):
  for _ in range(20000000): total += 1
  return total
threading.Thread(target=tick, daemon=True).start()
start = time.monotonic()
print(count(0), time.monotonic() - start < 0.001)`);

for (const [withCompiler, title, script, line] of [
  [withC, 'C', '/app/awkward count', '1500000000 in 0.000 s'],
  [withGo, 'Go', '/app/go count', '1000000000 true'],
  [withPython, 'Python', countsInPython, '20000000 True'],
]) {
  withCompiler(`a long loop in ${title} that waits for nobody takes no simulated time`, async () => {
    assert.equal((await run(script, { outcomes: 'calm' })).lines, [line]);
  });
}

withC('a program that checks its own code passes, with a warning', async () => {
  const { passed, lines, warnings } = await run('/app/awkward check-text', { expect });
  assert.equal([passed, lines, warnings.length], [true, ['right'], 1]);
  assert.match(warnings[0], 'a program noticed the breakpoints in its code');
});

withC('code that is generated or patched gets a note, and no breakpoints', async () => {
  const { lines, notes } = await run('/app/awkward patch; /app/awkward generate');
  assert.equal(lines, ['right', '7']);
  assert.match(notes.join(), 'changes the code of /app/library.so in memory; no thread is held there');
  assert.match(notes.join(), 'runs generated code; no thread is held there');
});

withC('no breakpoint stays in code that has moved, or gets into data that has replaced code', async () => {
  for (const name of ['move', 'replace']) assert.equal((await run(`/app/awkward ${name}`)).lines, ['right']);
});

withC('SIGTRAP keeps its action, and stays blocked or unblocked', async () => {
  assert.equal((await run('/app/awkward trap')).lines, ['right 1', 'right 11', 'right 11', 'right 11']);
});

withC('breakpoints change no file, and no run in which nobody is held', async () => {
  const before = readFileSync(join(project, 'races'));
  const script = '/app/races threads & /app/races mmap & sleep 1; cksum </app/races';
  const [unheld, plain] = [await run(script, { holds: 0 }), await run(script, { holds: 'none' })];
  assert.equal([unheld.holds.count, plain.holds], [0, undefined]);
  assert.equal([unheld.lines, unheld.trace], [plain.lines, plain.trace]);
  assert.ok(unheld.lines.includes(execFileSync('cksum', { input: before, encoding: 'utf8' }).trim()));
  assert.ok(readFileSync(join(project, 'races')).equals(before));
});

withC('a `hold` fault holds a thread at the place that it names', async () => {
  const faults = [{ at: '1s', hold: 'pod p', for: '50ms', where: { ...placeOf('races', 'deposit'), steps: 2 } }];
  const result = await run('/app/races threads', { holds: 'none', outcomes: 'calm', faults });
  assert.is(result.lines.filter((line) => line === 'WRONG').length, 1);
  assert.match(result.faults[0].how, /^with thread \d+ at deposit\+0x\w+ in \/app\/races$/);
});

withC('a failure after a `hold` fault that names no place is not blamed on breakpoints', async () => {
  const faults = [{ at: '1s', hold: 'pod p', for: '10s' }];
  const rest = { holds: 0, faults, expect: [{ prints: 'right', after: '1.5s' }] };
  const { passed, warnings } = await run('/app/races threads', rest);
  assert.equal([passed, warnings], [false, []]);
});

withC('a thread may spin for as long as the one that it waits for is held', async () => {
  const faults = [{ at: '0.5s', hold: 'pod p', for: '3s', where: placeOf('awkward', 'seconds') }];
  const result = await run('/app/awkward spin', { duration: '7s', holds: 'none', faults });
  assert.equal([result.lines, result.faults.length], [['right'], 1]);
});

withC('time never goes back for a thread that was held while it read the clock', async () => {
  const faults = Array.from({ length: 100 }, (_, steps) => ({
    at: `${100 + 18 * steps}ms`,
    hold: 'pod p',
    for: '10ms',
    where: { ...placeOf('awkward', 'seconds'), steps },
  }));
  const result = await run('/app/awkward watch-clock', { holds: 'none', outcomes: 'calm', faults });
  assert.equal([result.lines, result.faults.length], [[], faults.length]);
  // The holds cover the whole reading. The last ones may reach the next.
  const places = result.faults.map(({ how }) => (how.endsWith('in the vDSO') ? 'clock' : 'program'));
  const course = places.filter((place, index) => place !== places[index - 1]);
  assert.equal(course.slice(0, 3), ['program', 'clock', 'program']);
});

test.run();
