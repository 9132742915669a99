// Shows a policy each running gang's progress, and carries out its answer. An avoided node is cordoned. Like a planned
// move, a restart secures its new room first, so a gang that has nowhere to go keeps running.

import type { TaskPolicy } from '../../../world/policy/lab-policy.ts';
import type { Nodes } from '../timeline/nodes.ts';
import type { Gang } from './gang.ts';
import type { Placer } from './placer.ts';

export class Stragglers {
  readonly #check: TaskPolicy['checkProgress'];
  readonly #nodes: Nodes;
  readonly #placer: Placer;
  /** The gangs whose window has ended. They wait here while there is no quorum. */
  readonly due = new Set<Gang>();
  readonly #restarts = { asked: 0, refused: 0 };

  constructor({ checkProgress }: TaskPolicy, nodes: Nodes, placer: Placer) {
    this.#check = checkProgress;
    this.#nodes = nodes;
    this.#placer = placer;
  }

  /**
   * Returns whether the policy was asked. It collects all answers first, so that no gang moves to a node that a later
   * answer avoids.
   */
  review(): boolean {
    if (this.due.size === 0) return false;
    const restarting: Gang[] = [];
    for (const gang of this.due) {
      const window = gang.endWindow();
      const answer = window && this.#check?.(gang.describe(), window);
      for (const [node, forMs] of Object.entries(answer?.avoid ?? {})) this.#nodes.avoid(node, Math.ceil(forMs));
      if (answer?.restart) restarting.push(gang);
    }
    this.due.clear();
    for (const gang of restarting) this.#restart(gang);
    return true;
  }

  warnings(): string[] {
    const { asked, refused } = this.#restarts;
    if (refused === 0 || refused < asked) return [];
    return [`none of the restarts that checkProgress asked for found room on other nodes; add nodes or "spares"`];
  }

  #restart(gang: Gang): void {
    const leaving = [...gang.members].filter(({ binding }) => binding !== null && this.#nodes.isAvoided(binding.node));
    const least = Math.max(0, gang.podsMin - gang.members.size + leaving.length);
    this.#placer.forgetRoom();
    const bindings = this.#placer.place({
      ...this.#placer.needOf(gang),
      // Only the pods that stay tie a gang to its rack or zone.
      ...(leaving.length === gang.members.size && { domain: undefined }),
      usesSpares: true,
      least,
      most: leaving.length,
    });
    this.#restarts.asked += 1;
    if (bindings === null) this.#restarts.refused += 1;
    else gang.replace(leaving, bindings);
    this.#placer.forgetRoom();
  }
}
