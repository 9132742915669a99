// Fits manifests that were written for another cluster to the simulated one, and records what that assumes.

import { createHash } from 'node:crypto';
import { distance } from 'fastest-levenshtein';
import { builtIn } from '../../../../cluster/api/routing/registry.ts';
import {
  at,
  fieldsOf,
  listAt,
  numberAt,
  textAt,
  textsAt,
  withAt,
  withoutAt,
} from '../../../../cluster/objects/fields.ts';
import { noProvisioner } from '../../../../cluster/objects/kinds/storage.ts';
import type { Container, PodSpec } from '../../../../cluster/objects/types.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';
import type { Platform } from '../../../../sdk/rehearsal.ts';
import { isDumped } from '../manifests.ts';
import type { Manifest } from '../manifests.ts';
import type { Caveats } from './caveats.ts';
import { restorable } from './dump.ts';
import { asksForPods, idOf, isReleased, isWebhookConfiguration, namespaceOf, ofKind, pathOf } from './objects.ts';
import { podSpecPathOf, scaledId, templateOf, titleOf } from './objects.ts';
import { backendFieldsOf } from './routes.ts';
import { withStandIns } from './stand-ins.ts';
import { builtInClasses, diskDriver, fileShares, replicatedAlias, shareDriver } from './storage.ts';
import { wellFormed } from './validate.ts';

export interface Setting {
  readonly platform: Platform;
  /** Whether a controller of the scenario may act on custom resources. */
  readonly hasControllers: boolean;
  readonly runsPrograms?: boolean;
  readonly caveats: Caveats;
}

interface Context extends Setting {
  readonly objects: readonly ObjectInput[];
  readonly earlier: readonly Manifest[];
}

export interface Adapted {
  readonly manifests: Manifest[];
  /** The release's original objects, including the kinds that `manifests` omits. */
  readonly written: readonly ObjectInput[];
}

/** `earlier` is what the cluster was given before. */
export function adapt(given: readonly Manifest[], earlier: readonly Manifest[], setting: Setting): Adapted {
  const restored = restorable(given, setting.caveats).map(wellFormed);
  const manifests = restored
    .map((each) => (setting.platform === 'kubernetes' ? withoutShoalsClass(each) : each))
    .map((each, _, all) => (setting.hasControllers ? each : asAutoscaler(each, all)));
  const context = { ...setting, earlier, objects: [...earlier, ...manifests].map(({ object }) => object) };
  const { played = [], left = [] } = Object.groupBy(manifests, ({ object }) =>
    isPlayed(object, context) ? 'played' : 'left',
  );
  const adapted = played.map((each) => ({ ...each, isAdapted: true, object: adaptObject(each.object, context) }));
  const written = restored.map(({ object }) => object).filter(isReleased);
  return { manifests: withStandIns(adapted, { ...setting, earlier, left }), written };
}

/** On Kubernetes, `replicated` names an ordinary class, which must not get Shoal's volumes and their failover. */
function withoutShoalsClass(manifest: Manifest): Manifest {
  const { object } = manifest;
  const [name, alias] = ['replicated', replicatedAlias];
  if (object.kind === 'StorageClass' && object.metadata.name === name)
    return { ...manifest, object: withAt(object, 'metadata.name', alias) };
  if (!JSON.stringify(object).includes(`"storageClassName":"${name}"`)) return manifest;
  const rename = (key: string, value: unknown): unknown =>
    key === 'storageClassName' && value === name ? alias : value;
  return { ...manifest, object: JSON.parse(JSON.stringify(object, rename)) as ObjectInput };
}

/** KEDA makes an autoscaler of a ScaledObject. Without it, the workload would stay below its minimum. */
function asAutoscaler(manifest: Manifest, all: readonly Manifest[]): Manifest {
  const { object, locate } = manifest;
  const minReplicas = numberAt(object, 'spec.minReplicaCount') ?? 0;
  if (!object.apiVersion.startsWith('keda.sh/') || object.kind !== 'ScaledObject' || minReplicas < 1) return manifest;
  const { kind = 'Deployment', name } = fieldsOf(at(object, 'spec.scaleTargetRef'));
  const spec = {
    scaleTargetRef: { apiVersion: 'apps/v1', kind, name },
    minReplicas,
    maxReplicas: numberAt(object, 'spec.maxReplicaCount') ?? 100,
    metrics: [{ type: 'External', external: { metric: { name: 'trigger' }, target: { type: 'Value', value: '1' } } }],
  };
  const metadata = { namespace: namespaceOf(object), name: `keda-hpa-${object.metadata.name}` };
  const scaler = { apiVersion: 'autoscaling/v2', kind: 'HorizontalPodAutoscaler', metadata, spec };
  const hasTarget = all.some((each) => idOf(each.object) === scaledId(scaler) && templateOf(each.object));
  return hasTarget && !isDumped(manifest) ? { object: scaler, locate } : manifest;
}

function isPlayed(object: ObjectInput, { platform, hasControllers, caveats, objects }: Context): boolean {
  const { apiVersion, kind } = object;
  if (!isReleased(object)) {
    caveats.assume('These hooks for tests or for uninstalling are left out', titleOf(object));
    return false;
  }
  if (kind === 'StorageClass' && builtInClasses.includes(object.metadata.name ?? '')) return false;
  const needsDefinitions = hasControllers || platform === 'shoal';
  // CRDs are slow to install, so they are simulated only if something needs them, or if the input has nothing else.
  if (apiVersion === 'apiextensions.k8s.io/v1') return needsDefinitions || objects.every((each) => each.kind === kind);
  if (meansBuiltIn(object) && kind !== 'APIService') return true;
  const isKept =
    needsDefinitions &&
    ofKind(objects, 'CustomResourceDefinition').some((each) => textAt(each, 'spec.names.kind') === kind);
  if (asksForPods(object) && !(isKept && hasControllers))
    caveats.skip(object, "its operator doesn't run here, so its pods are missing");
  else if (backendFieldsOf(object).length > 0) caveats.assume('The cluster serves the routes of these kinds', kind);
  else if (!isKept) caveats.assume('These kinds are left out, and are assumed to run no pods', kind);
  return isKept;
}

/** Also with a removed version, or with a typo in its group or kind. The API then refuses it. */
const meansBuiltIn = ({ apiVersion, kind }: ObjectInput): boolean =>
  !apiVersion.includes('.') ||
  builtIn.byKind(apiVersion.replace(/\/.*/, '/v1'), kind) !== null ||
  (apiVersion.includes('.k8s.io/') &&
    builtIn.all().some((each) => distance(each.kind.toLowerCase(), kind.toLowerCase()) <= 1));

function adaptObject(object: ObjectInput, context: Context): ObjectInput {
  const template = templateOf(object);
  if (template !== undefined) {
    const managers = ['spec.managedBy', 'spec.jobTemplate.spec.managedBy'].filter((path) => at(object, path));
    if (managers.length > 0) context.caveats.assume('The manager of these Jobs runs them at once', titleOf(object));
    return withAt(without(object, managers), podSpecPathOf(object) ?? '', adaptPodSpec(template.spec, object, context));
  }
  if (isWebhookConfiguration(object)) return adaptWebhooks(object, context);
  const volumes = (): ObjectInput[] => ofKind(context.objects, 'PersistentVolume');
  switch (object.kind) {
    case 'Service':
      return without(object, [
        ...(context.platform === 'kubernetes' ? ['spec.ipFamilies', 'spec.ipFamilyPolicy'] : []),
        ...(keepsAddress(object, context) ? [] : ['spec.clusterIP', 'spec.clusterIPs']),
      ]);
    case 'HorizontalPodAutoscaler':
      if (listAt(object, 'spec.metrics').some((metric) => !textAt(metric, 'type').endsWith('Resource')))
        context.caveats.assume(
          'An adapter serves the metrics of these, which ask for no more replicas',
          titleOf(object),
        );
      return object;
    case 'RuntimeClass':
      return withAt(object, 'handler', 'runc');
    case 'PersistentVolume':
      return adaptVolume(object);
    case 'StorageClass': {
      const hasVolumes = volumes().some((each) => textAt(each, 'spec.storageClassName') === object.metadata.name);
      return at(object, 'provisioner') === noProvisioner && !hasVolumes
        ? withAt(object, 'provisioner', 'shoal.dev/local-path')
        : object;
    }
    case 'PersistentVolumeClaim': {
      // These were written for a cluster without a default class.
      const named = volumes().find(({ metadata }) => metadata.name === at(object, 'spec.volumeName'));
      if (named && !at(named, 'spec.storageClassName') && !at(object, 'spec.storageClassName'))
        return withAt(object, 'spec.storageClassName', '');
      const isClassless = at(object, 'spec.storageClassName') === '';
      if (volumes().length > 0 || !(isClassless || at(object, 'spec.volumeName') || at(object, 'spec.selector')))
        return object;
      context.caveats.assume('The cluster has a volume for these claims', titleOf(object));
      return without(object, ['spec.volumeName', 'spec.selector', ...(isClassless ? ['spec.storageClassName'] : [])]);
    }
    default:
      return object;
  }
}

/**
 * Whether to keep a Service's `clusterIP`. It comes from another cluster's range, so it is dropped, unless it is `None`
 * or the API must see that an upgrade changes it.
 */
function keepsAddress(service: ObjectInput, { earlier }: Context): boolean {
  const address = textAt(service, 'spec.clusterIP');
  if (address === '' || address === 'None') return address === 'None';
  const before = textAt(earlier.find(({ object }) => idOf(object) === idOf(service))?.original, 'spec.clusterIP');
  return !['', 'None', address].includes(before);
}

const without = <T extends object>(object: T, paths: readonly string[]): T => paths.reduce(withoutAt, object);

const playedVolumeFields = [
  'name',
  'emptyDir',
  'ephemeral',
  'hostPath',
  'configMap',
  'secret',
  'projected',
  'downwardAPI',
  'persistentVolumeClaim',
];
const sharedVolumeTypes = ['csi', 'nfs', 'cephfs', 'azureFile', 'image'];

function adaptPodSpec(spec: PodSpec, owner: ObjectInput, { caveats, runsPrograms }: Context): object {
  const { schedulerName = 'default-scheduler' } = spec;
  const skip = (reason: string): void => {
    // A workload with zero replicas needs no caveat, since it has no pods to check.
    if (numberAt(owner, 'spec.replicas') !== 0) caveats.skip(owner, reason);
  };
  if (schedulerName !== 'default-scheduler' && schedulerName !== '')
    skip(`the default scheduler stood in for ${schedulerName}`);
  if (listAt(spec, 'resourceClaims').length > 0) skip('the devices of its resourceClaims are not simulated');
  const gates = ['schedulingGates', 'readinessGates'];
  if (gates.some((field) => listAt(spec, field).length > 0))
    caveats.assume('A controller opens the scheduling and readiness gates of these at once', titleOf(owner));
  const volumes = spec.volumes?.map((volume) => {
    const type = Object.keys(volume).find((field) => !playedVolumeFields.includes(field));
    if (type === undefined) return withoutAt(volume, 'hostPath.type');
    // A program must be able to write to its share.
    if (type === 'nfs' && runsPrograms) return volume;
    if (sharedVolumeTypes.includes(type)) caveats.assume('Every node can mount inline volumes of these types', type);
    else skip(`its ${type} volume ${volume.name} is not simulated`);
    // A rehearsal would take an emptyDir for a place where data is lost.
    return { name: volume.name, downwardAPI: {} };
  });
  const adaptContainer = (container: Container): Container => ({
    ...withWorkingHook(container),
    ...(container.imagePullPolicy === 'Never' && { imagePullPolicy: 'IfNotPresent' }),
    // Helm and kubectl accept a variable twice, but server-side apply doesn't.
    ...(container.env && { env: [...new Map(container.env.map((each) => [each.name, each])).values()] }),
  });
  return {
    ...without(spec, ['schedulerName', ...gates]),
    containers: spec.containers.map(adaptContainer),
    ...(spec.initContainers && { initContainers: spec.initContainers.map(adaptContainer) }),
    ...(volumes && { volumes }),
  };
}

/** A postStart hook runs before its program serves, when the simulator fails every command but `sleep`. */
function withWorkingHook(container: Container): Container {
  const path = 'lifecycle.postStart.exec.command';
  const command = textsAt(container, path);
  return command.length === 0 || command[0] === 'sleep'
    ? container
    : withAt(container, path, ['sleep', '0', ...command]);
}

function adaptWebhooks(configuration: ObjectInput, { objects, caveats }: Context): ObjectInput {
  const services = ofKind(objects, 'Service')
    .filter((each) => at(each, 'spec.selector') !== undefined)
    .map(pathOf);
  const webhooks = listAt(configuration, 'webhooks').filter((webhook) => {
    const service = at(webhook, 'clientConfig.service');
    const isOwn = services.includes(`${textAt(service, 'namespace')}/${textAt(service, 'name')}`);
    caveats.assume(
      isOwn
        ? 'These webhooks allow everything unchanged while one of their pods serves'
        : 'These webhooks have no Service in the manifests, and always allow everything',
      textAt(webhook, 'name'),
    );
    return isOwn;
  });
  return withAt(
    configuration,
    'webhooks',
    webhooks.map((each) =>
      withoutAt({ ...fieldsOf(each), rules: listAt(each, 'rules').flatMap(guardingCreation) }, 'clientConfig.caBundle'),
    ),
  );
}

/** Shoal's scheduler and kubelets ask no webhook. One that would hold them up holds up the pod's creation instead. */
function guardingCreation(rule: unknown): unknown[] {
  const guards = (operation: string, resource: string): boolean =>
    textsAt(rule, 'resources').includes(resource) &&
    textsAt(rule, 'operations').some((each) => each === '*' || each === operation);
  const isNeeded = guards('CREATE', 'pods/binding') || guards('UPDATE', 'pods/status');
  return isNeeded ? [rule, { ...fieldsOf(rule), operations: ['CREATE'], resources: ['pods'] }] : [rule];
}

const volumeFields =
  /^(accessModes|capacity|claimRef|nodeAffinity|persistentVolumeReclaimPolicy|storageClassName|volumeMode)$/;

/** A stand-in driver serves the volume, whatever its source. */
function adaptVolume(volume: ObjectInput): ObjectInput {
  const spec = fieldsOf(at(volume, 'spec'));
  const { kept = [], source = [] } = Object.groupBy(Object.entries(spec), ([key]) =>
    volumeFields.test(key) ? 'kept' : 'source',
  );
  const names = [...source.map(([key]) => key), textAt(spec, 'csi.driver')].join();
  const driver = fileShares.test(names) || /hostPath|local|azureFile/.test(names) ? shareDriver : diskDriver;
  // The API refuses a changed source, so the handle changes with it.
  const identity = JSON.stringify([volume.metadata.name, source.filter(([key]) => key !== 'mountOptions')]);
  const volumeHandle = createHash('sha256').update(identity).digest('hex').slice(0, 16);
  return withAt(volume, 'spec', { ...Object.fromEntries(kept), csi: { driver, volumeHandle } });
}
