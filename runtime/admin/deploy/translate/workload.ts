// A service as a Deployment, as a DaemonSet if it is global, or as a Job if it is meant to end.

import { at, textAt } from '../../../../cluster/objects/fields.ts';
import { replicatedClassName } from '../../../../cluster/objects/kinds/replicated-class.ts';
import { concurrentWritersAnnotation } from '../../../../cluster/state/volumes/exclusive-claims.ts';
import { mayShareVolumes } from './concurrent-writers.ts';
import { gpuAnnotationOf, gpuKeyOf, stopsFirst } from './gpus.ts';
import { restartsUnhealthy } from './health-restarts.ts';
import { inputsSecretsOf } from './inputs.ts';
import { claimName } from './claims.ts';
import { containerOf, drainSeconds, lifecycleOf, readinessOf, stopSignalOf } from './container.ts';
import {
  hashOf,
  liveWorkloadOf,
  mayUse,
  mayUseShoal,
  metadataOf,
  objectName,
  selectorOf,
  unlessEmpty,
} from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';
import { isLoneWorker, loneMarkOf, loneStrategyOf } from './lone-workers.ts';
import { loopbackPortsOf, withHostPorts } from './loopback.ts';
import { folderExclusionOf, isNamed, scratchPathsOf, mountsOf } from './mounts.ts';
import { sharedNetworksOf } from './shared-networks.ts';
import type { SharedNetwork } from './shared-networks.ts';
import { networkObjectsOf, reachOf } from './network.ts';
import { hostGatewayOf, podSettingsOf } from './pod.ts';
import { serviceLimitsOf } from './process-limits.ts';
import { secondsOf, isGlobal } from './project.ts';
import { seedOf } from './seed.ts';
import type { Seed } from './seed.ts';
import {
  dockerResolverAnnotation,
  finishOnSuccessAnnotation,
  readyPortsAnnotation,
  readyPortsMax,
} from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import { guestsOf, notesAnnotation, notesOf } from './deployed.ts';
import type { Notes } from './deployed.ts';
import { backupHooksOf } from './backup-hooks.ts';
import { devicesOf, nodeOf } from './placement.ts';
import { checkReplicaLimit, limitForbidsSurge, replicasToUpdate } from './replica-limit.ts';
import { checkLogging } from './logging.ts';
import { warnOfUnusedValues } from './unused-values.ts';
import { workloadName } from './volumes.ts';
import { schedulesOf } from './schedules.ts';
import type { Schedule } from './schedules.ts';
import { checkMode, daemonStrategyOf } from './global.ts';
import { checkHooks } from './hooks.ts';
import { checkJob, jobNoteOf, jobSchedulesOf } from './jobs.ts';
import { swarmTaskOf } from './swarm.ts';

/** One service of the file, or one replica of a service whose replicas each have volumes of their own. */
export interface Unit {
  /** The value of its objects' service label. */
  readonly name: string;
  readonly workload: Manifest;
  readonly secrets: readonly Manifest[];
  readonly network: readonly Manifest[];
  readonly after: readonly Dependency[];
  readonly unhealthyAfterSeconds?: number | undefined;
  readonly seed?: Seed | undefined;
  /** The file asks for restarts, so the program may count on them while it waits for another. */
  readonly expectsRestarts?: boolean | undefined;
  /** The file asks that a failed deployment of it is rolled back. */
  readonly rollsBack?: true | undefined;
  /** For how long its new pods must stay healthy, if a failed deployment is to be rolled back. */
  readonly monitorSeconds?: number | undefined;
  /** The node that it is tied to. */
  readonly node?: string | undefined;
  /** The key of the service that asks for a GPU. */
  readonly gpuKey?: string | undefined;
  /** By service, the Secret that records its variables, if it uses any. Release 0.9.0 recorded none. */
  readonly inputs?: Readonly<Record<string, string>> | undefined;
  /** The files and profiles that made it. Release 0.10.0 recorded none. */
  readonly sources?: Sources | undefined;
  readonly schedules?: readonly Schedule[] | undefined;
  /** Release 0.11.0 recorded none. */
  readonly sharedNetworks?: readonly SharedNetwork[] | undefined;
  /** Where the Ingress of another service leads to it. */
  readonly paths?: readonly { readonly host: string; readonly path: string }[] | undefined;
}

export interface Sources {
  /** In their order. `path` is from the project's folder, and `settings` are those that concern the service, encoded. */
  readonly files: readonly { readonly path: string; readonly settings: string }[];
  /** The profiles that turned the service on. */
  readonly profiles: readonly string[];
  /** Of the service as Compose printed it, if it has a profile. */
  readonly digest?: string | undefined;
}

export interface Dependency {
  readonly name: string;
  readonly needsHealth: boolean;
  /** The dependent service restarts when this one is updated or restarted. */
  readonly restarts?: true | undefined;
}

/** Whether the service with this label runs in the unit's pods. */
export const runsIn = ({ name, workload }: Unit, service: string | undefined): boolean =>
  name === service || guestsOf(workload).includes(service ?? '');

/** A pod that exits right after it has become ready must not replace one that works. */
export const minReadySeconds = 3;
/** Docker's `on-failure` has no limit, but a deployment has to end. */
const retriesDefault = 3;

export function unitsOf(context: ServiceContext, claims: readonly Manifest[]): Unit[] {
  const { ownVolumes = [], volumes = [], deploy, scale } = context.service;
  const before = liveWorkloadOf(context.surroundings, context.name);
  // Without a number in the file, one that was set by hand stays.
  const replicas = deploy?.replicas ?? scale ?? (notesOf(before)?.replicasAreFromFile && 1);
  if (isGlobal(context.service)) return [unitOf(context, claims, { index: 0, replicas: undefined, isAlone: false })];
  checkReplicaLimit(context, replicas);
  if (ownVolumes.length === 0) return [unitOf(context, claims, { index: 0, replicas, isAlone: (replicas ?? 1) <= 1 })];
  return ownVolumes.map((own, index) => {
    const service = { ...context.service, volumes: [...volumes, ...own] };
    const unit = unitOf({ ...context, service }, claims, {
      index,
      replicas: replicas === 0 ? 0 : 1,
      isAlone: index === 0,
    });
    return index === 0 ? unit : { ...unit, network: [], secrets: [], schedules: undefined, paths: undefined };
  });
}

interface Share {
  readonly index: number;
  readonly replicas: number | undefined;
  /** Its pod may have the service's name as its host name. A first replica keeps that, so scaling doesn't restart it. */
  readonly isAlone: boolean;
}

function unitOf(context: ServiceContext, claims: readonly Manifest[], { index, replicas, isAlone }: Share): Unit {
  const { service, project, surroundings } = context;
  const { deploy = {} } = service;
  const isForShoal = mayUseShoal(surroundings);
  const before = surroundings.workloads?.find(
    ({ kind, metadata }) => kind === 'Deployment' && metadata.name === objectName(context.name),
  );
  const alwaysRestarts = before !== undefined && (notesOf(before) ?? { alwaysRestarts: true }).alwaysRestarts === true;
  const policy =
    deploy.restart_policy === undefined ? (service.restart ?? 'no') : (deploy.restart_policy.condition ?? 'any');
  const finishes = isForShoal && !alwaysRestarts && !isGlobal(service) && /^(no|none|on-failure)/.test(policy);
  const reach = reachOf(context),
    isOneOff = endsByItself(context, reach.domains.length + reach.ports.length > 0 || reach.routed !== undefined);
  warnOfUnusedValues(context, isOneOff);
  checkLogging(context);
  checkMode(context, isOneOff);
  checkHooks(context);
  checkJob(context);
  const tcpPorts = reach.ports.flatMap((each) => (each.protocol === 'TCP' ? each.port : []));
  const [port, ...otherPorts] = reach.webPort === undefined ? tcpPorts : [reach.webPort];
  const { probe, unhealthyAfterSeconds } = isOneOff ? {} : readinessOf(context, port);
  const hostPorts = loopbackPortsOf(context);
  const strategy = strategyOf(context, claims, replicasToUpdate(context, replicas), hostPorts.length > 0),
    overlaps = !isOneOff && strategy.overlaps;
  const isLone = !isOneOff && isLoneWorker(context, reach, replicas);
  const { container, objects } = containerOf(context),
    mounted = mountsOf(context),
    devices = devicesOf(context);
  const annotations = unlessEmpty({
    ...annotationsOf(context),
    ...backupHooksOf(context),
    ...folderExclusionOf(context),
    ...scratchPathsOf(context),
    ...devices.annotations,
    ...gpuAnnotationOf(context),
    ...hostGatewayOf(context),
    ...swarmTaskOf(context, (replicas ?? 1) <= 1 ? index + 1 : undefined),
    ...(!isOneOff && strategy.sharesVolumes && { [concurrentWritersAnnotation]: 'true' }),
    ...(probe !== undefined &&
      'tcpSocket' in probe &&
      otherPorts.length > 0 &&
      mayUseShoal(surroundings) && { [readyPortsAnnotation]: otherPorts.slice(0, readyPortsMax).join(',') }),
    ...(isForShoal && { [dockerResolverAnnotation]: 'true' }),
    ...(finishes && !isOneOff && { [finishOnSuccessAnnotation]: 'true' }),
  });
  const lifecycle = lifecycleOf(context, { warmUp: overlaps && probe === undefined, drain: overlaps });
  const template = {
    metadata: { labels: selectorOf(context.name), annotations },
    spec: {
      containers: [
        {
          name: objectName(context.name),
          ...container,
          ports: unlessEmpty(withHostPorts(reach.containerPorts, hostPorts)),
          readinessProbe: probe,
          lifecycle,
          volumeMounts: unlessEmpty(mounted.mounts),
        },
      ],
      volumes: unlessEmpty([...mounted.volumes, ...devices.volumes]),
      os: stopSignalOf(context) && { name: 'linux' },
      restartPolicy: isOneOff ? 'Never' : undefined,
      terminationGracePeriodSeconds: secondsOf(service.stop_grace_period, 10) + (overlaps ? drainSeconds : 0),
      ...podSettingsOf(context, isAlone),
    },
  };
  const job = { completions: replicas, parallelism: replicas, backoffLimit: retriesOf(context), template };
  const notes: Notes = {
    config: surroundings.configOf?.(context.name),
    alwaysRestarts: alwaysRestarts || undefined,
    restartsUnhealthy: restartsUnhealthy(context, reach, probe),
    replicasAreFromFile: (deploy.replicas ?? service.scale) !== undefined || undefined,
    hasNoNetwork: service.network_mode === 'none' || undefined,
    copies: mounted.copies,
    keepsModes: mounted.keepsModes,
    limits: serviceLimitsOf(context),
    job: jobNoteOf(context),
    hash: isOneOff ? hashOf(job) : undefined,
  };
  const name = workloadName(context.name, index);
  const ownAnnotations = { [notesAnnotation]: JSON.stringify(notes), ...loneMarkOf(context, isLone) };
  const metadata = { ...metadataOf(context), name, annotations: ownAnnotations },
    selector = { matchLabels: selectorOf(context.name) };
  const ofServer = { selector, minReadySeconds: minReadySecondsOf(lifecycle) };
  function workloadOf(): Manifest {
    if (isOneOff) return { apiVersion: 'batch/v1', kind: 'Job', metadata, spec: job };
    if (isGlobal(service))
      return {
        apiVersion: 'apps/v1',
        kind: 'DaemonSet',
        metadata,
        spec: { ...ofServer, updateStrategy: strategy.value, template },
      };
    const spec = { replicas, ...ofServer, strategy: loneStrategyOf(context, isLone) ?? strategy.value, template };
    return { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec };
  }
  return {
    name: objectName(context.name),
    workload: workloadOf(),
    secrets: [
      ...objects,
      ...mounted.objects,
      ...reach.site.secrets,
      ...(reach.routed?.secrets ?? []),
      ...inputsSecretsOf(context),
    ],
    network: networkObjectsOf(context, reach),
    after: Object.entries(service.depends_on ?? {})
      .filter(([name]) => name in project.services)
      .map(([name, { condition, restart }]) => ({
        name: objectName(name),
        needsHealth: condition !== 'service_started',
        restarts: restart || undefined,
      })),
    unhealthyAfterSeconds,
    seed: seedOf(context, name),
    expectsRestarts: !/^(no|none)$/.test(policy) || undefined,
    rollsBack: rollsBack(context),
    monitorSeconds: monitorSecondsOf(context, isOneOff),
    node: nodeOf(service),
    gpuKey: gpuKeyOf(context),
    schedules: unlessEmpty([...(schedulesOf(context, isOneOff) ?? []), ...jobSchedulesOf(context)]),
    sharedNetworks: unlessEmpty(sharedNetworksOf(context)),
    paths: unlessEmpty(reach.domains.flatMap((host) => reach.paths.map((path) => ({ host, path })))),
  };
}

function rollsBack({ service, warn }: ServiceContext): true | undefined {
  const action = service.deploy?.update_config?.failure_action ?? 'pause';
  if (action !== 'pause' && action !== 'rollback')
    warn('deploy.update_config.failure_action', 'ignored: a deployment stops at the first service that fails');
  return action === 'rollback' || undefined;
}

function monitorSecondsOf({ service }: ServiceContext, isOneOff: boolean): number | undefined {
  return isOneOff ? undefined : secondsOf(service.deploy?.update_config?.monitor, 0) || undefined;
}

/** Omits `minReadySeconds` if the pod has a warm-up sleep, which already delays readiness for longer. */
const minReadySecondsOf = (lifecycle: object | undefined): number | undefined =>
  at(lifecycle, 'postStart.sleep') === undefined ? minReadySeconds : undefined;

/** `restart: "no"` is also Compose's default, so it marks a one-off only where it is spelled out. */
function endsByItself(context: ServiceContext, hasPorts: boolean): boolean {
  const { name, service, project } = context;
  const conditions = Object.values(project.services).map(({ depends_on }) => depends_on?.[name]?.condition);
  if (conditions.includes('service_completed_successfully') || service.deploy?.mode === 'replicated-job') return true;
  if (service.restart !== 'no' && service.deploy?.restart_policy?.condition !== 'none') return false;
  if (!hasPorts && !conditions.includes('service_healthy')) return true;
  context.warn('restart', 'a service that has ports or must be healthy is restarted if it crashes');
  return false;
}

function retriesOf({ service: { restart = '', deploy } }: ServiceContext): number {
  const { condition = restart, max_attempts: attempts = Number(restart.split(':')[1] ?? retriesDefault) } =
    deploy?.restart_policy ?? {};
  return condition.startsWith('on-failure') ? attempts : 0;
}

const forbidsSurge = (context: ServiceContext, replicas: number): boolean =>
  stopsFirst(context) || context.service.network_mode === 'host' || limitForbidsSurge(context, replicas);

/** `overlaps`: a new pod serves before an old one stops. `sharesVolumes`: both write to its volumes meanwhile. */
function strategyOf(
  context: ServiceContext,
  claims: readonly Manifest[],
  replicas: number,
  hasHostPorts: boolean,
): { value: object; overlaps: boolean; sharesVolumes?: true } {
  const { service, project, surroundings } = context;
  if (isGlobal(service)) return daemonStrategyOf(context, hasHostPorts);
  const { order, parallelism = 1 } = service.deploy?.update_config ?? {};
  const step = parallelism || '100%';
  const surging = { type: 'RollingUpdate', rollingUpdate: { maxSurge: step, maxUnavailable: 0 } };
  if (hasHostPorts || forbidsSurge(context, replicas)) {
    const oneByOne = { type: 'RollingUpdate', rollingUpdate: { maxSurge: 0, maxUnavailable: step } };
    return replicas > 1 ? { value: oneByOne, overlaps: true } : { value: { type: 'Recreate' }, overlaps: false };
  }
  const written = (service.volumes ?? []).filter(
    (mount) => (isNamed(mount) || mount.type === 'node') && mount.read_only !== true,
  );
  if ((written.length === 0 && service.devices === undefined) || replicas > 1)
    return { value: surging, overlaps: true };
  if (mayShareVolumes(context, written)) return { value: surging, overlaps: true, sharesVolumes: true };
  const builtIn = written.filter(isNamed).filter(({ source = '' }) => {
    const claim = claims.find(({ metadata }) => metadata.name === claimName(project, source));
    return ['local', replicatedClassName].includes(textAt(claim, 'spec.storageClassName'));
  });
  if (order === 'start-first') {
    if (builtIn.length === 0) return { value: surging, overlaps: true };
    context.warn(
      'deploy.update_config.order',
      'ignored: one pod at a time writes to a volume without concurrent_writers',
    );
  }
  // On a built-in claim, the cluster stops the old pod once the new one has its image. It knows no turns on anything else.
  const isHandedOver =
    builtIn.length === written.length && service.devices === undefined && mayUse(surroundings, 'single-writers');
  return { value: isHandedOver ? surging : { type: 'Recreate' }, overlaps: false };
}

/** Docker's labels take any text, as annotations do. */
function annotationsOf(context: ServiceContext): object | undefined {
  const all = Object.entries({ ...context.service.labels, ...context.service.annotations });
  const isForProxy = (name: string): boolean => /^(traefik\.|caddy(\.|_|$))/.test(name);
  const isValid = (name: string): boolean => /^([a-z\d][a-z\d.-]*\/)?[a-z\d]([\w.-]{0,61}[a-z\d])?$/i.test(name);
  if (Object.keys(context.service.deploy?.labels ?? {}).some((name) => !isForProxy(name)))
    context.warn('deploy.labels', "ignored, except for Traefik's: the cluster has no such setting");
  for (const [name] of all)
    if (!isValid(name) && !isForProxy(name)) context.warn('labels', `ignored: "${name}" is not valid as an annotation`);
  return unlessEmpty(Object.fromEntries(all.filter(([name]) => isValid(name))));
}
