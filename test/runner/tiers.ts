// Divides the test files between `npm test` and `npm run test:hosts`. Each file is in exactly one tier.

import { promiseFiles } from './promises.ts';
import { isSlow } from './slow-files.ts';

export const tiers = ['basic', 'hosts'];

export const tierOf = (file) =>
  (/^test\/(tidy\.|types\.|unit\/|scenario\/)/.test(file) && !isSlow(file)) || promiseFiles.includes(file)
    ? 'basic'
    : 'hosts';

export const otherTierHint =
  "`npm run test:hosts` runs the rest: the slower scenarios and unit tests, the adapters, the simulator's own tests, and clusters on separate hosts.";
