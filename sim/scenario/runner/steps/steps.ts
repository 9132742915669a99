// Carries out one step of a scenario.

import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { Manifest } from '../../file/manifests.ts';
import type { Step } from '../../file/steps.ts';
import { applyManifests, isSkipped, writeManifest } from '../manifests/apply.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { addNodes, removeNodes } from './machines.ts';
import { findPods, injectPodFault } from '../pod-faults.ts';
import { selectObjects, unknownKind } from '../select.ts';
import { nodesNamedBy } from '../faults/strike.ts';
import { stillThere, waitForCommit, waitingReason } from '../wait.ts';
import { exercise } from './exercises.ts';
import { release } from './release.ts';

/** A step that begins a fault is played with the other faults. */
export type UserStep = Exclude<Step, { readonly action: 'fault' }>;

export interface RunningStep {
  /** Resolves to null once the step has finished, or to why it failed. Rejects with `BadInput` if it is wrong. */
  readonly done: Promise<string | null>;
  /** What the step is waiting for now, or null if that is only time or the API. */
  obstacle(): string | null;
}

/** Starts the step now, whatever its `atMs`. */
export function startStep(cluster: AnyCluster, step: UserStep): RunningStep {
  let obstacle = (): string | null => null;

  function waitWhile(reason: () => string | null, timeoutMs = Infinity): Promise<string | null> {
    obstacle = reason;
    return waitForCommit(cluster, reason, timeoutMs);
  }

  async function run(): Promise<string | null> {
    switch (step.action) {
      case 'apply':
        return applyManifests(cluster, step.manifests).then(() => null);
      case 'upgrade':
      case 'rollback':
        return release(cluster, step, step.action).then(() => null);
      case 'exercise':
        return exercise(cluster, step.exercise).then(() => null);
      case 'sleep':
        return cluster.sleep(step.forMs).then(() => null);
      case 'patch':
        return patch(cluster, step.manifests);
      case 'wait':
        return waitWhile(() => waitingReason(cluster.state(), step.wait), step.timeoutMs);
      case 'delete':
        return waitWhile(await remove(cluster, step.manifests), step.timeoutMs);
      case 'addNodes':
        return addNodes(cluster, step.nodes, waitWhile);
      case 'removeNodes':
        return removeNodes(cluster, nodesNamedBy(cluster, step.targets), waitWhile);
      default: {
        const [pod] = findPods(cluster, [step.target]).flat();
        if (pod === undefined) return 'no such pod was running';
        return injectPodFault(cluster, step.action, pod).then(() => null);
      }
    }
  }

  return { done: run(), obstacle: () => obstacle() };
}

function current(cluster: AnyCluster, { object, locate }: Manifest): KubeObject | undefined {
  const {
    apiVersion,
    kind,
    metadata: { namespace, name },
  } = object;
  if (name === undefined) throw new BadInput(`${locate(['metadata', 'name'])}: this field is required`);
  return selectObjects(cluster.state(), { apiVersion, kind, namespace: namespace || 'default', name })?.[0];
}

function absence(cluster: AnyCluster, { object, locate }: Manifest): string {
  const isServed = selectObjects(cluster.state(), { apiVersion: object.apiVersion, kind: object.kind }) !== null;
  if (!isServed) throw new BadInput(`${locate(['kind'])}: ${unknownKind(object)}`);
  return `there is no ${object.kind} ${object.metadata.name}`;
}

async function patch(cluster: AnyCluster, manifests: readonly Manifest[]): Promise<string | null> {
  for (const manifest of manifests.filter((each) => !isSkipped(each))) {
    if (current(cluster, manifest) === undefined) return absence(cluster, manifest);
    await writeManifest(cluster, manifest, 'patch');
  }
  return null;
}

/** Asks for the deletions. The function that it resolves to says which object is left, or null. */
async function remove(cluster: AnyCluster, manifests: readonly Manifest[]): Promise<() => string | null> {
  const doomed = manifests
    .filter((each) => !isSkipped(each))
    .map((manifest) => {
      const uid = current(cluster, manifest)?.metadata.uid;
      return { manifest, uid, missing: uid === undefined ? absence(cluster, manifest) : null };
    });
  for (const { manifest, uid } of doomed) if (uid !== undefined) await writeManifest(cluster, manifest, 'delete');
  // A controller may already have made a new object of the same name.
  return () =>
    doomed.flatMap(({ manifest, uid, missing }) => {
      const object = current(cluster, manifest);
      if (object === undefined || object.metadata.uid !== uid) return missing ?? [];
      return `${manifest.object.kind} ${object.metadata.name} ${stillThere(object)}`;
    })[0] ?? null;
}
