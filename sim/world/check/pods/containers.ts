// Oracles of what truly runs, judged from the simulated machines and not from what the API says.

import { nodeName, objectKey } from '../../../../cluster/ids.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import type { ContainerFact } from '../../../../cluster/ports.ts';
import { get, list, podsOnNode } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Report } from '../oracle.ts';
import { deployedAs } from '../facts/objects.ts';
import { isOver } from '../facts/phases.ts';

export interface ContainersOracle {
  /**
   * A peer that restarted without a quorum asks for this container to start. It can't know what happened after its
   * state was stored, so whether the pod is over is judged by that state.
   */
  resumes(machine: string, containerId: string, stored: State): void;
  started(machine: string, container: ContainerFact, state: State): void;
  /** It exited, or was removed, or vanished. */
  ended(machine: string, container: ContainerFact): void;
  /** Nobody can know any more that it ran: it may be started anew. */
  lost(container: ContainerFact): void;
  /** A peer starts on this machine: what it knew of restarts may be forgotten. */
  booted(machine: string): void;
  /** The machine on which containers of this pod live; null: none does. */
  homeOf(podUid: string): string | null;
  /** Containers alive now, by machine. */
  live(): readonly { readonly machine: string; readonly container: ContainerFact }[];
}

interface Live { readonly machine: string; readonly container: ContainerFact }

/**
 * Starts of one container within a minute by one run of a peer: at once, after 10 s, after 20 s, and some
 * more where its sandbox dies and all begins anew.
 */
const startsPerMinuteMax = 8, minuteMs = 60_000;

export function createContainersOracle(report: Report, nowMs: () => number = () => 0): ContainersOracle {
  /** `pod uid/container name` → where it lives. */
  const live = new Map<string, Live>();
  /** Pod uid → its machine and how many containers live there. */
  const pods = new Map<string, { readonly machine: string; count: number }>();
  /** Containers that have run to their end, and whose traces are still there. */
  const ran = new Map<string, string>();
  /** Containers that have ended well at some time. */
  const succeeded = new Set<string>();
  /** A sidecar only has to have started. */
  const everStarted = new Set<string>();
  /** By container: when it was started lately, oldest first. */
  const starts = new Map<string, { readonly machine: string; readonly atMs: number[] }>();

  const resumed = new Map<string, ReadonlySet<string>>();

  /** Kubernetes, "Init Containers": one after the other, each until it succeeds, and then the rest. */
  function checkTurn(machine: string, { id, pod: { uid }, name }: ContainerFact, object: Pod | null): void {
    const { initContainers = [], containers = [] } = object?.spec ?? {};
    const turn = initContainers.findIndex((each) => each.name === name);
    if (turn < 0 && !containers.some((each) => each.name === name)) return;
    const early = initContainers.slice(0, turn < 0 ? initContainers.length : turn).find((each) => {
      const key = `${uid}/${each.name}`;
      return each.restartPolicy === 'Always' ? !everStarted.has(key) : live.has(key) || !succeeded.has(key);
    });
    if (early === undefined) return;
    report('init-first', `${id} started on ${machine} before init container ${early.name} had succeeded`);
  }

  function checkPace(machine: string, key: string, id: string, extraStarts: number): void {
    const now = nowMs(), known = starts.get(key);
    const recent = known?.machine === machine ? known.atMs.filter((atMs) => now - atMs < minuteMs) : [];
    starts.set(key, { machine, atMs: [...recent, now] });
    if (recent.length < startsPerMinuteMax + extraStarts) return;
    report('backs-off', `${id} is start ${recent.length + 1} of its container on ${machine} within a minute; back-off `
      + `allows at most ${startsPerMinuteMax + extraStarts}`);
  }

  function end(machine: string, { id, pod, name }: ContainerFact): boolean {
    const key = `${pod.uid}/${name}`, found = live.get(key);
    if (found === undefined || found.container.id !== id || found.machine !== machine) return false;
    live.delete(key);
    const there = pods.get(pod.uid);
    if (there !== undefined && (there.count -= 1) === 0) pods.delete(pod.uid);
    return true;
  }

  return {
    resumes(machine, containerId, stored) {
      const unfinished = podsOnNode(stored, nodeName(machine)).filter((pod) => !isOver(pod));
      resumed.set(`${machine}/${containerId}`, new Set(unfinished.map(({ metadata }) => metadata.uid)));
    },
    started(machine, container, state) {
      const { pod, name, id } = container;
      const key = `${pod.uid}/${name}`, other = live.get(key);
      if (other !== undefined) {
        report('one-live-container', `${id} started on ${machine} while ${other.container.id}, an instance of the same `
          + `container, was running on ${other.machine}`);
        return;
      }
      const home = pods.get(pod.uid);
      if (home !== undefined && home.machine !== machine) {
        report('pod-on-one-node',
          `${pod.namespace}/${pod.name} started on ${machine} while it was running on ${home.machine}`);
        return;
      }
      const earlier = ran.get(key), object = podOf(state, container);
      if (object !== null && isOver(object) && !resumed.get(`${machine}/${id}`)?.has(pod.uid)) {
        report('over-is-final', `${id} started on ${machine}, although its pod has already ${object.status?.phase}`);
      }
      // Sidecars always restart, and init containers run again in a new sandbox.
      const init = object?.spec.initContainers?.find((each) => each.name === name);
      const mayRepeat = init !== undefined && (init.restartPolicy === 'Always' || succeeded.has(key));
      everStarted.add(key);
      if (earlier !== undefined && object?.spec.restartPolicy === 'Never' && !mayRepeat) {
        report('never-restarted',
          `${id} started on ${machine} after ${earlier} had ended, although its restart policy is Never`);
      }
      checkTurn(machine, container, object);
      // A resize restarts a container without back-off, so each size counts for itself.
      const size = JSON.stringify(object?.spec.containers.find((each) => each.name === name)?.resources);
      checkPace(machine, `${key} ${size}`, id, object === null ? 0 : startsForReturns(state, object));
      live.set(key, { machine, container });
      if (home === undefined) pods.set(pod.uid, { machine, count: 1 });
      else home.count += 1;
    },
    ended(machine, container) {
      const key = `${container.pod.uid}/${container.name}`;
      if (end(machine, container)) ran.set(key, container.id);
      if (container.state === 'exited' && container.exitCode === 0) succeeded.add(key);
    },
    lost(container) {
      ran.delete(`${container.pod.uid}/${container.name}`);
    },
    booted(machine) {
      for (const [key, each] of starts) if (each.machine === machine) starts.delete(key);
    },
    homeOf: (podUid) => pods.get(podUid)?.machine ?? null,
    live: () => [...live.values()],
  };
}

/** The return of each other service of its project restarts a deployed container, and shortens its next back-off. */
function startsForReturns(state: State, pod: Pod): number {
  if (deployedAs(pod) === undefined) return 0;
  const services = list(state, resources.services, pod.metadata.namespace).flatMap((each) => deployedAs(each) ?? []);
  return 2 * new Set(services.filter((name) => name !== deployedAs(pod))).size;
}

function podOf(state: State, { pod }: ContainerFact): Pod | null {
  const object = get<Pod>(state, objectKey(resources.pods, pod.namespace, pod.name));
  return object?.metadata.uid === pod.uid ? object : null;
}
