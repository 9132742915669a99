// Says what a plan does to a service, and which data the service will see.

import { stoppedReplicasAnnotation } from '../../../cluster/objects/records/compose-annotations.ts';
import { at, textAt } from '../../../cluster/objects/fields.ts';
import { replicatedClassName } from '../../../cluster/objects/kinds/replicated-class.ts';
import { hostsOf } from '../../../cluster/objects/network/ingress.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { findIn } from './installed.ts';
import { sourceAnnotation } from './translate/context.ts';
import type { Manifest } from './translate/context.ts';
import { dataMountsOf, imageIn, notesOf } from './translate/deployed.ts';
import type { DataMount } from './translate/deployed.ts';
import type { Unit } from './translate/workload.ts';
import { canGrow, claimOf, isShort, isStillRunning, liveOf } from './situation.ts';
import type { Situation } from './situation.ts';

export interface Step {
  readonly workload: string;
  readonly action: string;
  /** Its data, and what else the user should know. */
  readonly details: readonly string[];
}

export function stepOf(
  situation: Situation,
  { workload, node, network }: Unit,
  stopping: ReadonlySet<KubeObject>,
): Step {
  const live = liveOf(situation, workload),
    { name } = workload.metadata;
  const inContainer = situation.inContainers.filter((each) => each.workload === name && each.mayHoldData);
  const isOld = live !== undefined && workload.kind === 'Deployment' && notesOf(workload) === undefined;
  const details = [
    ...dataMountsOf(workload).flatMap((mount) => mountLines(situation, mount)),
    ...domainLines(situation, name, network),
    ...(node === undefined ? [] : [`it is tied to the node ${node}, and won't fail over`]),
    ...(isOld ? inContainer.map(({ path }) => `${path}: only in its container, so a restart would empty it`) : []),
    ...(isOld ? ['its pods are as release 0.4.0 makes them, until it changes or you pass --force-recreate'] : []),
  ];
  const action = actionOf(workload, live, situation.restarting.has(name), live !== undefined && stopping.has(live));
  const previous =
    live ??
    findIn(
      situation.before.map((unit) => unit.workload),
      workload,
    );
  return {
    workload: name,
    action: `${action}${previous ? imageChange(imageIn(previous), imageIn(workload)) : ''}`,
    details,
  };
}

function actionOf(workload: Manifest, live: KubeObject | undefined, restarts: boolean, stops: boolean): string {
  if (workload.kind === 'Job') return isStillRunning(workload, live) ? 'is still running' : 'runs';
  const had = at(live, 'spec.replicas'),
    wanted = at(workload, 'spec.replicas') ?? had;
  if (live === undefined) return wanted === 0 ? 'has no replicas' : 'starts';
  const isStopped = had === 0 && live.metadata.annotations?.[stoppedReplicasAnnotation] !== undefined;
  if (isStopped && at(workload, 'spec.replicas') !== 0) return 'starts again';
  if (wanted === 0) return had === 0 ? 'has no replicas' : 'stops';
  const scaling = wanted === had ? [] : [`goes from ${had} to ${wanted} ${wanted === 1 ? 'replica' : 'replicas'}`];
  return [...(restarts || stops ? ['restarts'] : []), ...scaling].join(' and ') || 'is unchanged';
}

function domainLines({ installed }: Situation, name: string, network: readonly Manifest[]): string[] {
  const hostsIn = (objects: readonly (KubeObject | Manifest)[]): string[] =>
    objects
      .filter((each) => each.kind === 'Ingress' && each.metadata.name === name)
      .flatMap((each) => hostsOf(each as KubeObject));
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

function mountLines(situation: Situation, { target, claim, hostPath, subPath }: DataMount): string[] {
  if (claim === '') return [`${target}: the node's ${hostPath}`];
  const wanted = claimOf(situation.plan.claims, claim),
    existing = claimOf(situation.installed, claim);
  const [kind, path] = (wanted ?? existing)?.metadata.annotations?.[sourceAnnotation]?.split(/:(.*)/) ?? [];
  const size = textAt(wanted, 'spec.resources.requests.storage');
  const growth =
    !wanted || !isShort(wanted, existing)
      ? ''
      : canGrow(situation, wanted as Manifest)
        ? `, which grows to ${size}`
        : `, which grows to ${size} once all its users restart`;
  const what = `${subPath && `${subPath} in `}the ${existing ? '' : 'new '}volume ${claim}${growth}`;
  if (kind === 'folder') return [`${target}: ${what}, which stands in for ./${path}`];
  if (kind !== 'anonymous' || existing !== undefined) return [`${target}: ${what}`];
  const price =
    textAt(wanted, 'spec.storageClassName') === replicatedClassName
      ? `limits it to ${size}, stops the service when the cluster loses its quorum,`
      : 'ties the service to one node';
  return [
    `${target}: ${what}, which only this replica mounts`,
    `  Keeping that data ${price} and leaves a gap in updates.`,
    `  If it is scratch space, set x-shoal.scratch: [${target}].`,
  ];
}
