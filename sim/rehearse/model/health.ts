// Counts the ready pods of applications, Services and budgets through a trial, and follows outages along dependencies.

import { isReady } from '../../../cluster/objects/conditions.ts';
import type { Dependency, Sample } from '../../../sdk/rehearsal.ts';
import type { Budget } from './budgets.ts';
import type { App, Member, Model } from './model.ts';

export interface Condition {
  readonly level: 'up' | 'belowBudget' | 'down';
  /** What brought it to that level, unless it was its own count of ready pods. */
  readonly dependency?: Dependency;
  readonly budget?: Budget;
}

export interface Reading extends Sample, Condition {}

const ranks = { up: 0, belowBudget: 1, down: 2 } as const;
const up: Condition = { level: 'up' };

export class Health {
  /** Of the applications that the failure has affected. Each reading holds until the next. */
  readonly readings = new Map<App, Reading[]>();
  readonly #model: Model;
  readonly #ready = new Map<App, number>();
  readonly #healthy = new Map<Budget, number>();
  readonly #endpoints = new Map<string, Map<App, number>>();
  readonly #healthyBefore: ReadonlyMap<Budget, number>;
  readonly #dependents: readonly App[];
  readonly #openServices: readonly App[];
  /** The applications that have lost a pod, with the budgets and Services that had it. */
  readonly #touched = new Map<App, { readonly budgets: Set<Budget>; isServed: boolean }>();
  #conditions: Map<App, Condition> | null = null;

  constructor(model: Model) {
    this.#model = model;
    for (const member of model.members) if (isReady(member.pod)) this.count(member, 1);
    this.#healthyBefore = new Map(this.#healthy);
    this.#openServices = model.apps.filter(({ service }) => service !== undefined);
    this.#dependents = model.apps.filter(({ dependsOn = [], ready }) => dependsOn.length > 0 && ready > 0);
  }

  /** A pod has become ready, or is no longer. */
  count({ app, services, budgets }: Omit<Member, 'pod'>, sign: 1 | -1): void {
    const add = <K>(map: Map<K, number>, key: K): unknown => map.set(key, (map.get(key) ?? 0) + sign);
    add(this.#ready, app);
    for (const budget of budgets) add(this.#healthy, budget);
    for (const service of services) {
      if (!this.#endpoints.has(service)) this.#endpoints.set(service, new Map());
      add(this.#endpoints.get(service) as Map<App, number>, app);
    }
    this.#conditions = null;
    if (sign === 1) return;
    const touched = this.#touched.get(app) ?? { budgets: new Set(), isServed: false };
    for (const budget of budgets) touched.budgets.add(budget);
    touched.isServed ||= services.length > 0;
    this.#touched.set(app, touched);
  }

  healthy(budget: Budget): number {
    return this.#healthy.get(budget) ?? 0;
  }

  isServing(service: string): boolean {
    return this.#levelOf(service, this.#current()) !== 'down';
  }

  record(at: number): void {
    const conditions = this.#current();
    for (const app of new Set([...this.readings.keys(), ...conditions.keys()])) {
      const ready = app.service === undefined ? (this.#ready.get(app) ?? 0) : this.#endpointCount(app.service),
        condition = conditions.get(app) ?? up;
      const readings = this.readings.get(app) ?? [],
        last = readings.at(-1);
      if (last?.ready === ready && last.level === condition.level) continue;
      readings.push({ at, ready, desired: app.replicas, ...condition });
      this.readings.set(app, readings);
    }
  }

  #current(): Map<App, Condition> {
    if (this.#conditions !== null) return this.#conditions;
    const conditions = new Map([...this.#touched.keys()].map((app) => [app, this.#ownCondition(app)]));
    for (let isSettled = false; !isSettled;) {
      isSettled = true;
      for (const app of this.#dependents) {
        // An application that runs although a Service has no pod evidently does without it.
        for (const dependency of app.dependsOn?.filter(({ service }) => this.#model.served.has(service)) ?? []) {
          const level = this.#levelOf(dependency.service, conditions);
          if (ranks[level] <= ranks[(conditions.get(app) ?? up).level]) continue;
          conditions.set(app, { level, dependency });
          isSettled = false;
        }
      }
    }
    for (const app of this.#openServices) {
      if (this.#levelOf(app.service ?? '', conditions) === 'down') conditions.set(app, { level: 'down' });
    }
    return (this.#conditions = conditions);
  }

  #endpointCount(service: string): number {
    return [...(this.#endpoints.get(service)?.values() ?? [])].reduce((sum, count) => sum + count, 0);
  }

  #ownCondition(app: App): Condition {
    const { budgets = [], isServed = false } = this.#touched.get(app) ?? {},
      ready = this.#ready.get(app) ?? 0;
    if (app.needs?.source === 'annotation') return ready < app.needs.replicas ? { level: 'down' } : up;
    // A Job serves nobody, and a node that is down needs no daemon.
    const mayVanish = app.controller === 'job' || (app.controller === 'daemon' && !isServed);
    if (ready === 0 && !mayVanish) return { level: 'down' };
    const budget = [...budgets].find(
      (each) => this.healthy(each) < Math.min(each.desired, this.#healthyBefore.get(each) ?? 0),
    );
    return budget === undefined ? up : { level: 'belowBudget', budget };
  }

  /** A Service is as well as the best application behind it. */
  #levelOf(service: string, conditions: ReadonlyMap<App, Condition>): Condition['level'] {
    let best: Condition['level'] = 'down';
    for (const [app, count] of this.#endpoints.get(service) ?? []) {
      const { level, budget } = conditions.get(app) ?? up;
      const own = budget?.object.spec?.maxUnavailable === undefined ? level : 'up';
      if (count > 0 && ranks[own] < ranks[best]) best = own;
    }
    return best;
  }
}
