// Gives a run one folder for the release files, so that only the first test that needs them builds them.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { endWithUs } from '../ending.ts';

export function shareRelease() {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-run-release-'));
  process.env['SHOAL_TEST_RELEASE'] = folder;
  const remove = () => rmSync(folder, { recursive: true, force: true });
  endWithUs({ close: async () => remove(), kill: remove });
}
