// Faults that are drawn as a run goes, the search that draws them, and the faults and settings that came with it.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { explore } from '../../sim/index.ts';
import { requireSupervisor } from '../../sim/programs/linux/computer.ts';
import { optionalChaosKinds, usualChaosKinds } from '../../sim/scenario/file/chaos-kinds.ts';
import { withDrawnFaults } from '../../sim/scenario/runner/faults/drawn-faults.ts';
import { chaosMoves } from '../../sim/scenario/explore/chaos-plans.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { explorationText } from '../../sim/scenario/output/exploration.ts';
import { openScenario } from '../../sim/scenario/runner/open.ts';
import { runLoaded } from '../../sim/scenario/runner/run.ts';
import { exploreUntilFound } from './first-finding.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-chaos-'));
process.env.XDG_CACHE_HOME = join(dir, 'cache');
test.after(() => rmSync(dir, { recursive: true }));

const obstacle = existsSync('/bin/busybox') ? await requireSupervisor().then(() => '', String) : 'BusyBox is missing';
if (obstacle) console.log(`SKIP chaos with Linux programs: ${obstacle}`);
const onLinux = obstacle ? test.skip : test;

function pod(name, container) {
  const containers = [{ name, image: name, volumeMounts: [{ name: 'data', mountPath: '/data' }], ...container }];
  const spec = { nodeName: name, containers, volumes: [{ name: 'data', hostPath: { path: '/srv' } }] };
  return { apiVersion: 'v1', kind: 'Pod', metadata: { name, labels: { app: name } }, spec };
}

const service = {
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name: 'server' },
  spec: { selector: { app: 'server' }, ports: [{ port: 8080 }] },
};
const images = [{ program: 'test/sim/programs/ledger.mjs' }];
const ledger = (...mistake) => ({
  seed: 1,
  duration: '3s',
  nodes: [{ name: 'client' }, { name: 'server' }],
  images,
  manifests: [service, pod('server', { args: ['server', ...mistake] }), pod('client', { args: ['client'] })],
  spare: 'pod client',
  expect: [{ neverPrints: 'VIOLATION' }],
});
const alone = (container, rest) => ({
  duration: '3s',
  nodes: [{ name: 'server' }],
  images,
  manifests: [pod('server', container)],
  ...rest,
});
const shell = (script, rest) =>
  alone({ command: ['/bin/busybox', 'sh', '-c', script] }, { images: [{ executable: '/bin/busybox' }], ...rest });

const run = async (scenario, options = {}) => runLoaded(await loadScenario(scenario), options);
const runImages = async (scenario) => runLoaded((await openScenario(scenario, { runImages: true })).scenario, {});
const textsOf = ({ output }) => output.lines.map(({ text }) => text);
const total = (kinds, field) => Object.values(kinds).reduce((sum, count) => sum + count[field], 0);

const lasting = ['pauses', 'partitions', 'bad-networks', 'slow-disks'];
const ownFaults = [
  { at: '1s', crash: 'pod server' },
  { every: '3s', until: '12s', degrade: 'pod server', by: { latency: '20ms' }, for: '100ms..1s' },
];
const longScenarios = [
  { seed: 1, chaos: { faults: 12 } },
  { seed: 2, chaos: { faults: 8, kinds: ['clean-stops', 'long-outages'] } },
  { seed: 2, chaos: { faults: 12, kinds: lasting } },
  { seed: 3, chaos: { faults: 8, kinds: optionalChaosKinds }, faults: ownFaults },
  { seed: 1, chaos: { faults: 2, kinds: ['crashes'] } },
  { seed: 1, chaos: { faults: 2, kinds: ['long-partitions'] } },
].map((fields) => ({ ...ledger(), duration: '10m', ...fields }));
let longRuns;

/** Several tests look at the same runs. */
async function playLongRuns() {
  if (longRuns !== undefined) return longRuns;
  const results = [];
  for (const scenario of longScenarios) results.push(await run(scenario));
  longRuns = results;
  return results;
}

test('a scenario that lists the drawn faults runs the same, also beside its own', async () => {
  // Only a written fault has a place in the scenario.
  const struck = ({ faults }) => faults.map((each) => ({ ...each, aimed: { ...each.aimed, source: undefined } }));
  for (const [index, drawn] of (await playLongRuns()).entries()) {
    const written = withDrawnFaults(longScenarios[index], drawn);
    assert.not('chaos' in written);
    const again = await run(written);
    assert.equal([again.trace, struck(again), again.output], [drawn.trace, struck(drawn), drawn.output]);
  }
});

test('each kind is drawn, except holds without Linux programs, and `faults` is how many', async () => {
  const counts = (await playLongRuns()).map(({ chaos }) => chaos.kinds);
  assert.equal(
    [...new Set(counts.flatMap(Object.keys))].sort(),
    [...usualChaosKinds, ...optionalChaosKinds].filter((kind) => kind !== 'holds').sort(),
  );
  assert.equal(
    counts.map((kinds) => total(kinds, 'faults')),
    longScenarios.map(({ chaos }) => chaos.faults),
  );
  assert.not(optionalChaosKinds.some((kind) => kind in counts[0]));
});

test('a run has clean stops, and at most two outages that outlast a lease', async () => {
  const [, { faults, chaos }] = await playLongRuns();
  const long = faults.filter(({ from, to }) => to - from > 15).length;
  assert.ok(long === 1 || long === 2, `${long} long outages`);
  assert.is(chaos.kinds['long-outages'].faults, long);
  assert.is(faults.filter(({ action }) => action === 'shutdown').length, chaos.kinds['clean-stops'].faults);
});

test('some runs of a search have only partitions that outlast a failure detector', async () => {
  const { faults } = (await playLongRuns()).at(-1);
  assert.ok(faults.every(({ action, from, to }) => action === 'isolate' && to - from > 6));
  const scenario = await loadScenario(ledger());
  for (const crashPoints of [undefined, []]) {
    const moves = chaosMoves(scenario, { seed: 1, crashPoints }, { also: [] }).slice(0, 8);
    assert.ok(moves.some(({ addTo }) => addTo(ledger()).chaos.kinds.join() === 'long-partitions'));
  }
});

test("most faults wait for the client's progress, some overlap, and a sound program passes", async () => {
  let overlaps = 0;
  for (const { faults, output, chaos, passed, durationSeconds } of (await playLongRuns()).slice(0, 3)) {
    const answers = output.lines.filter(({ text }) => text.startsWith('got')).map(({ at }) => at);
    const endBefore = (index) => Math.max(0, ...faults.slice(0, index).map(({ to }) => to));
    const patient = faults.filter(({ from }, index) => answers.some((at) => at > endBefore(index) && at <= from));
    assert.ok(patient.length >= (2 / 3) * faults.length, `${patient.length} of ${faults.length}`);
    // A fault that was meant to hit the recovery isn't counted, even if an answer came first.
    const uncounted = patient.length - total(chaos.kinds, 'whileWorking');
    assert.ok(uncounted >= 0 && uncounted <= faults.length / 6, `${uncounted} of ${patient.length}`);
    overlaps += faults.filter(({ from }, index) => from < endBefore(index)).length;
    assert.ok(passed);
    assert.ok(durationSeconds < endBefore(faults.length) + 30, 'it ends after the last recovery');
  }
  assert.ok(overlaps > 0);
});

test('no fault hits a spared pod, or its node', async () => {
  const faults = (await playLongRuns()).flatMap((result) => result.faults);
  assert.equal([...new Set(faults.flatMap(({ nodes }) => nodes))], ['server']);
});

test('a run ends a second after its violation, and draws no more', async () => {
  const chaos = { faults: 9, kinds: ['clean-stops'] };
  const result = await run({ ...ledger('forgetsOnStop'), duration: '10m', chaos, untilViolation: true });
  const { at } = result.output.lines.find(({ text }) => text.includes('VIOLATION'));
  assert.ok(Math.abs(result.durationSeconds - at - 1) < 0.01, `${at} and ${result.durationSeconds}`);
  assert.ok(result.faults.length <= 2);
  assert.not(result.passed);
});

test('a finding among many faults shrinks, replays, and passes with the corrected program', async () => {
  const versions = [];
  const onFinding = ({ scenario }) => versions.push(scenario);
  const { findings } = await exploreUntilFound(ledger('forgetsOnStop'), { faults: 12, onFinding });
  const [{ scenario, result }] = findings;
  assert.ok(versions[0].faults.length >= 5, `found with ${versions[0].faults.length}`);
  assert.ok(scenario.faults.length <= 2 && scenario.faults.some(({ shutdown }) => shutdown));
  assert.not(versions.some((each) => 'chaos' in each));
  const replayed = await run(scenario);
  assert.equal([replayed.passed, replayed.trace], [false, result.trace]);
  const corrected = await run({ ...scenario, manifests: ledger().manifests });
  assert.equal([corrected.passed, corrected.faults.length], [true, scenario.faults.length]);
});

test('a search that is interrupted at a finding plays it no more', async () => {
  const stop = new AbortController();
  const options = { faults: 12, workers: 1, signal: stop.signal, onFinding: () => stop.abort() };
  const [{ result }] = (await explore(ledger('forgetsOnStop'), options)).findings;
  assert.equal([result.passed, result.repeats], [false, undefined]);
});

test("a search's runs have the optional kinds only if they are asked for", () => {
  function kindsOf(also) {
    const moves = chaosMoves({ durationMs: 3_000 }, { seed: 1, crashPoints: [{}] }, { also }).slice(0, 8);
    return [...new Set(moves.flatMap(({ addTo }) => addTo({}).chaos.kinds))].sort();
  }
  assert.equal(kindsOf([]), usualChaosKinds.toSorted());
  assert.equal(kindsOf(['full-disks']), [...usualChaosKinds, 'full-disks'].sort());
});

test('two bugs that one check reports are two findings, whatever their numbers', async () => {
  const { findings } = await explore(ledger('hasTwoBugs'), { runs: 8, faults: 2, workers: 1, explainMs: 0 });
  assert.equal(findings.flatMap(({ failures }) => failures.map(({ wording }) => wording)).sort(), [
    'VIOLATION entry is missing',
    'VIOLATION the index is stale',
  ]);
});

test('a search finds a clock jump and a damaged file when it is asked to', async () => {
  const jump = await exploreUntilFound(ledger('tellsTime'), { faults: 3, also: ['clock-jumps'] });
  assert.match(JSON.stringify(jump.findings[0].scenario.faults), /clock(Ahead|Behind)/);
  assert.equal(jump.chaos.leftOut, ['full-disks', 'failing-disks', 'damaged-files']);
  const damage = await exploreUntilFound(ledger('trustsItsLimit'), { faults: 3, also: ['damaged-files'] });
  assert.is(damage.findings[0].scenario.faults[0].where.file, '/data/limit');
});

test('`faults` bounds each run of a search, and the report says what struck and what was left out', async () => {
  const search = await explore(ledger('tellsTime'), { runs: 3, faults: 2, workers: 1 });
  const { kinds, eventKinds } = search.chaos;
  assert.equal([search.findings, total(kinds, 'faults')], [[], 4]);
  const text = explorationText(search, []);
  const { faults, whileWorking } = kinds['power-cuts'];
  assert.match(text, /^FAULTS +STRUCK +WHILE THE APPLICATION WORKED$/m);
  assert.match(text, new RegExp(`^power cuts +${faults} +${whileWorking}$`, 'm'));
  assert.match(text, `The programs showed ${eventKinds} kinds of event.`);
  assert.match(text, 'may fail under them: --also clock-jumps,full-disks,failing-disks,damaged-files\n');
  assert.not.match(text, /Every plan was tried|Threads were/);

  const textWith = (more) => explorationText({ ...search, chaos: { ...search.chaos, ...more } }, []);
  assert.match(textWith({ lateEventKinds: 0 }), 'None was new in the last quarter');
  assert.match(textWith({ lateEventKinds: 2 }), 'New ones were still appearing (2 ');
  assert.match(textWith({ heldThreads: 7 }), 'held for a moment, 7 times');
  assert.not.match(textWith({ leftOut: [] }), '--also');
});

test('programs restart in place on time and uncounted, and only a power cut loses unsynced data', async () => {
  const faults = [
    { at: '1s', crash: 'pod server', aim: 'none' },
    { at: '2s', shutdown: 'pod server' },
    { at: '3s', shutdown: 'node server' },
    { at: '4s', kill: 'node server', aim: 'none' },
  ].map((fault) => ({ ...fault, inPlace: true, for: '500ms' }));
  let restarts;
  function count(cluster) {
    restarts = cluster.list({ apiVersion: 'v1', kind: 'Pod' })[0].status.containerStatuses[0].restartCount;
  }
  const scenario = alone({ args: ['neverSyncs'] }, { duration: '6s', faults });
  const result = await run(scenario, { finally: { count } });
  assert.equal(
    result.output.lines.map(({ at, text }) => `${Math.floor(2 * at) / 2} ${text}`),
    ['1.5 kept', '2 stopping', '2.5 kept', '3 stopping', '3.5 kept', '4.5 lost'],
  );
  assert.equal([restarts, result.passed, result.warnings], [0, true, []]);
});

test('a clean stop in place kills a program that ignores it after ten seconds', async () => {
  const faults = [{ at: '1s', shutdown: 'pod server', inPlace: true, for: '1s' }];
  const { output } = await run(alone({ args: ['neverSyncs', 'neverStops'] }, { duration: '13s', faults }));
  assert.equal(
    output.lines.map(({ at, text }) => `${Math.floor(at)} ${text}`),
    ['1 stopping', '11 kept'],
  );
});

test('`damage` inverts the byte that it names, and warns if there is none', async () => {
  const faults = [
    { at: '1s', damage: 'pod server', where: { file: '/data/a', offset: 3 } },
    { at: '1s', crash: 'pod server', inPlace: true, for: '100ms', aim: 'none' },
    { at: '2s', damage: 'pod server', where: { file: '/data/a', offset: 2 } },
    { at: '2.1s', crash: 'pod server', inPlace: true, for: '100ms', aim: 'none' },
    { at: '3s', damage: 'pod server', where: { file: '/data/a', offset: 2 } },
    { at: '3.1s', crash: 'pod server', inPlace: true, for: '100ms', aim: 'none' },
  ];
  const result = await run(alone({ args: ['neverSyncs'] }, { duration: '4s', faults }));
  assert.equal(textsOf(result), ['kept', 'lost', 'kept']);
  assert.equal(result.warnings, ['there was no running pod server with such a file to damage at 1 s']);
  assert.equal(result.misses, result.warnings);
});

onLinux('$ANTITHESIS_STOP_FAULTS ends the faults in force, and holds off written and drawn ones', async () => {
  const script = '$ANTITHESIS_STOP_FAULTS soon; echo $?; sleep 4; $ANTITHESIS_STOP_FAULTS 8.5; echo quiet; sleep 999';
  const faults = [
    { at: '0s', isolate: 'pod server', for: '1m' },
    { at: '6s', pause: 'pod server', for: '1s' },
  ];
  const chaos = { faults: 2, kinds: ['slow-disks'] };
  const result = await runImages(shell(script, { duration: '1m', faults, chaos, holds: 'none' }));
  assert.equal(textsOf(result), ['usage: $ANTITHESIS_STOP_FAULTS SECONDS', '2', 'quiet']);
  const { at } = result.output.lines.at(-1);
  const [cut, drawn, ...others] = result.faults;
  assert.ok(Math.abs(cut.to - at) < 0.2, `${cut.to} and ${at}`);
  assert.ok(drawn.from >= cut.to + 8.5, `${drawn.from} and ${cut.to}`);
  assert.equal(
    [drawn, ...others].map(({ action }) => action),
    ['degrade', 'degrade'],
  );
  assert.match(result.notes.join(), 'a fault was left out, because a program had run $ANTITHESIS_STOP_FAULTS');
});

onLinux('a failure that was saved without `cpus` keeps one CPU and no holds, also when it is saved again', async () => {
  const fresh = shell('echo $(/bin/busybox nproc) $ANTITHESIS_STOP_FAULTS; sleep 999', { duration: '1s' });
  const old = { ...fresh, recorded: { release: '0.9.0' } };
  const savedOf = async (scenario) => (await openScenario(scenario, { runImages: true })).written;
  async function seenIn(scenario) {
    const opened = (await openScenario(scenario, { runImages: true })).scenario;
    return [...textsOf(await runLoaded(opened, {})), opened.holds];
  }
  const saved = await savedOf(fresh);
  assert.equal([saved.cpus, saved.holds], [2, 'drawn']);
  assert.equal(await seenIn(saved), ['2 /dev/antithesis/stop-faults', 'drawn']);
  assert.equal(await seenIn(old), ['1', 'none']);
  assert.equal(await seenIn(await savedOf(old)), ['1', 'none']);
});

test('new fields that cannot work are refused', async () => {
  const fault = (fields) => ({ faults: [{ at: '1s', ...fields }] });
  const where = { file: '/data/last', offset: 0 };
  const crash = 'pod server';
  const cases = [
    [{ chaos: {} }, 'chaos.faults'],
    [{ chaos: { faults: 1_001 } }, 'chaos.faults'],
    [{ chaos: { faults: 1, kinds: ['floods'] } }, 'power-cuts'],
    [{ chaos: { faults: 1, pace: '0s' } }, 'chaos.pace'],
    [{ cpus: 0 }, 'cpus'],
    [{ cpus: 9 }, 'cpus'],
    [{ holds: 'all' }, 'expected drawn, none or a number'],
    [{ untilViolation: 'soon' }, 'untilViolation'],
    [fault({ hold: 'node server', for: '1s' }), 'the target of "hold" must be a pod'],
    [fault({ hold: 'pod server' }), 'say how long it lasts'],
    [fault({ damage: 'pod server', for: '1s' }), '"for" does not apply to "damage"'],
    [fault({ damage: 'pod server', where: { ...where, file: 'last' } }), 'must begin with /'],
    [fault({ damage: 'pod server', where: { ...where, offset: -1 } }), 'offset'],
    [fault({ crash, where }), '"where" goes with "hold" or "damage"'],
    [fault({ crash, inPlace: true }), 'say how long it lasts'],
    [fault({ pause: 'pod server', inPlace: true, for: '1s' }), '"inPlace" goes with'],
    [fault({ kill: 'pod server', inPlace: true, for: '1s' }), '"inPlace" goes with'],
    [fault({ shutdown: 'pod server', for: '1s' }), 'name its node'],
    [fault({ crash, aim: { point: 'after write', line: 'got' } }), '"line" goes with "after line"'],
    [fault({ crash, aim: { point: 'after line', file: '/a' } }), 'a line has no "file"'],
    [fault({ crash, aim: { point: 'after write', within: 61 } }), 'aim'],
  ];
  for (const [fields, message] of cases)
    assert.match(await loadScenario({ ...ledger(), ...fields }).then(() => '', String), message);
  assert.match(await explore(ledger(), { also: ['crashes'] }).catch(String), /also takes clock-jumps.*not "crashes"/);
  assert.match(await explore(ledger(), { faults: 1_001 }).catch(String), 'faults must be at most 1000, not 1001');
  const args = ['sim/main.ts', 'explore', 'examples/programs/tickets.yaml', '--also=clock-jumps,floods'];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  assert.match(stderr, '--also takes clock-jumps, full-disks, failing-disks, damaged-files, not "clock-jumps,floods"');
  assert.is(status, 2);
});

test.run();
