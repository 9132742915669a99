// Says what a plan does to a service, and which data the service will see.

import { at, textAt, textsAt, fieldsOf } from '../../../../cluster/objects/fields.ts';
import { autoGrowAnnotation, replicatedClassName } from '../../../../cluster/objects/kinds/replicated-class.ts';
import { sameContent } from '../../../../cluster/canonical.ts';
import { hostsOf, routesOf } from '../../../../cluster/objects/network/ingress.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { changedExternals } from './externals.ts';
import { findIn, isOurs, serviceOf } from '../live/installed.ts';
import { portLines } from './port-access.ts';
import { folderOf, overlaps } from './nested-claims.ts';
import { sourceAnnotation } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { claimsNamedBy, dataMountsOf, imageIn, notesOf, viewsOf } from '../translate/deployed.ts';
import type { DataMount } from '../translate/deployed.ts';
import { spelled } from '../translate/paths.ts';
import { sharedAddressesOf } from './shared-addresses.ts';
import type { Unit } from '../translate/workload.ts';
import { canGrow, claimOf, claimsIn, growsMounted, isShort, isStillRunning, liveOf } from '../situation.ts';
import type { Situation, Workload } from '../situation.ts';
import { stoppedReplicasOf, podsOf } from '../live/stop.ts';
import { variableLines } from '../variables/differences.ts';
import {
  guardsOf,
  hasPassword,
  isFromLabels,
  optionsAnnotation,
  passwordAnnotation,
  pathsLeftOpen,
  stickyAnnotation,
} from '../../../../cluster/objects/network/site.ts';
import { takesConnections } from '../../../../cluster/state/projects/handovers.ts';
import { boundaryOf } from '../../../../cluster/objects/kinds/network-policy.ts';
import { isDaemonSet, isServer, wantsNoPods } from '../../../../cluster/objects/records/projects/servers.ts';
import { stoppedForHook } from './hook-runs.ts';
import { swarmTaskAnnotation } from '../../../../cluster/objects/records/projects/swarm-templates.ts';

export interface Step {
  readonly workload: string;
  readonly action: string;
  readonly isUnchanged?: boolean;
  /** Its data, and what else the user should know. */
  readonly details: readonly string[];
  /** Those of the details that describe a volume or a port which the service already has in the same way. */
  readonly knownDetails?: readonly string[];
}

export function stepOf(situation: Situation, unit: Unit, stopping: ReadonlySet<KubeObject>): Step {
  const { workload, node, network } = unit;
  const live = liveOf(situation, workload),
    { name } = workload.metadata;
  const inContainer = situation.inContainers.filter((each) => each.workload === name && each.mayHoldData);
  const isOld = live !== undefined && workload.kind === 'Deployment' && notesOf(workload) === undefined;
  const isSettledHook = workload.kind === 'Job' && findIn(situation.unchanged ?? [], workload) !== undefined;
  const ports = portLines(unit, situation.installed);
  const details = [
    ...dataMountsOf(workload).flatMap((mount) => mountLines(situation, mount)),
    ...variableLines(situation, unit),
    ...changedExternals(workload, live).map((each) => `it gets the new content of ${each}`),
    ...ports.all,
    ...hostNetworkLines(situation, unit),
    ...templateLines(workload, live),
    ...(isSettledHook ? [] : hookLines(situation, workload)),
    ...domainLines(situation, name, network),
    ...pathLines(situation, unit),
    ...siteLines(situation, network),
    ...scheduleLines(situation, unit),
    ...boundaryLines(situation, unit),
    ...guestLines(workload, live),
    ...sharedNodeLines(situation, workload, node),
    ...placeLines(situation, workload, live),
    ...(node === undefined ? [] : [`it is tied to the node ${node}, and won't fail over`]),
    ...(isOld ? inContainer.map(({ path }) => `${path}: only in its container, so a restart would empty it`) : []),
    ...(isOld ? ['its pods are as release 0.4.0 makes them, until it changes or you pass --force-recreate'] : []),
  ];
  const action = isSettledHook
    ? null
    : actionOf(workload, live, situation.restarting.has(name), live !== undefined && stopping.has(live));
  const previous =
    live ??
    findIn(
      situation.before.map((unit) => unit.workload),
      workload,
    );
  const newImage = previous ? imageChange(imageIn(previous), imageIn(workload)) : '';
  return {
    workload: name,
    action: `${action ?? 'is unchanged'}${newImage}`,
    isUnchanged: action === null && newImage === '',
    details,
    knownDetails: dataMountsOf(workload)
      .filter((mount) => isKnown(situation, mount, live))
      .flatMap((mount) => mountLines(situation, mount))
      .concat(ports.known),
  };
}

function isKnown({ plan, installed }: Situation, mount: DataMount, live: KubeObject | undefined): boolean {
  if (!dataMountsOf(live).some((each) => sameContent(each, mount))) return false;
  const existing = claimOf(installed, mount.claim);
  const wanted = claimOf(plan.claims, mount.claim);
  return mount.claim === '' || (existing !== undefined && (wanted === undefined || !isShort(wanted, existing)));
}

function actionOf(workload: Manifest, live: KubeObject | undefined, restarts: boolean, stops: boolean): string | null {
  if (workload.kind === 'Job') return isStillRunning(workload, live) ? 'is still running' : 'runs';
  if (isDaemonSet(workload)) return daemonActionOf(live, restarts || stops);
  if (notesOf(workload)?.job === undefined) return replicasActionOf(workload, live, restarts || stops);
  if (live === undefined) return 'is a job, and is not run now';
  return restarts ? 'is updated for its next run' : null;
}

function replicasActionOf(workload: Manifest, live: KubeObject | undefined, restarts: boolean): string | null {
  const had = at(live, 'spec.replicas'),
    wanted = at(workload, 'spec.replicas') ?? had;
  if (live === undefined) return wanted === 0 ? 'has no replicas' : 'starts';
  const isStopped = had === 0 && stoppedReplicasOf(live) !== undefined;
  if (isStopped && at(workload, 'spec.replicas') !== 0) return 'starts again';
  if (wanted === 0) return had === 0 ? 'has no replicas' : 'stops';
  const scaling = wanted === had ? [] : [`goes from ${had} to ${wanted} ${wanted === 1 ? 'replica' : 'replicas'}`];
  return [...(restarts ? ['restarts'] : []), ...scaling].join(' and ') || null;
}

function daemonActionOf(live: KubeObject | undefined, restarts: boolean): string | null {
  if (live === undefined) return 'starts on every node';
  if (wantsNoPods(live)) return 'starts again';
  return restarts ? 'restarts' : null;
}

/** Such a service binds its ports itself, so no load balancer knows them unless the file lists them. */
function hostNetworkLines({ pods }: Situation, { workload, node }: Unit): string[] {
  if (!isServer(workload) || at(workload, 'spec.template.spec.hostNetwork') !== true) return [];
  const uses = "it uses the host's network, so it answers at";
  if (isDaemonSet(workload)) return [`${uses} each node's own address`];
  const running = podsOf(workload, pods).filter(takesConnections);
  const now = running.map(({ spec, status }) => `${spec.nodeName} (${status?.hostIP})`).sort();
  const place = node ?? `whichever node runs it${now.length > 0 ? `, now ${now.join(' and ')}` : ''}`;
  return [`${uses} the address of ${place}; other nodes and the virtual IP pass on only what is under \`ports\``];
}

const hookLines = ({ installed }: Situation, workload: Manifest): string[] =>
  stoppedForHook(workload, installed).map(({ metadata }) => `${metadata.name} stops first, as under Compose`);

/** Compose and release 0.11.0 passed these on as text, so say when that changes. */
function templateLines(workload: Manifest, live: KubeObject | undefined): string[] {
  const hasTemplates = (each: unknown): boolean =>
    swarmTaskAnnotation in fieldsOf(at(each, 'spec.template.metadata.annotations'));
  return hasTemplates(workload) && !hasTemplates(live) ? ["its node fills in Swarm's templates"] : [];
}

function guestLines(workload: Manifest, live: KubeObject | undefined): string[] {
  return viewsOf(workload)
    .slice(1)
    .map((guest) => {
      const before = live && findIn(viewsOf(live), guest);
      const change = before ? imageChange(imageIn(before), imageIn(guest)) : '';
      return `${guest.metadata.name} uses its network, so it runs in the same pod${change}`;
    });
}

/** What its volumes mean for where it runs. */
function placeLines({ plan, installed }: Situation, workload: Manifest, live: KubeObject | undefined): string[] {
  const named = claimsNamedBy(workload),
    mounted = claimsIn(workload).map(({ claim }) => claim);
  const local = named.filter((name) => {
    const claim = claimOf(installed, name) ?? claimOf(plan.claims, name);
    return textAt(claim, 'spec.storageClassName') === 'local';
  });
  const joined = named.filter((name) => live && !mounted.includes(name) && !claimsNamedBy(live).includes(name));
  return [
    ...(local.length > 0 ? [`it won't fail over, because only one node has the data of ${local.join(', ')}`] : []),
    ...joined.map((name) => `it must now run where the volume ${name} is, like a service that it shares data with`),
  ];
}

function sharedNodeLines(situation: Situation, workload: Manifest, node: string | undefined): string[] {
  const { plan, installed, pods, restarting } = situation;
  const replicas = Number(at(workload, 'spec.replicas') ?? at(liveOf(situation, workload), 'spec.replicas') ?? 1);
  if (replicas < 2) return [];
  const together = `all ${replicas} replicas run on one node`;
  const claim = claimsNamedBy(workload).find((name) => {
    const modes = textsAt(claimOf(installed, name) ?? claimOf(plan.claims, name), 'spec.accessModes');
    return !modes.some((mode) => mode.endsWith('Many'));
  });
  if (claim !== undefined)
    return [`${together}, because they share the volume ${claim}, so they fail and move together`];
  if (node !== undefined) return [together];
  const running = pods.filter((pod) => serviceOf(pod) === workload.metadata.name && takesConnections(pod));
  const staysAsItIs = running.length === replicas && !restarting.has(workload.metadata.name);
  const nodes = new Set(running.map(({ spec }) => spec.nodeName));
  return staysAsItIs && nodes.size === 1 ? [`${together} at present, so they would fail together`] : [];
}

function siteLines({ installed }: Situation, network: readonly Manifest[]): string[] {
  const ingress = network.find(({ kind }) => kind === 'Ingress');
  if (ingress === undefined) return [];
  const lines = network.filter(({ kind }) => kind === 'Ingress').flatMap(guardLines);
  if (network.some((each) => hasOtherOptions(each, findIn(installed, each)))) lines.push('its middlewares change');
  if (hasPassword(ingress)) lines.push(...passwordLines(ingress, installed));
  else if (hasPassword(findIn(installed, ingress)) && !guardsOf(ingress).includes('password'))
    lines.push('it stops asking visitors for a password');
  if (network.some(({ metadata }) => metadata.annotations?.[stickyAnnotation] === 'true'))
    lines.push('its sessions are sticky, so it fails over later');
  return lines;
}

const hasOtherOptions = (object: Manifest, live: KubeObject | undefined): boolean =>
  live !== undefined &&
  live.metadata.annotations?.[optionsAnnotation] !== object.metadata.annotations?.[optionsAnnotation];

/** `x-shoal.password` has lines of its own. */
function guardLines(ingress: Manifest): string[] {
  const guards = guardsOf(ingress).filter((guard) => guard !== 'password' || !hasPassword(ingress));
  if (guards.length === 0) return [];
  const routes = routesOf(ingress as KubeObject).filter(({ path }) => path === '/' || isFromLabels(ingress));
  return [
    `it guards ${routes.map(({ host, path }) => host + path.replace(/^\/$/, '')).join(', ')} by ${guards.join(', ')}`,
  ];
}

function passwordLines(site: Manifest, installed: readonly KubeObject[]): string[] {
  const secret = site.metadata.annotations?.[passwordAnnotation];
  const gaps = installed
    .filter((other) => other.kind === 'Ingress' && !isOurs(other))
    .flatMap((other) => {
      const paths = pathsLeftOpen(site as KubeObject, other);
      if (paths.length === 0) return [];
      const { namespace, name } = other.metadata;
      return [
        `  ${paths.join(', ')} stays open to everyone, because the Ingress ${name} has no password.`,
        `  To close it: kubectl -n ${namespace} annotate ingress ${name} ${passwordAnnotation}=${secret}`,
      ];
    });
  return [`it asks visitors for a password${gaps.length > 0 ? ', but not on every path' : ''}`, ...gaps];
}

/** A route is part of the Ingress of the domain's main service, so it changes only when that is deployed. */
function pathLines({ installed, plan, whole }: Situation, { name }: Unit): string[] {
  const before = sharedAddressesOf(name, installed);
  const after = sharedAddressesOf(
    name,
    whole.units.flatMap(({ network }) => network),
  );
  const owners = new Map([...before, ...after]);
  function describe(verb: string, address: string): string {
    const owner = owners.get(address);
    const waits = whole.units.some((each) => each.name === owner) && !plan.units.some((each) => each.name === owner);
    return `it ${verb} serving ${address}${waits ? ` once you deploy ${owner} too` : ''}`;
  }
  return [
    ...[...after.keys()].filter((address) => !before.has(address)).map((address) => describe('starts', address)),
    ...[...before.keys()].filter((address) => !after.has(address)).map((address) => describe('stops', address)),
  ];
}

function scheduleLines({ before }: Situation, { workload, schedules = [] }: Unit): string[] {
  const old = before.find((unit) => unit.workload.metadata.name === workload.metadata.name)?.schedules ?? [];
  return [
    ...schedules
      .filter((schedule) => !old.some((each) => sameContent(each, schedule)))
      .map(
        ({ name, cron, command, timeZone = 'UTC' }) => `it runs ${command ? `${name} ` : ''}at ${cron} (${timeZone})`,
      ),
    ...old
      .filter(({ name }) => !schedules.some((each) => each.name === name))
      .map(({ name, cron, command }) => `it no longer runs ${command ? name : `at ${cron}`}`),
  ];
}

function boundaryLines({ installed }: Situation, { name, network }: Unit): string[] {
  const isBoundary = (object: KubeObject): boolean => boundaryOf(object) === 'project';
  const wasClosed = installed.some((each) => isOurs(each) && serviceOf(each) === name && isBoundary(each));
  const isClosed = (network as readonly KubeObject[]).some(isBoundary);
  return wasClosed && !isClosed ? ['it may now connect to namespaces that are open'] : [];
}

function domainLines({ installed }: Situation, name: string, network: readonly Manifest[]): string[] {
  const hostsIn = (objects: readonly (KubeObject | Manifest)[]): string[] => [
    ...new Set(
      (objects as readonly KubeObject[])
        .filter(
          (each) => each.kind === 'Ingress' && (isFromLabels(each) ? serviceOf(each) : each.metadata.name) === name,
        )
        .flatMap(hostsOf),
    ),
  ];
  const before = hostsIn(installed);
  const after = hostsIn(network);
  return [
    ...after.filter((host) => !before.includes(host)).map((host) => `it starts serving ${host}`),
    ...before.filter((host) => !after.includes(host)).map((host) => `it stops serving ${host}`),
  ];
}

function imageChange(from: string, to: string): string {
  const [oldName, newName] = [from, to].map((image) => image.split('@')[0]);
  if (from === to) return '';
  return oldName === newName ? ` with another build of ${newName}` : ` with the image ${newName} instead of ${oldName}`;
}

function growthText(situation: Situation, claim: Manifest, size: string): string {
  if (canGrow(situation, claim)) return `, which grows to ${size}`;
  return `, which grows to ${size} once ${growsMounted(situation) ? 'a service mounts it' : 'all its users restart'}`;
}

function priceOfKeeping(claim: Workload | undefined, size: string): string {
  if (textAt(claim, 'spec.storageClassName') !== replicatedClassName) return 'ties the service to one node';
  const stops = 'stops the service when the cluster loses its quorum';
  return claim?.metadata.annotations?.[autoGrowAnnotation] === 'true' ? stops : `limits it to ${size}, ${stops},`;
}

function mountLines(situation: Situation, { target, claim, hostPath, subPath }: DataMount): string[] {
  if (claim === '') return [`${target}: the node's ${hostPath}`];
  const wanted = claimOf(situation.plan.claims, claim),
    existing = claimOf(situation.installed, claim);
  const [kind, path] = (wanted ?? existing)?.metadata.annotations?.[sourceAnnotation]?.split(/:(.*)/) ?? [];
  const size = textAt(wanted, 'spec.resources.requests.storage');
  const growth = wanted && isShort(wanted, existing) ? growthText(situation, wanted as Manifest, size) : '';
  const what = `${subPath && `${subPath} in `}the ${existing ? '' : 'new '}volume ${claim}${growth}`;
  if (kind === 'nfs') return [`${target}: ${subPath && `${subPath} in `}the NFS export ${path}`];
  if (kind === 'folder')
    return [
      `${target}: ${what}, which stands in for ${spelled(path ?? '')}`,
      ...situation.whole.claims
        .filter((other) => overlaps(wanted, other) || overlaps(other, wanted))
        .map(
          (other) =>
            `  It overlaps ${spelled(folderOf(other) ?? '')}, but that is the volume ${other.metadata.name}, so neither shows the other's files.`,
        ),
    ];
  if (kind !== 'anonymous' || existing !== undefined) return [`${target}: ${what}`];
  return [
    `${target}: ${what}, which only this replica mounts`,
    `  Keeping that data ${priceOfKeeping(wanted, size)} and leaves a gap in updates.`,
    `  If it is scratch space, set x-shoal.scratch: [${target}].`,
  ];
}
