// Sends the same requests, and then the same sequences of changes, to Shoal and to Kubernetes and prints what differs.
// Exits with 1 if a difference is not listed in known.ts. Use throwaway clusters with one node each: it creates and
// deletes objects of every kind. PATTERN picks kinds, and sequences by their names, which start with `sequence`.
//
//     npm run differential -- api SHOAL_KUBECONFIG KUBERNETES_KUBECONFIG [PATTERN]

import { readFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import { connect } from './client.ts';
import { differences, normalize } from './compare.ts';
import { workloadEvents } from './events.ts';
import { known } from './known.ts';
import { exercise, groupPath } from './requests.ts';
import { sequences } from './sequences/cases.ts';
import { runSequence } from './sequences/run.ts';

const [shoalConfig, kubernetesConfig, pattern = ''] = process.argv.slice(2);
if (kubernetesConfig === undefined) {
  console.error('usage: npm run differential -- api SHOAL_KUBECONFIG KUBERNETES_KUBECONFIG [PATTERN]');
  process.exit(2);
}
const clients = await Promise.all([shoalConfig, kubernetesConfig].map((config) => connect(config)));
const onBoth = (work) => Promise.all(clients.map(work));
const samples = ['kinds/lifecycles.yaml', 'differential/objects.yaml']
  .flatMap((file) => parseAllDocuments(readFileSync(`test/data/${file}`, 'utf8')).map((document) => document.toJS()))
  .filter(({ object }) => new RegExp(pattern).test(object.kind));

const sequencesAtOnce = 6;
const seen = new Set();
const explained = new Map();
let unexplained = 0;
let requests = 0;

function report(kind, step, shoal, kubernetes) {
  requests += 1;
  for (const difference of differences(shoal, kubernetes)) {
    if (seen.has(kind + difference)) continue;
    seen.add(kind + difference);
    count(`${kind} [${step}] ${difference}`);
  }
}

const reasonFor = (line) => known.find(({ matches }) => matches.some((match) => match.test(line)))?.reason;

function count(line) {
  const reason = reasonFor(line);
  if (reason === undefined) {
    unexplained += 1;
    console.log(line);
  } else {
    explained.set(reason, (explained.get(reason) ?? 0) + 1);
  }
}

async function discover({ send }, { apiVersion, kind }) {
  const { resources = [] } = (await send('GET', groupPath(apiVersion))).body;
  const found = resources.find((each) => each.kind === kind && !each.name.includes('/'));
  if (found === undefined) return undefined;
  const subresources = resources
    .map(({ name }) => name.split('/'))
    .filter(([parent]) => parent === found.name)
    .flatMap(([, ...child]) => child)
    .sort()
    .join(' ');
  return { ...found, verbs: found.verbs.sort().join(' '), subresources, storageVersionHash: undefined };
}

function inNamespace(work) {
  const name = `diff-${Date.now().toString(36)}`;
  return onBoth(async (client) => {
    await client.send('POST', '/api/v1/namespaces', { metadata: { name } });
    await client.send('POST', `/api/v1/namespaces/${name}/serviceaccounts`, { metadata: { name: 'default' } });
    try {
      return await work(client, name);
    } finally {
      await client.send('DELETE', `/api/v1/namespaces/${name}`);
    }
  });
}

for (const sample of samples) {
  const { kind } = sample.object;
  const resources = await onBoth((client) => discover(client, sample.object));
  report(kind, 'discovery', ...resources);
  if (resources.includes(undefined)) continue;
  const [shoal, kubernetes] = await inNamespace((client, namespace) =>
    exercise(client, sample, resources[1], namespace),
  );
  for (const step of Object.keys(shoal).filter((name) => name in kubernetes)) {
    report(kind, step, normalize(step, shoal[step]), normalize(step, kubernetes[step]));
  }
}
if (new RegExp(pattern).test('Event')) report('Event', 'workloads', ...(await inNamespace(workloadEvents)));

const picked = sequences.filter(({ name }) => new RegExp(pattern).test(`sequence ${name}`)),
  waiting = picked.entries();
const judge = { isKnown: (line) => reasonFor(line) !== undefined, report: count },
  runId = Date.now().toString(36);
await Promise.all(
  Array.from({ length: sequencesAtOnce }, async () => {
    for (const [at, sequence] of waiting) await runSequence(clients, sequence, `diff-${runId}-${at}x`, judge);
  }),
);

for (const [reason, times] of explained) console.log(`known (${times}): ${reason}`);
const kinds = new Set(samples.map(({ object }) => object.kind)).size;
const changes = picked.flatMap(({ steps }) => steps).length;
console.log(
  `${requests} requests for ${kinds} kinds, ${changes} changes in ${picked.length} sequences: ${unexplained} unexplained differences`,
);
process.exit(unexplained === 0 ? 0 : 1);
