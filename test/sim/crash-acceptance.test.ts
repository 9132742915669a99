// Findings that users accept, and what those must not hide.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { playCourse } from '../../sim/scenario/runner/crash-trial/course.ts';
import { subjectOf } from '../../sim/scenario/runner/crash-trial/subject.ts';
import { isFinding, remainsOf, tryState } from '../../sim/scenario/runner/crash-trial/trial.ts';
import {
  app,
  brief,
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

const untilVerdict = { deadlineMs: 0, overtimeMs: Infinity };
const halfSetUp = '[ -e one ] || { save one 1; save two 1; }';

/** After a kill just behind the first change of that file in that phase. */
async function damageAfterKill(scenario, phase, file) {
  const course = await playCourse(await subjectOf((await open(scenario)).opened.scenario));
  const { operations, phases } = course;
  const isChange = ({ change }, index) => index >= phases[phase].from && (change?.to ?? change?.path) === file;
  const crash = { phase, operations, count: operations.findIndex(isChange) + 1, loses: 'nothing', isSuspect: true };
  const { damage } = await tryState(course, remainsOf(course, crash));
  const isAcceptedBy = (text) => !isFinding({ ...course, subject: { ...course.subject, accepted: [text] } }, damage);
  return { ...damage, isAcceptedBy };
}

/** The bind mount at /own comes with two files, and that at /data with only placeholders. */
function withFilledMount(start, usage = {}, mounts = []) {
  const web = service(`${start}; ${serve()}`, { volumes: ['./data:/data', './own:/own', ...mounts] });
  const scenario = project({ web }, { looks: ['web: cat /own/notes'], ...usage });
  for (const name of ['data', 'own']) mkdirSync(join(scenario.compose, name));
  for (const name of ['.gitkeep', '.keep']) writeFileSync(join(scenario.compose, 'data', name), '');
  for (const name of ['notes', 'log']) writeFileSync(join(scenario.compose, 'own', name), 'milk\n');
  return scenario;
}

onLinux('an accepted finding is a note, but needs the minimum, and hides no other', async () => {
  const accept = ['a is empty', 'never said'];
  const found = await search(app(rewrites('a'), { accept }), { triesMax: 12 });
  assert.equal([found.findings, found.verdict.exitCode], [[], 0]);
  assert.match(reportOf(found), /the accepted finding "a is empty" is in \d+ states/);
  assert.match(reportOf(found), 'no state that was tried has the accepted finding "never said"');
  assert.is((await search(app(rewrites('a'), { accept }), { triesMax: 2 })).verdict.exitCode, 2);
  const other = await search(app(`${rewrites('a')}; ${rewrites('b')}`, { accept }), { triesMax: 4 });
  assert.equal(brief(other), ['does not start, kill, /data/b']);
});

onLinux('accepting the first start excuses its broken set-up, and no later finding', async () => {
  const setUp =
    '[ -e one ] || { save one 1; save two 1; }; [ -e two ] || { echo error: the first start was cut; exit 1; }';
  const searchOf = (script, accept) =>
    search(project({ web: service(`${script}; ${serve()}`) }, { accept }), { deadlineMs: 0, overtimeMs: Infinity });
  const plain = await search(project({ web: service(`${setUp}; ${serve()}`) }), { triesMax: 20 });
  assert.equal(
    plain.findings.map(({ phase }) => phase),
    ['the first start'],
  );
  assert.match(reportOf(plain), "add --accept 'first start'");
  assert.not.match(reportOf(plain), 'yours to fix');
  const accepted = await searchOf(setUp, ['first start']);
  assert.equal([accepted.findings, accepted.verdict.exitCode], [[], 0]);
  assert.match(reportOf(accepted), /the accepted finding "first start" is in \d+ state/);
  // The same words, after a crash of the restart.
  const later = await searchOf(`${setUp}; rm two; save two 1`, ['first start']);
  assert.equal(
    later.findings.map(({ phase }) => phase),
    ['a restart'],
  );
  assert.match(reportOf(later), 'yours to fix');
});

onLinux('an accepted failure to write does not hide a step that the same crash has lost', async () => {
  // Only the loss of the step's unsynced data leaves `b` empty, and then the step can't be taken again.
  const steps = ['app: [ -s /data/b ] || [ ! -e /data/b ] || { echo b is locked; exit 1; }; echo milk >>/data/b'];
  const usage = { steps, looks: ['app: cat /data/b 2>&-; true'], require: ['durability'], accept: ['b is locked'] };
  const { opened } = await open(app('[ -s b ] || [ ! -e b ] || echo error: b is locked', usage));
  const course = await playCourse(await subjectOf(opened.scenario));
  const crash = { phase: 1, operations: course.operations, count: course.phases[1].to, loses: 'all data' };
  const { damage } = await tryState(course, remainsOf(course, crash));
  assert.equal(
    [damage.symptom, damage.logged.line, isFinding(course, damage)],
    ['lost step', 'error: b is locked', true],
  );
  const unrequired = { ...course, subject: { ...course.subject, required: [] } };
  assert.match((await tryState(unrequired, remainsOf(unrequired, crash))).damage.said, 'b is locked');
});

onLinux('a search whose accepted finding follows every crash of a step does not pass', async () => {
  const start = `[ ! -e pid ] || { echo already running; exit 1; }; save pid 1; trap 'rm pid; exit' TERM; : >/ready; ${wait}`;
  const usage = { steps: ['app: echo milk >/data/a'], accept: ['already running'] };
  const found = await search(app(start, usage), { deadlineMs: 0, overtimeMs: Infinity });
  assert.equal([found.findings, found.verdict.exitCode], [[], 2]);
  assert.match(found.verdict.problems[0].message, /could check no data following .*"already running" hides it/);
  assert.match(reportOf(found), 'whose data was not checked');
  assert.not.match(reportOf(found), 'covered the minimum');
});

onLinux('accepting the first start excuses no write that is lost afterwards', async () => {
  const looks = ['app: cat /data/notes 2>&-; true'];
  const cases = {
    'loses a later write': app(`${halfSetUp}; [ -e two ] || rm -f notes`, {
      steps: [`app: ${functions}; save notes milk`],
      looks,
    }),
    'cannot write': app(halfSetUp, {
      steps: [`app: ${functions}; [ ! -e two ] || save notes milk`],
      looks: ['app: cat /data/notes'],
    }),
  };
  for (const [symptom, scenario] of Object.entries(cases)) {
    const damage = await damageAfterKill(scenario, 0, '/data/one');
    assert.equal(
      [damage.symptom, ...['first start', 'No such file'].map(damage.isAcceptedBy)],
      [symptom, false, false],
    );
  }
});

onLinux('accepting the first start excuses no damage to the data that a bind mount came with', async () => {
  const wipe = 'if [ -e one ] && [ ! -e two ]; then : >/own/notes; save two 1; fi';
  for (const start of [`${wipe}; ${halfSetUp}`, `${wipe}; [ -s /own/notes ]; ${halfSetUp}`])
    assert.not((await damageAfterKill(withFilledMount(start), 0, '/data/one')).isAcceptedBy('first start'));
  const unseeded = withFilledMount(halfSetUp, { looks: ['web: echo /data/*'] });
  assert.ok((await damageAfterKill(unseeded, 0, '/data/one')).isAcceptedBy('first start'));
  const migrate = '[ -e done ] || { old=$(cat /own/notes); echo $old >/own/notes; sync; save done 1; }';
  const scenario = withFilledMount(`${halfSetUp}; [ -e two ]; [ -s /own/notes ]; ${migrate}`);
  assert.not((await damageAfterKill(scenario, 0, '/own/notes')).isAcceptedBy('first start'));
  assert.ok((await damageAfterKill(scenario, 0, '/data/one')).isAcceptedBy('first start'));
});

onLinux('accepting the first start excuses no torn file in a bind mount that came with files', async () => {
  const indexes = (file) => `[ -e ${file} ] || echo 1 >${file}; [ -s ${file} ] || { echo error: bad index; exit 1; }`;
  const found = await search(withFilledMount(indexes('/own/index'), { accept: ['first start'] }), { triesMax: 10 });
  assert.equal([brief(found), found.verdict.exitCode], [['does not start, kill, /own/index'], 1]);
  assert.match(
    reportOf(found),
    'covers no finding after the change to /own/index, since its bind mount came with files',
  );

  // No clean restart reads this file.
  const record = '{ echo begin; sleep 1; echo end; } >>/own/log';
  const appends = `case $(cat /own/log) in *begin) echo error: torn record; exit 1;; *milk) ${record};; esac`;
  const torn = await damageAfterKill(withFilledMount(`[ -e done ] || { ${appends}; save done 1; }`), 0, '/own/log');
  assert.equal(['first start', 'torn record'].map(torn.isAcceptedBy), [false, true]);

  const copies = '[ -e key ] || echo 1 >key; [ -e /own/conf ] || cat key >/own/conf; [ -s /own/conf ]';
  const copied = await damageAfterKill(withFilledMount(copies), 0, '/data/key');
  assert.equal([copied.isAcceptedBy('first start'), copied.changedBoundFile], [false, '/own/conf']);

  const behindOpenPort = withFilledMount(`[ -e key ] || echo 1 >key; httpd -p 80; sleep 10; ${copies}; ${wait}`);
  assert.is((await damageAfterKill(behindOpenPort, 0, '/data/key')).changedBoundFile, '/own/conf');

  const nested = withFilledMount(indexes('/own/db/index'), {}, ['./own/db:/own/db']);
  assert.ok((await damageAfterKill(nested, 0, '/own/db/index')).isAcceptedBy('first start'));
});

onLinux('no text accepts lost data', async () => {
  const steps = [`app: ${functions}; save notes milk`, `app: ${functions}; rm notes; save notes 'milk tea'`];
  const scenario = app('true', { steps, looks: ['app: cat /data/notes'] });
  const { symptom, said, isAcceptedBy } = await damageAfterKill(scenario, 2, '/data/notes');
  assert.is(symptom, 'loses older data');
  assert.match(said, /No such file.* instead of "milk"/);
  assert.equal(['No such file', 'milk', said].map(isAcceptedBy), [false, false, false]);
});

onLinux('an accepted failure of the look is not taken for a lost step', async () => {
  const check = 'cd /data; [ ! -e index ] || [ -s index ] || { echo the index is empty; exit 1; }';
  const steps = [`app: ${check}; echo milk >notes; sync; echo 1 >index`];
  const usage = { steps, looks: [`app: ${check}; cat notes`], require: ['durability'], accept: ['index is empty'] };
  const { findings, notes } = await search(app('true', usage), untilVerdict);
  assert.equal(findings, []);
  assert.match(notes.join(), 'was not checked');
});

onLinux('a search whose accepted finding hides every restart on Docker does not pass', async () => {
  const web = service(`[ ! -e /pid ] || { echo error: already running; exit 1; }; : >/pid; save a 1; ${serve()}`);
  const { verdict, coverage } = await search(project({ web }, { accept: ['already running'] }), untilVerdict);
  assert.is(verdict.exitCode, 2);
  assert.match(coverage.unchecked.crash, 'kill on Docker');
});

onLinux('an error that a service has got over excuses no later failure', async () => {
  const steps = [`app: ${functions}; : >busy; save notes milk; rm busy`];
  const heal = '[ ! -e busy ] || [ -e seen ] || { save seen 1; echo fatal: stale cache; exit 1; }';
  const stuck = app(`${heal}; [ ! -e busy ] || { echo torn notes; exit 1; }`, { steps });
  const down = await damageAfterKill(stuck, 1, '/data/busy');
  assert.equal(['stale cache', 'torn notes'].map(down.isAcceptedBy), [false, true]);

  const looks = ['app: [ ! -e /data/busy ] && echo /data/*'];
  const mute = await damageAfterKill(app(heal, { steps, looks }), 1, '/data/busy');
  assert.equal([mute.symptom, mute.logged.line], ['does not answer', 'fatal: stale cache']);
  assert.not(mute.isAcceptedBy('stale cache'));

  const complains = '{ while sleep 1; do [ ! -e busy ] || echo error: still busy; done & }';
  assert.ok((await damageAfterKill(app(complains, { steps, looks }), 1, '/data/busy')).isAcceptedBy('still busy'));
});

onLinux('a search whose accepted finding hides the kills at another file does not pass', async () => {
  const steps = ['app: cd /data; echo 1 >>log; : >lock; echo milk >notes; sync notes; rm lock; echo 2 >>log; sync'];
  const usage = { steps, looks: ['app: cat /data/notes'], accept: ['is locked'] };
  const start = '[ ! -e lock ] || { echo it is locked; exit 1; }; [ -e notes ] || save notes tea';
  const { findings, verdict, coverage } = await search(app(start, usage), untilVerdict);
  assert.equal([findings, verdict.exitCode], [[], 2]);
  assert.match(coverage.unchecked.crash, /a kill after the creation of .data.lock, in step 1/);
});

onLinux('an accepted finding that hides only the kills at its own file passes', async () => {
  const steps = [`app: ${functions}; : >lock; rm lock; echo 1 >>log; echo 2 >>log; echo 3 >>log; sync`];
  const start = '[ ! -e lock ] || { echo it is locked; exit 1; }; [ -e log ] || save log 0';
  const { verdict, covered, coverage } = await search(app(start, { steps, accept: ['is locked'] }), untilVerdict);
  assert.equal([verdict.exitCode, covered], [0, coverage.needed]);
});

onLinux('two files that are each empty for a moment can be accepted', async () => {
  const start = `${rewrites('a')}; sync a; ${rewrites('b')}; sync b`;
  assert.is((await search(app(start, { accept: ['is empty'] }), untilVerdict)).verdict.exitCode, 0);
});

onLinux('an accepted file that a power cut empties does not hide another that it empties too', async () => {
  const steps = ['app: cd /data; echo 2 >cache2; echo milk >note2'];
  const looks = ['app: for each in /data/note*; do [ -s $each ] || exit; cat $each; done'];
  const check = 'for each in cache*; do [ "$(cat $each)" ] || { echo the cache is empty; exit 1; }; done';
  const start = `[ -e cache1 ] || { save note1 tea; save cache1 1; }; ${check}`;
  const { findings } = await search(app(start, { steps, looks, accept: ['cache is empty'] }), untilVerdict);
  assert.equal(
    findings.map(({ file }) => file),
    ['/data/note2'],
  );
});

onLinux('a step that had returned is lost even if the look fails in new words', async () => {
  const usage = {
    steps: ['app: echo milk >/data/notes'],
    looks: ['app: [ -e /data/notes ] || { echo none; exit 1; }; [ -s /data/notes ] && cat /data/notes'],
    require: ['durability'],
  };
  const course = await playCourse(await subjectOf((await open(app('save a 1', usage))).opened.scenario));
  const crash = { phase: 1, operations: course.operations, count: course.phases[1].to, loses: 'all data' };
  const { damage } = await tryState(course, remainsOf(course, crash));
  assert.is(damage?.symptom, 'lost step');
});

test.run();
