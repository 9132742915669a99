// The test runner's choices: which jobs run, in which order, and on which shard.

import { spawnSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../cluster/random.ts';
import { batches } from '../../runner/batches.ts';
import { affectedTests } from '../../runner/changed.ts';
import { costSeconds, parseShard, shardOf } from '../../runner/order.ts';
import { openRecords } from '../../runner/records.ts';

const sources = new Map(
  Object.entries({
    'cluster/a.ts': '',
    'cluster/b.ts': "export * from './a.ts'; const table = new URL('./table.json', here);",
    'runtime/cli/shoal.ts': "load('./program.ts'); const hint = 'see docs/page.md';",
    'runtime/cli/program.ts': "import './sim.ts';",
    'runtime/cli/sim.ts': 'start(`../../sim/user-main${extname(import.meta.url)}`);',
    'sim/user-main.ts': "start(`./thread${extension}`); threadsFor(import.meta.url, 'worker', 2);",
    'test/e2e/e.test.ts': '',
    'test/sim/lab.test.ts': "shoal('lab', study);",
    'test/tidy.test.ts': '',
    'test/unit/b.test.ts': "export * from '../../cluster/b.ts';",
    'test/unit/pod.test.ts': "replay('test/data/pod');",
  }),
);
const tests = [...sources.keys()].filter((path) => path.endsWith('.test.ts'));

for (const [rule, changed, expected] of [
  ['a source file selects the tests that import it, even indirectly', 'cluster/a.ts', ['test/unit/b.test.ts']],
  ['a data file selects the tests of the code that reads it', 'cluster/table.json', ['test/unit/b.test.ts']],
  ['a source file of the CLI selects every end-to-end test', 'runtime/cli/program.ts', ['test/e2e/e.test.ts']],
  ["a thread's entry point selects the simulator's tests, and no cluster", 'sim/thread.ts', ['test/sim/lab.test.ts']],
  ["a pool's worker selects the tests of the code that starts it", 'sim/worker.ts', ['test/sim/lab.test.ts']],
  ['a transcript selects the test that names its folder', 'test/data/pod/new.txt', ['test/unit/pod.test.ts']],
  ['a test file selects itself', 'test/unit/pod.test.ts', ['test/unit/pod.test.ts']],
  ['a docs page that is only mentioned in a message selects no test', 'docs/page.md', []],
  ['a change to package-lock.json selects every test', 'package-lock.json', tests],
]) {
  test(`--changed: ${rule}`, () => {
    const withStructure = [...new Set([...expected, 'test/tidy.test.ts'])].toSorted();
    assert.equal(affectedTests(tests, [changed], sources), withStructure);
  });
}

test("every job is in exactly one shard, and the shards' durations differ by at most the longest job", () => {
  const random = createRandom(1);
  const secondsOf = (job) => job.seconds;
  for (let count = 1; count <= 8; count += 1) {
    const jobs = Array.from({ length: 40 }, (_, id) => ({ id, seconds: 1 + random.below(100) }));
    const shards = Array.from({ length: count }, (_, i) => shardOf(jobs, { index: i + 1, count }, secondsOf));
    assert.equal(
      shards.flat().toSorted((a, b) => a.id - b.id),
      jobs,
    );
    const lengths = shards.map((shard) => shard.reduce((sum, job) => sum + job.seconds, 0));
    assert.ok(Math.max(...lengths) - Math.min(...lengths) <= 100);
  }
});

test('a set-up that throws prints its error, and fails its file', () => {
  const script = `import { test } from 'uvu';
    import { beforeAll } from './test/before-all.ts';
    beforeAll(test, () => Promise.reject(new Error('no ' + 'engine')));
    test('never runs', () => {});
    test.run();`;
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module'], { input: script, encoding: 'utf8' });
  assert.is(status, 1);
  assert.match(stderr, 'Error: no engine');
});

test("no test uses uvu's own hook for its set-up", () => {
  const users = globSync('test/**/*.test.ts').filter((path) => /\btest\.before\(/.test(readFileSync(path, 'utf8')));
  assert.equal(users, [], 'use beforeAll from test/before-all.ts');
});

test('a file whose helper sets up the process has that to itself', () => {
  const own = 'test/sim/crash-calls.test.ts';
  const all = batches(globSync('test/sim/*.test.ts'));
  assert.equal(
    all.find((batch) => batch.includes(own)),
    [own],
  );
  assert.ok(all.some((batch) => batch.length > 1));
});

test('parseShard accepts only K/N, with K from 1 to N', () => {
  assert.equal(parseShard('2/3'), { index: 2, count: 3 });
  for (const text of ['0/3', '4/3', '1', '1/0', '1/3/5', '-1/3', '1.5/3', '']) assert.is(parseShard(text), null, text);
});

test('a simulation job is ranked by its CPU time, and a cluster job by its wall time', () => {
  const result = { seconds: 900, cpuSeconds: 20 };
  assert.is(costSeconds({ kind: 'simulation' }, result), 20);
  assert.is(costSeconds({ kind: 'cluster' }, result), 900);
});

test('a resumed run skips only the jobs that passed with the same files, user and checkout', () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-records-'));
  try {
    const file = join(dir, 'records.json');
    writeFileSync(file, '{"cut off');
    const result = { passed: 2, failed: 0, skipped: 1, seconds: 3, output: 'noise\nSKIP no Docker\n' };
    const first = openRecords(file, 'tree');
    first.add({ files: ['a', 'b'] }, result);
    first.add({ files: ['c'] }, { ...result, failed: 1 });

    const second = openRecords(file, 'tree');
    assert.is(second.passed({ files: ['a', 'b'] }).output, 'SKIP no Docker');
    assert.not(second.passed({ files: ['a', 'b', 'd'] }));
    assert.not(second.passed({ files: ['a', 'b'], user: 'nobody' }));
    assert.not(second.passed({ files: ['c'] }));

    const edited = openRecords(file, 'another tree');
    assert.not(edited.passed({ files: ['a', 'b'] }));
    assert.is(edited.last({ files: ['a', 'b'] }).seconds, 3);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.run();
