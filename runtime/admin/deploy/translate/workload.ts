// A service as a Deployment, or as a Job if it is meant to end.

import { textAt } from '../../../../cluster/objects/fields.ts';
import { replicatedClassName } from '../../../../cluster/objects/replicated-class.ts';
import { claimName } from './claims.ts';
import { containerOf, drainSeconds, lifecycleOf, readinessOf } from './container.ts';
import { metadataOf, objectName, selectorOf, unlessEmpty } from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';
import { isNamed, mountsOf } from './mounts.ts';
import { networkObjectsOf, reachOf } from './network.ts';
import { podSettingsOf } from './pod.ts';
import { secondsOf } from './project.ts';
import { seedOf } from './seed.ts';
import type { Seed } from './seed.ts';

/** One service of the file. */
export interface Unit {
  /** The value of its objects' service label. */
  readonly name: string;
  readonly workload: Manifest;
  readonly secrets: readonly Manifest[];
  readonly network: readonly Manifest[];
  readonly after: readonly { readonly name: string; readonly needsHealth: boolean }[];
  readonly unhealthyAfterSeconds?: number | undefined;
  readonly seed?: Seed | undefined;
}

/** A pod that exits right after it has become ready must not replace one that works. */
const minReadySeconds = 3;
/** Docker's `on-failure` has no limit, but a deployment has to end. */
const retriesDefault = 3;

export function unitOf(context: ServiceContext, claims: readonly Manifest[]): Unit {
  const { service, project } = context;
  const { deploy = {} } = service;
  if (deploy.mode?.startsWith('global'))
    context.refuse('deploy.mode', 'set deploy.replicas instead; they are spread over the nodes');
  const replicas = deploy.replicas ?? service.scale;
  const reach = reachOf(context),
    isOneOff = endsByItself(context, reach.domains.length + reach.ports.length > 0);
  const port = reach.webPort ?? reach.ports.find(({ protocol }) => protocol === 'TCP')?.port;
  const { probe, unhealthyAfterSeconds } = isOneOff ? {} : readinessOf(context, port);
  const strategy = strategyOf(context, claims, replicas ?? 1),
    overlaps = !isOneOff && strategy.overlaps;
  const { container, objects } = containerOf(context),
    mounted = mountsOf(context);
  const template = {
    metadata: { labels: selectorOf(context.name), annotations: annotationsOf(context) },
    spec: {
      containers: [
        {
          name: objectName(context.name),
          ...container,
          ports: unlessEmpty(reach.containerPorts),
          readinessProbe: probe,
          lifecycle: lifecycleOf(context, { warmUp: overlaps && probe === undefined, drain: overlaps }),
          volumeMounts: unlessEmpty(mounted.mounts),
        },
      ],
      volumes: unlessEmpty(mounted.volumes),
      restartPolicy: isOneOff ? 'Never' : undefined,
      terminationGracePeriodSeconds: secondsOf(service.stop_grace_period, 10) + (overlaps ? drainSeconds : 0),
      ...podSettingsOf(context, (replicas ?? 1) <= 1),
    },
  };
  const metadata = metadataOf(context),
    selector = { matchLabels: selectorOf(context.name) };
  return {
    name: metadata.name,
    workload: isOneOff
      ? {
          apiVersion: 'batch/v1',
          kind: 'Job',
          metadata,
          spec: { completions: replicas, parallelism: replicas, backoffLimit: retriesOf(context), template },
        }
      : {
          apiVersion: 'apps/v1',
          kind: 'Deployment',
          metadata,
          spec: { replicas, selector, minReadySeconds, strategy: strategy.value, template },
        },
    secrets: [...objects, ...mounted.objects],
    network: networkObjectsOf(context, reach),
    after: Object.entries(service.depends_on ?? {})
      .filter(([name]) => name in project.services)
      .map(([name, { condition }]) => ({ name: objectName(name), needsHealth: condition !== 'service_started' })),
    unhealthyAfterSeconds,
    seed: seedOf(context),
  };
}

/** `restart: "no"` is also Compose's default, so it marks a one-off only where it is spelled out. */
function endsByItself(context: ServiceContext, hasPorts: boolean): boolean {
  const { name, service, project } = context;
  const conditions = Object.values(project.services).map(({ depends_on }) => depends_on?.[name]?.condition);
  if (conditions.includes('service_completed_successfully') || service.deploy?.mode === 'replicated-job') return true;
  if (service.restart !== 'no' && service.deploy?.restart_policy?.condition !== 'none') return false;
  if (!hasPorts && !conditions.includes('service_healthy')) return true;
  context.warn('restart', 'ignored: a service that has ports or must be healthy is restarted whenever it exits');
  return false;
}

function retriesOf({ service: { restart = '', deploy } }: ServiceContext): number {
  const { condition = restart, max_attempts: attempts = Number(restart.split(':')[1] ?? retriesDefault) } =
    deploy?.restart_policy ?? {};
  return condition.startsWith('on-failure') ? attempts : 0;
}

/** `overlaps`: a new pod serves before an old one stops. */
function strategyOf(
  context: ServiceContext,
  claims: readonly Manifest[],
  replicas: number,
): { value: object; overlaps: boolean } {
  const { service, project } = context;
  const { order, parallelism = 1 } = service.deploy?.update_config ?? {};
  const step = parallelism || '100%';
  const surging = { type: 'RollingUpdate', rollingUpdate: { maxSurge: step, maxUnavailable: 0 } };
  if (order === 'stop-first' || service.network_mode === 'host') {
    const oneByOne = { type: 'RollingUpdate', rollingUpdate: { maxSurge: 0, maxUnavailable: step } };
    return replicas > 1 ? { value: oneByOne, overlaps: true } : { value: { type: 'Recreate' }, overlaps: false };
  }
  const written = (service.volumes ?? []).filter((mount) => isNamed(mount) && mount.read_only !== true);
  if (written.length === 0 || replicas > 1) return { value: surging, overlaps: true };
  // On a replicated claim, the cluster stops the old pod once the new one has its image, and never runs both.
  const isHandedOver = written.some(({ source = '' }) => {
    const claim = claims.find(({ metadata }) => metadata.name === claimName(project, source));
    return textAt(claim, 'spec.storageClassName') === replicatedClassName;
  });
  if (isHandedOver && order === 'start-first')
    context.warn('deploy.update_config.order', 'ignored: one pod at a time writes to a replicated volume');
  if (isHandedOver) return { value: surging, overlaps: false };
  return order === 'start-first'
    ? { value: surging, overlaps: true }
    : { value: { type: 'Recreate' }, overlaps: false };
}

/** Docker's labels take any text, as annotations do. */
function annotationsOf(context: ServiceContext): object | undefined {
  const all = Object.entries({ ...context.service.labels, ...context.service.annotations });
  const isForProxy = (name: string): boolean => /^(traefik\.|caddy(\.|_|$))/.test(name);
  const isValid = (name: string): boolean => /^([a-z\d][a-z\d.-]*\/)?[a-z\d]([\w.-]{0,61}[a-z\d])?$/i.test(name);
  if (all.some(([name]) => isForProxy(name)))
    context.warn('labels', 'no proxy reads these; give the service a domain with x-shoal');
  for (const [name] of all)
    if (!isValid(name) && !isForProxy(name)) context.warn('labels', `ignored: "${name}" is not valid as an annotation`);
  return unlessEmpty(Object.fromEntries(all.filter(([name]) => isValid(name))));
}
