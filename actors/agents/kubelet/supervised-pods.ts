// Runs each pod's actor under a supervisor. A pod whose actor has failed keeps its containers, its volumes and its share
// of the node, and gets a new actor that adopts them. If it is deleted while its actor keeps failing, the kubelet removes
// it like an orphan.

import { limits } from '../../../cluster/limits.ts';
import { supervisionLimits } from '../../../cluster/limits/supervision.ts';
import { isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerFact, SandboxFact } from '../../../cluster/ports.ts';
import type { PeerServices } from '../../core/services.ts';
import { supervise, within } from '../../core/supervisor.ts';
import { sumRequests } from './admit.ts';
import type { PodActor } from './pod-actor.ts';

export interface SupervisedPods {
  /** By uid. A pod whose actor has failed is not among them. */
  readonly actors: ReadonlyMap<string, PodActor>;
  has(uid: string): boolean;
  start(pod: Pod, found: Inventory): void;
  /** The pod's object changed, or is gone. */
  changed(pod: Pod, isGone: boolean): void;
  servicesOf(uid: string): PeerServices | undefined;
  /** The pods without an actor that count against the node's resources. */
  failed(): Pod[];
  /** The pod, if it is being deleted and gets no further actor. */
  givenUp(uid: string): Pod | undefined;
  allGivenUp(): Pod[];
  drop(uid: string): void;
  stop(): void;
}

export interface Inventory {
  readonly sandboxes: readonly SandboxFact[];
  readonly containers: readonly ContainerFact[];
}

export interface PodHooks {
  /** Returns null if the pod must not run yet. It is then forgotten. */
  create(services: PeerServices, pod: Pod, found: Inventory): PodActor | null;
  failed(uid: string): void;
}

interface Entry {
  pod: Pod;
  isGone: boolean;
  failures: number;
  isGivenUp: boolean;
  services?: PeerServices;
  supervisor?: { stop(): void };
}

export function createSupervisedPods(services: PeerServices, hooks: PodHooks): SupervisedPods {
  const entries = new Map<string, Entry>();
  const actors = new Map<string, PodActor>();

  function start(pod: Pod, found: Inventory): void {
    const { namespace, name, uid } = pod.metadata;
    const entry: Entry = { pod, isGone: false, failures: 0, isGivenUp: false };
    entries.set(uid, entry);
    const unit = { name: 'agents/kubelet', key: `pod ${namespace}/${name}`, object: () => entry.pod };
    entry.supervisor = supervise(services, unit, {
      create(own, isRestart) {
        entry.services = own;
        if (isRestart) readopt(entry, own);
        else run(entry, own, found);
        return {};
      },
      failed(count) {
        entry.failures = count;
        stopActor(uid);
        hooks.failed(uid);
        review(entry);
      },
    });
    if (entries.get(uid) !== entry || entry.isGivenUp) entry.supervisor.stop();
  }

  function run(entry: Entry, own: PeerServices, found: Inventory): void {
    const { uid } = entry.pod.metadata;
    const actor = hooks.create(own, entry.pod, found);
    if (actor === null) return drop(uid);
    // Nothing is registered if the actor has failed at its first input.
    within(own, () => actors.set(uid, actor));
  }

  function readopt(entry: Entry, own: PeerServices): void {
    own.runtime({ call: 'list' }, (result) => {
      if (result.ok && result.list !== undefined) run(entry, own, inventoryOf(entry.pod.metadata.uid, result.list));
      else own.clock.setTimeout(() => readopt(entry, own), limits.runtimeRetryMsMin);
    });
  }

  function review(entry: Entry): void {
    const { uid, deletionTimestamp } = entry.pod.metadata;
    if (actors.has(uid)) return;
    if (entry.isGone) return drop(uid);
    if (deletionTimestamp === undefined || entry.failures < supervisionLimits.giveUpCount) return;
    entry.isGivenUp = true;
    entry.supervisor?.stop();
  }

  function stopActor(uid: string): void {
    const actor = actors.get(uid);
    actors.delete(uid);
    actor?.stop();
  }

  function drop(uid: string): void {
    stopActor(uid);
    entries.get(uid)?.supervisor?.stop();
    entries.delete(uid);
  }

  function withoutActor(): Entry[] {
    if (entries.size === actors.size) return [];
    return [...entries.values()].filter(({ pod }) => !actors.has(pod.metadata.uid));
  }

  return {
    actors,
    start,
    drop,
    has: (uid) => entries.has(uid),
    servicesOf: (uid) => entries.get(uid)?.services,
    changed(pod, isGone) {
      const { uid } = pod.metadata;
      const entry = entries.get(uid);
      if (entry === undefined) return;
      entry.pod = pod;
      entry.isGone = isGone;
      const actor = actors.get(uid);
      if (actor === undefined) review(entry);
      else if (isGone) actor.removed();
      else actor.changed(pod);
    },
    failed: () =>
      withoutActor().flatMap(({ pod, failures }) =>
        failures > 0 && !isEnded(pod) && hasReadableRequests(pod) ? pod : [],
      ),
    givenUp: (uid) => (entries.get(uid)?.isGivenUp === true ? entries.get(uid)?.pod : undefined),
    allGivenUp: () => withoutActor().flatMap(({ pod, isGivenUp }) => (isGivenUp ? pod : [])),
    stop() {
      for (const uid of entries.keys()) drop(uid);
    },
  };
}

export const inventoryOf = (uid: string, { sandboxes, containers }: Inventory): Inventory => ({
  sandboxes: sandboxes.filter(({ pod }) => pod.uid === uid),
  containers: containers.filter(({ pod }) => pod.uid === uid),
});

/** Its requests may be what made its actor fail. They must not fail the admission of other pods too. */
function hasReadableRequests(pod: Pod): boolean {
  try {
    sumRequests([pod]);
    return true;
  } catch {
    return false;
  }
}
