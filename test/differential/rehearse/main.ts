// Rehearses generated clusters, then causes each one's failure on a real Kubernetes with fake nodes, and compares.
// The real outcome is judged here, from pods alone. Exits with 1 for the reasons in verdict.ts.
// Use a throwaway cluster without nodes.
//
//     npm run differential -- rehearse KUBECONFIG [CASES|times] [FIRST_SEED]
//
// GRACE and TOLERATION are the cluster's --node-monitor-grace-period and default toleration, in seconds.

import { exec, execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { connect as connectLibrary } from '../../../runtime/client/connect.ts';
import { readInventory } from '../../../sdk/inventory.ts';
import { severity, weakFrom } from '../../../sdk/rehearsal.ts';
import { rehearse } from '../../../sim/index.ts';
import { connect } from '../client.ts';
import { generateCase, timedCases } from './cases.ts';
import { patch, startKubelets } from './kubelets.ts';
import { failuresOf } from './verdict.ts';

const [kubeconfig, amount = '40', firstSeed = '1'] = process.argv.slice(2);
if (kubeconfig === undefined || !/^(times|\d+)$/.test(amount) || !/^\d+$/.test(firstSeed)) {
  console.error('usage: npm run differential -- rehearse KUBECONFIG [CASES|times] [FIRST_SEED]');
  process.exit(2);
}
const grace = Number(process.env.GRACE ?? 50),
  toleration = Number(process.env.TOLERATION ?? 300),
  isTimed = amount === 'times';
/** A drain that takes longer is blocked. */
const drainSeconds = isTimed ? 200 : 80;
/** A case is over once its pods haven't changed for this long. */
const quietMs = 15_000;
const casesAtOnce = 14;

const client = await connect(kubeconfig),
  library = connectLibrary({ kubeconfig });
/** By namespace, from the failure on. */
const watched = new Map();
const kubelets = startKubelets(client, grace * 200, (namespace) => watched.get(namespace)?.());

async function until(what, isDone) {
  const deadlineMs = Date.now() + 1000 * (grace + toleration + 300);
  while (!(await isDone())) {
    if (Date.now() > deadlineMs) throw new Error(`timed out waiting until ${what}`);
    await sleep(1000);
  }
}

async function build({ name, objects, nodes, apps, late, drifts }) {
  for (const object of objects) {
    if (object.kind === 'Pod')
      await until('pods can be created', () =>
        library.get({ apiVersion: 'v1', kind: 'ServiceAccount', metadata: { namespace: name, name: 'default' } }),
      );
    await library.create(object);
    if (object.kind === 'Node') await kubelets.boot(object.metadata.name);
    if (object.metadata.name !== nodes.at(-1).name) continue;
    await until(`the nodes of ${name} have no taints`, async () =>
      (await library.list(object, { labelSelector: `case=${name}` })).items.every(
        ({ spec }) => spec.taints === undefined,
      ),
    );
  }
  await until(`${name} runs`, () => apps.every((app) => kubelets.serving(name, app.name) === app.replicas));
  for (const { remove: object, resize, cpu } of drifts) {
    if (object !== undefined) await library.delete(object);
    for (const { metadata } of kubelets.podsOf(name, resize)) {
      const spec = { containers: [{ name: resize, resources: { requests: { cpu } } }] };
      await patch(client, `/api/v1/namespaces/${name}/pods/${metadata.name}/resize`, { spec });
    }
  }
  for (const object of late) await library.create(object);
}

/** What is wrong with an application right now, besides its number of pods. */
function misplacements(namespace, { name, home, podsMax = Infinity, vitalPod }) {
  const serving = kubelets.podsOf(namespace, name).filter(kubelets.serves);
  return [
    ...(serving.some(({ spec }) => spec.nodeName !== (home ?? spec.nodeName)) ? [`${name} left its node`] : []),
    ...(serving.length > podsMax ? [`${name} has two writers`] : []),
    ...(vitalPod !== undefined && serving.every(({ metadata }) => metadata.name !== vitalPod)
      ? [`${vitalPod} is down`]
      : []),
  ];
}

/** Runs the suggested commands as they are printed, and returns the harm that they did. */
async function applyFixes(subject, commands) {
  const { name, apps } = subject;
  const harms = new Set();
  const switchWebhook = webhookSwitch(subject);
  let lastMs = Date.now();
  await switchWebhook();
  watched.set(name, () => {
    lastMs = Date.now();
    for (const app of apps) {
      if (kubelets.serving(name, app.name) < app.needs) harms.add(`${app.name} fell below ${app.needs}`);
      for (const harm of misplacements(name, app)) harms.add(harm);
    }
  });
  for (const command of commands) await promisify(exec)(command, { env: { ...process.env, KUBECONFIG: kubeconfig } });
  await until(`the fixes of ${name} have settled`, () => Date.now() - lastMs > quietMs);
  watched.delete(name);
  for (const app of apps) {
    const pods = kubelets.podsOf(name, app.name);
    if (!pods.every(kubelets.serves)) harms.add(`the rollout of ${app.name} is stuck`);
    const budget = await library.get({
      apiVersion: 'policy/v1',
      kind: 'PodDisruptionBudget',
      metadata: { namespace: name, name: app.name },
    });
    app.replicas = pods.length;
    if (budget?.spec.maxUnavailable !== undefined) app.needsAtEnd = app.replicas - budget.spec.maxUnavailable;
  }
  return [...harms];
}

/** No webhook runs on a fake node, so calls are let through for as long as one of its pods would have answered. */
function webhookSwitch({ name, webhookApp }) {
  let current = webhookApp === undefined ? 'Fail' : undefined;
  return async () => {
    const failurePolicy = webhookApp === undefined || kubelets.serving(name, webhookApp) === 0 ? 'Fail' : 'Ignore';
    if (failurePolicy === current) return;
    current = failurePolicy;
    await patch(client, `/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/${name}`, {
      webhooks: [{ name: 'policy.example.com', failurePolicy }],
    });
  };
}

async function fail(subject) {
  const { name, apps, failure } = subject,
    switchWebhook = webhookSwitch(subject);
  const seen = apps.map((app) => ({ ...app, least: app.replicas, ready: app.replicas, downMs: 0 }));
  let lastMs = Date.now(),
    isDrained = failure.kind !== 'drain';
  const misplaced = new Set();
  function look() {
    for (const app of seen) {
      for (const harm of misplacements(name, app)) misplaced.add(harm);
      if (app.ready === 0) app.downMs += Date.now() - lastMs;
      app.ready = kubelets.serving(name, app.name);
      app.least = Math.min(app.least, app.ready);
    }
    lastMs = Date.now();
    void switchWebhook();
  }
  watched.set(name, look);
  const pods = () => apps.flatMap((app) => kubelets.podsOf(name, app.name));
  if (isDrained) {
    for (const node of failure.nodes) kubelets.kill(node);
    look();
    await until(`the dead nodes of ${name} are emptied`, () =>
      pods().every(({ spec }) => !failure.nodes.includes(spec.nodeName)),
    );
  } else {
    const args = ['--kubeconfig', kubeconfig, 'drain', failure.nodes[0], '--force', `--timeout=${drainSeconds}s`];
    isDrained = await new Promise((resolve) => execFile('kubectl', args, (error) => resolve(error === null)));
  }
  const isDecided = (pod) =>
    pod.status.phase === 'Running' ||
    kubelets.isStuck(pod) ||
    pod.status.conditions?.some(({ reason }) => reason === 'Unschedulable');
  const hasReacted = async () =>
    (await library.list({ apiVersion: 'apps/v1', kind: 'ReplicaSet' }, { namespace: name })).items.every(
      ({ metadata, spec, status }) =>
        spec.replicas === 0 ||
        kubelets.podsOf(name, metadata.labels.app).length === spec.replicas ||
        status.conditions !== undefined,
    );
  await until(
    `${name} has settled`,
    async () => Date.now() - lastMs > quietMs && pods().every(isDecided) && (await hasReacted()),
  );
  look();
  watched.delete(name);
  const lacksRoom = (app) =>
    kubelets
      .podsOf(name, app.name)
      .some(({ status }) => status.conditions?.some(({ message }) => message?.includes('Insufficient')));
  const harms = seen.flatMap((app) => [
    ...(app.least < app.needs ? [`${app.name} fell to ${app.least}`] : []),
    ...(app.ready < app.needsAtEnd ? [`${app.name} stays at ${app.ready}`] : []),
    ...(lacksRoom(app) ? [`${app.name} has no room`] : []),
  ]);
  return { seen, harms: [...harms, ...misplaced, ...(isDrained ? [] : ['the drain is blocked'])] };
}

async function remove({ name, objects, late, nodes }) {
  for (const node of nodes) kubelets.kill(node.name);
  for (const object of [...late, ...objects.filter(({ metadata }) => metadata.namespace === undefined)])
    await library.delete(object);
  await client.send('DELETE', `/api/v1/namespaces/${name}/pods?gracePeriodSeconds=0`);
}

const totals = {
  cases: 0,
  harmful: 0,
  falseSurvives: 0,
  falseAlarms: 0,
  unknown: 0,
  wrongCounts: 0,
  wrongTimes: 0,
  fixes: 0,
  harmfulFixes: 0,
};

function compare(
  { name, failure, apps },
  { survives, result, applications, trials: [{ outcomes }] },
  { seen, harms },
  applied,
) {
  const outcomeOf = (app) => outcomes[applications.find(({ id }) => id.endsWith(`/${app.name}`)).id];
  const notes = seen.flatMap((app) => {
    const predicted = outcomeOf(app)?.timeline.at(-1).ready ?? app.replicas;
    return predicted === app.ready ? [] : `${app.name} ends with ${app.ready} ready, not ${predicted}`;
  });
  totals.cases += 1;
  totals.wrongCounts += notes.length;
  if (harms.length > 0) totals.harmful += 1;
  if (applied !== undefined) {
    // An application that suffers now must have been found weak before the fixes.
    const worse = apps.filter(
      (app) => harms.some((harm) => harm.startsWith(`${app.name} `)) && !applied.weak.includes(app.name),
    );
    const wrongs = [...applied.harms, ...worse.map((app) => `${app.name} is worse off`)];
    totals.fixes += applied.fixes.length;
    totals.harmfulFixes += Number(wrongs.length > 0);
    notes.push(
      ...applied.fixes.map(({ description }) => `applied: ${description}`),
      ...wrongs.map((harm) => `HARMFUL FIX: ${harm}`),
    );
  }
  if (result === 'unknown') totals.unknown += 1;
  else if (survives === harms.length > 0) {
    totals[survives ? 'falseSurvives' : 'falseAlarms'] += 1;
    notes.push(survives ? 'FALSE SURVIVES' : 'FALSE ALARM', JSON.stringify(outcomes));
  }
  if (isTimed) {
    const predicted = outcomeOf(seen[0])?.downSeconds,
      observed = seen[0].downMs / 1000;
    if (!(Math.abs(predicted - observed) <= observed / 10)) totals.wrongTimes += 1;
    notes.push(`down for ${observed.toFixed(1)} s, predicted ${predicted} s`);
  }
  console.log(
    [
      `${name} (${apps.map((app) => app.name).join(', ')}), ${failure.flag}: ${harms.join(', ') || 'harmless'}`,
      ...notes,
    ].join('\n  '),
  );
}

const cases = isTimed
  ? timedCases()
  : Array.from({ length: Number(amount) }, (_, i) => generateCase(Number(firstSeed) + i));
// Kubernetes evicts nothing while every zone is down, so this node outlives all cases.
const spare = { apiVersion: 'v1', kind: 'Node', metadata: { name: 'spare' } };
await library.apply(spare);
await kubelets.boot('spare');
for (let first = 0; first < cases.length; first += casesAtOnce) {
  const batch = cases.slice(first, first + casesAtOnce),
    rehearsals = [];
  try {
    await Promise.all(batch.map(build));
    const timings = grace === 50 ? undefined : `nodeGrace=${grace}s`;
    const rehearseCase = (inventory, { name, failure }, fixes) =>
      rehearse(inventory, { failures: [failure.flag], namespaces: [name], timings, fixes });
    const before = await readInventory(library);
    const applied = await Promise.all(
      batch.map(async (subject) => {
        if (!subject.takesFixes) return undefined;
        const { fixes, trials } = await rehearseCase(before, subject, true);
        // Nodes can't be added by a command, and the other fixes may rest on them.
        if (fixes.length === 0 || fixes.some(({ command }) => command === null)) return undefined;
        const weak = Object.entries(trials[0].outcomes).flatMap(([id, outcome]) =>
          severity(outcome) >= weakFrom ? id.split('/')[2] : [],
        );
        return {
          fixes,
          weak,
          harms: await applyFixes(
            subject,
            fixes.map(({ command }) => command),
          ),
        };
      }),
    );
    const inventory = await readInventory(library);
    for (const subject of batch) rehearsals.push(await rehearseCase(inventory, subject, false));
    const observed = await Promise.all(batch.map(fail));
    batch.forEach((subject, i) => compare(subject, rehearsals[i], observed[i], applied[i]));
  } finally {
    await Promise.all(batch.map(remove));
  }
}
await library.delete(spare);
kubelets.stop();
console.log(
  Object.entries(totals)
    .map(([name, count]) => `${name}: ${count}`)
    .join(', '),
);
const failures = failuresOf(totals, cases);
for (const failure of failures) console.error(`FAILED: ${failure}`);
process.exit(failures.length === 0 ? 0 : 1);
