// The controllers' part in a change: which pods they create and stop, given the pods that a run has now.

import { newDaemonPod, slotsOf } from '../../../actors/leader/controllers/daemonset/placement.ts';
import { boundsOf, resolve } from '../../../actors/leader/controllers/deployment/rolling.ts';
import { firstOrdinal, isBelowPartition } from '../../../actors/leader/controllers/statefulset/identity.ts';
import { newStatefulPod, ordinalOf } from '../../../actors/leader/controllers/statefulset/identity.ts';
import { at, numberAt, textAt } from '../../../cluster/objects/fields.ts';
import { isLone } from '../../../cluster/objects/records/applications/lone-workers.ts';
import type { Deployment, Pod } from '../../../cluster/objects/types.ts';
import type { DaemonSet, StatefulSet } from '../../../cluster/objects/kinds/workloads.ts';
import type { Workload } from '../../scenario/runner/applications.ts';
import type { App } from './model.ts';
import { firstPod, replacementOf } from './new-pods.ts';
import type { Replica, Run } from './run.ts';

/** Called whenever something has happened. It takes every step that is possible at that moment. */
export type Rollout = () => void;

/** With `isRolled`, the workload's template is new, and all its pods are outdated. New ReplicaSets are added to `sets`. */
export function rolloutOf(run: Run, app: App, isRolled: boolean, sets: Workload[]): Rollout {
  const workload = app.workload as Workload;
  const all = (): readonly Replica[] => run.replicas.get(app) ?? [];
  const live = (): Replica[] => all().filter(({ phase }) => phase !== 'stopping' && phase !== 'gone');
  const isOutdated = (replica: Replica): boolean => isRolled && !replica.isUpdated;
  const isAvailable = (replica: Replica): boolean => replica.isReady && replica.availableAt <= run.now;
  const isByHand = textAt(workload, 'spec.updateStrategy.type') === 'OnDelete';
  const bound = (name: string, otherwise: number, of: number): number =>
    resolve((at(workload, `spec.updateStrategy.rollingUpdate.${name}`) as number | string) ?? otherwise, of, Math.ceil);

  function replicas(): Rollout {
    const isRolling = isRolled && rollsByItself(workload);
    const takesTurns = run.model.snapshot.platform === 'shoal' && isLone(workload as Deployment);
    const isRecreated = isRolling && (takesTurns || textAt(workload, 'spec.strategy.type') === 'Recreate');
    const scaled = { ...workload, spec: { ...workload.spec, replicas: app.replicas } } as Deployment;
    const { maxSurge, maxUnavailable } = isRolling ? boundsOf(scaled) : { maxSurge: 0, maxUnavailable: 0 };
    const [running] = isRolling ? [] : all();
    const first =
      running === undefined ? firstPod(run.model.snapshot, workload, run.context) : { ...running, sets: [] };
    const earlier = [...all()];
    sets.push(...first.sets);
    return function step(): void {
      const pods = live().sort((a, b) => Number(a.isReady) - Number(b.isReady));
      const old = isRolling ? pods.filter(isOutdated) : pods,
        updated = pods.length - old.length;
      const starting = isRolling ? pods.filter((each) => !isOutdated(each) && !isAvailable(each)).length : 0;
      const spare = isRecreated ? old.length : pods.length - starting - (app.replicas - maxUnavailable);
      const stopping = old.slice(0, Math.max(0, spare));
      const mustWait = isRecreated && all().some((each) => isOutdated(each) && each.phase !== 'gone');
      const missing = mustWait ? 0 : Math.min(app.replicas - updated, app.replicas + maxSurge - pods.length);
      for (const replica of stopping) run.retire(replica);
      for (let i = 0; i < missing; i += 1)
        run.add(app, replacementOf(first.pod, workload, run.context), isRolling ? earlier.shift() : undefined);
      if (stopping.length > 0 || missing > 0) step();
    };
  }

  function ordinals(set: StatefulSet): Rollout {
    const version = { name: textAt(set, 'status.updateRevision'), template: set.spec.template };
    const numberOf = ({ pod }: Replica): number => ordinalOf(set, pod) ?? 0;
    const end = firstOrdinal(set) + app.replicas;
    return () => {
      const present = all().filter(({ phase }) => phase !== 'gone');
      const taken = new Set(present.map(numberOf));
      for (let ordinal = firstOrdinal(set); ordinal < end; ordinal += 1) {
        if (taken.has(ordinal)) continue;
        const predecessor = all().find((each) => numberOf(each) === ordinal);
        run.add(app, newStatefulPod(set, ordinal, version, run.context), predecessor);
      }
      for (const replica of live()) if (numberOf(replica) >= end) run.retire(replica);
      const unavailable = app.replicas - live().filter(isAvailable).length;
      const old = live().filter((each) => isOutdated(each) && !isByHand && !isBelowPartition(set, numberOf(each)));
      old.sort((a, b) => numberOf(b) - numberOf(a));
      for (const replica of old.slice(0, Math.max(0, bound('maxUnavailable', 1, app.replicas) - unavailable)))
        run.retire(replica);
    };
  }

  function daemons(set: DaemonSet): Rollout {
    const nodes = run.model.placer.view.ordered.map(({ node }) => node);
    return () => {
      const present = new Map(
        all().flatMap((each): [Pod, Replica][] => (each.phase === 'gone' ? [] : [[each.pod, each]])),
      );
      const slots = slotsOf(set, nodes, [...present.keys()]).map((slot) => ({
        ...slot,
        here: slot.pods.map((pod) => present.get(pod) as Replica),
      }));
      const wanted = slots.filter((slot) => slot.wanted),
        surge = bound('maxSurge', 0, wanted.length);
      const busy = wanted.filter(({ here }) => here.length !== 1 || !here.every(isAvailable));
      let turns = (surge || bound('maxUnavailable', 1, wanted.length)) - busy.length;
      for (const { node, allowed, wanted: isWanted, here } of slots) {
        const old = here.find((each) => each.phase !== 'stopping' && (!allowed || (isOutdated(each) && !isByHand)));
        const add = (): void => run.add(app, newDaemonPod(set, node, '', run.context), old);
        if (here.length === 0 && isWanted) add();
        if (old === undefined) continue;
        if (!allowed || !old.isReady || here.some((each) => each !== old && isAvailable(each))) run.retire(old);
        else if (here.length === 1 && isWanted && turns > 0) {
          turns -= 1;
          if (surge > 0) add();
          else run.retire(old);
        }
      }
    };
  }

  if (workload.kind === 'StatefulSet') return ordinals(workload as StatefulSet);
  return workload.kind === 'DaemonSet' ? daemons(workload as DaemonSet) : replicas();
}

/** Whether a new template reaches all the pods that run. */
export const rollsByItself = (workload: Workload): boolean =>
  workload.kind === 'Deployment'
    ? (workload as Deployment).spec.paused !== true
    : workload.kind === 'StatefulSet' &&
      textAt(workload, 'spec.updateStrategy.type') !== 'OnDelete' &&
      !numberAt(workload, 'spec.updateStrategy.rollingUpdate.partition');
