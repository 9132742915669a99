// Supplies the objects that manifests expect a cluster to have.

import { at, fieldsOf, listAt, textAt, withAt } from '../../../../cluster/objects/fields.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';
import type { Platform } from '../../../../sdk/rehearsal.ts';
import type { Manifest } from '../manifests.ts';
import type { Caveats } from './caveats.ts';
import { claimsOf, idOf, namespaceOf, ofKind, templateOf, titleOf } from './objects.ts';
import { prerequisitesOf } from './prerequisites.ts';
import { builtInClasses, diskDriver, reachOf, shareDriver } from './storage.ts';

interface Context {
  readonly platform: Platform;
  readonly caveats: Caveats;
  readonly earlier: readonly Manifest[];
  /** Custom resources that were left out. An operator may make a Secret from one. */
  readonly left: readonly Manifest[];
}

const storageApi = 'storage.k8s.io/v1';
const defaultClassAnnotation = 'storageclass.kubernetes.io/is-default-class';

/** What an earlier release had gets no stand-in: if an upgrade deletes it, its users must miss it. */
export function withStandIns(
  manifests: readonly Manifest[],
  { platform, caveats, earlier, left }: Context,
): Manifest[] {
  const objects = manifests.map(({ object }) => object);
  const own = new Map(objects.map((object) => [idOf(object), object]));
  const released = new Set(earlier.filter(({ isStandIn }) => !isStandIn).map(({ object }) => idOf(object)));
  const operated = new Set(
    left.flatMap(({ object }) =>
      /Secret|Certificate/.test(object.kind)
        ? ['metadata.name', 'spec.target.name', 'spec.secretName'].map((path) => textAt(object, path))
        : [],
    ),
  );
  const supplied = new Map<string, ObjectInput>();
  for (const wanted of objects.flatMap(expectedBy)) {
    const id = idOf(wanted);
    const given = own.get(id);
    const isDeleted = released.has(id) && !operated.has(wanted.metadata.name ?? '');
    if (given === undefined ? isDeleted : !isPlaceholder(given, wanted)) continue;
    const before = supplied.get(id) ?? given ?? wanted;
    const data = { ...fieldsOf(at(before, 'data')), ...fieldsOf(at(wanted, 'data')) };
    supplied.set(id, 'data' in wanted ? withAt(before, 'data', data) : before);
    caveats.assume('The cluster has these, or they are made at run time', titleOf(wanted));
  }
  const standIns = [...supplied.values()].filter((object) => !own.has(idOf(object)));
  const storage = storageFor([...objects, ...standIns], platform, caveats).filter((each) => !released.has(idOf(each)));
  return [
    ...[...storage, ...standIns].map((object) => ({
      object,
      isStandIn: true,
      isAdapted: true,
      locate: () => 'a stand-in',
    })),
    ...manifests.map((each) => ({ ...each, object: supplied.get(idOf(each.object)) ?? each.object })),
  ];
}

const hasKeys = (object: ObjectInput): boolean =>
  ['data', 'stringData', 'binaryData'].some((field) => Object.keys(fieldsOf(at(object, field))).length > 0);

/** An empty Secret or ConfigMap is there for a program to fill. */
const isPlaceholder = (given: ObjectInput, wanted: ObjectInput): boolean => !hasKeys(given) && hasKeys(wanted);

function expectedBy(workload: ObjectInput): ObjectInput[] {
  const spec = templateOf(workload)?.spec;
  if (spec === undefined) return [];
  const templated = listAt(workload, 'spec.volumeClaimTemplates').map((claim) => textAt(claim, 'metadata.name'));
  const volumes = (spec.volumes ?? []).filter(({ name }) => !templated.includes(name));
  const priority = textAt(spec, 'priorityClassName');
  const runtime = spec.runtimeClassName ?? '';
  return [
    ...prerequisitesOf({ ...spec, volumes }).map(({ kind, name, keys }) => ({
      apiVersion: 'v1',
      kind,
      metadata: { namespace: namespaceOf(workload), name },
      ...((kind === 'Secret' || kind === 'ConfigMap') && { data: Object.fromEntries(keys.map((key) => [key, ''])) }),
      ...(kind === 'PersistentVolumeClaim' && {
        spec: {
          accessModes: ['ReadWriteMany'],
          storageClassName: 'shared',
          resources: { requests: { storage: '1Gi' } },
        },
      }),
    })),
    ...(priority.startsWith('system-')
      ? []
      : [{ apiVersion: 'scheduling.k8s.io/v1', kind: 'PriorityClass', metadata: { name: priority }, value: 0 }]),
    { apiVersion: 'node.k8s.io/v1', kind: 'RuntimeClass', metadata: { name: runtime }, handler: 'runc' },
  ].filter(({ metadata }) => metadata.name !== '');
}

function storageFor(objects: readonly ObjectInput[], platform: Platform, caveats: Caveats): ObjectInput[] {
  const claims = objects.flatMap(claimsOf);
  if (claims.length === 0) return [];
  const classes = new Map(ofKind(objects, 'StorageClass').map((each) => [each.metadata.name, each]));
  const ownDefault = [...classes.values()].find(
    ({ metadata }) => metadata.annotations?.[defaultClassAnnotation] === 'true',
  );
  const defaultName = ownDefault?.metadata.name ?? (platform === 'shoal' ? 'local' : 'default');
  const withVolumes = ofKind(objects, 'PersistentVolume').map((each) => textAt(each, 'spec.storageClassName'));
  const missing = new Set<string>();
  for (const claim of claims) {
    const annotated = fieldsOf(at(claim, 'metadata.annotations'))['volume.beta.kubernetes.io/storage-class'];
    const name = String(annotated ?? at(claim, 'spec.storageClassName') ?? defaultName);
    if (['', ...builtInClasses, ...withVolumes].includes(name)) continue;
    if (!classes.has(name)) missing.add(name);
    caveats.assume(reachStatements[reachOf(classes.get(name) ?? standInClass(name, false), claim)], name);
  }
  const share = {
    apiVersion: storageApi,
    kind: 'CSIDriver',
    metadata: { name: shareDriver },
    spec: { attachRequired: false },
  };
  return [share, ...[...missing].map((name) => standInClass(name, name === defaultName))];
}

const reachStatements = {
  node: 'A volume of these storage classes stays on its first node',
  zone: 'A volume of these storage classes is a disk that lies in one zone, and attaches to one node at a time',
  network: 'A volume of these storage classes is a disk that attaches to any node, but to one at a time',
  shared: 'All nodes can share a volume of these storage classes',
};

const standInClass = (name: string, isDefault: boolean): ObjectInput & Record<string, unknown> => ({
  apiVersion: storageApi,
  kind: 'StorageClass',
  metadata: { name, annotations: { [defaultClassAnnotation]: String(isDefault) } },
  provisioner: diskDriver,
  volumeBindingMode: 'WaitForFirstConsumer',
  allowVolumeExpansion: true,
});
