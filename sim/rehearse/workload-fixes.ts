// Proposes changes to workloads and budgets for the weaknesses that trials found.

import { matchesSelector } from '../../cluster/objects/selector.ts';
import type { Workload } from '../runner/applications.ts';
import type { Budget } from '../runner/measure.ts';
import { hostnameLabel, zoneLabel, zoneOf } from '../scenario/nodes.ts';
import type { Fix } from './fix.ts';
import type { Impact, RehearsedApplication } from './report.ts';
import type { Snapshot } from './snapshot.ts';

/** An application with the trials that it doesn't survive. */
export interface Weakness extends RehearsedApplication {
  readonly workload: Workload;
  readonly impacts: readonly Impact[];
}

export function workloadFixes(snapshot: Snapshot, weakness: Weakness): Fix[] {
  return [...unpin(weakness), ...spread(snapshot, weakness), ...scaleUp(weakness), ...relaxBudgets(snapshot, weakness)];
}

const patching = ({ id, workload }: Weakness, description: string, spec: object): Fix[] =>
  [{ description, helps: [id], patch: { target: workload, spec } }];

/** Outages that more replicas could prevent. Replicas that share one local claim all stay on its node. */
const outagesOf = ({ impacts, workload }: Weakness): Impact[] => impacts.filter(({ outcome }) =>
  outcome.downSeconds !== 0 && (outcome.obstacle !== 'claim' || 'volumeClaimTemplates' in workload.spec));

export function unpin(weakness: Weakness): Fix[] {
  if (!weakness.impacts.some(({ outcome }) => outcome.obstacle === 'pinned')) return [];
  const { nodeName, nodeSelector = {} } = weakness.workload.spec.template?.spec ?? {};
  const remove = (what: string, spec: object): Fix[] =>
    patching(weakness, `Remove ${what} from ${weakness.name}`, { template: { spec } });
  return [
    ...nodeName === undefined ? [] : remove('nodeName', { nodeName: null }),
    ...[hostnameLabel, zoneLabel].filter((key) => key in nodeSelector)
      .flatMap((key) => remove(`the node selector ${key}`, { nodeSelector: { [key]: null } })),
  ];
}

function scaleUp(weakness: Weakness): Fix[] {
  const outages = outagesOf(weakness);
  const replicas = outages.some(({ trial }) => trial.failure.kind === 'pair') ? 3 : 2;
  if (outages.length === 0 || weakness.replicas >= replicas) return [];
  const caveat = weakness.workload.kind === 'StatefulSet' ? ' (it must replicate its own data)' : '';
  return patching(weakness, `Run ${replicas} replicas of ${weakness.name}${caveat}`, { replicas });
}

/** A single replica is only scaled up at first, because the scheduler usually spreads new ones by itself. */
function spread({ nodes }: Snapshot, weakness: Weakness): Fix[] {
  const { kind, spec: { selector, template } } = weakness.workload;
  const outages = outagesOf(weakness);
  if (outages.length === 0 || scaleUp(weakness).length > 0 || unpin(weakness).length > 0) return [];
  const hasZoneSpread = template?.spec.topologySpreadConstraints
    ?.some(({ topologyKey, whenUnsatisfiable }) => topologyKey === zoneLabel && whenUnsatisfiable === 'DoNotSchedule');
  const byZone = !hasZoneSpread && nodes.every(zoneOf) && outages.some(({ trial }) => trial.failure.kind === 'zone');
  const constraint = {
    topologyKey: byZone ? zoneLabel : hostnameLabel,
    maxSkew: 1,
    whenUnsatisfiable: 'DoNotSchedule',
    // Otherwise a dead node counts as an empty domain, and blocks the replacements.
    nodeTaintsPolicy: 'Honor',
    labelSelector: selector,
    // Otherwise the old pods of a rollout skew the new ones.
    ...kind === 'Deployment' ? { matchLabelKeys: ['pod-template-hash'] } : {},
  };
  const description = `Spread ${weakness.name} over ${byZone ? 'zones' : 'nodes'}`;
  return patching(weakness, description, { template: { spec: { topologySpreadConstraints: [constraint] } } });
}

function relaxBudgets({ objects }: Snapshot, weakness: Weakness): Fix[] {
  const { id, name, workload, impacts } = weakness;
  if (!impacts.some(({ outcome }) => outcome.obstacle === 'budget') || weakness.replicas < 2) return [];
  const budgets = objects.limits.filter(({ kind }) => kind === 'PodDisruptionBudget') as unknown as Budget[];
  return budgets
    .filter(({ metadata, spec }) => metadata.namespace === workload.metadata.namespace
      && matchesSelector(spec.selector, workload.spec.template?.metadata?.labels))
    .map((target) => ({
      description: `Let the disruption budget ${target.metadata.name} evict one pod of ${name}`,
      helps: [id],
      patch: { target, spec: { minAvailable: null, maxUnavailable: 1 } },
    }));
}
