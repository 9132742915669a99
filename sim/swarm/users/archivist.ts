// A user who backs up claims, restores them in place or under new names, moves local ones to replicated volumes, and
// cancels some of that. Its class and its claims draw their options, their numbers of copies change, and it salvages
// volumes from any copy that has a file system.

import { copiesAnnotation, replicatedProvisioner } from '../../../cluster/objects/kinds/replicated-class.ts';
import { claimKey } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import { isFinished, volumeTasks } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { BackupTask, Snapshot } from '../../../cluster/objects/records/backups/volume-task.ts';
import { get } from '../../../cluster/state/query.ts';
import { recordOf } from '../../../cluster/state/volumes/replicated-volumes.ts';
import { volumesPath } from '../../../cluster/state/volumes/volume-listing.ts';
import { allTasks } from '../../../cluster/state/backups/volume-tasks.ts';
import { superblock } from '../../world/ports/replicated/file-system.ts';
import { allBlocks } from '../../world/ports/replicated/store.ts';
import type { SimVolumeTasks } from '../../world/ports/volume-tasks.ts';
import type { World } from '../../world/world.ts';
import { scheduleTag, startBackupTaker } from './backup-taker.ts';
import type { Call, UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { startPointTaker } from './point-taker.ts';
import { inProject, maybe, patch, post, remove } from './project.ts';
import type { Project } from './project.ts';
import { readBack } from './read-back.ts';

const namespace = 'archived';
const tasks = `${volumesPath}/tasks`;
const repository = { location: 'rest:https://backups.example/', password: 'secret', environment: {}, id: 'f00' };
const hooks = Object.fromEntries(
  ['pre', 'post'].map((when) => [`${when}.hook.backup.shoal.dev/command`, `["backup-hook", "${when}"]`]),
);

export function startArchivist(client: UserClient, world: World, port: SimVolumeTasks, options: UserOptions): void {
  const { random } = client;
  const { history } = world.checker;
  // An earlier cluster left this snapshot.
  port.repository.set('abcdef01', { volume: 'earlier', blocks: allBlocks.map((block) => 100 + block) });
  const snapshots: Snapshot[] = [{ id: 'abcdef01', bytes: 1, root: { uid: 0, gid: 0, mode: 0o755 } }];
  /** The schedule may prune these at any moment, so they are restored only after the faults. */
  const scheduled: Snapshot[] = [];
  world.checker.onCommit(({ changes }) => {
    for (const { key, object } of changes) {
      const { action, phase, saved, tags } = object as BackupTask;
      const taken = key.startsWith(volumeTasks) && action === 'backup' && phase === 'done' && saved?.snapshot;
      if (taken && ![...snapshots, ...scheduled].some(({ id }) => id === taken.id))
        (tags?.includes(scheduleTag) ? scheduled : snapshots).push(taken);
    }
  });
  const copies = random.between(1, 5);
  const kind = {
    metadata: { name: namespace },
    provisioner: replicatedProvisioner,
    volumeBindingMode: 'WaitForFirstConsumer',
    reclaimPolicy: pick(random, ['Delete', 'Retain']),
    parameters: { copies: `${copies}`, minCopies: `${random.between(1, Math.min(2, copies))}` },
  };
  const anyClass = (): string => pick(random, ['local', 'local', 'replicated', namespace]);
  const anyModes = (): string[] => [pick(random, ['ReadWriteOnce', 'ReadWriteOncePod'])];
  const anyClaim = (): string => `data-db-${random.below(3)}`;
  const template = (): object => ({
    className: anyClass(),
    size: '1Gi',
    accessModes: anyModes(),
    labels: {},
    annotations: {},
  });
  const task = (action: string, more: object): Call =>
    post(tasks, { action, claim: `${namespace}/${anyClaim()}`, ...more });
  const restore = (inPlace: boolean): Call =>
    task('restore', { repository, snapshot: pick(random, snapshots), template: template(), inPlace });
  const labels = { app: 'db' };
  const set = {
    replicas: 2,
    podManagementPolicy: 'Parallel',
    selector: { matchLabels: labels },
    template: {
      metadata: { labels, ...maybe(random, { annotations: hooks }) },
      spec: {
        terminationGracePeriodSeconds: 2,
        ...maybe(random, { securityContext: { fsGroup: 2_000 } }),
        containers: [{ name: 'db', image: 'shoal/archived:1', volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
      },
    },
    volumeClaimTemplates: [
      {
        metadata: { name: 'data' },
        spec: { storageClassName: anyClass(), accessModes: anyModes(), resources: { requests: { storage: '1Gi' } } },
      },
    ],
  };

  const anyVolume = (): string | undefined =>
    get<PersistentVolumeClaim>(history.state, claimKey(namespace, anyClaim()))?.spec.volumeName;

  function salvage(): Call {
    const volume = anyVolume();
    const copy = pick(random, [...(recordOf(history.state, volume ?? '')?.copies ?? []), undefined]);
    const file = world.machines.find(({ name }) => name === copy?.node)?.engine.files.get(`${volume}/${copy?.id}`);
    // An interrupted first resync leaves a copy that nothing can mount. The command warns of that before it asks.
    const isUseless = copy?.inSync === false && file?.durable[0] !== superblock;
    return post(`${volumesPath}/salvage`, { volume, node: copy === undefined || isUseless ? 'nobody' : copy.node });
  }

  function changeCopies(): Call {
    const annotations = { [copiesAnnotation]: `${random.between(2, 5)}` };
    return patch(`/api/v1/persistentvolumes/${anyVolume()}`, { metadata: { annotations } });
  }

  const cancel = (): Call =>
    remove(`${tasks}/${allTasks(history.state).find((each) => !isFinished(each))?.metadata.name}`);

  world.replication.writeUntil(options.untilMs);
  world.replication.addUnsyncedFiles();
  const isRead = readBack(client, world, namespace, () =>
    [...snapshots.slice(1), ...scheduled.filter(({ id }) => port.repository.has(id))].map((snapshot) => {
      const claim = `restored-${snapshot.id}`;
      const more = { claim: `${namespace}/${claim}`, repository, snapshot, inPlace: false };
      const request = task('restore', {
        ...more,
        template: { ...template(), className: pick(random, ['local', 'replicated']) },
      });
      return { claim, request, blocks: port.repository.get(snapshot.id)?.blocks ?? [] };
    }),
  );
  startBackupTaker(client, world, port, options, repository);
  inProject(client, options, namespace, 'scratch', start, isRead);

  function start(project: Project): void {
    const { path, attempt, repeat } = project;
    startPointTaker(client, world, project, namespace, anyClaim);
    const createSet = (): void =>
      attempt(post(path('statefulsets', 'apps/v1'), { metadata: { name: 'db' }, spec: set }), () => {});
    // The set's pod may find its claim in the middle of a restore.
    attempt(post('/apis/storage.k8s.io/v1/storageclasses', kind), () => attempt(restore(false), createSet));
    repeat(2_000, 10_000, () =>
      pick(random, [
        () => task('backup', { repository, pauseMsMax: 1_000 }),
        () => restore(random.chance(1, 2)),
        () => task('move', { className: pick(random, ['replicated', namespace]) }),
        () => patch(path('statefulsets/db', 'apps/v1'), { spec: { replicas: random.between(1, 3) } }),
        () => remove(path(`pods/db-${random.below(3)}`)),
        changeCopies,
        salvage,
        cancel,
      ])(),
    );
  }
}
