// One node's agent for the volume: the product's `review` in the cycle of `nodeVolumeMachine`, without XState's cost.

import { review, withOutcome } from '../../actors/agents/replicated/review.ts';
import type { Agenda } from '../../actors/agents/replicated/review.ts';
import type { Memory, Task } from '../../actors/agents/replicated/view.ts';
import type { VolumeRecord } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageReply, StorageStatus } from '../../cluster/ports/replicated-storage.ts';
import type { SimScheduler, SimTask } from '../../sim/world/ports/heap.ts';

export interface AgentSurroundings {
  readonly node: string;
  readonly clock: SimScheduler;
  record(): VolumeRecord;
  run(command: Task['command'], done: (reply: StorageReply) => void): void;
  report(seen: VolumeRecord, next: VolumeRecord, done: () => void): void;
}

export interface Agent {
  /** The record or the engine may have changed. */
  wake(): void;
  stop(): void;
}

export function startAgent({ node, clock, record, run, report }: AgentSurroundings, memory: Memory): Agent {
  let agenda: Agenda = { memory, running: [], pauses: {} };
  let state: 'resting' | 'asking' | 'outdated' | 'stopped' = 'resting';
  let timer: SimTask | null = null;
  let isReporting = false;

  function wake(): void {
    if (state === 'asking') state = 'outdated';
    if (state !== 'resting') return;
    if (timer !== null) clock.cancel(timer);
    state = 'asking';
    run({ call: 'status' }, (reply) => {
      if (state === 'stopped') return;
      const status = state === 'asking' && reply.ok ? reply.status : undefined;
      state = 'resting';
      if (status === undefined) wake();
      else act(status);
    });
  }

  function act(status: StorageStatus): void {
    const seen = record();
    const decision = review(agenda, { node, record: seen, status, nowMs: clock.nowMs() });
    if (decision === null) return;
    agenda = decision.agenda;
    timer = clock.at(clock.nowMs() + decision.restMs, wake);
    for (const task of decision.starting) {
      run(task.command, (reply) => {
        agenda = withOutcome(agenda, task, reply, clock.nowMs());
        wake();
      });
    }
    if (decision.reported === null || isReporting) return;
    isReporting = true;
    report(seen, decision.reported, () => {
      isReporting = false;
      wake();
    });
  }

  wake();
  return { wake, stop: () => void (state = 'stopped') };
}
