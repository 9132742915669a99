// Fills three simulated machines with services that request no memory, and fails each node to test whether
// `shoal status` predicted the outcome. Arguments: [SEEDS [PERCENT…]]. It fails if a service is killed after the
// node failure, or stays down although the status said "survives". It also fails if the status gives more than one
// false alarm in ten on machines that are at most half full.

import { onSmallMachines, service } from '../sim/small-machines.ts';

const [seeds = 30, ...given] = process.argv.slice(2).map(Number);
/** The memory left for pods on a 2 GiB node, after the peer, Docker and the eviction threshold. */
const roomMiB = 1700;

/** Random memory sizes in MiB for twelve services. The largest may be 40 times the smallest. */
function drawSizes(seed, percent) {
  let state = seed * 7919;
  const random = () => (state = (state * 48271) % 2147483647) / 2147483647;
  const weights = Array.from({ length: 12 }, () => 40 ** random());
  const sum = weights.reduce((a, b) => a + b);
  return weights.map((weight) => Math.min(1500, Math.round(((weight / sum) * 3 * roomMiB * percent) / 100)));
}

function play(seed, percent, node) {
  const sizes = drawSizes(seed, percent);
  return onSmallMachines({ roomMiB, sizes, seed }, async (site) => {
    const services = sizes.map((mib, i) => service(`s${i}`, mib));
    const isAnyDown = () => services.some(({ metadata }) => site.nodeOf(metadata.name) === undefined);
    for (let at = 0; at < services.length; at += 3) await site.deploy(...services.slice(at, at + 3));
    await site.cluster.sleep(20_000);
    const { survival } = await site.get('status');
    const killsBefore = site.kills().length;
    site.fail(node);
    for (let minutes = 0; minutes < 4 && isAnyDown(); minutes++) await site.cluster.sleep(60_000);
    await site.cluster.sleep(15_000);
    return {
      promised: survival.verdict === 'yes',
      killedBefore: killsBefore > 0,
      killed: site.kills().length > killsBefore,
      down: isAnyDown(),
    };
  });
}

for (const percent of given.length > 0 ? given : [40, 50, 60]) {
  const found = { killedBefore: [], killed: [], recovered: [], foretold: [], broken: [] };
  for (let seed = 1; seed <= seeds; seed++) {
    const runs = [];
    for (const node of ['node-1', 'node-2', 'node-3']) runs.push(await play(seed, percent, node));
    const any = (key) => runs.some((run) => run[key]);
    if (any('killedBefore')) found.killedBefore.push(seed);
    if (any('killed')) found.killed.push(seed);
    if (!any('down')) found.recovered.push(seed);
    if (any('promised')) found[any('down') ? 'broken' : 'foretold'].push(seed);
    const outcomes = Object.keys(found).filter((key) => found[key].includes(seed));
    console.log(`${percent}%, seed ${seed}: ${outcomes.join(', ') || 'a service stays down, as the status warned'}`);
  }
  const named = (list) => (list.length === 0 ? 'none' : list.join(', '));
  console.log(`${percent}% full, ${seeds} seeds:`);
  console.log(
    `  ${found.recovered.length} recover from each loss, and ${found.foretold.length} of those said "survives"`,
  );
  console.log(
    `  seeds that killed a service before the failure: ${named(found.killedBefore)}; after it: ${named(found.killed)}`,
  );
  console.log(`  seeds that said "survives" and left a service down: ${named(found.broken)}`);
  if (percent <= 50 && found.foretold.length < 0.9 * found.recovered.length) process.exitCode = 1;
  if (found.killed.length + found.broken.length > 0) process.exitCode = 1;
}
