// A user of claims, storage classes and volumes of its own: it binds, shares, expands, releases and deletes them.

import { localProvisioner, noProvisioner } from '../../../cluster/objects/kinds/storage.ts';
import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { inProject, maybe, patch, post, remove } from './project.ts';

const volumes = '/api/v1/persistentvolumes';
const waits = { volumeBindingMode: 'WaitForFirstConsumer' };
const classes = {
  retained: { ...waits, provisioner: localProvisioner, reclaimPolicy: 'Retain', allowVolumeExpansion: true },
  zonal: {
    ...waits,
    provisioner: localProvisioner,
    allowedTopologies: [{ matchLabelExpressions: [{ key: 'topology.kubernetes.io/zone', values: ['zone-1'] }] }],
  },
  disks: { ...waits, provisioner: noProvisioner },
  shares: { provisioner: 'example.com/external', allowVolumeExpansion: true },
};

export function startClaimant(client: UserClient, nodes: readonly string[], options: UserOptions): void {
  const { random } = client,
    size = (): object => ({ storage: `${random.between(1, 4)}Gi` });
  const claimName = (): string => `claim-${random.below(5)}`,
    volumeName = (): string => `volume-${random.below(6)}`;

  function volume(): object {
    const name = volumeName(),
      values = [pick(random, nodes)];
    const nodeAffinity = {
      required: {
        nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values }] }],
      },
    };
    const source = random.chance(1, 2)
      ? { storageClassName: 'disks', local: { path: `/disks/${name}` }, nodeAffinity }
      : { storageClassName: 'shares', nfs: { server: 'files.invalid', path: `/${name}` } };
    const spec = {
      ...source,
      capacity: size(),
      accessModes: pick(random, [['ReadWriteOnce'], ['ReadWriteOnce', 'ReadWriteMany']]),
      persistentVolumeReclaimPolicy: pick(random, ['Retain', 'Retain', 'Delete', 'Recycle']),
      ...maybe(random, { claimRef: { namespace: 'claims', name: claimName() } }, 6),
    };
    return { metadata: { name, labels: { speed: pick(random, ['fast', 'slow']) } }, spec };
  }

  function claim(): object {
    const storageClassName = pick(random, [
      'local',
      'local',
      'retained',
      'zonal',
      'disks',
      'disks',
      'shares',
      'shares',
      'absent',
    ]);
    const isStatic = storageClassName === 'disks' || storageClassName === 'shares';
    const spec = {
      storageClassName,
      resources: { requests: { storage: `${random.between(1, 2)}Gi` } },
      accessModes: [pick(random, ['ReadWriteOnce', 'ReadWriteOnce', isStatic ? 'ReadWriteMany' : 'ReadWriteOncePod'])],
      ...pick(random, [
        {},
        {},
        {},
        {},
        {},
        { selector: { matchLabels: { speed: 'fast' } } },
        isStatic ? { volumeName: volumeName() } : { volumeMode: 'Block' },
      ]),
    };
    return { metadata: { name: claimName() }, spec };
  }

  const pod = (): object => ({
    metadata: { name: `user-${random.below(5)}` },
    spec: {
      terminationGracePeriodSeconds: 1,
      containers: [{ name: 'main', image: 'shoal/claimant:1', volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: claimName(), readOnly: random.chance(1, 4) } }],
    },
  });

  inProject(client, options, 'claims', 'kept', ({ attempt, path, repeat }) => {
    const claims = path('persistentvolumeclaims');
    for (const [name, fields] of Object.entries(classes)) {
      attempt(post('/apis/storage.k8s.io/v1/storageclasses', { metadata: { name }, ...fields }), () => {});
    }
    repeat(500, 6_000, () => post(volumes, volume()));
    repeat(500, 6_000, () => post(claims, claim()));
    repeat(500, 6_000, () => post(path('pods'), pod()));
    repeat(1_000, 5_000, () =>
      pick(random, [
        remove(path(`pods/user-${random.below(5)}`)),
        remove(path(`pods/user-${random.below(5)}`)),
        remove(`${claims}/${claimName()}`),
        remove(`${claims}/${claimName()}`),
        remove(`${volumes}/${volumeName()}`),
        patch(`${claims}/${claimName()}`, { spec: { resources: { requests: size() } } }),
      ]),
    );
  });
}
