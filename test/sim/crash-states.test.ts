// Crash states of small programs whose faults are known, and the example with its corrected twin.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { planCrashStates } from '../../sim/cli/explore-crashes.ts';
import { saveScenario } from '../../sim/cli/save-scenario.ts';
import { shrinkScenarioFile } from '../../sim/cli/shrink-scenario.ts';
import { runScenario, scenarioPage } from '../../sim/index.ts';
import { imageOfExecutable } from '../../sim/programs/images/executable.ts';
import { Examination } from '../../sim/scenario/examine/examination.ts';
import { crashStatesLines } from '../../sim/scenario/output/crash-states.ts';
import { copyCrashState } from '../../sim/scenario/runner/crash-trial/replay.ts';
import { openScenario } from '../../sim/scenario/runner/open.ts';
import { BadInput, BadInputAtSeed } from '../../sim/world/artefact.ts';
import { app, brief, dir, functions, idle, onLinux, open, root, search } from './crash-apps.ts';
import { isPortable } from './warnings.ts';

onLinux('a kill between two files of a first start is found with its window, and replays', async () => {
  const keys = (first, second) => `[ -e certificate ] || { save ${first} 1; sleep 1; save ${second} 1; }; cat key`;
  const found = await search(app(keys('certificate', 'key')));
  assert.equal(brief(found), ['does not start, kill, /data/certificate']);
  const [{ crash, said, window }] = found.findings;
  assert.is(crash, 'a kill after the rename of /data/new to /data/certificate, in the first start');
  assert.match(said, "can't open 'key'");
  assert.ok(window.isExact && window.localMs > 1_000 && window.localMs < 1_100, JSON.stringify(window));
  assert.equal([found.verdict.exitCode, found.covered], [1, found.states]);
  assert.match(found.notes.join(), 'nobody looked at the data');
  function inexactWindow(ms) {
    const finding = { ...found.findings[0], window: { localMs: ms, replicatedMs: ms, isExact: false } };
    return crashStatesLines({ ...found, findings: [finding] }, []).find((line) => line.includes('Window:'));
  }
  assert.match(inexactWindow(0), 'Window:  unknown');
  assert.match(inexactWindow(5_000), 'Window:  at least 5 s');

  const [saved] = found.verdict.findings;
  const result = await runScenario(saved.scenario, { runImages: true, record: 'events' });
  assert.equal(
    [result.passed, result.repeats, result.trace, result.warnings.filter(isPortable)],
    [false, true, saved.result.trace, []],
  );
  assert.ok(result.recording);
  assert.match(scenarioPage(result), 'does not come back');
  assert.match(scenarioPage(result), 'Cause: a kill after the rename');
  const sound = app(keys('key', 'certificate'));
  assert.is((await search(sound, { triesMax: 12 })).verdict.exitCode, 0);
  const stale = await runScenario({ ...saved.scenario, manifests: sound.manifests }, { runImages: true }).catch(String);
  assert.match(stale, 'search again');
});

onLinux('a lost or half-done step is a note, unless it is required not to be', async () => {
  const use = { steps: ['app: cd /data; echo one >a; echo two >b'], looks: ['app: date; cat /data/[ab] || true'] };
  const start = '[ -e b ] || { save a; save b; }';
  const lenient = await search(app(start, use));
  assert.equal([brief(lenient), lenient.verdict.exitCode, lenient.warnings.filter(isPortable)], [[], 0, []]);
  assert.match(lenient.notes.join(), '--require durability');
  assert.match(lenient.notes.join(), '--require atomicity');
  const durable = await search(app(start, { ...use, require: ['durability'] }), { triesMax: 10 });
  assert.equal(new Set(durable.findings.map(({ symptom }) => symptom)), new Set(['lost step']));
  const cutShort = await search(app(start, { ...use, require: ['durability'] }), { triesMax: 3 });
  assert.match(crashStatesLines(cutShort, []).join(), 'ended before it had tried milder crashes');
  const windows = durable.findings.map(({ window }) => [window.localMs, window.replicatedMs].join());
  assert.ok(windows.includes('5000,1000'), windows.join(' '));
});

onLinux('losing older data and failing to write are findings, and zeros need a claim without a journal', async () => {
  const add = (word) => `app: cd /data; old=$(cat list); echo $old ${word} >list; sync list`;
  const rewrites = await search(
    app('[ -e list ] || save list', { steps: [add('a'), add('b')], looks: ['app: cat /data/list'] }),
  );
  assert.ok(brief(rewrites).includes('loses older data, kill, /data/list'), brief(rewrites).join('; '));
  const locks = await search(app('true', { steps: ['app: cd /data; mkdir lock && rm -r lock && sync .'] }));
  assert.equal(brief(locks), ['cannot write, kill, /data/lock']);
  const refusesZeros = `[ -e log ] || save log; [ $(tr -cd '\\0' <log | wc -c) = 0 ]`;
  const zeros = await search(app(refusesZeros, { steps: ['app: echo a >>/data/log'] }));
  assert.equal(brief(zeros), ['does not start, zeros, /data/log']);
  assert.equal(zeros.findings[0].window, { localMs: 30_000, replicatedMs: 0, isExact: true });
});

onLinux('data that a repeated start leaves wrong, and a recovery that dies after it is up, are findings', async () => {
  const seeds = '[ -e seeded ] || { echo row >>rows; sync; save seeded; }';
  const twice = await search(app(seeds, { looks: ['app: cat /data/rows'] }), { triesMax: 12 });
  assert.equal([twice.verdict.exitCode, twice.findings[0].symptom], [1, 'wrong data']);
  assert.is(twice.findings[0].said, '"row | row" instead of "row"');
  const diesLate = 'if [ -e dirty ]; then : >/ready; sleep 2; exit 3; fi; : >dirty; rm dirty; sync';
  const { findings } = await search(app(diesLate), { triesMax: 6 });
  assert.is(findings[0].text, 'app does not come back: it exits with code 3 at every start');
});

onLinux('damage that shows only at the next start but one is followed to the mildest crash, and replays', async () => {
  const create = '[ -e table ] || { save table 1; echo 1 >log; sync log; sleep 1; save sum 1; }; echo table >/memory';
  const use = { steps: [`app: ${functions}; ${create}`], looks: ['app: cat /memory'] };
  const found = await search(app(': >/memory; [ ! -e sum ] || echo table >/memory', use));
  assert.equal(brief(found), ['loses a later write, kill, /data/table']);
  const [{ crash, window }] = found.findings;
  assert.is(crash, 'a kill after the rename of /data/new to /data/table, in step 1');
  assert.ok(window.isExact && window.localMs > 1_000, JSON.stringify(window));
  const [{ scenario, result }] = found.verdict.findings;
  assert.is((await runScenario(scenario, { runImages: true })).trace, result.trace);
  const state = { ...scenario.crashStates.state, after: 'the creation of /data/log' };
  state.operation += 3;
  const later = await runScenario({ ...scenario, crashStates: { ...use, state } }, { runImages: true });
  assert.match(later.expectations[0].actual, 'the next clean restart loses data');
});

/** It runs `recovery` only after a crash. */
const recovering = (recovery) => `if [ -e dirty ]; then ${recovery}; fi; : >dirty; rm dirty; sync`;

onLinux('a recovery that silently dies or turns unhealthy much later is a finding', async () => {
  const dies = await search(app(recovering(': >/ready; sleep 25; exit 3')), { triesMax: 4 });
  assert.is(dies.findings[0].text, 'app does not come back: it exits with code 3 at every start');
  const sickens = await search(app(recovering('{ sleep 25; rm /ready; } & :')), { triesMax: 4 });
  assert.match(sickens.findings[0].text, 'still fails its health check');
  const always = await search(app('save a; : >/ready; sleep 25; exit 3'), { triesMax: 1 });
  assert.equal(always.findings, []);
  assert.match(always.warnings.filter(isPortable)[0], 'even without a crash, app exits with code 3');
});

onLinux('data that a recovery drops late, replaces or no longer writes is a finding', async () => {
  async function symptomOf(recovery) {
    const start = `[ -e made ] || { save key k$(date +%s); save made; }; ${recovering(recovery)}`;
    const { findings, obstacle } = await search(app(start, { looks: ['app: cat /data/key'] }), { triesMax: 12 });
    return obstacle ?? findings[0]?.symptom;
  }
  assert.is(await symptomOf('{ sleep 15; rm key; } & :'), 'does not answer');
  assert.is(await symptomOf('save key k$(date +%s)'), 'loses older data');
  const renews = '[ -e key ] || save key k$(date +%s); { sleep 20; save key k$(date +%s); } & : >open; rm open';
  assert.is((await search(app(renews, { looks: ['app: cat /data/key'] }), { triesMax: 10 })).verdict.exitCode, 0);
  const use = { steps: ['app: [ -e /deaf ] || mkdir -p /data/x1'], looks: ['app: date +%s; echo /data/x*'] };
  assert.equal(brief(await search(app(recovering(': >/deaf'), use))), ['cannot write, kill, /data/dirty']);
});

onLinux('a busy program is watched on every state in the end', async () => {
  const busy = 'while :; do read -t 0.1 <>/pipe || :; done &';
  // The first state is always watched, and a file that the start reads makes that a harmless one.
  const start = `cat read || :; : >read; echo 1 >read; : >read; busybox mkfifo /pipe; ${busy} ${recovering(': >/ready; sleep 25; exit 3')}`;
  const short = await search(app(start), { triesMax: 3 });
  assert.match(short.notes.join(), 'before it had watched 2 of the recoveries');
  const whole = await search(app(start));
  assert.equal([brief(whole), whole.findings[0].phase], [['does not start, kill, /data/dirty'], 'a restart']);
});

onLinux('steps that are saved only at a stop are no older data until then', async () => {
  const use = { steps: ['app: echo a >>/memory', 'app: echo b >>/memory'], looks: ['app: echo $(cat /memory)'] };
  const serve = `cat db >/memory || :; trap 'save db "$(cat /memory)"; rm -f open; exit' TERM; : >/ready; sleep 9999 & wait`;
  const sound = await search(app(serve, use));
  assert.equal([sound.verdict.exitCode, sound.findings], [0, []]);
  assert.match(sound.notes.join(), '--require durability');
  const wipes = await search(app(`[ ! -e open ] || rm -f db; : >open; ${serve}`, { ...use, require: ['durability'] }));
  assert.equal(new Set(wipes.findings.map(({ symptom }) => symptom)), new Set(['lost step', 'loses older data']));
});

onLinux('equal files are judged apart before and after a stop has saved the steps', async () => {
  const use = { steps: ['app: echo a >>/memory', 'app: echo b >>/memory'], looks: ['app: echo $(cat /memory)'] };
  const store = 'save db "$(cat /memory)"';
  const load = `: >/memory; if [ -e db ]; then cat db >/memory; rm db; ${store}; fi`;
  const serve = `trap '[ ! -s /memory ] || { : >new; rm new; ${store}; }; exit' TERM; : >/ready; sleep 9999 & wait`;
  const { findings } = await search(app(`${load}; ${serve}`, use));
  assert.equal(
    findings.map(({ symptom, crash }) => `${symptom}: ${crash}`),
    ['loses older data: a kill after the removal of /data/db, in a restart'],
  );
});

onLinux('what a worker does to the data while a recovery is watched is no damage', async () => {
  const worker = '{ while sleep 8; do [ ! -e job ] || save job done; done; } & :';
  const add = (file, word) => `cd /data; echo ${word} >next; sync next; mv next ${file}; sync .`;
  const steps = [add('job', 'pending'), add('more', 'b'), `sleep 10; ${add('most', 'c')}`].map(
    (each) => `app: ${each}`,
  );
  const use = { steps, looks: ['app: cat /data/job /data/mo* 2>&- || :'], require: ['durability', 'atomicity'] };
  const { findings, verdict } = await search(app(worker, use), { triesMax: 10 });
  assert.equal([findings, verdict.exitCode], [[], 0]);
});

onLinux('a service is not given up while another one waits for its next start', async () => {
  const lastsAMinute = 'echo >>tries; [ $(wc -l <tries) = 5 ] || { sleep 2; exit 1; }; rm tries';
  const scenario = app(`[ -e made ] || { ${lastsAMinute}; save made; }; httpd -p 80 -h /data; save index.html`);
  const [{ spec }] = scenario.manifests;
  const command = ['sh', '-ec', `wget -qO- http://127.0.0.1/; ${idle}`];
  spec.containers.push({ name: 'web', image: 'busybox', command, readinessProbe: spec.containers[0].readinessProbe });
  const { obstacle, findings, tried } = await search(scenario, { triesMax: 1 });
  assert.equal([obstacle, findings, tried], [undefined, [], 1]);
});

onLinux('a service is restarted as its policy says', async () => {
  async function searchWith(
    restart,
    exitCode,
    { isJob = false, start = recovering(`rm dirty; exit ${exitCode}`) } = {},
  ) {
    const folder = mkdtempSync(join(dir, 'policy-'));
    const script = `cd /data; ${start}; ${isJob ? '' : idle}`;
    const services = {
      app: { image: 'busybox', entrypoint: ['sh', '-ec', script], volumes: ['./data:/data'], restart },
    };
    const awaitsApp = { app: { condition: 'service_completed_successfully' } };
    if (isJob) services.web = { image: 'busybox', entrypoint: ['sh', '-c', idle], depends_on: awaitsApp };
    writeFileSync(join(folder, 'compose.yaml'), JSON.stringify({ services }));
    const scenario = { nodes: [], compose: folder, images: [{ match: 'busybox', image: root }], crashStates: {} };
    const { findings, notes, obstacle } = await search(scenario, { triesMax: 8 });
    return obstacle ?? findings[0]?.text ?? notes.find((note) => note.includes('policy'));
  }
  assert.is(await searchWith('always', 0), undefined);
  assert.match(await searchWith('on-failure', 0), 'exits with code 0, and its restart policy leaves it down');
  assert.match(await searchWith('no', 1), /^after some crashes, app comes back only .* but Docker needs/);
  const start = '[ -e tried ] || { : >tried; exit 1; }';
  assert.match(await searchWith('no', 1, { start }), /^even without a crash, app comes up only .* but Docker needs/);
  assert.match(await searchWith('no', 1, { isJob: true }), 'exits with code 1, and its restart policy leaves it down');
  assert.is(await searchWith('on-failure:1', 1, { isJob: true }), undefined);
});

onLinux('a step that shows only later is awaited, and a short search says what it left out', async () => {
  const use = {
    steps: ['app: (sleep 8; mv /data/a /data/b) >/dev/null 2>&1 &'],
    looks: ['app: date +%s; echo /data/[ab]'],
  };
  const { obstacle, warnings, notes, phases } = await search(app('[ -e b ] || save a', use), { triesMax: 1 });
  assert.equal([obstacle, warnings.filter(isPortable)], [undefined, []]);
  assert.match(notes.join(), /reached only \d+ of \d+ kinds/);
  assert.equal(phases, ['the first start']);
  assert.not.match(notes.join(), 'shows the same after every step');
});

onLinux('an overwrite that leaves neither the old value nor the new one loses older data', async () => {
  const steps = ['app: cd /data; echo one >new; sync; mv new page; sync', 'app: echo two >/data/page; sync'];
  const found = await search(app('true', { steps, looks: ['app: cat /data/page'] }));
  assert.equal(brief(found), ['loses older data, kill, /data/page']);
  const afterLog = [steps[0], 'app: cd /data; echo edit >log; echo two >page; : >done'];
  const once = await search(app('true', { steps: afterLog, looks: ['app: cat /data/page'] }));
  assert.equal(brief(once), ['loses older data, kill, /data/page']);
});

onLinux('a state on which a program meets a limit of the simulator does not pass', async () => {
  const { opened, source } = await open(app('save a'), { triesMax: 3, onProgress });
  let calls = 0;
  // A real spin takes seconds to detect. The second call comes from within the first trial, and ends it likewise.
  function onProgress(text) {
    if (text.includes(' in 0 restarts') && ++calls === 2) throw new BadInput('app spins');
  }
  const { exitCode, problems } = await new Examination(opened.scenario, { finds: 'each' }).run(source);
  assert.equal([exitCode, problems.map(({ name }) => name)], [2, ['every state is judged']]);
  assert.match(problems[0].message, /not judged, after a .* in .*: app spins/);
});

onLinux("crash states respect a scenario's exemptions, and leave time for its search", async () => {
  const { crashStates: _settings, ...scenario } = { ...app('save a'), nodes: [{ name: 'a' }] };
  async function isPlanned(fields, flags = {}) {
    const opened = await openScenario({ ...scenario, ...fields }, { runImages: true });
    return (await planCrashStates(opened, false, flags, { show() {}, print() {} })) !== undefined;
  }
  assert.is(await isPlanned({}), true);
  assert.is(await isPlanned({ spare: 'node a' }), false);
  assert.is(await isPlanned({ waive: ['recovery'] }), false);
  assert.is(await isPlanned({ waive: ['recovery'] }, { crashBudget: '1m' }), true);
  assert.is(await isPlanned({ waive: ['recovery'], crashStates: {} }), true);
  assert.match(await isPlanned({}, { crashBudget: '290s' }).catch(String), 'search for faults; add --budget 435s');
});

onLinux('a second crash finds a recovery that is not safe itself', async () => {
  const recovers = 'if [ -e dirty ]; then mv db old; mv old db; rm dirty; sync .; fi';
  const start = `[ -e made ] || { save db 1; save made 1; }; ${recovers}; cat db`;
  const found = await search(app(start, { steps: ['app: cd /data; : >dirty; sync .; rm dirty; sync .'] }));
  assert.ok(found.secondCrashes > 0);
  assert.match(
    found.findings[0].crash,
    /after the rename of \/data\/db to \/data\/old, in the recovery from a .* step 1/,
  );
  const { passed } = await runScenario(found.verdict.findings[0].scenario, { runImages: true, record: 'events' });
  assert.is(passed, false);
});

onLinux('what fails without a crash, or tests nothing, raises no alarm and exits with 2', async () => {
  const cases = [
    [app('mkdir once'), /a restart fails without any crash: app exits with code 1.*File exists/],
    [app('true', { steps: ['app: cat /none'] }), /step 1 \(app: cat \/none\) fails without any crash/],
    [app('true', { steps: ['db: true'] }), /there is no service "db"; the project has app/],
    [app('true'), /no service writes to a volume/],
    [
      app(': >/list; save a', { steps: ['app: echo a >/list'], looks: ['app: cat /list'] }),
      /"a" after step 1, but nothing after/,
    ],
    [
      app('save a', { steps: ['app: echo a >/list'], looks: ['app: cat /list'] }),
      /works after step 1, but fails after a restart.*on a volume/,
    ],
    [app('save a', { looks: ['app: cat /none'] }), /the look always fails/],
    [app('true', { steps: ['app:'] }), /"app:" has no command/],
    [app('echo error: torn; echo error: Aborting; false'), /It said: error: torn/],
    [app('save a'), /the time ran out/, { deadlineMs: 0 }],
  ];
  for (const [scenario, message, setup] of cases) {
    const { verdict } = await search(scenario, setup);
    assert.equal([verdict.exitCode, verdict.findings], [2, []]);
    assert.match(verdict.problems[0].message, message);
  }
});

onLinux(
  "a scenario's pods get their Secrets, ConfigMaps and Services, and start after their init containers",
  async () => {
    const scenario = app(
      '[ "$WORD $(cat /settings/a) $(cat /scratch/made)" = "secret 1 early" ]; save a; httpd -p 8080',
      { looks: ['app: wget -qO- http://front.default.svc/a'] },
    );
    const [{ metadata, spec }] = scenario.manifests;
    const [container] = spec.containers;
    const scratch = { name: 'scratch', mountPath: '/scratch' };
    metadata.labels = { app: 'a' };
    container.env = [{ name: 'WORD', valueFrom: { secretKeyRef: { name: 's', key: 'word' } } }];
    container.ports = [{ name: 'web', containerPort: 8080 }];
    container.resources = { limits: { cpu: 1, memory: 268_435_456 } };
    container.volumeMounts.push(scratch, { name: 'settings', mountPath: '/settings' });
    spec.volumes.push({ name: 'scratch' }, { name: 'settings', configMap: { name: 'c' } });
    spec.initContainers = [
      {
        name: 'init',
        image: 'busybox',
        command: ['sh', '-c', 'sleep 1; echo early >/scratch/made'],
        volumeMounts: [scratch],
      },
    ];
    const object = (kind, name, rest) => ({ apiVersion: 'v1', kind, metadata: { name }, ...rest });
    scenario.manifests.push(
      object('Secret', 's', { stringData: { word: 'secret' } }),
      object('ConfigMap', 'c', { data: { a: '1' } }),
      object('Service', 'front', { spec: { selector: { app: 'a' }, ports: [{ port: 80, targetPort: 'web' }] } }),
      object('Service', 'empty'),
    );
    const { verdict } = await search(scenario, { triesMax: 8 });
    assert.equal([verdict.problems, verdict.exitCode], [[], 0]);
  },
);

onLinux('a project with a set-up signal or test commands is a template', async () => {
  // Like an SDK's signal, this one doesn't show in the manifests.
  const signal = `echo '{"antithesis_''setup":{"status":"complete"}}' >>$ANTITHESIS_OUTPUT_DIR/sdk.jsonl`;
  const withCommands = join(dir, 'with-commands');
  execFileSync('cp', ['-a', root, withCommands]);
  mkdirSync(join(withCommands, 'opt/antithesis/test/v1/main'), { recursive: true });
  const scenarios = [
    app(signal),
    app(`{ sleep 280; ${signal}; } & :`),
    { ...app('save a'), images: [{ image: withCommands }] },
    app('save a'),
  ];
  const arePlain = [];
  for (const scenario of scenarios) arePlain.push(await (await open(scenario)).source.prepare(true));
  assert.equal(arePlain, [false, false, false, true]);
  const { source } = await open(app('exit 1'));
  await source.prepare(true);
  assert.match(source.problems()[0].message, /fails without any crash.*test template, pass --crash-budget 0/s);
  function onProgress() {
    throw new BadInputAtSeed('app spins');
  }
  const limited = (await open(app('save a'), { onProgress })).source;
  await limited.prepare(true);
  assert.match(
    limited.problems()[0].message,
    /limit of the simulator .* signal: app spins\n.*--step.*--crash-budget 0/s,
  );
});

onLinux("a compose project's services are used by name and URL, and its upgrade is crashed", async () => {
  // No object can have such a name.
  const workerName = `1st_Worker${'_of_many'.repeat(5)}`;
  function version(name, migration) {
    const folder = join(dir, name);
    const shell = (script) => ({ image: 'busybox', entrypoint: ['sh', '-ec', script.replaceAll('$', () => '$$')] });
    const serve = 'trap exit TERM; httpd -f -p 80 -h /data & wait';
    const store = { ...shell(`${functions}; ${migration}; ${serve}`), volumes: ['data:/data'] };
    const worker = {
      ...shell(`wget -qO- 1store/greeting; ${idle}`),
      depends_on: ['1store'],
      volumes: ['./spool:/spool'],
    };
    const services = { '1store': store, [workerName]: worker };
    mkdirSync(folder);
    writeFileSync(join(folder, 'compose.yaml'), JSON.stringify({ services, volumes: { data: {} } }));
    return folder;
  }
  const crashStates = {
    steps: [`${workerName}: echo job >/spool/job; sync`],
    looks: ['http://1store/greeting', `${workerName}: ["cat", "/spool/job"]`],
    upgrade: version('v2', '[ -e v2 ] || { mkdir table; save v2; }'),
  };
  const found = await search({
    nodes: [],
    compose: version('v1', 'true'),
    // It matches every image but the one that fills the new volume.
    images: [{ image: root }],
    crashStates,
  });
  assert.equal(found.verdict.problems, []);
  assert.equal([brief(found), found.findings[0].phase], [['does not start, kill, /data/table'], 'the upgrade']);
  assert.match(found.judgedBy.x1store, 'listening on 80');
});

onLinux('a finding replays after its bind mount has got more files, but not if another file is written', async () => {
  const folder = join(dir, 'mounted');
  const script = `cd /app; [ ! -e a ] || [ -s a ] || [ ! -s b ] || exit 1; ${idle}`.replaceAll('$', () => '$$');
  const web = { image: 'busybox', entrypoint: ['sh', '-ec', script], volumes: ['.:/app'] };
  mkdirSync(folder);
  writeFileSync(join(folder, 'compose.yaml'), JSON.stringify({ services: { web } }));
  const crashStates = { steps: ['web: cd /app; echo 1 >>a; echo 2 >>b'] };
  const images = [{ match: 'busybox', image: root }];
  const { verdict } = await search({ nodes: [], compose: folder, images, crashStates }, { triesMax: 12 });
  const [{ scenario, result }] = verdict.findings;
  const { state } = scenario.crashStates;
  assert.is(state.file.path, '/app/a');
  saveScenario(scenario, join(folder, 'findings/1.yaml'));
  const again = await runScenario(join(folder, 'findings/1.yaml'), { runImages: true });
  assert.equal([again.passed, again.expectations[0].expected], [false, result.expectations[0].expected]);
  const other = { ...crashStates, state: { ...state, file: { ...state.file, path: '/app/b' } } };
  const stale = await runScenario({ ...scenario, crashStates: other }, { runImages: true }).catch(String);
  assert.match(stale, /no longer writes \/app\/b.*search again/);
});

onLinux('a program does not see the findings that are saved beside it', async () => {
  const folder = join(dir, 'beside');
  const { opened } = await open(app('true'));
  saveScenario(opened.written, join(folder, 'findings/1.yaml'));
  writeFileSync(join(folder, 'main.sh'), '#!/bin/sh\n');
  assert.equal(imageOfExecutable('main.sh', folder).hostFiles.project, [join(folder, 'main.sh')]);
});

onLinux("an upgrade may drop the last step's service", async () => {
  const next = app('save b');
  next.manifests[0].metadata.name = 'renamed';
  next.manifests[0].spec.containers[0].name = 'renamed';
  const upgrade = join(dir, 'renamed.yaml');
  writeFileSync(upgrade, JSON.stringify(next));
  const { verdict } = await search(app('save a', { steps: ['app: true'], upgrade }), { triesMax: 12 });
  assert.equal([verdict.problems, verdict.exitCode], [[], 0]);
});

onLinux('the example has one finding, whose files can be copied, and its twin has none', async () => {
  const out = join(dir, 'findings');
  const args = ['sim/main.ts', 'explore', '--run-images', 'examples/crashes/notes.yaml', '--runs=9', `--out=${out}`];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  assert.is(status, 1, stderr);
  assert.match(stdout, 'a kill after the truncation of /data/notes.json to 0 bytes, in a restart');
  assert.match(stdout, /^1 finding in /m);
  const { scenario } = await openScenario(join(out, '1.yaml'), { runImages: true });
  await copyCrashState(scenario, undefined, join(dir, 'copy'));
  assert.is(readFileSync(join(dir, 'copy/notes-0/data/notes.json'), 'utf8'), '');
  const shrunk = await shrinkScenarioFile(join(out, '1.yaml'), { runImages: true }, { jobs: 1 }).catch(String);
  assert.match(shrunk, 'is one crash state, so it has no faults to remove');
  const twin = await search('examples/crashes/fixed.yaml', { triesMax: 12 });
  assert.equal([twin.verdict.exitCode, twin.findings], [0, []]);
});

test.run();
