// A short life: a site grows from one machine to three, says that it survives, and does. `npm run trial life` draws
// longer ones.

import { test } from 'uvu';
import { createRandom } from '../../cluster/random.ts';
import { live } from '../trials/life/live.ts';
import { unsyncedMsMaxUnderLoad } from '../trials/volumes/unsynced.ts';
import { needingMachines } from './site-programs.ts';

needingMachines(test)('a site that began on one machine survives a cut once it has grown', () =>
  live(['grow', 'cut'], createRandom(1), { unsyncedMs: unsyncedMsMaxUnderLoad }),
);

test.run();
