// What one search for a plan knows about the cluster, and how much work it may still do.

import { plannerLimits } from '../../../cluster/limits/planner.ts';
import { memoize } from '../../../cluster/memoize.ts';
import { domainsOf } from '../../../cluster/objects/kinds/failure-domains.ts';
import type { NodeDomains } from '../../../cluster/objects/kinds/failure-domains.ts';
import { controllerOf, keyOf, resources } from '../../../cluster/objects/objects.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { ClusterView, NodeView, Weight } from '../scheduler/view.ts';
import type { Application, PlannerInput } from './types.ts';

export class Search {
  readonly input: PlannerInput;
  readonly view: ClusterView;
  readonly #applications = new Map<string, Application | null>();
  #checks = 0;

  constructor(input: PlannerInput) {
    this.input = input;
    this.view = input.view;
  }

  get isExhausted(): boolean {
    return this.#checks >= plannerLimits.checksMax;
  }

  spend(checks: number): void {
    this.#checks += checks;
  }

  /**
   * Yields one page of `items`, and stops early when the search's work budget runs out. Each run of the planner gets
   * the next page.
   */
  *inTurn<T>(items: readonly T[]): Generator<T> {
    const { examinedMax } = plannerLimits;
    const { turn = 0 } = this.input;
    const pages = Math.max(1, Math.ceil(items.length / examinedMax));
    const start = (turn % pages) * examinedMax;
    const page = items.slice(start, start + examinedMax);
    // Start at a later item each time this page comes round, so that one costly item can't starve the others.
    const visit = Math.floor(turn / pages);
    for (let at = 0; at < page.length && !this.isExhausted; at++) yield page[(visit + at) % page.length] as T;
  }

  application(owner: string): Application | null {
    let application = this.#applications.get(owner);
    if (application === undefined) {
      application = this.input.applicationOf(owner);
      this.#applications.set(owner, application);
      this.spend(application?.ready.length ?? 0);
    }
    return application;
  }

  applicationOf(pod: Pod): Application | null {
    const owner = controllerOf(pod);
    return owner === null ? null : this.application(owner.uid);
  }

  nodeOf(pod: Pod): NodeView | undefined {
    return this.view.nodes.get(this.view.pods.get(keyOf(resources.pods, pod))?.node ?? '');
  }

  /** The node's pods, sorted by namespace and name. */
  podsOn({ name }: NodeView): Weight[] {
    const keys = [...(this.view.podsByNode.get(name) ?? [])].sort();
    this.spend(keys.length);
    return keys.flatMap((key) => this.view.pods.get(key) ?? []);
  }

  /** Whether the waiting pod is one that an application needs in order to serve again after a failure. */
  isLastReplica(pod: Pod): boolean {
    const application = this.applicationOf(pod);
    if (application?.ranBefore !== true) return false;
    const { owners, nodes, nominated } = this.view;
    const owner = controllerOf(pod)?.uid ?? '';
    let placed = 0;
    for (const [node, count] of owners.get(owner) ?? []) if (nodes.get(node)?.ready) placed += count;
    for (const each of nominated.values()) if (each.owner === owner) placed += 1;
    return placed < application.needed;
  }
}

const knownDomainsOf = memoize(domainsOf);

export const domainsAt = ({ node }: NodeView): NodeDomains => knownDomainsOf(node);

export const nameOf = ({ metadata }: Pod): string => `${metadata.namespace}/${metadata.name}`;

export const includesPod = (pods: readonly Pod[], { metadata: { uid } }: Pod): boolean =>
  pods.some(({ metadata }) => metadata.uid === uid);
