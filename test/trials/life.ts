// A site lives through a seeded sequence of chores, deployments, power cuts and lost machines. After each step it must
// serve every acknowledged row and its unsynced file over HTTPS, let a colleague in and take a backup. Where it says
// "survives", it must.
//
//     npm run trial life -- [--seed 1] [--length 8] [--release FOLDER] [--from FOLDER] [STEP…]
//
// With --from, it begins on that release and is upgraded first. Steps that are named replace the drawn ones, and `grow!`
// is a `grow` whose command is killed midway and typed again. `grow churn rest` deploys 50 builds, and waits over an
// hour for the old ones to go.

import { randomInt } from 'node:crypto';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { createRandom } from '../../cluster/random.ts';
import { live } from './life/live.ts';
import { drawLife, steps } from './life/steps.ts';

const text = { type: 'string' };
const { values, positionals } = parseArgs({
  options: { seed: text, length: text, release: text, from: text },
  allowPositionals: true,
});
const { seed = randomInt(1e6), length = 8, release, from } = values;
const unknown = positionals.find((step) => !(step.endsWith('!') ? steps[step.slice(0, -1)]?.stages : steps[step]));
if (unknown !== undefined)
  throw new Error(`there is no step "${unknown}"; there are: ${Object.keys(steps).join(', ')}`);

const random = createRandom(Number(seed));
const life =
  positionals.length > 0 ? positionals : [...(from ? ['upgrade!'] : []), ...drawLife(random, Number(length))];
console.log(`Seed ${seed}: ${life.join(' ')}`);
await live(life, random, { release: release && resolve(release), from: from && resolve(from) });
