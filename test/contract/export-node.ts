// Runs on a test host: exports images from its Docker, reads what a push would send, and prints what it got.
//
//     node export-node.ts '{"names": […], "held": [BLOB…], "lost": [DIGEST…], "isKilled": false}'

import * as assert from 'uvu/assert';
import { blobsOf } from '../../cluster/objects/records/images/stored-images.ts';
import { inspectLocal } from '../../runtime/admin/deploy/images/local-images.ts';
import { exportFromDocker } from '../../runtime/admin/images/docker-export.ts';
import { drain } from '../../runtime/engines/images/store/streams.ts';

const { names, held, lost = [], isKilled = false } = JSON.parse(process.argv[2]);
const tagTimes = () => Promise.all(names.map(async (name) => (await inspectLocal(name)).taggedAtMs));
const timesBefore = await tagTimes();
let exportedBytes = 0;
let fallback;
const source = await exportFromDocker({
  names,
  held: async (digests) => held.filter(({ digest }) => digests.includes(digest)),
  onFallback: (reason) => (fallback = reason),
  onRead(bytes) {
    if (isKilled && bytes > 0) process.kill(process.pid, 'SIGKILL');
    exportedBytes = Math.max(exportedBytes, bytes);
  },
});
const builds = source.images.flatMap((image) => image.builds);
for (const blob of blobsOf(builds))
  if (lost.includes(blob.digest) || !held.some(({ digest }) => digest === blob.digest)) await drain(source.read(blob));
await source.close();
assert.equal(await tagTimes(), timesBefore, 'an export must not make an image count as newer');
console.log(
  JSON.stringify({ exportedBytes, fallback, builds: builds.map(({ config, layers }) => ({ config, layers })) }),
);
