// Compares the lab simulator's model of Kubernetes with a real Kubernetes on fake nodes: how replicas spread over
// zones, and how many pods are evicted after a failure, and when. Use a throwaway cluster.
//
//     npm run differential -- lab KUBECONFIG
//
// GRACE and TOLERATION are the cluster's --node-monitor-grace-period and default toleration, in seconds.

import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectLibrary } from '../../../runtime/client/connect.ts';
import { expandNodes, nodeGroup, zoneLabel } from '../../../sim/scenario/file/nodes.ts';
import { play } from '../../sim/lab-study.ts';
import { connect } from '../client.ts';
import { startKubelets } from '../rehearse/kubelets.ts';

const [kubeconfig] = process.argv.slice(2);
if (kubeconfig === undefined) {
  console.error('usage: npm run differential -- lab KUBECONFIG');
  process.exit(2);
}
const grace = Number(process.env.GRACE ?? 50);
const toleration = Number(process.env.TOLERATION ?? 300);
const watchedSeconds = grace + toleration + 75;
/**
 * How far real and simulated eviction times may differ: one heartbeat interval, plus two of the node controller's 5 s
 * periods.
 */
const slackSeconds = grace / 5 + 10;

const cases = [
  { name: 'pairs', zones: { a: 3, b: 3, c: 3 }, count: 30, replicas: 2, lost: [] },
  { name: 'triples', zones: { a: 1, b: 2, c: 5 }, count: 12, replicas: 3, lost: [] },
  { name: 'whole-zone', zones: { a: 4, b: 6 }, count: 10, replicas: 1, lost: [1, 2, 3, 4, 5, 6] },
  { name: 'most-of-zone', zones: { a: 4, b: 4 }, count: 8, replicas: 1, lost: [1, 2, 3] },
].map(({ name, zones, lost, ...rest }) => {
  const groups = Object.entries(zones).map(([zone, count]) => ({
    name: `${name}-${zone}`,
    count,
    zones: [`${name}-${zone}`],
    labels: { case: name },
  }));
  return {
    ...rest,
    name,
    groups,
    nodes: expandNodes(groups.map((group) => nodeGroup.parse(group))),
    lost: lost.map((n) => `${name}-b-${n}`),
  };
});

const library = connectLibrary({ kubeconfig });
const client = await connect(kubeconfig);
const kubelets = startKubelets(client, grace * 200, () => {});

async function until(what, isDone) {
  const deadlineMs = Date.now() + 180_000;
  while (!(await isDone())) {
    if (Date.now() > deadlineMs) throw new Error(`timed out waiting until ${what}`);
    await sleep(100);
  }
}

const appsOf = ({ count }) => Array.from({ length: count }, (_, i) => `web-${i + 1}`);
const placementsOf = (subject) =>
  appsOf(subject).map((app) => kubelets.podsOf(subject.name, app).map(({ spec }) => spec.nodeName));

async function build(subject) {
  const { name: namespace, nodes, replicas } = subject;
  await library.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } });
  const capacity = { cpu: '4', memory: '8Gi', pods: '110' };
  for (const { name, labels } of nodes) {
    const node = { apiVersion: 'v1', kind: 'Node', metadata: { name, labels }, status: { capacity } };
    await library.create(node);
    await kubelets.boot(name);
    await until(`${name} has no taints`, async () => (await library.get(node)).spec.taints === undefined);
  }
  const containers = [{ name: 'main', image: 'none', resources: { requests: { cpu: '100m', memory: '128Mi' } } }];
  for (const app of appsOf(subject)) {
    const metadata = { labels: { app }, annotations: { 'start-seconds': '0' } };
    const template = { metadata, spec: { containers, nodeSelector: { case: namespace } } };
    const spec = { replicas, selector: { matchLabels: { app } }, template };
    await library.create({ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { namespace, name: app }, spec });
    await until(`${app} runs`, () => kubelets.serving(namespace, app) === replicas);
  }
}

async function observe(subject) {
  const placements = placementsOf(subject);
  const onLostNodes = () =>
    placementsOf(subject)
      .flat()
      .filter((node) => subject.lost.includes(node)).length;
  const exposed = onLostNodes();
  const evictions = [];
  const startMs = Date.now();
  for (const node of subject.lost) kubelets.kill(node);
  while (Date.now() - startMs < watchedSeconds * 1000) {
    await sleep(500);
    while (evictions.length < exposed - onLostNodes()) evictions.push(Math.round((Date.now() - startMs) / 1000));
  }
  return { placements, evictions };
}

async function predict({ groups, count, replicas, lost }) {
  const { events } = await play({
    nodes: groups,
    workload: { services: [{ name: 'web', count, replicas }] },
    faults: lost.map((node) => ({ at: 0, kill: `node ${node}` })),
    policy: { platform: 'kubernetes', timings: { nodeGrace: `${grace}s`, toleration: `${toleration}s` } },
    duration: `${watchedSeconds}s`,
  });
  const first = events.filter(({ event, time }) => event === 'bound' && time === 0);
  return {
    placements: [...Map.groupBy(first, ({ name }) => name).values()].map((own) => own.map(({ node }) => node)),
    evictions: events.filter(({ event }) => event === 'evicted').map(({ time }) => time),
  };
}

function sharingZones({ nodes }, { placements }) {
  const zoneOf = (node) => nodes.find(({ name }) => name === node).labels[zoneLabel];
  return placements.filter((own) => new Set(own.map(zoneOf)).size < own.length).length;
}

await Promise.all(cases.map(build));
const observed = await Promise.all(cases.map(observe));
let differences = 0;
for (const [i, subject] of cases.entries()) {
  const real = observed[i];
  const lab = await predict(subject);
  const agree =
    sharingZones(subject, real) === sharingZones(subject, lab) &&
    real.evictions.length === lab.evictions.length &&
    real.evictions.every((seconds, at) => Math.abs(seconds - lab.evictions[at]) <= slackSeconds);
  differences += Number(!agree);
  console.log(`${subject.name}: ${agree ? 'same' : 'DIFFERENT'}`);
  for (const [side, outcome] of Object.entries({ real, lab })) {
    console.log(
      `  ${side}: ${sharingZones(subject, outcome)} of ${subject.count} share a zone; evictions at [${outcome.evictions}] s`,
    );
  }
}
kubelets.stop();
for (const { name, nodes } of cases) {
  await client.send('DELETE', `/api/v1/namespaces/${name}`);
  for (const node of nodes) await client.send('DELETE', `/api/v1/nodes/${node.name}`);
}
process.exit(differences === 0 ? 0 : 1);
