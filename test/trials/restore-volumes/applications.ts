// Backs up three hosts under write load, destroys them, and restores on three others in another network: a web
// Deployment, and a StatefulSet whose volume is saved as docs/operating/backup.md describes.

import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { assert } from '../../../cluster/assert.ts';
import { busybox } from '../../docker.ts';
import { until } from '../../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../../e2e/host-cluster.ts';
import type { HostCluster } from '../../e2e/host-cluster.ts';
import { count } from '../../../bench/figures.ts';
import { web } from '../load/applications.ts';
import { longestPauseMs, lostWrites, startWrites } from '../load/write-load.ts';
import type { Ack } from '../load/write-load.ts';
import { runTrial } from '../runner/trial.ts';

interface Files {
  readonly key: string;
  readonly backup: string;
  readonly volumes: string;
}

const note = 'written before the backup';
const webPort = 30_001,
  notesPort = 30_002,
  podCount = 3;
const writesBefore = 500,
  bulkObjects = 200,
  bulkBytes = 100_000;

export async function restoreApplications(): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-restore-'));
  const files = { key: join(dir, 'key'), backup: join(dir, 'backup'), volumes: join(dir, 'volumes.tar') };
  try {
    const old = await startHostCluster({ lans: [0, 0, 0], inMemory: true });
    const acks = await runTrial({ cluster: old }, () => backUp(old, files));
    let startMs = 0;
    const restored = await startHostCluster({
      lans: [1, 1, 1],
      inMemory: true,
      async found(first, [second]) {
        assert(second !== undefined, 'a second host');
        startMs = performance.now();
        mkdirSync(dirname(second.kubeconfig), { mode: 0o700 });
        await second.ok(['tar', '-C', dirname(second.kubeconfig), '--numeric-owner', '-xpf', files.volumes]);
        await first.start([...shoalCommand, 'restore', files.backup, '--key-file', files.key]);
        console.log(first.log());
      },
    });
    const { readyPods, router, peer } = restored;
    await runTrial({ cluster: restored }, async () => {
      await readyPods('app', podCount);
      for (const [path, expected] of [
        [`${webPort}/`, 'Hello from web'],
        [`${notesPort}/note`, note],
      ] as const) {
        const get = ['busybox', 'timeout', '2', 'busybox', 'wget', '-qO-', `http://${peer(3).ip}:${path}`];
        await until(expected, async () => (await router.ok(get)).includes(expected), patienceMs);
      }
      console.log(`Both applications answer ${count(performance.now() - startMs)} ms after the restore began.`);
      assert((await lostWrites(peer(3), acks)) === 0, 'acknowledged writes are missing');
      console.log(`All ${count(acks.length)} writes that were acknowledged before the backup are there.`);
    });
  } finally {
    rmSync(dir, { recursive: true });
  }
}

/** Returns the writes that were acknowledged before the backup began. */
async function backUp(cluster: HostCluster, files: Files): Promise<readonly Ack[]> {
  const peer = cluster.peer(2),
    acks: Ack[] = [];
  await peer.apply(...manifests(peer.name));
  startWrites(cluster, acks);
  await cluster.readyPods('app', podCount);
  await peer.kubectl('exec', 'notes-0', '--', '/bin/busybox', 'sh', '-c', `echo ${note} >/data/note`);
  await peer.ok([...shoalCommand, 'backup', 'keygen', files.key]);
  await until('enough writes', () => acks.length >= writesBefore, patienceMs);
  const before = [...acks],
    startMs = performance.now();
  console.log(
    await peer.ok([
      ...shoalCommand,
      'backup',
      files.backup,
      '--no-volumes',
      '--key-file',
      files.key,
      '--kubeconfig',
      peer.kubeconfig,
    ]),
  );
  console.log(
    `The backup took ${count(performance.now() - startMs)} ms. Meanwhile ${acks.length - before.length} writes ` +
      `went through, at most ${longestPauseMs(acks, before.length)} ms apart (before: ${longestPauseMs(before, 0)} ms).`,
  );
  await peer.ok(['tar', '-C', dirname(peer.kubeconfig), '--numeric-owner', '-cf', files.volumes, 'volumes']);
  return before;
}

function manifests(volumeNode: string): object[] {
  const server = {
    name: 'notes',
    image: busybox,
    command: ['/bin/busybox', 'httpd', '-f', '-p', '8080', '-h', '/data'],
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  };
  const claim = {
    storageClassName: 'local',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '1Mi' } },
  };
  return [
    ...application('Deployment', 'web', webPort, { containers: [web] }, { replicas: 2 }),
    ...application(
      'StatefulSet',
      'notes',
      notesPort,
      { containers: [server], nodeSelector: { 'kubernetes.io/hostname': volumeNode } },
      { volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }] },
    ),
    ...Array.from({ length: bulkObjects }, (_, n) => ({
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: `bulk-${n}` },
      data: { bytes: randomBytes((bulkBytes * 3) / 4).toString('base64') },
    })),
  ];
}

function application(kind: string, name: string, nodePort: number, podSpec: object, spec: object): object[] {
  const metadata = { name },
    labels = { app: name },
    template = { metadata: { labels }, spec: podSpec };
  return [
    { apiVersion: 'apps/v1', kind, metadata, spec: { ...spec, selector: { matchLabels: labels }, template } },
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata,
      spec: { type: 'NodePort', selector: labels, ports: [{ port: 8080, nodePort }] },
    },
  ];
}
