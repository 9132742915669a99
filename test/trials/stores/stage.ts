// The stores in one pod of a three-host cluster, each on a replicated claim, and the three ways to bring them back.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { dataJournalAnnotation } from '../../../cluster/objects/kinds/replicated-class.ts';
import { readKeyFile } from '../../../runtime/admin/backup/key.ts';
import { takePoint } from '../../../runtime/admin/backup/points.ts';
import { repositoryAt } from '../../../runtime/admin/backup/repository.ts';
import { listBackups } from '../../../runtime/admin/backup/stored-backups.ts';
import { shoalCommand } from '../../e2e/host-cluster.ts';
import { until } from '../../until.ts';
import type { DatabaseCluster } from '../volumes/database.ts';
import { forgetVolumes, killProcessesOf } from '../volumes/power.ts';
import { awaitWrites, hasDataJournal, outcomeOf, patienceMs, storeCommand, stores } from './reports.ts';
import type { Outcome } from './reports.ts';
import { startUnpacked } from './unpacked.ts';

interface Options {
  readonly tools: string;
  readonly reports: string;
  readonly journalsData: boolean;
}

interface Save {
  /** The flags of `shoal restore` that choose it. */
  readonly flags: readonly string[];
  snapshotOf(claim: string): string;
}

const namespace = 'stores';
const claims = stores.map(({ name }) => name);

/** Shoal recognises these by their images. The process runtime has no images, so their claims are annotated instead. */
const databases = ['postgres', 'mariadb'];
const needsJournal = (claim: string, { journalsData }: Options): boolean => journalsData && !databases.includes(claim);

export async function deployStores(cluster: DatabaseCluster, options: Options) {
  const { tools, reports } = options;
  const first = cluster.peer(1);
  const key = join(first.dir, 'key');
  writeFileSync(key, 'a throwaway passphrase');
  const repository = repositoryAt(join(first.dir, 'repository'), null, {}, await readKeyFile(key));
  const shoal = (...args: string[]) =>
    first.ok([...shoalCommand, ...args, '--kubeconfig', first.kubeconfig], '', 2 * patienceMs);
  const outcomes = (dataMs: number, sinceMs?: number) =>
    Promise.all(stores.map((store) => outcomeOf(reports, store, dataMs, sinceMs)));

  /** Waits for three good copies of each volume, and then for a random moment. Returns the pod's host. */
  async function settle() {
    async function home() {
      await sleep(1_000);
      const volumes = (await cluster.volumes()).filter(({ attachedTo }) => attachedTo !== null);
      const areHealthy = volumes.length === stores.length && volumes.every(({ health }) => health === 'Healthy');
      return areHealthy && cluster.peers.find(({ name }) => name === volumes[0].attachedTo);
    }
    await awaitWrites(reports);
    const host = await until('healthy volumes', home, patienceMs);
    await awaitWrites(reports);
    for (const store of stores)
      assert.equal(hasDataJournal(reports, store), needsJournal(store.name, options), `${store.name}'s data journal`);
    await sleep(1_000 + 2_000 * Math.random());
    return host;
  }

  async function failOver(cutsPower: boolean): Promise<Outcome[]> {
    const host = await settle();
    const faultMs = Date.now();
    host.cut();
    if (cutsPower) await killProcessesOf(host);
    const found = await outcomes(faultMs);
    if (cutsPower) await forgetVolumes(host);
    host.heal();
    if (cutsPower) await host.start();
    return found;
  }

  async function saveAndRestore(save: () => Promise<Save>, isInCluster: boolean): Promise<Outcome[]> {
    await settle();
    const savedMs = Date.now();
    const { flags, snapshotOf } = await save();
    await awaitWrites(reports);
    if (!isInCluster) return startUnpacked(tools, reports, { repository, atMs: savedMs, snapshotOf });
    const replaced = await first.kubectl('get', 'pv', '-o', 'name');
    const restoreMs = Date.now();
    await shoal('restore', '--namespace', namespace, '--yes', ...flags);
    const found = await outcomes(savedMs, restoreMs);
    await first.kubectl('patch', ...replaced.split('\n'), '-p', '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}');
    return found;
  }

  const schedule = ['backup', 'schedule', '--repository', repository.location, '--key-file', key, '--now'];
  let isScheduled = false;
  async function backUp(): Promise<Save> {
    await shoal(...schedule);
    isScheduled = true;
    const [newest] = await listBackups(repository);
    return { flags: ['--key-file', key], snapshotOf: (claim) => newest.claims.get(`${namespace}/${claim}`) };
  }

  async function request(method: string, path: string, body?: object) {
    const verb = method === 'GET' ? ['get'] : ['create', '-f', '-'];
    const kubectl = ['kubectl', '--kubeconfig', first.kubeconfig, ...verb, '--raw', path];
    return JSON.parse(await first.ok(kubectl, JSON.stringify(body)));
  }
  async function takeRestorePoint(): Promise<Save> {
    if (!isScheduled) await backUp();
    const scope = { client: { request }, namespace };
    const { parts } = await takePoint(scope, { reason: 'deployment', claims, isRequired: true }, patienceMs, {
      needsUpload: true,
    });
    return {
      flags: ['--before', new Date().toISOString()],
      snapshotOf: (name) => parts.find(({ claim }) => claim === name).snapshot.id,
    };
  }

  await first.apply(...objectsOf(options));
  return {
    failOver,
    restoreBackup: (isInCluster: boolean) => saveAndRestore(backUp, isInCluster),
    restorePoint: (isInCluster: boolean) => saveAndRestore(takeRestorePoint, isInCluster),
  };
}

function objectsOf(options: Options): object[] {
  const { tools, reports } = options;
  const labels = { app: 'stores' };
  const containers = stores.map((store) => ({
    name: store.name,
    image: 'shoal.dev/host',
    command: [
      'sh',
      '-c',
      'exec "$@" >>"$0" 2>&1',
      `${reports}/${store.name}.log`,
      ...storeCommand(tools, store, '/data', reports),
    ],
    volumeMounts: [
      { name: store.name, mountPath: '/data' },
      { name: 'reports', mountPath: reports },
      { name: 'shm', mountPath: '/dev/shm' },
    ],
  }));
  const volumes = [
    ...claims.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
    { name: 'reports', hostPath: { path: reports } },
    { name: 'shm', emptyDir: { medium: 'Memory' } },
  ];
  return [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } },
    ...stores.map(({ name, size }) => ({
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: {
        name,
        namespace,
        annotations: needsJournal(name, options) ? {} : { [dataJournalAnnotation]: 'false' },
      },
      spec: {
        storageClassName: 'replicated',
        accessModes: ['ReadWriteOnce'],
        resources: { requests: { storage: size } },
      },
    })),
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name: 'stores', namespace },
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers, volumes } } },
    },
  ];
}
