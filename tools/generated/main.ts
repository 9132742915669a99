// `node tools/generated/main.ts NAME`: records the checksums of a generator's sources and output. Its npm script does
// this last. Run it by hand only after a change of the sources that can't change the output, such as a comment.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checksumsOf, compilersOf, generators, installedCompilers, readRecord, recordFile } from './checksums.ts';

process.chdir(join(import.meta.dirname, '..', '..'));

const name = process.argv[2] ?? '';
if (!Object.hasOwn(generators, name)) {
  console.error(`no generator is named "${name}"; there are: ${Object.keys(generators).join(', ')}`);
  process.exit(2);
}
const generation = { ...(name in compilersOf && { compilers: installedCompilers(name) }), sha256: checksumsOf(name) };
writeFileSync(recordFile, `${JSON.stringify({ ...readRecord(), [name]: generation }, null, 2)}\n`);
