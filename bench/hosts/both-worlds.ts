// Plays five scenarios on real hosts and in the simulator, and compares their downtimes.
// The simulator gets the times of the image's start and the hosts' boots from the real runs. It fails where the two differ by more than
// 3 s and a fifth. Run it on an idle computer, as root. Arguments choose scenarios by name.
// Needs root and Docker.

import { join } from 'node:path';
import { runScenario } from '../../sim/index.ts';
import { withoutPulls } from '../../sim/real/manifests.ts';
import { openRigFor } from '../../sim/real/rig.ts';
import { runOnRig } from '../../sim/real/run.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { wholeOutputLines } from '../../sim/scenario/output/pod-output.ts';
import { textTable } from '../../sim/scenario/output/table.ts';
import { runTrial } from '../../test/trials/runner/trial.ts';

const labels = { app: 'server' };
const container = {
  name: 'main',
  image: 'server',
  readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1 },
  volumeMounts: [{ name: 'data', mountPath: '/data' }],
};

function workload(kind, volume) {
  const spec = {
    terminationGracePeriodSeconds: 2,
    // Away from the first leader, so that the scenario decides whether there is an election.
    nodeSelector: { role: 'server' },
    containers: [container],
    volumes: [{ name: 'data', ...volume }],
  };
  const template = { metadata: { labels }, spec };
  return {
    apiVersion: 'apps/v1',
    kind,
    metadata: { name: 'server' },
    spec: { selector: { matchLabels: labels }, template },
  };
}

function withClaim(storageClassName) {
  const spec = { storageClassName, accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '64Mi' } } };
  const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data' }, spec };
  return [claim, workload('StatefulSet', { persistentVolumeClaim: { claimName: 'data' } })];
}

const stateless = [workload('Deployment', { emptyDir: {} })];
const onItsNode = (action, rest) => ({ when: { printed: 'started' }, after: '2s', [action]: 'that node', ...rest });
const scenarios = {
  'node-lost': { duration: '25s', manifests: stateless, faults: [onItsNode('kill')] },
  'power-cut': { duration: '25s', manifests: withClaim('local'), faults: [onItsNode('kill', { for: '5s' })] },
  'replicated-failover': { duration: '35s', manifests: withClaim('replicated'), faults: [onItsNode('kill')] },
  'drain-and-crash': {
    duration: '20s',
    manifests: stateless,
    faults: [onItsNode('drain'), { at: '12s', crash: 'pod app=server' }],
  },
  blackout: { duration: '30s', manifests: stateless, faults: [{ at: '2s', kill: 'all', for: '3s' }] },
};

const sourceOf = (name, image) => ({
  name,
  root: join(import.meta.dirname, '../../test/data/real'),
  nodes: [{ name: 'first' }, { name: 'server', count: 2, labels: { role: 'server' } }],
  images: [{ match: 'server', program: 'server.js', ...image }],
  ...scenarios[name],
});

const median = (seconds) =>
  `${Math.round((seconds.sort((a, b) => a - b)[Math.floor(seconds.length / 2)] ?? 0) * 1000)}ms`;

/** From each pod's placement until its first line. Mounting a claim is not the image's time. */
function startupSeconds({ result, lines }) {
  if (scenarios[result.name].manifests !== stateless) return [];
  return lines.flatMap(({ pod, at, text }) => {
    const placed = result.real.events.find((event) => event.text.startsWith(`Pod ${pod}: Scheduled`));
    return text === 'started without data' ? at - placed.at : [];
  });
}

/** Until a node is ready, which takes a simulated peer no time. Hosts that boot together share this computer's cores. */
const bootSeconds = ({ real, faults }) =>
  real.events
    .filter(({ at, text }) => at > faults[0].to && text.includes(': NodeReady: '))
    .map(({ at }) => at - faults[0].to);

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(scenarios);
const load = async (name) => withoutPulls(await loadScenario(sourceOf(name)));
const { signal } = new AbortController();
const runs = [];
const { rig } = await openRigFor(await load(names[0]), { signal });
await runTrial({ stage: rig }, async () => {
  for (const name of names) {
    const options = { seed: 1, outputChecks: [], allowsPrivileged: false, notes: [], signal, onProgress() {} };
    const run = await runOnRig(rig, await load(name), options);
    console.log([`\n${name}`, ...wholeOutputLines(run.result, run.lines), ...run.result.warnings].join('\n'));
    runs.push(run);
  }
});

const startup = median(runs.flatMap(startupSeconds));
const rows = [['SCENARIO', 'BOOT', 'REAL', 'SIMULATED', '']];
for (const { result } of runs) {
  const bootTime = median(bootSeconds(result));
  const [real] = result.applications;
  const [simulated] = (await runScenario({ ...sourceOf(result.name, { startup }), bootTime })).applications;
  const difference = Math.abs(real.downtimeSeconds - simulated.downtimeSeconds);
  const agrees = real.recovered && simulated.recovered && difference <= Math.max(3, real.downtimeSeconds / 5);
  if (!agrees) process.exitCode = 1;
  rows.push([result.name, bootTime, real.downtimeSeconds, simulated.downtimeSeconds, agrees ? '' : 'differs']);
}
console.log(`\nSeconds of downtime, with startup: ${startup}\n${textTable(rows)}`);
