// Collects what the built-in checks find in one run, and applies the scenario's waivers.

import type { Pod } from '../../../../cluster/objects/types.ts';
import { workloadOf } from '../../../../cluster/state/applications/applications.ts';
import { checkNames } from '../../file/checks.ts';
import type { CheckName } from '../../file/checks.ts';
import type { Scenario } from '../../file/load.ts';
import { serviceLabel } from '../../file/template-replicas.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { displayName, toExactSeconds, toSeconds } from '../result.ts';
import type { CheckResult, ExpectationResult } from '../result.ts';

/** A workload, or a service of a test template. Unlike a pod's name, its name is the same in every run. */
export interface Subject {
  readonly name: string;
  readonly title: string;
}

interface Violation {
  readonly check: CheckName;
  readonly subject: Subject;
  readonly actual: string;
  readonly atMs: number;
}

export class CheckRecord {
  onViolation = (): void => {};
  readonly #cluster: AnyCluster;
  readonly #scenario: Scenario;
  readonly #outcomes = new Map<CheckName, CheckResult['outcome']>();
  /** The first of each, by what was expected. */
  readonly #violations = new Map<string, Violation>();

  constructor(cluster: AnyCluster, scenario: Scenario) {
    this.#cluster = cluster;
    this.#scenario = scenario;
  }

  subjectOf(pod: Pod): Subject {
    const service = this.#scenario.testTemplate && pod.metadata.labels?.[serviceLabel];
    if (service) return { name: service, title: service };
    const workload = workloadOf(this.#cluster.state(), pod);
    return { name: workload.name, title: displayName(workload) };
  }

  /** For this subject, or for all. */
  isWaived(check: CheckName, subject?: Subject): boolean {
    const { waive = [] } = this.#scenario;
    return waive.includes(check) || (subject !== undefined && waive.includes(`${check}/${subject.name}`));
  }

  hasViolated(subject: Subject, checks: readonly CheckName[]): boolean {
    return this.#violations
      .values()
      .some((each) => each.subject.title === subject.title && checks.includes(each.check));
  }

  /** The run has something that this check applies to. */
  apply(check: CheckName): void {
    if (!this.#outcomes.has(check)) this.#outcomes.set(check, 'held');
  }

  leaveOpen(check: CheckName, why: string): void {
    this.apply(check);
    if (this.isWaived(check)) return;
    if (this.#outcomes.get(check) === 'held') this.#outcomes.set(check, 'not judged');
    this.#cluster.notes.add(`the check "${check}" was not judged: ${why}`);
  }

  /** `expected` reads after the subject's name. */
  violate(check: CheckName, subject: Subject, expected: string, actual: string): void {
    this.apply(check);
    if (this.isWaived(check, subject)) return;
    this.#outcomes.set(check, 'violated');
    const key = `${check}: ${subject.title} ${expected}`;
    if (!this.#violations.has(key)) this.#violations.set(key, { check, subject, actual, atMs: this.#cluster.nowMs() });
    this.onViolation();
  }

  /** Counts its times from `originMs`. */
  finish(originMs: number): { checks: CheckResult[]; violations: ExpectationResult[] } {
    const checks = checkNames.flatMap((name): CheckResult[] => {
      const outcome = this.#outcomes.get(name);
      if (outcome === undefined) return [];
      return [{ name, outcome: this.isWaived(name) ? 'waived' : outcome }];
    });
    const violations = [...this.#violations].map(([expected, { check, actual, atMs }]) => ({
      expected,
      actual: `${atMs < originMs ? 'during set-up' : `at ${toSeconds(atMs - originMs)} s`}, ${actual}`,
      passed: false,
      at: toExactSeconds(atMs - originMs),
      check,
    }));
    return { checks, violations };
  }
}
