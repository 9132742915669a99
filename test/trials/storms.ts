// Checks that no single object or client takes the cluster down. Each case runs on three hosts, and fails if a
// peer dies, there is an election, or a healthy pod is lost.
//
//     npm run trial -- storms [CASE…] [--heap MB] [--cgroup MB] [--shoal COMMAND]
//
// The cases are in storms/cases.ts. `--heap` limits each peer's heap, and `--cgroup` all of its memory. `--shoal` runs
// another build, such as the last release.

import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { printTable } from '../../bench/figures.ts';
import { assert } from '../../cluster/assert.ts';
import { printLogs } from '../e2e/host-cluster.ts';
import { cases } from './storms/cases.ts';
import { startStage } from './storms/stage.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    heap: { type: 'string', default: '0' },
    cgroup: { type: 'string', default: '0' },
    shoal: { type: 'string', default: fileURLToPath(new URL('../../runtime/cli/shoal', import.meta.url)) },
    inside: { type: 'boolean' },
  },
});
const chosen = positionals.length > 0 ? positionals : Object.keys(cases);
for (const name of chosen)
  assert(name in cases, `no case is named ${name}; there are ${Object.keys(cases).join(', ')}`);

let stage = null;

/** Cases without needs of their own share a cluster, until one fails or leaves it full. */
async function play(name) {
  const { run, fills = false, ...needs } = cases[name];
  const hasNeeds = Object.keys(needs).length > 0;
  if (hasNeeds) await closeStage();
  stage ??= await startStage({ ...needs, shoal: values.shoal, heapMb: +values.heap, cgroupMb: +values.cgroup });
  const { note, failure } = await run(stage).then(
    (said) => ({ note: said, failure: null }),
    (error) => ({ note: '', failure: error.message }),
  );
  const { deaths, elections, podsLost, peakMb } = await stage.damage();
  const held = failure === null && deaths === 0 && elections === 0 && podsLost === 0;
  if (!held) printLogs(stage.peers);
  console.log(`${name}: ${held ? 'held' : 'FAILED'}: ${failure ?? note}`);
  if (!held || fills || hasNeeds) await closeStage();
  return { held, row: [name, held ? 'yes' : 'NO', deaths, elections, podsLost, peakMb.join(', ')].map(String) };
}

async function closeStage() {
  await stage?.close();
  stage = null;
}

// The clients run in this process, so it needs a network namespace of its own, which it plugs into each cluster's LAN.
if (values.inside !== true) {
  const again = ['--net', process.execPath, ...process.argv.slice(1), '--inside'];
  process.exit(spawnSync('unshare', again, { stdio: 'inherit' }).status ?? 1);
}
const results = [];
try {
  for (const name of chosen) results.push(await play(name));
} finally {
  await closeStage();
}
printTable(
  `Storms, with ${+values.heap ? `a heap of ${values.heap} MB` : "Node's default heap"}` +
    (+values.cgroup ? `, in cgroups of ${values.cgroup} MB` : ''),
  ['case', 'held', 'deaths', 'elections', 'healthy pods lost', 'peak memory so far (MB)'],
  results.map(({ row }) => row),
);
process.exit(results.every(({ held }) => held) ? 0 : 1);
