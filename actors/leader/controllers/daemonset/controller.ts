// The DaemonSet controller: one pod on every node that the template's selectors and tolerations allow.

import { controllerUser } from '../../../../cluster/api/admission/own.ts';
import { sameContent } from '../../../../cluster/canonical.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { workloadLimits } from '../../../../cluster/limits/workloads.ts';
import type { Change } from '../../../../cluster/objects/commands.ts';
import { asOperatorsSeeIt, isReady } from '../../../../cluster/objects/conditions.ts';
import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import { isActive, isTerminating } from '../../../../cluster/objects/kinds/pod-state.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { revisionLabel, workloads } from '../../../../cluster/objects/kinds/workloads.ts';
import type { ControllerRevision, DaemonSet, DaemonSetStatus } from '../../../../cluster/objects/kinds/workloads.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { awaitedNode, awaitedNodes } from '../../../../cluster/state/backups/restore.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { claim, ownersOf } from '../claim.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation, Step } from '../controller.ts';
import { creations, deletions } from '../pod-creation.ts';
import type { Creation } from '../pod-creation.ts';
import { pruneHistory, revisionOwners, syncHistory } from '../revisions.ts';
import { keysOfAll, separateSteps } from '../steps.ts';
import { isAvailable, requeueFor, revisionOfPod, statusSteps, withoutZeros } from '../workload-status.ts';
import { newDaemonPod, slotsOf, traits } from './placement.ts';
import type { Slot } from './placement.ts';
import { planDaemons } from './plan.ts';
import { openObjects, reopen, reopenFor, settle, startSurvey, versionOf } from './survey.ts';
import type { Survey } from './survey.ts';

const { daemonSets } = workloads;
const user = controllerUser('daemon-set-controller');

/** By the DaemonSet's key. */
type Surveys = Map<string, Survey>;

export function createDaemonSetController(): ControllerDefinition {
  const surveys: Surveys = new Map();
  return {
    name: 'daemonset',
    component: 'daemonset-controller',
    isPaced: true,
    keysOf(state, change) {
      try {
        const keys = affectedSets(state, change);
        for (const key of keys) notice(surveys, key, change);
        return keys;
      } catch (error) {
        surveys.clear();
        throw error;
      }
    },
    allKeys: (state) => keysOfAll(state, daemonSets),
    reconcile: (state, key, context) => reconcile(state, key, context, surveys),
    forget: (key) => void surveys.delete(key),
  };
}

function notice(surveys: Surveys, setKey: string, { key, object, previous }: Change): void {
  const survey = surveys.get(setKey);
  if (survey === undefined) return;
  const { resource, name } = splitKey(key);
  if (resource === resources.nodes || resource === awaitedNodes) reopen(survey, name);
  if (resource !== resources.pods) return;
  for (const pod of [object, previous ?? object]) reopenFor(survey, pod as Pod);
}

function affectedSets(state: State, change: Change): readonly string[] {
  const { resource } = splitKey(change.key);
  if (resource === workloads.revisions) return revisionOwners(state, change, daemonSets, 'DaemonSet');
  if (resource === awaitedNodes) return keysOfAll(state, daemonSets);
  if (resource !== resources.nodes) return ownersOf(state, change, daemonSets, 'DaemonSet');
  const before = change.previous as Node;
  if (change.type !== 'MODIFIED') return keysOfAll(state, daemonSets);
  if (sameContent(traits(change.object), traits(before))) return [];
  const isAffected = (set: DaemonSet): boolean =>
    !sameContent(slotsOf(set, [change.object as Node], []), slotsOf(set, [before], []));
  return list<DaemonSet>(state, daemonSets)
    .filter(isAffected)
    .map((set) => keyOf(daemonSets, set));
}

function reconcile(state: State, key: string, context: ReconcileContext, surveys: Surveys): Reconciliation {
  const set = get<DaemonSet>(state, key as ObjectKey);
  const known = surveys.get(key);
  if (set === null) {
    surveys.delete(key);
    return nothing;
  }
  const survey = known?.version === versionOf(set) ? known : startSurvey(state, set);
  surveys.set(key, survey);
  const { nodes, pods } = openObjects(state, survey);
  const { own, ops } = claim(set, set.spec.selector, pods, resources.pods);
  if (ops.length > 0) return { steps: separateSteps(ops) };
  const history = syncHistory(state, daemonSets, set, revisionLabel, context);
  if ('steps' in history) return history;

  const hash = hashOf(history.latest);
  if (survey.settled.size > 0 && survey.hash !== hash) {
    surveys.delete(key);
    return reconcile(state, key, context, surveys);
  }
  survey.hash = hash;
  const slots = settle(state, survey, set, slotsOf(set, nodes, own), context.nowWallMs);
  const settled = survey.settled.size;
  const inUse = new Set([...own.map(revisionOfPod), ...(settled > 0 ? [hash] : [])]);
  const steps = [
    ...statusSteps(daemonSets, set, countNodes(set, slots, settled, hash, context.nowWallMs)),
    ...(isDeleting(set) ? [] : podSteps(state, set, slots, settled, hash, context)),
    ...pruneHistory(set, history, (one) => inUse.has(hashOf(one)), context),
  ];
  return { steps, ...requeueFor(set, own, context.nowWallMs) };
}

const hashOf = ({ metadata }: ControllerRevision): string => metadata.labels?.[revisionLabel] ?? metadata.uid;

function podSteps(
  state: State,
  set: DaemonSet,
  slots: readonly Slot[],
  settled: number,
  hash: string,
  context: ReconcileContext,
): readonly Step[] {
  // A node that returns after a restore first gets the pods that it had.
  const present = slots.filter(({ node }) => awaitedNode(state, node) === null);
  const { create, remove } = planDaemons(set, present, hash, context.nowWallMs, settled);
  const { podsPerRoundMax } = workloadLimits;
  const creation: Creation = {
    owner: set,
    template: set.spec.template,
    user,
    newPod: (position) => newDaemonPod(set, create[position] ?? '', hash, context),
  };
  return [
    ...deletions(set, remove.filter((pod) => !isTerminating(pod)).slice(0, podsPerRoundMax), context),
    ...creations(state, creation, Math.min(create.length, podsPerRoundMax), context),
  ];
}

/** A node counts by its oldest pod, so it is up to date only once a surge has removed the old one. */
function countNodes(
  set: DaemonSet,
  slots: readonly Slot[],
  settled: number,
  hash: string,
  nowWallMs: number,
): DaemonSetStatus {
  const wanted = slots.filter((slot) => slot.wanted);
  const pods = wanted.flatMap((slot) => slot.pods.find(isActive) ?? slot.pods[0] ?? []).map(asOperatorsSeeIt);
  const numberAvailable = settled + pods.filter((pod) => isAvailable(set, pod, nowWallMs)).length;
  return {
    desiredNumberScheduled: settled + wanted.length,
    currentNumberScheduled: settled + pods.length,
    numberMisscheduled: slots.filter((slot) => !slot.wanted && slot.pods.length > 0).length,
    numberReady: settled + pods.filter(isReady).length,
    ...withoutZeros({
      updatedNumberScheduled: settled + pods.filter((pod) => revisionOfPod(pod) === hash).length,
      numberAvailable,
      numberUnavailable: settled + wanted.length - numberAvailable,
    }),
  };
}
