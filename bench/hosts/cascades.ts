// Holds the simulator's traffic model against a real service on three hosts, of which one is cut off and comes back.
// It measures the service without faults, prints the predictions, and only then runs the faults: first for each
// setting, then for loads around the highest safe one. Needs root, Docker, gcc and an idle machine.
// `npm run bench cascades FILE.json` takes other settings, in the form of cascades/settings.ts. The first one that
// ends in a retry storm gives the highest safe load.

import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { printTable } from '../figures.ts';
import { assert } from '../../cluster/assert.ts';
import { findCapacity, runScenario } from '../../sim/index.ts';
import { patienceMs, startHostCluster } from '../../test/e2e/host-cluster.ts';
import { deploy, importService, sendLoad } from './cascades/hosts.ts';
import { defaults, scenario, settings as usualSettings, timeline } from './cascades/settings.ts';
import { runTrial } from '../../test/trials/runner/trial.ts';

const [file] = process.argv.slice(2);
const given = file === undefined ? usualSettings : JSON.parse(readFileSync(file, 'utf8'));
const settings = given.map((setting) => ({ ...defaults, ...setting }));
const ladder = [0.8, 0.87, 0.94, 1, 1.07, 1.14, 1.21];

const cluster = await startHostCluster({ lans: [0, 0, 0], inMemory: true });
const first = cluster.peer(1);
await runTrial({ cluster }, async () => {
  await importService(cluster);
  await deploy(cluster, settings);
  const measured = await measure();
  const predicted = [];
  for (const [i, setting] of settings.entries()) {
    predicted.push((await runScenario(scenario(setting, measured[i]))).traffic.clients[0]);
  }
  const varied = Math.max(
    0,
    predicted.findIndex(({ staysDown }) => staysDown?.loop === 'retries'),
  );
  const safeRate = (await findCapacity(scenario(settings[varied], measured[varied]))).rates[settings[varied].name];
  printTable(
    `Predictions. The highest safe load of ${settings[varied].name} is ${safeRate} requests a second.`,
    ['setting', 'time (ms)', 'CPU (ms)', 'start (s)', 'success', 'recovers', 'loop'],
    settings.map(({ name }, i) => [
      name,
      ...[measured[i].timeMs, measured[i].cpuMs, measured[i].startupMs / 1000].map((value) => value.toFixed(1)),
      percent(predicted[i].success),
      verdict(predicted[i].recoverySeconds),
      predicted[i].staysDown?.loop ?? '-',
    ]),
  );

  const outcomes = [];
  // All hosts share this machine's cores. Settings that compute run apart, so that the others' storms don't starve them.
  for (const wave of Map.groupBy(settings, ({ cpuMs }) => cpuMs > 0).values()) {
    await deploy(cluster, wave);
    for (const [i, outcome] of (await cutAndHeal(wave)).entries()) outcomes[settings.indexOf(wave[i])] = outcome;
  }
  const rungs = ladder.map((factor, i) => ({
    ...settings[varied],
    name: `rung-${i}`,
    rate: Math.round(safeRate * factor),
  }));
  await deploy(cluster, rungs);
  const climbed = await cutAndHeal(rungs);

  const firstDown = climbed.findIndex(({ recoverySeconds }) => recoverySeconds === null);
  const realRate = rungs[firstDown - 1]?.rate;
  const right = outcomes.filter(
    (real, i) => (real.recoverySeconds === null) === (predicted[i].recoverySeconds === null),
  );
  console.log(
    `Right about recovery in ${right.length} of ${settings.length}. Highest safe load: ${safeRate}, really ${realRate}.`,
  );
  const reassured = settings.filter(
    (_, i) => outcomes[i].recoverySeconds === null && predicted[i].recoverySeconds !== null,
  );
  assert(reassured.length === 0, `wrongly reassuring about ${reassured.map(({ name }) => name).join(', ')}`);
  assert(right.length >= settings.length * (7 / 8), 'wrong about recovery too often');
  assert(Math.abs(safeRate / realRate - 1) <= 0.15, 'the highest safe load is off by more than 15%');
});

/** At a third of each setting's load, requests hardly wait. Start-up is timed with a new pod of each, as after a fault. */
async function measure() {
  const results = await sendLoad(
    cluster,
    settings.map((each) => ({ ...each, rate: each.rate / 3, retries: 0, timeoutMs: 10_000 })),
    60,
  );
  await first.kubectl('delete', 'pods', '--field-selector=spec.nodeName=host-3', '--wait=false');
  const pods = await cluster.readyPods('app', settings.length * 3);
  const readyMs = ({ metadata, status }) =>
    Date.parse(status.conditions.find(({ type }) => type === 'Ready').lastTransitionTime) -
    Date.parse(metadata.creationTimestamp);
  return settings.map(({ name, waitMs }, i) => {
    // Settings with the same program share their samples.
    const same = results.filter((_, j) => settings[j].waitMs === waitMs && settings[j].cpuMs === settings[i].cpuMs);
    const counts = same.flatMap((result) => result.counts);
    const newest = pods.filter(({ metadata }) => metadata.labels.app === name).at(-1);
    return {
      timeMs: sum(counts, 'totalMs') / sum(counts, 'succeeded'),
      cpuMs: sum(same, 'cpuMs') / same.length,
      // The simulated readiness probe adds half of its period again.
      startupMs: readyMs(newest) - 1000,
    };
  });
}

async function cutAndHeal(those) {
  const { cutAt, cutFor, seconds } = timeline;
  const results = await sendLoad(cluster, those, seconds, async () => {
    await sleep(cutAt * 1000);
    cluster.peer(3).cut();
    await sleep(cutFor * 1000);
    cluster.peer(3).heal();
  });
  await first.kubectl('wait', '--for=condition=Ready', 'node/host-3', `--timeout=${patienceMs}ms`);
  const outcomes = results.map(({ counts }) => {
    // Real seconds are noisy, so they are judged five at a time.
    const lastBad = counts.findLastIndex((_, i) => i + 5 <= seconds && successOf(counts.slice(i, i + 5)) < 0.9);
    const recovered = successOf(counts.slice(-30)) >= 0.95;
    return {
      success: successOf(counts),
      recoverySeconds: recovered ? Math.max(0, lastBad + 1 - cutAt - cutFor) : null,
    };
  });
  printTable(
    'On three hosts',
    ['setting', 'requests a second', 'success', 'recovers', 'success by 5 s, in ninths'],
    those.map(({ name, rate }, i) => [
      name,
      String(rate),
      percent(outcomes[i].success),
      verdict(outcomes[i].recoverySeconds),
      course(results[i].counts),
    ]),
  );
  return outcomes;
}

function sum(items, key) {
  return items.reduce((total, item) => total + item[key], 0);
}

function successOf(counts) {
  return sum(counts, 'succeeded') / sum(counts, 'requests');
}

function course(counts) {
  return counts.flatMap((_, i) => (i % 5 === 0 ? Math.floor(9 * successOf(counts.slice(i, i + 5))) : [])).join('');
}

function percent(share) {
  return `${(share * 100).toFixed(0)}%`;
}

function verdict(seconds) {
  return seconds === null ? 'never' : `after ${Math.round(seconds)} s`;
}
