// The volume tasks port of the simulator. It moves no data: calls take their time, fail now and then while the faults
// last, and are shown to a witness, who works out what each volume and snapshot would hold.

import { assert } from '../../../cluster/assert.ts';
import type { TaskCall, TaskReply, VolumeTasksPort } from '../../../cluster/ports/volume-tasks.ts';
import { hexOf } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import { recordOf } from '../../../cluster/state/replicated-volumes.ts';
import type { Process, Surroundings } from './surroundings.ts';

export interface SimVolumeTasks {
  open(process: Process): VolumeTasksPort;
  /** Is told when a call begins. Returns the function to call if it succeeds. */
  witness: (work: Work) => () => void;
}

export interface Work {
  readonly node: string;
  readonly call: TaskCall;
  /** The handle of the volume that the call writes to. */
  readonly target: string | null;
  /** The id of the session's snapshot. */
  readonly snapshot: string;
}

const callMsMax = 6_000;
const failsOneIn = 8;

export function createSimVolumeTasks({ hasHealed, state }: Surroundings, random: Random): SimVolumeTasks {
  /** Undefined if the call writes to a mount that has been fenced. */
  function targetOf(call: TaskCall): string | null | undefined {
    if (call.call !== 'restore' && call.call !== 'copy') return null;
    const target = call.call === 'copy' ? call : call.target;
    if (!('path' in target)) return target.handle;
    const [, , volume = '', attachment] = target.path.split('/');
    return recordOf(state(), volume)?.attachment?.id === attachment ? volume : undefined;
  }

  const tasks: SimVolumeTasks = {
    open({ machine: { name: node }, later, deliver }) {
      let pending: string | null = null;
      let snapshot = '';

      function reply(op: string, event: TaskReply): void {
        later(0, () => deliver({ type: 'host', port: 'volumeTasks', op, event }));
        pending = null;
      }

      return {
        call(op, call) {
          assert(pending === null, `${node} made two calls at once in one session`);
          pending = op;
          if (call.call !== 'upload') snapshot = hexOf(random.u32());
          const target = targetOf(call);
          if (target === undefined) return reply(op, { ok: false, message: 'input/output error' });
          const succeeded = tasks.witness({ node, call, target, snapshot });
          later(random.between(50, callMsMax), () => {
            if (pending !== op) return;
            const fails = !hasHealed() && random.chance(1, failsOneIn);
            if (fails || targetOf(call) === undefined) return reply(op, { ok: false, message: 'input/output error' });
            succeeded();
            const taken = { id: snapshot, bytes: 1, root: { uid: 0, gid: 0, mode: 0o755 } };
            reply(op, {
              ok: true,
              saved: { repositoryId: 'f00', snapshot: taken, consistency: 'point-in-time', pausedMs: 0 },
            });
          });
        },
        end() {
          if (pending !== null) reply(pending, { ok: false, message: 'it was stopped' });
        },
      };
    },
    witness: () => () => {},
  };
  return tasks;
}
