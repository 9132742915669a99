// The order in which a pod's containers start and stop: the decisions behind the pod machine's guards and actions.

import type { Container, Pod } from '../../../cluster/objects/types.ts';
import type { StopOrder } from './container-context.ts';
import type { ContainerActors } from './containers.ts';
import { containersOf, currentSandbox, initContainersOf, newest, newestIn, roleOf } from './context.ts';
import type { KnownContainer } from './context.ts';
import type { PodDependencies } from './dependencies.ts';
import { isSuperseded } from './restart-all.ts';
import { restartPolicyOf } from './restart-policy.ts';

interface Group {
  readonly deps: PodDependencies;
  readonly containers: ContainerActors;
}

const isSidecar = (pod: Pod, { name }: Container): boolean => roleOf(pod, name) === 'sidecar';

function runInSandbox({ deps: { facts } }: Group, { name }: Container): KnownContainer | null {
  const run = newestIn(facts, currentSandbox(facts)?.fact.id ?? '', name);
  return run === null || isSuperseded(facts, run) ? null : run;
}

/** The index of the init container to begin with: 0 in a new sandbox, later in one that a restarted peer adopts. */
export function firstInitIndex(group: Group): number {
  const { pod } = group.deps.facts;
  const hasRun = (container: Container): boolean => runInSandbox(group, container) !== null;
  if (pod.spec.containers.some(hasRun)) return initContainersOf(pod).length;
  return Math.max(0, initContainersOf(pod).findLastIndex(hasRun));
}

/** Starts the init container at `index`, if there is one, and keeps the sidecars before it running. */
export function startInit(
  {
    deps: {
      facts: { pod },
    },
    containers,
  }: Group,
  index: number,
): void {
  for (const [at, container] of initContainersOf(pod).entries()) {
    if (at === index || (at < index && isSidecar(pod, container))) containers.send(container.name, { type: 'start' });
  }
}

/** An init container is done when it has succeeded, a sidecar when it has started. */
export function initIsDone(group: Group, index: number): boolean {
  const { pod } = group.deps.facts;
  const container = initContainersOf(pod)[index];
  if (container === undefined) return false;
  const view = group.containers.view(container.name);
  if (isSidecar(pod, container)) return view.started;
  return view.finished && runInSandbox(group, container)?.fact.exitCode === 0;
}

/** As in Kubernetes, a postStart hook delays the first start of the containers listed after it. */
export function startApp(group: Group): void {
  let held = false;
  for (const container of group.deps.facts.pod.spec.containers) {
    if (held && runInSandbox(group, container) === null) continue;
    if (group.containers.view(container.name).stopped) group.containers.send(container.name, { type: 'start' });
    if (container.lifecycle?.postStart === undefined) continue;
    const { launching, inPostStart, trouble } = group.containers.view(container.name);
    held ||= (launching || inPostStart) && trouble === null;
  }
}

/** An init container has failed for good, or every app container has finished. Sidecars don't count. */
export function hasFinished({ deps: { facts }, containers }: Group): boolean {
  const finished = ({ name }: Container): boolean => containers.view(name).finished;
  const failed = (container: Container): boolean =>
    newest(facts, container.name)?.fact.exitCode !== 0 && finished(container);
  return initContainersOf(facts.pod).some(failed) || facts.pod.spec.containers.every(finished);
}

/** A new sandbox needs its init containers again, but `restartPolicy: Never` allows each only one run. */
export function wouldRepeatInit(group: Group): boolean {
  const { facts } = group.deps;
  const hasHadItsRun = ({ name }: Container): boolean =>
    restartPolicyOf(facts.pod, name) === 'Never' &&
    newest(facts, name)?.fact.state === 'exited' &&
    group.containers.view(name).finished;
  // A pod that is meant to run for ever has to outlast a reboot, whatever its init containers say.
  return (
    (facts.pod.spec.restartPolicy ?? 'Always') !== 'Always' &&
    initContainersOf(facts.pod).some(hasHadItsRun) &&
    !hasFinished(group)
  );
}

/** The containers that haven't stopped yet, in the order of the spec. */
export function unstopped({ deps, containers }: Group): Container[] {
  return containersOf(deps.facts.pod).filter(({ name }) => !containers.view(name).stopped);
}

export function onlySidecarsLeft(group: Group): boolean {
  return unstopped(group).every((container) => isSidecar(group.deps.facts.pod, container));
}

/** With `waitsForTurn`, sidecars only run their preStop hooks. The other containers never wait. */
export function stopAll(
  {
    deps: {
      facts: { pod },
    },
    containers,
  }: Group,
  order: StopOrder,
): void {
  for (const container of containersOf(pod)) {
    const waitsForTurn = order.waitsForTurn && isSidecar(pod, container);
    containers.send(container.name, { type: 'stop', ...order, waitsForTurn });
  }
}

export function stopLastSidecar(group: Group, killAtMs: number): void {
  const last = unstopped(group).at(-1);
  if (last === undefined) return;
  group.containers.send(last.name, { type: 'stop', killAtMs, waitsForTurn: false, message: null });
}
