// A site on three machines is upgraded with `shoal add` while a visitor writes, and then loses the database's machine.
// The upgrade must lose nothing and restart none of the site's pods. The volume that stayed mounted must then keep the
// files that were never synced. SHOAL_PREVIOUS names a checkout of an earlier release, with its dependencies installed.
//
// With both releases built already, this is `npm run trial life -- --from FOLDER --release FOLDER grow upgrade cut-database`.
// Needs root, and what `.ci/run --install` installs.

import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createRandom } from '../../cluster/random.ts';
import { buildOnce } from './hosts/release.ts';
import { live } from './life/live.ts';

const checkout = process.env['SHOAL_PREVIOUS'];
if (checkout === undefined) throw new Error('set SHOAL_PREVIOUS to a checkout of the release to upgrade from');
const from = mkdtempSync(join(tmpdir(), 'shoal-previous-'));
try {
  chmodSync(from, 0o755);
  await buildOnce(from, false, checkout);
  await live(['grow', 'upgrade', 'cut-database'], createRandom(1), { from });
} finally {
  rmSync(from, { recursive: true });
}
