// Docker Compose is the judge: seeded edits of a project must look the same to a user on both. The guide lists the
// differences that are allowed. SHOAL_COMPOSE_SEEDS=1..30 runs other seeds, and plants no faults.

import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { needingCompose } from './compose/desk.ts';
import { differencesIn, makeImages } from './compose/differences.ts';
import { editKinds, stepsOf } from './compose/edits.ts';
import { shoalCommand, startHostCluster } from './host-cluster.ts';
import type { HostPeer } from './host-cluster.ts';

const usualSeeds = [11, 12],
  edits = 4;
const seeds =
  process.env['SHOAL_COMPOSE_SEEDS']?.split(',').flatMap((range) => {
    const [first = NaN, last = first] = range.split('..').map(Number);
    return Array.from({ length: last - first + 1 }, (_, index) => first + index);
  }) ?? usualSeeds;
/** These keep two cores busy. */
const projectsAtOnce = 3;

function withPlantedFaults(host: HostPeer): Promise<string[]> {
  const steps = stepsOf(0, 0).map((step) => ({
    ...step,
    services: step.services.slice(0, 1).map((service) => ({ ...service, variables: { EMPTY: '' } })),
  }));
  const updates = steps.map((step) => ({ ...step, services: step.services.map((each) => ({ ...each, version: 2 })) }));
  const hook = fileURLToPath(new URL('compose/planted-faults.ts', import.meta.url));
  return differencesIn(host, 'planted', [...steps, ...updates], shoalCommand.toSpliced(1, 0, `--import=${hook}`));
}

test('the usual seeds make every kind of edit', () => {
  const made = usualSeeds.flatMap((seed) => stepsOf(seed, edits).map(({ kind }) => kind));
  assert.equal(
    editKinds.filter((kind) => !made.includes(kind)),
    [],
  );
});

needingCompose(test)('seeded edits show no undocumented difference, and planted faults do', async () => {
  const cluster = await startHostCluster({ lans: [0], inMemory: true }),
    host = cluster.peer(1);
  try {
    await makeImages(host);
    const waiting = [...seeds],
      found: string[] = [];
    async function work(): Promise<void> {
      for (let seed; (seed = waiting.shift()) !== undefined;) {
        const own = await differencesIn(host, `seed-${seed}`, stepsOf(seed, edits));
        console.log(own.join('\n') || `seed-${seed}: the same`);
        found.push(...own);
      }
    }
    const [planted] = await Promise.all([
      seeds === usualSeeds ? withPlantedFaults(host) : null,
      ...Array.from({ length: projectsAtOnce }, work),
    ]);
    assert.ok(seeds.length > 0, 'SHOAL_COMPOSE_SEEDS takes seeds and ranges, such as 3,7..30');
    assert.equal(found, []);
    if (planted === null) return;
    assert.match(planted.join('\n'), /step 1 .*app0 files:\/cache/);
    assert.match(planted.join('\n'), /step 0 .*app0 env:EMPTY/);
  } finally {
    await cluster.close();
  }
});

test.run();
