// Gives seeded cases to kube-scheduler and to Shoal's scheduler. They must agree on whether a pod can be placed and
// on why not, and kube-scheduler's node must pass Shoal's filters. Exits with 1 otherwise. Use a throwaway cluster.
//
//     npm run differential -- scheduler KUBECONFIG [CASES] [FIRST_SEED]

import { placePod, prepareChecks } from '../../../actors/leader/scheduler/placement.ts';
import { defaultProfile } from '../../../actors/leader/scheduler/profile.ts';
import { candidateOf } from '../../../cluster/objects/kinds/requests.ts';
import { createGenerator } from './cases.ts';
import { openMirror } from './mirror.ts';

/** Few enough to finish before Kubernetes notices that the nodes have no kubelet. */
const casesPerSeed = 20;

const [kubeconfig, ...numbers] = process.argv.slice(2);
const [cases = 1_000, firstSeed = 1] = numbers.map(Number);
if (kubeconfig === undefined || ![cases, firstSeed].every((n) => Number.isSafeInteger(n) && n > 0)) {
  console.error('usage: npm run differential -- scheduler KUBECONFIG [CASES] [FIRST_SEED]');
  process.exit(2);
}

const mirror = await openMirror(kubeconfig);
const totals = { cases: 0, unplaceable: 0, differences: 0 };
try {
  for (let seed = firstSeed; totals.cases < cases; seed++) await runSeed(seed);
} finally {
  await mirror.close();
}
console.log(`${totals.cases} cases, ${totals.unplaceable} unplaceable, ${totals.differences} differences`);
process.exitCode = totals.differences === 0 ? 0 : 1;

async function runSeed(seed) {
  const names = Array.from({ length: 3 + (seed % 6) }, (_, n) => `differential-${seed}-${n}`);
  const { random, pick, ...generate } = createGenerator(seed, names, mirror.namespaces);
  const nodes = names.map(generate.node);
  await mirror.addNodes(nodes);
  const withoutEvictions = nodes.filter(({ spec }) => !spec.taints?.some(({ effect }) => effect === 'NoExecute'));
  // Some seeds start almost empty, for the rule that the first pod of an affinity group may go anywhere.
  for (let left = random.below(2 * withoutEvictions.length + 1); left > 0; left--) {
    const pod = generate.pod(`placed-${seed}-${left}`);
    pod.spec.nodeName = pick(withoutEvictions).metadata.name;
    await mirror.addPod(pod, { terminating: random.chance(1, 8) });
  }
  for (let n = 0; n < casesPerSeed && totals.cases < cases; n++) {
    await compare(mirror.confine(generate.pod(`case-${seed}-${n}`)));
  }
  await mirror.clear();
}

async function compare(pod) {
  const { view } = mirror,
    candidate = candidateOf(pod);
  const ours = placePod(candidate, view),
    theirs = await mirror.schedule(pod);
  const objections =
    theirs.node === null
      ? []
      : prepareChecks(candidate, view, defaultProfile).flatMap(({ check }) => check(view.nodes.get(theirs.node)));
  totals.cases += 1;
  if (theirs.node === null) totals.unplaceable += 1;
  const bothPlace = ours.node !== null && theirs.node !== null && objections.length === 0;
  const bothRefuse = ours.node === null && theirs.node === null && sameReasons(ours.message, theirs.message);
  if (bothPlace || bothRefuse) return;
  totals.differences += 1;
  console.log(`${pod.metadata.name}\n  kube-scheduler: ${theirs.node ?? theirs.message}`);
  console.log(`  Shoal: ${objections.join(', ') || (ours.node ?? ours.message)}\n  ${JSON.stringify(pod)}`);
}

/** Whether both messages give each reason for the same number of nodes. */
function sameReasons(ours, theirs) {
  // For a pod that names its nodes, kube-scheduler gives no reasons for the other nodes.
  return theirs.includes("didn't satisfy plugin(s) [NodeAffinity]") || reasonsIn(ours) === reasonsIn(theirs);
}

function reasonsIn(message) {
  // Only some versions of Kubernetes name the taint.
  const [sentence] = message.replaceAll(/taint \{.*?\}/g, 'taint(s)').split(/\.(?: |$)/);
  return [...sentence.matchAll(/[:,] (\d+) ([^,]+)/g)]
    .flatMap(([, nodes, reason]) => Array(Number(nodes)).fill(reason))
    .sort()
    .join();
}
