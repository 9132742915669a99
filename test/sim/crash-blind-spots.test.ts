// Projects that a crash test could pass without having tested them, and findings that their users can't fix.

import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { planStates } from '../../sim/scenario/explore/crash-search/plan.ts';
import { CrashSearch } from '../../sim/scenario/explore/crash-search/search.ts';
import { PathPatterns } from '../../sim/programs/kernel/path-patterns.ts';
import { playCourse } from '../../sim/scenario/runner/crash-trial/course.ts';
import { crashText } from '../../sim/scenario/runner/crash-trial/description.ts';
import { Session } from '../../sim/scenario/runner/crash-trial/session.ts';
import { subjectOf } from '../../sim/scenario/runner/crash-trial/subject.ts';
import {
  app,
  brief,
  dir,
  functions,
  onLinux,
  open,
  project,
  reportOf,
  rewrites,
  search,
  serve,
  service,
  wait,
} from './crash-apps.ts';

const idle = `trap exit TERM; ${wait}`;

async function minimumOf(scenario) {
  const course = await playCourse(await subjectOf((await open(scenario)).opened.scenario));
  const { states, minimum } = planStates(course, new PathPatterns(), 1, 'minimum');
  const { operations } = course;
  return states.slice(0, minimum).map((state) => crashText(course, { ...state, operations, phase: state.span }));
}

onLinux('a look that is cut before any step shows is refused, and one that is cut later gets a warning', async () => {
  const steps = [`app: ${functions}; save a 2`];
  const filler = `x=a; while [ \${#x} -lt 300000 ]; do x=$x$x; done; echo $x`;
  const searchWith = (look) => search(app('[ -e a ] || save a 1', { steps, looks: [`app: ${look}`] }), { triesMax: 1 });
  assert.match((await searchWith(`${filler}; cat /data/a`)).obstacle, /more than 256 KiB.*No step shows there/);
  assert.match((await searchWith(`cat /data/a; ${filler}`)).warnings.join(), 'more than 256 KiB');
});

onLinux("an upgrade that loses the steps' data by itself is refused, and another change gets a warning", async () => {
  const usage = { steps: [`web: ${functions}; save a 'milk tea'`], looks: ['web: cat /data/a'] };
  const web = service(`[ -e a ] || save a none; ${serve()}`);
  function upgradeTo(script) {
    const upgrade = project({ web: service(`${script}; ${serve()}`) }).compose;
    return search(project({ web }, { ...usage, upgrade }), { triesMax: 1 });
  }
  const total = await upgradeTo('save a none');
  assert.match(
    total.obstacle,
    /seems to lose the steps' data without any crash: the look shows "milk tea" before it, but "none"/,
  );
  assert.is(total.verdict.exitCode, 2);
  // Such a look fails before the step, and has a label that outlasts the data.
  const labelled = {
    ...usage,
    looks: ['web: echo notes; cat /data/a'],
    upgrade: project({ web: service(`save a; ${serve()}`) }).compose,
  };
  assert.match(
    (await search(project({ web: service(serve()) }, labelled), { triesMax: 1 })).obstacle,
    "seems to lose the steps' data",
  );
  // A label that the step names too, and a look that goes back to an earlier step.
  const named = { ...labelled, steps: [`web: ${functions}; save a milk # notes`] };
  const secret = `web: ${functions}; save a "$(cat a) $(echo x | tr x y)"`;
  const upgrade = project({ web: service(`save a none; ${serve()}`) }).compose;
  const back = { ...labelled, steps: [`web: ${functions}; save a none`, secret], upgrade };
  for (const each of [named, back]) {
    const { obstacle } = await search(project({ web: service(serve()) }, each), { triesMax: 1 });
    assert.match(obstacle ?? '', "seems to lose the steps' data");
  }
  assert.match((await upgradeTo('save a milk')).obstacle, 'which lacks "tea"');
  const numbered = { steps: [`web: ${functions}; sleep 1; save a milk`], looks: ['web: cat /data/version /data/a'] };
  const [one, two] = [1, 2].map((version) => ({ web: service(`save version ${version}; ${serve()}`) }));
  const renumbered = await search(project(one, { ...numbered, upgrade: project(two).compose }), { triesMax: 1 });
  assert.match(renumbered.warnings.join(), 'the upgrade may lose data');
  const undeleted = { ...usage, steps: [...usage.steps, `web: ${functions}; save a milk`] };
  const revived = project({ web: service(`save a 'milk tea'; ${serve()}`) }).compose;
  assert.match(
    (await search(project({ web }, { ...undeleted, upgrade: revived }), { triesMax: 1 })).obstacle,
    'to lose',
  );
  const idleUpgrade = (await upgradeTo('true')).warnings.join();
  assert.match(idleUpgrade, 'the upgrade writes to no volume');
  assert.not.match(idleUpgrade, 'may lose data');
});

onLinux(
  "the minimum has each of an upgrade's first commits, and a container's own file that a start reads",
  async () => {
    const migrate = 'i=0; while [ $i -lt 40 ]; do i=$((i + 1)); echo . >>db; sync db; done';
    const upgrade = project({ web: service(`${migrate}; ${serve()}`) }).compose;
    const web = service(
      `echo 1 >/app.conf; echo 2 >/app.conf; cat /app.conf; echo 1 >/unread; echo 2 >/unread; save a; ${serve()}`,
    );
    const minimum = await minimumOf(project({ web }, { upgrade }));
    const commits = minimum.filter((text) => /^a kill after the write .*\/data\/db.* upgrade/.test(text));
    assert.ok(commits.length >= 16, commits.join('\n'));
    assert.ok(commits.some((text) => text.includes('at offset 2,')));
    assert.ok(minimum.includes('a kill after the truncation of /app.conf to 0 bytes, in the first start'));
    assert.not.match(minimum.join(), 'truncation of /unread');
  },
);

onLinux(
  'a service without a health check is awaited for a minute, and one that stays silent gets a warning',
  async () => {
    const late = service(`sleep 45; ${rewrites('a')}; ${serve()}`);
    const never = service(`sleep 999; ${serve()}`, { volumes: ['./other:/data'] });
    const exposed = service(serve(), { volumes: [], expose: [80] });
    const found = await search(project({ late, never, exposed }), { triesMax: 1 });
    assert.equal(brief(found), ['does not start, kill, /data/a']);
    assert.equal(
      found.warnings.filter((text) => text.includes('may not have started')).map((text) => text.split(' ')[0]),
      ['never'],
    );
    assert.is(found.judgedBy.exposed, 'staying up, and listening on 80');
  },
);

onLinux('a step that fails after a crash is quoted from its first attempt', async () => {
  const refuse = '[ ! -e /tried ] || { echo already present; exit 1; }; : >/tried; echo the index is locked; exit 1';
  const steps = [`app: ${functions}; [ ! -e lock ] || { ${refuse}; }; : >lock; save a 2; rm lock; sync`];
  const { findings } = await search(app('[ -e a ] || save a 1', { steps, looks: ['app: cat /data/a'] }), {
    triesMax: 5,
  });
  assert.match(findings[0].said, 'the index is locked');
});

onLinux(
  'volumes of the local driver are folders, a tmpfs, or filled from the image if their folder is empty',
  async () => {
    const bound = (device) => ({ driver: 'local', driver_opts: { type: 'none', o: 'bind', device } });
    const volumes = {
      config: bound('./config'),
      data: bound('./data'),
      run: { driver_opts: { type: 'tmpfs', device: 'tmpfs' } },
    };
    const start = `cat /config/settings greeting; [ ! -e /run/pid ]; : >/run/pid; save a; ${idle}`;
    const scenario = project(
      { web: service(start, { volumes: ['config:/config', 'data:/data', 'run:/run'] }) },
      {},
      volumes,
    );
    for (const name of ['config', 'data']) mkdirSync(join(scenario.compose, name));
    writeFileSync(join(scenario.compose, 'config/settings'), 'on');
    const { obstacle, findings, tried } = await search(scenario, { triesMax: 2 });
    assert.equal([obstacle, findings, tried], [undefined, [], 2]);
  },
);

onLinux("a program that refuses the permissions of a new pod's fsGroup fails without any crash", async () => {
  const refuse = '[ "$(busybox stat -c %a key)" = 600 ] || { echo error: invalid permissions; exit 1; }';
  const scenario = app(`umask 077; [ -e key ] || save key 1; ${refuse}`);
  scenario.manifests[0].spec.securityContext = { fsGroup: 7 };
  const { obstacle, findings } = await search(scenario, { triesMax: 3 });
  assert.equal(findings, []);
  assert.match(obstacle, /a clean restart after the first start fails without any crash.*invalid permissions/);
});

onLinux('a write that destroys older data after a recovery is a finding', async () => {
  const add = (note) =>
    `app: ${functions}; old=$(cat notes); [ ! -e busy ] || old=; : >busy; save notes "$old ${note}"; rm busy; sync .`;
  const usage = { steps: [add('tea')], looks: ['app: cat /data/notes'] };
  const inStep = await search(app('[ -e notes ] || save notes milk', usage), { triesMax: 12 });
  assert.match(reportOf(inStep), /step 1 works afterwards, but destroys older data.*"tea" instead of "milk tea"/s);
  // After a crash of the restart, the last step is taken once more.
  const start = 'if [ -e notes ] && [ ! -e busy ]; then : >busy; rm busy; fi; [ -e notes ] || save notes milk';
  const steps = [`app: ${functions}; old=$(cat notes); [ ! -e busy ] || old=; save notes "$old tea"`];
  const { findings } = await search(app(start, { ...usage, steps }), { triesMax: 12 });
  assert.equal(
    findings.map(({ phase, symptom }) => [phase, symptom]),
    [['a restart', 'loses older data']],
  );
});

onLinux('a look that fails before a step does not blind the others', async () => {
  const looks = ['app: cat /data/users', 'app: cat /data/orders'];
  async function findingsOf(start, step, required = []) {
    const usage = { steps: [`app: ${functions}; ${step}`], looks, require: required };
    return (await search(app(start, usage), { triesMax: 20 })).findings.map(({ symptom }) => symptom);
  }
  const seed = '[ -e users ] || save users "ann bob"';
  const rewrite = 'old=$(cat users); echo $old >users; sync users';
  assert.equal(await findingsOf(seed, `${rewrite}; save orders milk`), ['loses older data']);
  assert.equal(await findingsOf(seed, `save orders milk; ${rewrite}`), ['loses older data']);
  assert.equal(await findingsOf('[ -e users ] || { echo ann >users; sync; }', 'save orders milk'), ['wrong data']);
  const take = 'set -- $(cat users); shift; save users "$*"; save orders milk';
  assert.equal(await findingsOf(seed, take), []);
  assert.equal(await findingsOf(seed, take, ['atomicity']), ['half-done step']);
});

onLinux("an upgrade may rename a label, but not lose a step's number", async () => {
  async function obstacleOf(stored, migrated) {
    const upgrade = project({ web: service(`save a '${migrated}'; ${serve()}`) }).compose;
    const usage = { steps: [`web: ${functions}; save a '${stored}'`], looks: ['web: cat /data/a'], upgrade };
    return (await search(project({ web: service(serve()) }, usage), { triesMax: 1 })).obstacle;
  }
  assert.is(await obstacleOf('title: milk, done: true', 'name: milk, done: 1'), undefined);
  assert.match(await obstacleOf('a 4711', 'a'), 'which lacks "4711"');
  assert.match(await obstacleOf('alice: x, bob: x', 'bob: x'), 'which lacks "alice"');
  assert.is(await obstacleOf('first: Ada, last: Lovelace', 'name: Ada Lovelace'), undefined);
});

onLinux("the minimum empties an image's file that the entrypoint rewrites", async () => {
  const web = service(`old=$(cat /image.conf); echo $old >/image.conf; save a; ${serve()}`);
  assert.match((await minimumOf(project({ web }))).join(), 'a kill after the truncation of /image.conf');
});

onLinux('a service that never starts is also quoted from its first start', async () => {
  const start = '[ ! -e half ] || { echo error: half set up; exit 1; }; : >half; echo error: no route; exit 1';
  assert.match((await search(app(start))).obstacle, /half set up\nAt its first start, it said: error: no route/);
});

onLinux('the progress line says how many states a pass needs', async () => {
  const lines = [];
  const { coverage } = await search(app('save a 1'), { triesMax: 2, onProgress: (text) => lines.push(text) });
  assert.match(lines.at(-1), new RegExp(`0 found, a pass needs ${coverage.needed}$`));
});

onLinux('with a long budget, the likeliest states are all tried before any cause is sought', async () => {
  const stop = new AbortController();
  const onProgress = (text) => /^crash states: 2 of \d+ covered in 2 restarts/.test(text) && stop.abort();
  const scenario = app(`${rewrites('a')}; sync a; ${rewrites('b')}; sync b`);
  const found = await search(scenario, { triesMax: Infinity, signal: stop.signal, onProgress });
  assert.ok(found.tried <= 3 && found.findings.length > 0, reportOf(found));
});

onLinux('a finding that cannot be saved is still reported, and fails the command', () => {
  const file = join(dir, 'unsaved.json');
  writeFileSync(file, JSON.stringify(app(rewrites('a'))));
  const command = [process.execPath, resolve('sim/main.ts'), 'explore', file, '--run-images', '--runs=1'];
  const fullDisk = 'mkdir full; mount -t tmpfs -o size=4k tmpfs full; echo >full/filler; exec "$@" --out full/findings';
  const { status, stdout, stderr } = spawnSync('unshare', ['-rm', 'sh', '-ec', fullDisk, 'sh', ...command], {
    cwd: dir,
    encoding: 'utf8',
  });
  assert.is(status, 1, stderr);
  assert.match(stderr, /finding 1 was not saved: .*ENOSPC/);
  assert.match(stdout, /Finding 1.*a is empty/s);
  assert.not.match(stdout, 'Repeat:');
});

onLinux('overtime lasts until the minimum is covered, or until the first finding', async () => {
  const late = { deadlineMs: 0, overtimeMs: Infinity };
  const sound = await search(app('save a 1; save b 1'), late);
  assert.equal([sound.verdict.exitCode, sound.covered], [0, sound.coverage.needed]);
  assert.ok(sound.covered < sound.states);
  const broken = await search(app(`${rewrites('a')}; ${rewrites('b')}`), late);
  assert.equal([broken.verdict.exitCode, broken.findings.length], [1, 1]);
});

onLinux('a budget that ends before the first crash says where, and saves the output', async () => {
  const { opened } = await open(app('save a; echo loading', { steps: ['app: while :; do cat /ready; done'] }));
  const saved = [];
  const setup = { opened, seed: 1, isAlone: true, isAskedFor: true, deadlineMs: Infinity, triesMax: 1 };
  // The time ends once the step has begun.
  const { step } = Session.prototype;
  Session.prototype.step = function (action) {
    setup.deadlineMs = 0;
    return step.call(this, action);
  };
  const source = new CrashSearch(Object.assign(setup, { saveOutput: (text) => (saved.push(text), 'the.log') }));
  await source.prepare().finally(() => (Session.prototype.step = step));
  assert.match(source.account().obstacle, /recording a run without a crash, in step 1, at [\d.]+ simulated seconds/);
  assert.match(source.account().obstacle, /was: loading\n.* output is in the\.log/);
  assert.match(saved.join(), 'app  loading');
});

test.run();
