// A pod with a replicated claim on a single node, for the test file of each container runtime.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { runDirectory } from '../../runtime/storage/replicated/paths.ts';
import { engineProblem } from '../../runtime/storage/replicated/tools.ts';
import { until } from './cluster.ts';

const patienceMs = 120_000;

/** Skips the test without root or QEMU. */
export function needingQemu(test, register) {
  const problem = engineProblem();
  if (problem === null) return register;
  console.log(`SKIP ${problem}`);
  return (name) => test.skip(name);
}

export const replicatedObjects = (image) => [
  {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'replicated' },
    spec: {
      storageClassName: 'replicated',
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '32Mi' } },
    },
  },
  {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'replicated' },
    spec: {
      terminationGracePeriodSeconds: 1,
      securityContext: { runAsUser: 1000, fsGroup: 2000 },
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'replicated' } }],
      containers: [
        {
          name: 'app',
          image,
          command: ['sleep', '600'],
          volumeMounts: [
            { name: 'data', mountPath: '/data' },
            { name: 'data', mountPath: '/part', subPath: 'part' },
          ],
        },
      ],
    },
  },
];

/** `kubectl` gives the output, and throws if it fails. `dir` is the peer's. */
export async function expectReplicatedClaim(kubectl, dir) {
  const run = (script) => until(script, () => kubectl('exec', 'replicated', '--', 'sh', '-c', script), patienceMs);
  await run('echo kept >/part/file && busybox sync /part/file /part /data');
  assert.match(await run('! busybox fallocate -l 40M /data/large 2>&1'), 'No space left');

  const [record] = globSync(join(runDirectory(dir), '*', 'front.json'));
  process.kill(JSON.parse(readFileSync(record, 'utf8')).pid, 'SIGKILL');
  const restarts = () =>
    kubectl('get', 'pod', 'replicated', '-o', 'jsonpath={.status.containerStatuses[0].restartCount}');
  await until('a restart', async () => Number(await restarts()) > 0, patienceMs);
  assert.equal((await run('busybox sync /part/file && cat /part/file /data/part/file')).trim().split('\n'), [
    'kept',
    'kept',
  ]);
}
