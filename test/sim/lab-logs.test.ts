// The lab's import of job logs. Slurm 22.05 printed the files in test/data/slurm, for made-up jobs on four nodes.

import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../cluster/random.ts';
import { loadExperiment } from '../../sim/lab/experiment/load.ts';
import { writeLogStudy } from '../../sim/lab/experiment/log-study.ts';
import { expandHostlist, parseSlurmDuration } from '../../sim/lab/traces/logs/slurm-cells.ts';
import { BadInput } from '../../sim/world/artefact.ts';
import { load, play } from './lab-study.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-logs-'));
test.after(() => rmSync(dir, { recursive: true }));

const pathOf = (name) => join(import.meta.dirname, `../data/slurm/${name}.txt`);
const slurm = (name) => readFileSync(pathOf(name), 'utf8');
const read = (format, log, more) => load({ workload: { trace: { format, file: 'log', ...more } }, files: { log } });
const leftOut = ({ traces }) => Object.fromEntries(traces[0].leftOut.map(({ reason, rows }) => [reason, rows]));

/** Name, arrival, run time, limit, and pods times CPU. */
const jobsOf = ({ workloads }) =>
  workloads.get('w').traced.map(({ name, fromMs, work, template }) => {
    const { cpu } = template.spec.containers[0].resources.requests;
    return `${name} ${fromMs / 1000} ${work.ms / 1000} ${work.limitMs / 1000} ${work.gang.size}x${cpu}`;
  });

const swf = `; MaxNodes: 4
; MaxProcs: 8
1  0  5 100  8 -1 -1  8 200 -1 1 7 1 -1 -1 -1 -1 -1
1  0  5  60  8 -1 -1  8 200 -1 2 7 1 -1 -1 -1 -1 -1
2 10 95  70  4 -1 -1 -1  60 -1 0 8 1 -1 -1 -1 -1 -1
3 20 -1  -1 -1 -1 -1  2  60 -1 5 8 1 -1 -1 -1 -1 -1
4 30 -1 1.5  4 -1 -1  2  -1 -1 1 -1 1 -1 -1 -1 -1 -1
`;

test('the Standard Workload Format is read, with a count of each skipped or filled-in row', () => {
  const study = read('swf', swf, { labels: ['user'] });
  assert.equal(jobsOf(study), ['1 0 100 200 4x2000m', '2 10 60 60 2x2000m', '4 30 1.5 1.5 1x2000m']);
  assert.equal(leftOut(study), { 'a part of a job, not its summary': 1, 'cancelled before it ran': 1 });
  for (const cause of ['the requested processors', 'the job ran past', 'the time limit is unknown'])
    assert.match(study.notes.join(), `In 1 row of log, ${cause}`);
  const { traced } = study.workloads.get('w');
  assert.equal(
    traced.map(({ template }) => template.labels.user),
    ['7', '8', undefined],
  );
  assert.equal(
    traced.map(({ logged }) => logged.waitMs),
    [5000, 95_000, undefined],
  );
  assert.throws(() => read('swf', `${swf}5 40 0`), /log:8: expected 18 numbers/);
});

test('a compressed log, or one saved on Windows, gives the same jobs', () => {
  const inParts = Buffer.concat([gzipSync(swf.slice(0, 90)), gzipSync(swf.slice(90))]);
  const skippable = Buffer.from('502a4d1800000000', 'hex');
  const frames = Buffer.concat([skippable, zstdCompressSync(swf.slice(0, 90)), zstdCompressSync(swf.slice(90))]);
  for (const log of [inParts, frames, Buffer.from(`\ufeff${swf.replaceAll('\n', '\r\n')}`, 'utf16le')])
    assert.equal(jobsOf(read('swf', log)), jobsOf(read('swf', swf)));
  assert.throws(() => read('swf', gzipSync(swf).subarray(0, 50)), /it is damaged/);
  assert.throws(() => read('swf', frames.subarray(0, -5)), /it is damaged/);
  assert.throws(() => read('swf', Buffer.from(`; Zürich\n${swf}`, 'latin1')), /not in UTF-8.*Windows-1252/);
});

test("sacct's steps, arrays, requeued and running jobs are read in each of its layouts", () => {
  const study = read('sacct', slurm('jobs'));
  const jobs = jobsOf(study);
  assert.equal(jobs, [
    '1 0 6 300 4x4000m',
    '2 0 60 60 1x1000m',
    '3_1 1 4 93600 1x2000m',
    '3_2 1 4 93600 1x2000m',
    '3_3 1 4 93600 1x2000m',
    '4 1 2 93600 1x1000m',
    '6 1 16 600 1x3000m',
    '7 1 16 600 1x1000m',
    '9+0 1 3 180 1x1000m',
    '9+1 1 3 180 1x2000m',
    '11 21 3 120 1x1000m',
    '7 35 30 600 1x1000m',
    '14 35 76 1800 2x1000m',
  ]);
  assert.equal(leftOut(study), { 'a step of a job': 14 });
  // These lack job 7's first run, and job 14 ran on between the exports.
  for (const name of ['jobs-fixed', 'jobs-named'])
    assert.equal(jobsOf(read('sacct', slurm(name))).slice(0, -1), jobs.toSpliced(7, 1).slice(0, -1));
  assert.equal(jobsOf(read('sacct', slurm('jobs-raw'))).slice(0, 2), jobs.slice(0, 2));
  assert.equal(jobsOf(read('sacct', slurm('jobs').replaceAll('|', ';'))), jobs);
  assert.equal(jobsOf(read('sacct', slurm('jobs').replace('00:01:16', '00:00:10') + slurm('jobs'))), jobs);
});

test('jobs that never ran are left out, and bars in free text shift no column', () => {
  const study = read(
    'sacct',
    `JobID|JobName|Submit|Constraints|Elapsed|AllocTRES|State
1|a|b|2025-03-01T00:00:00|x|y|z|12:30|cpu=2K,gres/gpu:a100=2048,gres/gpu=2048,node=1K|COMPLETED
2_[1-9%2]|c|2025-03-01T00:00:00||00:00:00||PENDING
3|c|2025-03-01T00:00:00||00:00:00||PENDING
4|c|2025-03-01T00:00:00||00:00:00||CANCELLED by 1000`,
  );
  assert.equal(jobsOf(study), ['1 0 750 750 1024x2000m']);
  assert.is(
    study.workloads.get('w').traced[0].template.spec.containers[0].resources.requests['nvidia.com/gpu'],
    '2000m',
  );
  assert.equal(leftOut(study), {
    'a range of array jobs that never started': 1,
    'still pending': 1,
    'cancelled before it ran': 1,
  });
});

test("a quote in a job's name swallows no row", () => {
  const rows = ['"my', 'own', 'job"'].map((name, at) => `${at}|${name}|2025-03-01T00:00:00|00:01:00|1`);
  assert.is(jobsOf(read('sacct', ['JobID|JobName|Submit|Elapsed|NNodes', ...rows].join('\n'))).length, 3);
});

test('a job that was split unevenly does not inflate the cluster', () => {
  const rows = ['2|64|n[1-2]', '2|34|n[1-2]', '1|30|n2'].map(
    (size, at) => `${at}|2025-03-01|2025-03-0${at ? 2 : 1}|60|${size}`,
  );
  const log = ['JobID|Submit|Start|ElapsedRaw|NNodes|NCPUS|NodeList', ...rows].join('\n');
  const { notes } = load({ cluster: { trace: { format: 'sacct', file: 'log' } }, files: { log } });
  assert.match(notes[0], '2 nodes, 64 cores and 0 GPUs');
});

test('a logged job that exceeds the cluster never starts, and neither blocks the queue nor counts as a wait', async () => {
  const { tasks, waitingTime } = await play({
    startup: '0s',
    nodes: [{ count: 1 }],
    workload: { trace: { format: 'swf', file: 'log' } },
    policy: { queue: 'in-order' },
    files: { log: swf },
  });
  assert.equal([...tasks.map(({ outcome }) => outcome), waitingTime], ['never-started', 'completed', 'completed', 20]);
});

test('a log that cannot be read for certain names the fix', () => {
  assert.throws(() => read('sacct', 'JobID|State|ExitCode\n1|FAILED|1:0'), /lacks a heading Submit; export .* sacct -/);
  assert.throws(() => read('sacct', slurm('jobs').replaceAll('2027-01-01T', '')), /SLURM_TIME_FORMAT/);
  assert.throws(() => read('sacct', slurm('jobs').replace('3_1|', '12345678_10+|')), /with -P/);
  for (const [format, log] of Object.entries({ swf, sacct: slurm('jobs'), sacctmgr: slurm('events') }))
    assert.throws(() => read('csv', log), new RegExp(`"format: ${format}"`));
});

test('a node that is down loses its job, and a drained one keeps it but takes no other', async () => {
  const events = `NodeName|TimeStart|TimeEnd|State
n1|2024-12-31T00:00:00|2025-01-01T00:00:10|DOWN*
n1|2025-01-01T00:01:00|2025-01-01T00:05:00|DRAIN
n1|2025-01-01T00:06:00|2025-01-01T00:07:00|DOWN`;
  const { tasks } = await play({
    startup: '0s',
    nodes: [{ count: 1 }],
    workload: { tasks: [{ count: 2, gang: 1, cpu: 4, work: '100s' }] },
    failures: { trace: { format: 'sacctmgr', file: 'events', origin: '2025-01-01' } },
    files: { events },
  });
  assert.equal(
    tasks.map(({ started, completed }) => `${started}-${completed}`),
    ['10-110', '300-520'],
  );
});

test("a job's memory is read, and each node's is inferred as its cores are", () => {
  const row = (id, start, tres, nodes) =>
    `${id}|2026-03-02T00:00:00|2026-03-02T0${start}:00:00|01:00:00|${tres}|${nodes}`;
  const rows = [
    'JobID|Submit|Start|Elapsed|AllocTRES|NodeList',
    row(1, 0, 'cpu=2,mem=1.5T,node=2', 'n[1-2]'),
    row(2, 1, 'cpu=1,mem=500G,node=1', 'n1'),
    row(3, 1, 'cpu=1,mem=409600,node=1', 'n1'),
  ];
  const trace = { format: 'sacct', file: 'log' };
  const { clusters, workloads } = load({ cluster: { trace }, workload: { trace }, files: { log: rows.join('\n') } });
  assert.equal(
    workloads.get('w').traced.map(({ template }) => template.spec.containers[0].resources.requests.memory),
    [768, 500, 400].map((gibibytes) => `${1024 * gibibytes}Mi`),
  );
  assert.equal(
    clusters.get('c').map(({ capacity }) => capacity.memoryBytes / 2 ** 30),
    [900, 768],
  );
  assert.throws(() => read('sacct', `${rows[0]}\n${row(1, 0, 'cpu=1,mem=lots', 'n1')}`), /such as 64G for mem/);
});

test('shoal lab LOG compares the queues with the log, and prints its study', () => {
  const shoal = join(import.meta.dirname, '../../runtime/cli/shoal.ts');
  const said = execFileSync(
    process.execPath,
    [shoal, 'lab', pathOf('jobs'), '--events', pathOf('events'), '--jobs=1'],
    { cwd: dir, encoding: 'utf8', stdio: 'pipe' },
  );
  assert.match(said, /all +\(the log\) .*7\.385 +6 +24 +24/);
  for (const queue of ['backfill', 'in-order', 'priority']) assert.match(said, new RegExp(`${queue} +13 +13( +0){5}`));
  const { source, clusters } = loadExperiment(join(dir, 'jobs-results/jobs.yaml'));
  assert.ok(said.endsWith(source));
  assert.equal(
    clusters.get('logged').map(({ name, capacity }) => `${name} ${capacity.cpuMilli}`),
    ['n01 4000', 'n02 4000', 'n03 4000', 'n04 4000'],
  );
});

test("the cluster's size comes from the log or a flag, and an edited study is kept", () => {
  const file = join(dir, 'made-up.swf.gz');
  const studyOf = (flags) => writeLogStudy(file, { out: dir, ...flags }).file;
  writeFileSync(file, gzipSync(swf));
  const first = studyOf();
  appendFileSync(first, '# mine');
  assert.match(loadExperiment(studyOf({ nodes: 9 })).source, 'count: 9, cpu: 2');
  assert.match(readFileSync(first, 'utf8'), /count: 4, cpu: 2.*# mine$/s);
  writeFileSync(file, swf.split('\n').at(-2));
  assert.throws(studyOf, /pass --nodes/);
  assert.throws(() => writeLogStudy(first, { nodes: 2 }), /--nodes is for a job log/);
});

test("random durations and hostlists parse back in each of Slurm's spellings", () => {
  const random = createRandom(1);
  const pad = (number) => String(number).padStart(2, '0');
  for (let i = 0; i < 300; i++) {
    const [d, h, m, s] = [400, 24, 60, 60].map((bound) => random.below(bound));
    const spellings = [
      [`${m}`, m * 60],
      [`${m}:${pad(s)}`, m * 60 + s],
      [`${h}:${pad(m)}:${pad(s)}`, h * 3600 + m * 60 + s],
      [`${d}-${h}`, d * 86_400 + h * 3600],
      [`${d}-${h}:${pad(m)}`, d * 86_400 + h * 3600 + m * 60],
      [`${d}-${pad(h)}:${pad(m)}:${pad(s)}`, d * 86_400 + h * 3600 + m * 60 + s],
    ];
    for (const [text, seconds] of spellings) assert.is(parseSlurmDuration(text, 60_000), seconds * 1000, text);
    const hosts = expandHostlist(`head,r[1-2]n[${d},${pad(h)}-${pad(h + m)}]`);
    assert.equal([hosts.length, hosts[2], hosts.at(-1)], [2 * m + 5, `r1n${pad(h)}`, `r2n${pad(h + m)}`]);
  }
  for (const text of ['None assigned', 'n[01-0+', 'n[1-999999999]', 'n[3-1]']) assert.is(expandHostlist(text), null);
});

test('a corrupted log either loads or is refused as bad input', () => {
  const random = createRandom(2);
  const pieces = ['|', ';', '"', '\n', '-', '[', 'e99', '999999999999', '.', ':', '', ' '];
  const file = join(dir, 'damaged');
  for (let i = 0; i < 90; i++) {
    const text = [swf, slurm('jobs'), slurm('jobs-fixed')][i % 3];
    const at = random.below(text.length);
    writeFileSync(file, text.slice(0, at) + pieces[random.below(pieces.length)] + text.slice(at + random.below(3)));
    try {
      loadExperiment(writeLogStudy(file, { out: dir })?.file ?? file);
    } catch (error) {
      assert.instance(error, BadInput, `${error} in case ${i}`);
    }
  }
});

test.run();
