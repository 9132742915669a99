// Holds a fault back until a protocol is in the middle of a step that concerns the fault's victim. Faults at drawn
// times rarely hit such a moment.

import { hash32 } from '../../../cluster/random.ts';
import { stepOf } from '../check/marks/steps.ts';
import type { Fault, FaultOf } from '../faults/plan.ts';
import { leaderOf } from '../losing.ts';
import type { World } from '../world.ts';

const delayMsMax = 300;
const lengthMsMax = 30_000;

/** Returns a function that ends the fault, or the wait for it. `begin` starts the fault and returns its undo function. */
export function lieInWait(
  world: World,
  { afterSteps = 0, ...fault }: FaultOf<'crash' | 'power' | 'partition'>,
  begin: (fault: Fault) => () => void,
): () => void {
  const { heap, plan, checker } = world;
  const victims = 'peers' in fault ? fault.peers : fault.a;
  const draw = (most: number): number => hash32(plan.seed, fault.atMs, most) % most;
  let stepsLeft = afterSteps;
  let isOver = false;
  let undo = (): void => {};

  function end(): void {
    if (!isOver) undo();
    isOver = true;
  }

  function strike(): void {
    if (isOver) return;
    undo = begin(fault);
    checker.marks.reach('step-interrupted');
    heap.at(heap.nowMs() + draw(lengthMsMax), end);
  }

  checker.onCommit(({ changes }) => {
    if (isOver || stepsLeft < 0) return;
    const isVictim = (node: string | null | undefined): boolean =>
      victims.some((number) => world.machine(number).name === node);
    const steps = changes.flatMap((change) => stepOf(change) ?? []);
    if (!steps.some(({ node }) => isVictim(node) || isVictim(leaderOf(world)?.name))) return;
    stepsLeft -= 1;
    if (stepsLeft < 0) heap.at(heap.nowMs() + draw(delayMsMax), strike);
  });
  return end;
}
