// Proposes changes to workloads and budgets for the weaknesses that trials found.

import { numberAt, textAt } from '../../cluster/objects/fields.ts';
import { controllerOf } from '../../cluster/objects/objects.ts';
import { matchesSelector } from '../../cluster/objects/selector.ts';
import type { PersistentVolumeClaim } from '../../cluster/objects/kinds/storage.ts';
import type { Workload } from '../scenario/runner/applications.ts';
import type { Budget } from '../scenario/runner/judging/measure.ts';
import { hostnameLabel, zoneLabel, zoneOf, zonesOf } from '../scenario/file/nodes.ts';
import { usesNodeAddress } from './copy/ties.ts';
import { ofKind } from './copy/types.ts';
import type { Traits } from './copy/types.ts';
import type { Fix } from './fix.ts';
import type { Impact, RehearsedApplication } from './report.ts';
import type { Snapshot } from './snapshot.ts';

/** An application with the trials that it doesn't survive. */
export interface Weakness extends RehearsedApplication, Partial<Traits> {
  readonly workload: Workload;
  readonly impacts: readonly Impact[];
}

export function workloadFixes(snapshot: Snapshot, weakness: Weakness): Fix[] {
  if (!mayChange(weakness)) return [];
  return [
    ...unpin(weakness),
    ...spread(snapshot, weakness),
    ...scaleUp(snapshot, weakness),
    ...relaxBudgets(snapshot, weakness),
  ];
}

/**
 * A new pod might lack the old one's data or device, or write beside it, or never start. An operator would undo a
 * patch.
 */
const mayChange = ({ localData = [], tie, writesAlone, lacks, workload }: Weakness): boolean =>
  localData.length === 0 && (tie ?? writesAlone ?? lacks) === undefined && controllerOf(workload) === null;

/** Whether another node would do as well as its own. */
export const mayMove = ({ localData = [], tie, workload }: Weakness): boolean =>
  !localData.some(({ staysOnNode }) => staysOnNode) &&
  tie === undefined &&
  !(workload.spec.template !== undefined && usesNodeAddress(workload.spec.template.spec));

const patching = ({ id, workload }: Weakness, description: string, spec: object): Fix[] => [
  { description, helps: [id], patch: { target: workload, spec } },
];

/** Outages that more or better spread replicas could prevent: those in which it lost pods of its own. */
const outagesOf = ({ impacts, ready, needs }: Weakness): Impact[] =>
  impacts.filter(
    ({ outcome }) =>
      outcome.obstacle !== 'claim' &&
      outcome.timeline.some((sample) => sample.ready < Math.min(ready, needs?.replicas ?? 1)),
  );

const isPinned = ({ impacts }: Weakness): boolean => impacts.some(({ outcome }) => outcome.obstacle === 'pinned');

export function unpin(weakness: Weakness): Fix[] {
  if (!mayChange(weakness) || !mayMove(weakness) || !isPinned(weakness)) return [];
  const { nodeName, nodeSelector = {} } = weakness.workload.spec.template?.spec ?? {};
  const remove = (what: string, spec: object): Fix[] =>
    patching(weakness, `Remove ${what} from ${weakness.name}`, { template: { spec } });
  return [
    ...(nodeName === undefined ? [] : remove('nodeName', { nodeName: null })),
    ...[hostnameLabel, zoneLabel]
      .filter((key) => key in nodeSelector)
      .flatMap((key) => remove(`the node selector ${key}`, { nodeSelector: { [key]: null } })),
  ];
}

function scaleUp(snapshot: Snapshot, weakness: Weakness): Fix[] {
  const { id, name, workload, autoscaler, needs } = weakness,
    outages = outagesOf(weakness);
  const replicas = (needs?.replicas ?? 1) + (outages.some(({ trial }) => trial.failure.kind === 'pair') ? 2 : 1);
  if (outages.length === 0 || weakness.replicas >= replicas || !mayRunTwice(snapshot, weakness)) return [];
  if (isPinned(weakness) && !mayMove(weakness)) return [];
  if (autoscaler === undefined) return patching(weakness, `Run ${replicas} replicas of ${name}`, { replicas });
  if (autoscaler.kind !== 'HorizontalPodAutoscaler') return [];
  const target = {
    apiVersion: 'autoscaling/v2',
    kind: autoscaler.kind,
    metadata: { namespace: workload.metadata.namespace, name: autoscaler.name },
  };
  const spec = { minReplicas: replicas, ...(autoscaler.max < replicas && { maxReplicas: replicas }) };
  return [
    {
      description: `Let the autoscaler keep at least ${replicas} replicas of ${name}`,
      helps: [id],
      patch: { target, spec },
    },
  ];
}

/** A second database would start empty behind the same Service, and a second writer could corrupt a volume. */
function mayRunTwice({ objects }: Snapshot, { workload, isStateful }: Weakness): boolean {
  const claims = ofKind<PersistentVolumeClaim>(objects.foundation, 'PersistentVolumeClaim').filter(
    ({ metadata }) => metadata.namespace === workload.metadata.namespace,
  );
  const isShared = (name: string): boolean =>
    claims.some(
      ({ metadata, spec }) => metadata.name === name && spec.accessModes?.some((mode) => mode.endsWith('Many')),
    );
  return (
    !isStateful &&
    workload.kind !== 'StatefulSet' &&
    textAt(workload, 'spec.strategy.type') !== 'Recreate' &&
    (workload.spec.template?.spec.volumes ?? []).every(
      ({ persistentVolumeClaim: claim }) => claim === undefined || isShared(claim.claimName),
    )
  );
}

/** Whether the failure takes more replicas than it would if they were spread evenly. */
function isCrowded({ nodes }: Snapshot, { ready }: Weakness, { trial: { failure }, outcome }: Impact): boolean {
  const lost = ready - Math.min(...outcome.timeline.map((sample) => sample.ready));
  if (failure.kind === 'zone') return lost > Math.ceil(ready / zonesOf(nodes).length);
  return lost > Math.ceil(ready / nodes.length) * failure.nodes.length;
}

/** A single replica is only scaled up at first, because the scheduler usually spreads new ones by itself. */
function spread(snapshot: Snapshot, weakness: Weakness): Fix[] {
  const {
    kind,
    spec: { selector, template },
  } = weakness.workload;
  const outages = outagesOf(weakness).filter((outage) => isCrowded(snapshot, weakness, outage));
  if (
    outages.length === 0 ||
    weakness.replicas < 2 ||
    scaleUp(snapshot, weakness).length > 0 ||
    unpin(weakness).length > 0
  )
    return [];
  const hasZoneSpread = template?.spec.topologySpreadConstraints?.some(
    ({ topologyKey, whenUnsatisfiable }) => topologyKey === zoneLabel && whenUnsatisfiable === 'DoNotSchedule',
  );
  const byZone =
    !hasZoneSpread && snapshot.nodes.every(zoneOf) && outages.some(({ trial }) => trial.failure.kind === 'zone');
  const constraint = {
    topologyKey: byZone ? zoneLabel : hostnameLabel,
    maxSkew: 1,
    whenUnsatisfiable: 'DoNotSchedule',
    // Otherwise a dead node counts as an empty domain, and blocks the replacements.
    nodeTaintsPolicy: 'Honor',
    labelSelector: selector,
    // Otherwise the old pods of a rollout skew the new ones.
    ...(kind === 'Deployment' ? { matchLabelKeys: ['pod-template-hash'] } : {}),
  };
  const description = `Spread ${weakness.name} over ${byZone ? 'zones' : 'nodes'}`;
  return patching(weakness, description, { template: { spec: { topologySpreadConstraints: [constraint] } } });
}

function relaxBudgets({ objects }: Snapshot, weakness: Weakness): Fix[] {
  const { id, name, workload, impacts, isStateful, needs, replicas } = weakness;
  // A budget may be all that says how many members a database needs.
  const hasSpare =
    needs?.source === 'annotation'
      ? needs.replicas < replicas
      : replicas > 1 && !isStateful && workload.kind !== 'StatefulSet';
  if (!hasSpare || !impacts.some(({ outcome }) => outcome.obstacle === 'budget')) return [];
  const budgets = objects.limits.filter(({ kind }) => kind === 'PodDisruptionBudget') as unknown as Budget[];
  return budgets
    .filter(
      ({ metadata, spec }) =>
        metadata.namespace === workload.metadata.namespace &&
        // A number states a need, which only another replica meets.
        (needs?.source === 'annotation' || numberAt(spec, 'minAvailable') === undefined) &&
        matchesSelector(spec.selector, workload.spec.template?.metadata?.labels),
    )
    .map((target) => ({
      description: `Let the disruption budget ${target.metadata.name} evict one pod of ${name}`,
      helps: [id],
      patch: { target, spec: { minAvailable: null, maxUnavailable: 1 } },
    }));
}
