// The supervisor's binaries in the repository are what its sources compile to.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { supervisorPrograms } from '../../sim/programs/supervisor/binary.ts';
import { installedCompilers, readRecord } from '../../tools/generated/checksums.ts';

const hasSameCompilers = installedCompilers('supervisor') === readRecord().supervisor.compilers;
if (!hasSameCompilers)
  console.log('SKIP the supervisor was built by other compilers, so only its checksums are compared');

/** Those of RHEL 9, the oldest system with glibc 2.34. */
const newestVersions = { GLIBC: '2.34', GLIBCXX: '3.4.29', CXXABI: '1.3.13' };

for (const [architecture, program] of Object.entries(supervisorPrograms)) {
  test(`the supervisor for ${architecture} needs no library that is newer than the manual says`, () => {
    const text = brotliDecompressSync(Buffer.from(program, 'base64')).toString('latin1');
    const needs = [...text.matchAll(/\b(GLIBC|GLIBCXX|CXXABI)_([\d.]+)/g)];
    const tooNew = needs.filter(
      ([, name, version]) => version.localeCompare(newestVersions[name], 'en', { numeric: true }) > 0,
    );
    assert.ok(needs.length > 0);
    assert.equal(
      tooNew.map(([need]) => need),
      [],
    );
  });

  (hasSameCompilers ? test : test.skip)(
    `a fresh build of the supervisor for ${architecture} equals the stored one`,
    () => {
      const dir = mkdtempSync(join(tmpdir(), 'shoal-supervisor-'));
      try {
        execFileSync('sh', ['sim/programs/supervisor/build.sh', join(dir, 'fresh'), '-Os', '-fwhole-program', '-s'], {
          env: { ...process.env, ARCHITECTURE: architecture },
        });
        const stored = brotliDecompressSync(Buffer.from(program, 'base64'));
        assert.ok(stored.equals(readFileSync(join(dir, 'fresh'))), 'it differs; run `npm run supervisor`');
      } finally {
        rmSync(dir, { recursive: true });
      }
    },
  );
}

test.run();
