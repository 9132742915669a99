// Runs the owner's commands under faults: the named weeks, and a few drawn ones.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createClaims } from '../week/claims.ts';
import { drawWeek } from '../week/draw.ts';
import { namedWeeks } from '../week/named.ts';
import { runWeek } from '../week/run.ts';
import { shrinkWeek } from '../week/shrink.ts';
import { needingCompose } from '../e2e/compose/desk.ts';

async function passes(week) {
  const { violation, story, hash } = await runWeek(week);
  assert.is(violation, null, `${story.join('\n')}\n${violation?.check}: ${violation?.message}`);
  return { story, hash };
}

for (const [title, week] of Object.entries(namedWeeks))
  (week.team ? needingCompose(test) : test)(title, async () => {
    const { story } = await passes(week);
    const faults = week.steps.flatMap((step) => step.faults ?? []);
    assert.is(story.filter((line) => / ! /.test(line)).length, faults.length, 'a fault no longer strikes');
  });

for (const seed of [15, 20, 37]) test(`the week of seed ${seed} keeps every rule`, () => passes(drawWeek(seed)));

needingCompose(test)("a team's week keeps every rule", () => passes(drawWeek(3)));

/** What the commands print in a week that begins with a plain release, and that keeps every rule. */
async function outputOf(...steps) {
  const { story } = await passes({ seed: 1, peers: 1, first: { version: 1 }, steps });
  return story.join('\n');
}

test('a failed migration is not forgotten when another service is changed by itself', async () => {
  const failing = { version: 2, flaw: 'crashes', migration: { schema: 2, effect: 'adds' } };
  const output = await outputOf(
    { line: 'deploy', release: failing },
    { line: 'deploy db', release: { ...failing, tuning: 'fast' } },
    { line: 'deploy --rollback-on-failure', release: { ...failing, version: 3, tuning: 'fast' } },
  );
  assert.match(output, /db restarts[^]*the deployment of (migrate, web|web, migrate) is still unfinished/);
  assert.match(output, /Not rolled back, because .*migrate.* may have migrated data in an earlier attempt/);
});

test('an automatic rollback does not say that a site in maintenance serves again', async () => {
  const output = await outputOf(
    { line: 'deploy', release: { version: 2, flaw: 'maintenance' } },
    { line: 'deploy --rollback-on-failure', release: { version: 3, extra: { name: 'worker', crashes: true } } },
  );
  assert.match(output, 'Rolled back: release 2 runs again, but https://shop.example.com/ answers with status 503');
});

const interruptedRestore = {
  line: 'restore --namespace shop --before 0s',
  faults: [{ kind: 'kill', match: 'points/shop/restore', request: 1 }],
};

test('a data rollback ends a restore that was interrupted before its switch, and succeeds', async () => {
  const output = await outputOf(
    { line: 'deploy', release: { version: 2 } },
    interruptedRestore,
    { line: 'deploy', release: { version: 3 } },
    { line: 'deploy --rollback --data' },
  );
  assert.match(output, /Ended the unfinished restore[^]*Release 2 runs again/);
});

test("`volume restore --cancel` ends an interrupted restore without waiting for that command's lock", async () => {
  const cancel = { line: 'volume restore shop/data --cancel' };
  const output = await outputOf({ line: 'deploy', release: { version: 2 } }, interruptedRestore, cancel, cancel);
  assert.match(output, /--cancel\n.*Cancelled\. [^]*is not being restored/);
});

test('a change of role outlasts reset connections, and its late requests change nothing', async () => {
  const faults = [{ kind: 'proxy', change: 1, ms: 35_000 }];
  const steps = [
    { line: 'role c witness --move-claims --lower-min-copies --yes', faults },
    { line: 'role c server --yes' },
  ];
  const first = { version: 1, layout: { storage: 'default' } };
  const { story } = await passes({ seed: 1, peers: 3, names: ['a', 'b', 'c'], first, steps });
  const output = story.join('\n');
  assert.equal(output.match(/(?<=\(exit )\d+/g), ['0', '0', '0'], output);
});

test('a later rollback owes the services that a failed one has stopped, unless its plan said that they stop', () => {
  const state = (running, digest) => ({ running, digest, data: {} });
  function owedAfter(text) {
    const claims = createClaims();
    const [stopped, back] = [state([], 'b'), state([], 'c')];
    const line = 'deploy --rollback';
    claims.note({ line, code: 1, said: [{ text }], before: state(['worker'], 'a'), after: stopped });
    claims.note({ line, code: 0, said: [], before: stopped, after: back });
    return claims.missing(back);
  }
  assert.equal(owedAfter('Stopping the services.'), ['worker']);
  assert.equal(owedAfter('  worker stops first, because another service takes over its volume'), []);
});

test('shrinking keeps only the steps, the faults and the flaws that break the same check', async () => {
  const kill = { kind: 'kill', change: 2 };
  const release = { version: 9, flaw: 'crashes', extra: { name: 'worker' }, undoes: 'data' };
  const needed = [
    { line: 'first', release, heeds: true },
    { line: 'second', faults: [{ kind: 'late', change: 1 }, kill], waits: true },
  ];
  const week = { ...drawWeek(1), peers: 3 };
  const steps = [...week.steps.toSpliced(1, 0, needed[0]), needed[1], { line: 'last' }];
  async function run(candidate) {
    const [first, second] = needed.map(({ line }) => candidate.steps.find((step) => step.line === line));
    if (!second?.faults?.some(({ kind }) => kind === 'kill')) return { violation: null };
    return { violation: { check: first?.release.flaw === 'crashes' ? 'wanted' : 'another' } };
  }
  const saved = JSON.parse(JSON.stringify(await shrinkWeek({ ...week, steps }, 'wanted', run)));
  assert.is(saved.peers, 1);
  assert.equal(saved.steps, [
    { line: 'first', release: { version: 9, flaw: 'crashes' } },
    { line: 'second', faults: [kill] },
  ]);
});

test('shrinking keeps only the machines, the events and the layout that a failing chore needs', async () => {
  const layout = { sites: 2, storage: 'default', isMonitored: true };
  const loss = { event: 'lose', choose: 'db' };
  const deployment = { line: 'deploy', release: { version: 2, layout, sideFlaw: 'errs' } };
  const chore = { line: 'leave {it}', heeds: true };
  const steps = [{ event: 'bad-packages' }, deployment, loss, chore, { event: 'return' }];
  const cluster = { seed: 1, peers: 3, names: ['b', 'c', 'a'], witness: 'a' };
  async function run(candidate) {
    const kept = candidate.steps.map(({ event, line, heeds }) => event ?? `${line} ${heeds}`).join();
    const fails = candidate.witness && candidate.first.layout.storage && /deploy.*lose,leave {it} true/.test(kept);
    return { violation: fails ? { check: 'wanted' } : null };
  }
  const small = await shrinkWeek({ ...cluster, isOld: true, first: { version: 1, layout }, steps }, 'wanted', run);
  const needed = { storage: 'default' };
  assert.equal(JSON.parse(JSON.stringify(small)), {
    ...cluster,
    first: { version: 1, layout: needed },
    steps: [{ line: 'deploy', release: { version: 2, layout: needed } }, loss, chore],
  });
});

test('a week repeats exactly, also if it works with real files', async () => {
  const week = namedWeeks['restart does not run a migration that is newer than the restored backup'];
  const short = { ...week, steps: week.steps.slice(0, 1) };
  assert.equal(await passes(short), await passes(short));
});

test.run();
