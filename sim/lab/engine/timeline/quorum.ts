// The voters of a cluster. While a majority of them is up, the leader's own rules replace lost voters and spread them
// over the failure domains.

import { index, peerId } from '../../../../cluster/ids.ts';
import type { PeerId } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import { domainLabels } from '../../../../cluster/log/domains.ts';
import type { Domains } from '../../../../cluster/log/domains.ts';
import { nextChange, quorum } from '../../../../cluster/log/voters.ts';
import type { LogMember } from '../../../../cluster/protocol/log.ts';
import type { ScenarioNode } from '../../../scenario/file/nodes.ts';

/** The most membership changes in a row: enough to replace every voter twice, each by a promotion and a demotion. */
const changesMax = 4 * limits.votersMax;

export class Quorum {
  readonly #domains: Domains;
  readonly #membersByDomain: readonly (readonly PeerId[])[];
  readonly #down = new Set<string>();
  #voters: readonly PeerId[];
  #leader: PeerId | undefined;

  /** Without `voters` the control plane runs elsewhere, and never fails. Without `members` the voters never change. */
  constructor(voters: readonly string[], members: readonly ScenarioNode[]) {
    this.#voters = voters.map(peerId);
    this.#domains = new Map(
      members.map(({ name, labels }) => [peerId(name), domainLabels.map((key) => labels[key] ?? '')]),
    );
    this.#membersByDomain = [...Map.groupBy(this.#domains.keys(), (id) => this.#domains.get(id)?.join('/')).values()];
    this.review();
  }

  get holds(): boolean {
    const { length } = this.#voters;
    return length === 0 || this.#liveVoters().length >= quorum(length);
  }

  setUp(node: string, isUp: boolean): void {
    if (isUp) this.#down.delete(node);
    else this.#down.add(node);
  }

  review(): void {
    if (!this.holds || this.#domains.size === 0) return;
    const leader = this.#liveVoters().find((id) => id === this.#leader) ?? this.#liveVoters()[0];
    if (leader === undefined) return;
    this.#leader = leader;
    for (let step = 0; step < changesMax; step++) {
      // Consider only one live learner per failure domain, since they are interchangeable here.
      const learners = this.#membersByDomain.flatMap(
        (ids) => ids.find((id) => !this.#down.has(id) && !this.#voters.includes(id)) ?? [],
      );
      const members = [...this.#voters, ...learners].map(
        (id) => ({ id, voter: this.#voters.includes(id) }) as LogMember,
      );
      const live = [...this.#liveVoters(), ...learners];
      const next = nextChange(members, new Set(live), new Map(live.map((id) => [id, index(1)])), leader, this.#domains);
      if (next === null) return;
      this.#voters = next.filter(({ voter }) => voter).map(({ id }) => id);
    }
  }

  #liveVoters(): PeerId[] {
    return this.#voters.filter((id) => !this.#down.has(id));
  }
}
