// The oracle of what kubelets report, judged by what truly ran on the simulated machines: a pod is at the
// address of the sandbox that its containers run in, who is said to run was started, and a container ended
// with the code that it is said to have ended with. Of what it did not see end a kubelet may only guess the
// worst.
// What always holds: containers are told by the id that the runtime gave them.

import { resources } from '../../../../cluster/objects/objects.ts';
import type { ContainerStatus, Pod } from '../../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ContainerFact, SandboxFact } from '../../../../cluster/ports.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { Observed } from '../../ports/containers.ts';
import type { Report } from '../oracle.ts';
import { isOver } from '../facts/phases.ts';

export interface ReportsOracle {
  /** `ip`: the address of its sandbox, where it starts. */
  happened(what: Observed, container: ContainerFact, ip: string): void;
  applied(changes: readonly Change[]): void;
}

/** More than one of each only where a container was lost, and made again under its old number. */
interface Ran { readonly ips: string[]; readonly codes: number[] }

/** How a kubelet says that it did not see the end. */
const guesses: readonly string[] = ['ContainerStatusUnknown', 'ContainerCannotRun'];

export function createReportsOracle(report: Report): ReportsOracle {
  const ran = new Map<string, Ran>();

  function wrongIn({ status }: Pod, { name, state, lastState, containerID = '' }: ContainerStatus): string {
    const known = ran.get(idOf(containerID));
    if (state?.running !== undefined) {
      if (known === undefined) return `${name} is running, but it was never started`;
      // While the kubelet knows of no sandbox, it repeats what it said before.
      const hasPlace = status?.conditions
        ?.some(({ type, status: is }) => type === 'PodReadyToStartContainers' && is === 'True') === true;
      if (hasPlace && !known.ips.includes(status?.podIP ?? '')) {
        return `its address is ${status?.podIP ?? 'none'}, but ${name} runs at ${known.ips.at(-1)}`;
      }
    }
    for (const end of [state?.terminated, lastState?.terminated]) {
      if (end?.containerID === undefined) continue;
      const codes = ran.get(idOf(end.containerID))?.codes ?? [], isGuess = guesses.includes(end.reason ?? '');
      if (codes.includes(end.exitCode) || (end.exitCode !== 0 && isGuess)) continue;
      return `${name} exited with ${end.exitCode}, but its real exit code is ${codes.at(-1) ?? 'unknown'}`;
    }
    return '';
  }

  return {
    happened(what, { id, state, exitCode }, ip) {
      const one = ran.get(id) ?? { ips: [], codes: [] };
      ran.set(id, one);
      if (what === 'started') one.ips.push(ip);
      else if (what === 'ended' && state === 'exited') one.codes.push(exitCode);
    },
    applied(changes) {
      for (const { type, key, object, revision } of changes) {
        if (type !== 'MODIFIED' || splitKey(key).resource !== resources.pods) continue;
        const pod = object as Pod, { initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
        for (const each of [...initContainerStatuses, ...containerStatuses]) {
          const wrong = wrongIn(pod, each);
          if (wrong !== '') report('reported-as-is', `${key} reported at revision ${revision} that ${wrong}`);
        }
      }
    },
  };
}

const idOf = (containerID: string): string => containerID.slice(containerID.indexOf('://') + 3);

interface Place { readonly name: string; readonly sandboxes: readonly SandboxFact[] }

/** At rest, when no news are on their way any more: the first pod that says something else than what is. */
export function misreported(
  state: State, machines: readonly Place[], live: ReadonlySet<string>,
): string | null {
  for (const { pod: { namespace, name, uid }, ip, running } of machines.flatMap((one) => one.sandboxes)) {
    const pod = get<Pod>(state, objectKey(resources.pods, namespace, name));
    if (!running || pod === null || pod.metadata.uid !== uid || isOver(pod)) continue;
    const { podIP, containerStatuses = [] } = pod.status ?? {};
    if (podIP !== ip) return `pod ${name} reports ${podIP ?? 'no address'}; expected its address ${ip}`;
    const dead = containerStatuses.find(({ state: is, containerID = '' }) =>
      is?.running !== undefined && !live.has(idOf(containerID)));
    if (dead !== undefined) return `pod ${name} reports ${dead.containerID} as running, but it has exited`;
  }
  return null;
}
