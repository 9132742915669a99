// The file of a table of hashes gives back what was written, or nothing, however it is damaged.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { blankRow, rowStates } from '../../../../cluster/objects/records/volumes/hash-table.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { allOf, readHeader, visitRows, writeHeader } from '../../../../runtime/storage/replicated/table-file.ts';

const { signal } = new AbortController();

function randomRow(random) {
  const digits = () => random.u32().toString(16).padStart(8, '0').repeat(4);
  const hash = () => [null, 'zeros', 'unreadable', digits()][random.below(4)];
  const state = rowStates[random.below(rowStates.length)];
  return {
    state,
    entry: state === 'written' ? null : hash(),
    endedEntry: state === 'written' ? hash() : null,
    found: hash(),
    hasChanged: random.chance(1, 2),
    readAt: random.u32(),
    writtenAt: random.u32(),
  };
}

test('a damaged or shortened table loses rows or its header, but never gives others', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-table-'));
  const path = join(dir, 'table');
  try {
    for (let seed = 1; seed <= 20; seed += 1) {
      const random = createRandom(seed);
      const header = { id: `table-${seed}`, sizeBytes: random.between(16, 6_000) * 2 ** 20, isSaved: false };
      const rows = [];
      writeFileSync(path, '');
      writeHeader(path, header);
      await visitRows([path], allOf(header), signal, (_, block) => (rows[block] = randomRow(random)));
      assert.equal(readHeader(path), header);
      await visitRows([path], allOf(header), signal, (row, block) => assert.equal(row, rows[block]));

      const bytes = readFileSync(path);
      bytes.copyWithin(2_048, 2_048 + 48, 2_048 + 96);
      for (const end of [150, ...Array(50).fill(bytes.length)]) bytes[random.below(end)] ^= random.between(1, 255);
      writeFileSync(path, bytes.subarray(0, random.between(bytes.length / 2, bytes.length)));
      assert.equal(readHeader(path) ?? header, header);
      await visitRows([path], allOf(header), signal, (row, block) => {
        if (row !== blankRow) assert.equal(row, rows[block], `seed ${seed}, block ${block}`);
      });
    }
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.run();
