// Oracles of what runs too long, judged from the simulated Docker: a container of a pod that the peer on its
// machine knows to be deleted, over, or unknown must end within its grace, as long as nothing keeps the peer
// from seeing to it. A fault on the machine starts the time anew: so this speaks during the chaos too.

import { resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Fault } from '../../faults/plan.ts';
import type { ContainersOracle } from './containers.ts';
import type { Excuse } from '../excuses.ts';
import type { Report } from '../oracle.ts';
import { isOver } from '../facts/phases.ts';
import { stallsAgents } from '../../faults/throws.ts';

/** A machine whose peer runs and is caught up. */
export interface Tended { readonly name: string; readonly number: number; readonly state: State }

export interface OverdueOracle {
  /** To be called now and then, with the machines whose peer could act. */
  look(machines: readonly Tended[]): void;
}

/** A call to the runtime that failed is made again after up to this long. */
const settleMs = limits.runtimeRetryMsMax + 5_000;
/** The kubelet hears of a deletion, stops the container, waits for the runtime. */
const lateMsMax = 8_000;
/** What no pod owns is found by the next list of the machine. */
const unknownMsMax = 2 * limits.relistIntervalMs + 8_000;

interface Due {
  readonly sinceMs: number; readonly why: string; readonly withinMs: number;
  /** Who is given less time while it goes has that from then on. */
  readonly untilMs: number;
}

export function createOverdueOracle(
  report: Report, containers: Pick<ContainersOracle, 'live'>, faults: readonly Fault[], nowMs: () => number,
  excuse: Excuse = () => {},
): OverdueOracle {
  const due = new Map<string, Due>();
  /** The deadlines that faults have put off. */
  const excusedFromMs = new Map<string, number>();

  /** The last time that something kept this machine, or everybody, from doing its work. */
  function disturbed(number: number): boolean {
    const now = nowMs();
    return faults.some((fault) => fault.atMs <= now && now < fault.atMs + fault.forMs + settleMs
      && ('peer' in fault ? fault.peer === number : 'peers' in fault ? fault.peers.includes(number) : false));
  }

  const hasNoKubelet = (number: number): boolean =>
    faults.some((fault) => fault.kind === 'throws' && stallsAgents(fault, ['kubelet'], number, nowMs()));
  /** By machine: when its kubelet was last down. */
  const downMs = new Map<number, number>();

  return {
    look(machines) {
      const now = nowMs(), tended = new Map(machines.map((each) => [each.name, each]));
      const seen = new Set<string>();
      for (const { number } of machines) if (hasNoKubelet(number)) downMs.set(number, now);
      for (const { machine, container } of containers.live()) {
        const home = tended.get(machine);
        if (home === undefined) continue;
        const late = lateness(home.state, home.name, container.pod);
        if (late === null) continue;
        const id = `${machine}/${container.id}`, known = due.get(id);
        if (now > (excusedFromMs.get(id) ?? Infinity)) excuse('node-stalled');
        if (disturbed(home.number)) {
          if (!excusedFromMs.has(id)) excusedFromMs.set(id, known?.untilMs ?? now + late.withinMs);
          continue;
        }
        seen.add(id);
        const untilMs = now + late.withinMs;
        if (known === undefined || known.why !== late.why) due.set(id, { sinceMs: now, untilMs, ...late });
        else if (late.withinMs !== known.withinMs) {
          due.set(id, { ...known, ...late, untilMs: Math.min(known.untilMs, untilMs) });
        } else if (now > known.untilMs && now <= (downMs.get(home.number) ?? -Infinity) + known.withinMs + 1_000) {
          excuse('agent-restarting');
        } else if (now > known.untilMs) {
          const { namespace, name } = container.pod, seconds = Math.round((now - known.sinceMs) / 1_000);
          report(late.why === 'unknown' ? 'no-orphans' : 'grace-is-kept',
            `container ${container.id} of ${namespace}/${name} is still running on ${machine} ${seconds} s after the `
            + `pod ${says[late.why]}`);
        }
      }
      for (const id of due.keys()) if (!seen.has(id)) due.delete(id);
    },
  };
}

const says = { deleted: 'was deleted', over: 'ended', unknown: 'became unknown to that node' } as const;

/** Why this container has to end, and within which time from when that is known. */
function lateness(
  state: State, node: string, { namespace, name, uid }: { namespace: string; name: string; uid: string },
): { readonly why: keyof typeof says; readonly withinMs: number } | null {
  const pod = get<Pod>(state, objectKey(resources.pods, namespace, name));
  if (pod === null || pod.metadata.uid !== uid || pod.spec.nodeName !== node) {
    return { why: 'unknown', withinMs: unknownMsMax };
  }
  const { deletionTimestamp, deletionGracePeriodSeconds = 0 } = pod.metadata;
  if (deletionTimestamp !== undefined) {
    return { why: 'deleted', withinMs: deletionGracePeriodSeconds * 1_000 + lateMsMax };
  }
  const graceMs = (pod.spec.terminationGracePeriodSeconds ?? 30) * 1_000;
  return isOver(pod) ? { why: 'over', withinMs: graceMs + lateMsMax } : null;
}
