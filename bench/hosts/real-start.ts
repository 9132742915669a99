// Times how long three disposable hosts take until their nodes are ready: from nothing, and again for each further seed.
// The limits are 30 s and 15 s. It needs root, an otherwise idle machine, and the named images in your Docker.
//
//   npm run bench real-start -- IMAGE…

import { loadavg } from 'node:os';
import * as assert from 'uvu/assert';
import { openRig } from '../../runtime/rig/rig.ts';
import { endWithUs } from '../../test/ending.ts';
import { runTrial } from '../../test/trials/runner/trial.ts';
import { until } from '../../test/until.ts';

const seeds = 4;
const firstSecondsMax = 30;
const nextSecondsMax = 15;

const nodes = ['a', 'b', 'c'].map((name) => ({ name }));
let startMs = performance.now();
const seconds = () => Math.round((performance.now() - startMs) / 100) / 10;
const onProgress = (message) => console.log(`${seconds()} s: ${message}`);

console.log(`load ${loadavg()[0].toFixed(1)}`);
const rig = await openRig({ nodes, images: { names: process.argv.slice(2), archives: [] }, onProgress });
endWithUs({ close: rig.close, kill: () => undefined });
const [first] = rig.hosts;

async function areNodesReady() {
  const { stdout } = await first.run(['kubectl', '--kubeconfig', `${first.peerDir}/kubeconfig`, 'get', 'nodes']);
  return stdout.match(/ Ready /g)?.length === nodes.length;
}

const times = [];
await runTrial({ stage: rig }, async () => {
  for (let seed = 1; seed <= seeds; seed++) {
    await rig.startCluster();
    await until('the nodes to be ready', areNodesReady);
    onProgress(`seed ${seed} can start`);
    times.push(seconds());
    startMs = performance.now();
  }
});
assert.ok(times[0] <= firstSecondsMax, `the first seed took ${times[0]} s`);
assert.ok(Math.max(...times.slice(1)) <= nextSecondsMax, `the next seeds took ${times.slice(1).join(', ')} s`);
