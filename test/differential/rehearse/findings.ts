// Replays each finding of `shoal check` in examples/check/ on a real Kubernetes with fake nodes. The flaw must do its harm
// there, and do none with the printed patch, or with the correction if no patch was printed.
// Use a throwaway cluster without nodes. GRACE is its --node-monitor-grace-period, in seconds.
//
//     npm run differential -- check KUBECONFIG [PATTERN]

import { readFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import { flaws, reportOf } from './collection.ts';
import { startReplays } from './replay.ts';

const [kubeconfig, pattern = ''] = process.argv.slice(2);
if (kubeconfig === undefined) {
  console.error('usage: npm run differential -- check KUBECONFIG [PATTERN]');
  process.exit(2);
}

/** What fake nodes lack. They would only repeat what the simulator assumes. */
const unjudged = {
  'autoscaler-without-request': 'metrics',
  'egress-without-dns': 'a network',
  'hook-before-database': 'programs',
  'no-readiness-probe': 'programs',
  'peers-not-published': 'programs',
  'probe-port-unnamed': 'probes',
};
const casesAtOnce = 12;

const read = (file) => parseAllDocuments(readFileSync(file, 'utf8')).map((document) => document.toJS());
const cases = [];
for (const flaw of flaws.filter(({ name }) => new RegExp(pattern).test(name))) {
  if (flaw.name in unjudged) console.log(`not judged  ${flaw.name}: it needs ${unjudged[flaw.name]}`);
  else cases.push({ ...flaw, found: (await reportOf(flaw, 'flawed')).findings.find(({ fails }) => fails) });
}

const { replay, kubectl } = await startReplays(kubeconfig, Number(process.env.GRACE ?? 50));

/** By kubectl, so that the patch is shown to mean the same there. */
async function withPatch(objects, patches) {
  let result = objects;
  for (const patch of patches) {
    const target = result.find(({ kind, metadata }) => kind === patch.kind && metadata.name === patch.metadata.name);
    result = result.filter((each) => each !== target);
    if (patch.$patch === 'delete') continue;
    const args = ['patch', '--local', '-f', '-', '-o', 'json', '-p', JSON.stringify(patch)];
    result.push(target === undefined ? patch : JSON.parse(await kubectl(args, target)));
  }
  return result;
}

async function judge({ name, flawed, fixed, from, found: { rule, plan, patch } }) {
  const released = from && read(from[0]);
  const cured = patch ? await withPatch(read(flawed), patch) : read(fixed);
  const [harms, left] = await Promise.all([
    replay(name, plan, read(flawed), released),
    replay(`${name}-cured`, plan, cured, released),
  ]);
  const agrees = harms.has(rule) && left.size === 0;
  const text = (found) => [...found].map((pair) => pair.join(': ').slice(0, 200)).join('; ') || 'no harm';
  console.log(
    `${agrees ? 'confirmed' : 'DISAGREES'}   ${name}, ${plan}\n    flawed: ${text(harms)}\n    ${patch ? 'patched' : 'corrected'}: ${text(left)}`,
  );
  return agrees;
}

const confirmed = [];
const queue = cases.values();
await Promise.all(
  Array.from({ length: casesAtOnce }, async () => {
    for (const each of queue)
      if (await judge(each).catch((error) => console.log(`FAILED      ${each.name}: ${error.stack}`)))
        confirmed.push(each);
  }),
);
const patches = (list) => list.filter(({ found }) => found?.patch).length;
console.log(
  `Kubernetes confirms ${confirmed.length} of ${cases.length} findings, and ${patches(confirmed)} of ${patches(cases)} patches.`,
);
process.exit(confirmed.length === cases.length ? 0 : 1);
