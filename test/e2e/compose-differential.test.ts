// Docker Compose is the judge: generated projects must look the same to a user on both, step by step. The guide lists
// the differences that are allowed. SHOAL_COMPOSE_SEEDS=1..30 runs other seeds, and plants no faults.
// SHOAL_COMPOSE_CHECKOUT names another checkout to judge.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { readOutline } from '../../runtime/admin/deploy/compose/compose.ts';
import { seededPicker } from '../file-trees.ts';
import { needingRegistry } from '../registry.ts';
import { needingCompose } from './compose/desk.ts';
import { awkwardValues, detailStepsOf } from './compose/details.ts';
import { differencesIn } from './compose/differences.ts';
import { editKinds, stepsOf, up } from './compose/edits.ts';
import { registry } from './compose/projects.ts';
import { startStage } from './compose/stage.ts';
import type { Stage } from './compose/stage.ts';
import { shoalCommand } from './host-cluster.ts';

const usualSeeds = [12, 13, 14],
  edits = 4;
const seeds =
  process.env['SHOAL_COMPOSE_SEEDS']?.split(',').flatMap((range) => {
    const [first = NaN, last = first] = range.split('..').map(Number);
    return Array.from({ length: last - first + 1 }, (_, index) => first + index);
  }) ?? usualSeeds;
const checkout = process.env['SHOAL_COMPOSE_CHECKOUT'],
  shoal = checkout ? [process.execPath, join(checkout, 'runtime/cli/shoal.ts')] : shoalCommand;
/** These keep two cores busy. */
const projectsAtOnce = 4;

function withPlantedFaults(stage: Stage): Promise<string[]> {
  const steps = [1, 2].map((release) => ({
    kind: 'new image',
    commands: [up],
    release,
    files: {},
    file: { services: { app0: { image: `${registry}/keeping:${release}`, environment: { EMPTY: '' } } }, volumes: {} },
  }));
  const hook = fileURLToPath(new URL('compose/planted-faults.ts', import.meta.url));
  return differencesIn(stage, 'planted', steps, shoal.toSpliced(1, 0, `--import=${hook}`));
}

test('the usual seeds take every kind of step', () => {
  const made = usualSeeds.flatMap((seed) => stepsOf(seed, edits).map(({ kind }) => kind));
  assert.equal(
    [...editKinds, 'move in', 'move out'].filter((kind) => !made.includes(kind)),
    [],
  );
});

needingCompose(test)('awkward strings in a compose file are read back unchanged through Compose', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-values-'));
  try {
    const command = awkwardValues(seededPicker(seeds[0]), 2000);
    const app = { image: 'app', command, environment: { ...command }, 'x-shoal': { port: 80 } };
    const escaped = JSON.stringify({ services: { app } }).replaceAll('\u2028', '\\L').replaceAll('\u0085', '\\N');
    writeFileSync(join(dir, 'compose.yaml'), escaped);
    const { services } = await readOutline({ file: [join(dir, 'compose.yaml')], projectName: 'values' });
    assert.equal(services.app, { ...app, networks: { default: null } });
  } finally {
    rmSync(dir, { recursive: true });
  }
});

needingRegistry(test, needingCompose(test))(
  'seeded steps show no undocumented difference, and planted faults do',
  async () => {
    const stage = await startStage(shoal);
    try {
      const waiting = [
        ...seeds.map((seed) => ({ name: `seed-${seed}`, steps: stepsOf(seed, edits) })),
        ...seeds
          .filter((seed) => seed % 3 === 0)
          .map((seed) => ({ name: `details-${seed}`, steps: detailStepsOf(seed) })),
      ];
      const found: string[] = [];
      async function work(): Promise<void> {
        for (let project; (project = waiting.shift()) !== undefined;) {
          const own = await differencesIn(stage, project.name, project.steps, shoal);
          console.log(own.join('\n') || `${project.name}: the same`);
          found.push(...own);
        }
      }
      const [planted] = await Promise.all([
        seeds === usualSeeds ? withPlantedFaults(stage) : null,
        ...Array.from({ length: projectsAtOnce }, work),
      ]);
      assert.ok(seeds.length > 0, 'SHOAL_COMPOSE_SEEDS takes seeds and ranges, such as 3,7..30');
      assert.is(found.length, 0, found[0]);
      if (planted === null) return;
      assert.match(planted.join('\n'), /step 1 .*app0 files:\/cache/);
      assert.match(planted.join('\n'), /step 0 .*app0 env:EMPTY/);
    } finally {
      await stage.close();
    }
  },
);

test.run();
