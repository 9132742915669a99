// Sorts out what a search's runs show but is no finding, and keeps it for the report.

import type { Scenario } from '../file/load.ts';
import { displayName } from '../runner/result.ts';
import type { ScenarioResult, Symptom } from '../runner/result.ts';
import { isFault, titleOf } from './planner.ts';
import type { Plan } from './plans.ts';

export interface SearchRemarks {
  /** Minor symptoms that followed one of the search's own faults. They are not findings. */
  readonly notes: readonly string[];
  /** Those of the scenario as it is written, and those about programs in any run. */
  readonly warnings: readonly string[];
  /** Likewise its notes, such as the containers that ran no program. */
  readonly runNotes?: readonly string[];
}

const laterWarningsMax = 20;
const runNotesMax = 50;

export class RemarkCollector {
  readonly #scenario: Scenario;
  readonly #calm: ScenarioResult;
  readonly #neverStarted: readonly string[];
  /** By their subject. */
  readonly #notes = new Map<string, string>();
  readonly #runNotes = new Set<string>();
  readonly #laterWarnings = new Set<string>();

  constructor(scenario: Scenario, calm: ScenarioResult) {
    this.#scenario = scenario;
    this.#calm = calm;
    this.#neverStarted = calm.symptoms
      .filter(({ kind, isFromSetUp }) => isFromSetUp && (kind === 'replicas' || kind === 'pending'))
      .map(({ subject }) => subject);
  }

  /** Returns the symptoms that are left to be judged. */
  sift(result: ScenarioResult, plan: Plan): Symptom[] {
    const minor = plan.some(isFault) && !result.chaos ? result.symptoms.filter((each) => each.minor) : [];
    for (const { subject, message } of minor) {
      if (!this.#notes.has(subject))
        this.#notes.set(subject, `after a node has returned, ${message}. Only rebalancing moves pods back`);
    }
    for (const app of titleOf(plan) === 'kill' ? result.applications : []) {
      if (app.replicas === 1 && app.minReady === 0 && app.timeline[0]?.ready === 1)
        this.#notes.set(displayName(app), `${displayName(app)} has one replica, so it is down with its node`);
    }
    // Each long run has other commands and faults, and so other notes.
    if (plan.length === 0 || this.#scenario.testTemplate || result.chaos)
      for (const note of result.notes ?? []) if (this.#runNotes.size < runNotesMax) this.#runNotes.add(note);
    // No cluster keeps its replicas through dozens of faults.
    if (result.chaos) return result.symptoms.filter(({ kind }) => kind === 'exception');
    // Whatever is done to an application that never started shows the same mistake again.
    const broken = plan.length === 0 ? [] : this.#neverStarted;
    return result.symptoms.filter((each) => !minor.includes(each) && !broken.includes(each.subject));
  }

  noteWarnings({ programWarnings = [] }: ScenarioResult): void {
    for (const text of programWarnings) if (this.#laterWarnings.size < laterWarningsMax) this.#laterWarnings.add(text);
  }

  remarks(): SearchRemarks {
    const { unready = [], warnings } = this.#calm;
    const reported = unready.filter(({ application }) => this.#neverStarted.includes(application));
    const ofCalm = warnings.filter((text) => !reported.some(({ warning }) => warning === text));
    return {
      notes: [...this.#notes.values()],
      ...(this.#runNotes.size > 0 && { runNotes: [...this.#runNotes] }),
      warnings: [...new Set([...ofCalm, ...this.#laterWarnings])],
    };
  }
}
