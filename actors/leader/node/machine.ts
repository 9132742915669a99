// One machine for each Node on the leader: what gossip says of its member, with patience.
//
//     joining → ready → suspect → unreachable → lost, and from each of them back to ready
//
// Suspicion is given time to be refuted; death as gossip sees it has had that time already. What is then
// written of the node is decided in `lifecycle.ts`. A leader starts these anew from the state and from the
// liveness it already holds. What always holds: no transition writes by itself; it wakes the node's key.

import { setup } from 'xstate';
import type { Liveness } from '../../../cluster/protocol/gossip.ts';
import { limits } from '../../../cluster/limits.ts';
import { failoverLimits } from '../../../cluster/limits/failover.ts';

export type NodePhase = 'joining' | 'ready' | 'leased' | 'suspect' | 'unreachable' | 'lost';

/** `silent`: gossip knows no such member. */
export interface SeenEvent { readonly type: 'seen'; readonly status: Liveness | 'silent' }

export interface NodeInput { readonly name: string; readonly alreadyUnreachable: boolean }

/** `wake`: something may have to be written of this node. `graceMs`: the configured node grace, or 0. */
export function nodeMachine(wake: (name: string) => void, graceMs: () => number = () => 0) {
  return setup({
    types: { context: {} as NodeInput, input: {} as NodeInput, events: {} as SeenEvent | { type: 'renewed' } },
    actions: { wake: ({ context }) => wake(context.name) },
    delays: { grace: () => graceMs() || limits.nodeUnreachableAfterSuspectMs },
    guards: {
      alive: ({ event }) => event.type === 'seen' && event.status === 'alive',
      suspect: ({ event }) => event.type === 'seen' && event.status === 'suspect',
      dead: ({ event }) => event.type === 'seen' && event.status === 'dead',
      deadWithoutGrace: ({ event }) => event.type === 'seen' && event.status === 'dead' && graceMs() === 0,
      /** The leader before this one has seen it out. */
      knownDead: ({ event, context }) => event.type === 'seen' && event.status === 'dead' && context.alreadyUnreachable,
    },
  }).createMachine({
    id: 'node',
    context: ({ input }) => input,
    initial: 'joining',
    on: { renewed: '.leased' },
    states: {
      // A Node without a peer, kept alive by its Lease.
      leased: {
        on: { renewed: { target: 'leased', reenter: true }, seen: [{ guard: 'alive', target: 'ready' }] },
        after: { [failoverLimits.kubernetesNodeGraceMs]: { target: 'unreachable' } },
      },
      joining: {
        on: {
          seen: [
            { guard: 'alive', target: 'ready' },
            { guard: 'knownDead', target: 'unreachable' },
            // A new leader's gossip may lag behind its election: even the dead get the suspect's time.
            { guard: 'suspect', target: 'suspect' },
            { guard: 'dead', target: 'suspect' },
          ],
        },
        after: { [limits.nodeStartupGraceMs]: { target: 'unreachable' } },
      },
      ready: {
        entry: 'wake',
        on: {
          seen: [
            { guard: 'suspect', target: 'suspect' },
            // A death that this peer never suspected is hearsay, typically from a node that was cut off.
            { guard: 'dead', target: 'suspect' },
            // A beat says more than liveness: whether the runtime answers.
            { guard: 'alive', actions: 'wake' },
          ],
        },
        // A clock that was set back since may call for another taint.
        after: { [limits.nodeReviewMs]: { target: 'ready', reenter: true } },
      },
      suspect: {
        on: {
          seen: [
            { guard: 'alive', target: 'ready' },
            { guard: 'deadWithoutGrace', target: 'unreachable' },
          ],
        },
        after: { grace: { target: 'unreachable' } },
      },
      unreachable: {
        entry: 'wake',
        on: { seen: [{ guard: 'alive', target: 'ready' }] },
        after: { [failoverLimits.replicaTolerationSeconds * 1000]: { target: 'lost' } },
      },
      // Its pods are being replaced elsewhere.
      lost: {
        entry: 'wake',
        on: { seen: [{ guard: 'alive', target: 'ready' }] },
      },
    },
  });
}
