// Judges assertions and expectations over all the runs of a command.

import { assertionTitle, requireFewAssertions } from './assertions.ts';
import { failuresOf } from './failures.ts';
import type { AssertionResult, ScenarioResult } from '../result.ts';

export interface PropertyTable {
  readonly runs: number;
  /** Whether no property is violated or missed. */
  readonly passed: boolean;
  /** The worst come first. */
  readonly properties: readonly Property[];
}

export interface Property {
  readonly kind: AssertionResult['kind'] | 'expectation' | 'symptom' | 'check';
  readonly name: string;
  /** In the source, such as `main.go:12`. */
  readonly place?: string;
  /**
   * What had to be hit and wasn't is `missed`, or `open` after a single run or an early end. Only a built-in check can
   * be `not judged`, if no run has judged it, or `waived`.
   */
  readonly verdict: (typeof worstFirst)[number];
  /** The runs in which it was true and not violated. */
  readonly heldIn: number;
  readonly violatedIn: number;
  readonly reachedIn: number;
  /** The first that violated it, or else in which it held, or else that reached it. */
  readonly seed?: number;
  /** That run's number, from 1 on. */
  readonly run?: number;
  /** The violation in that seed. Its key is that of a finding's failure. */
  readonly failure?: { readonly key: string; readonly message: string };
}

export interface TallyOptions {
  /** Symptoms are violations too. */
  readonly isStrict?: boolean | undefined;
}

/** What one run says about one property. */
interface Observation extends Pick<Property, 'kind' | 'name' | 'place' | 'failure'> {
  readonly outcome: (typeof outcomes)[number];
}

interface Entry {
  /** The first with the most telling outcome. */
  example: Observation & { readonly seed: number; readonly run: number };
  readonly counts: Record<Observation['outcome'], number>;
}

type Run = Pick<ScenarioResult, 'seed' | 'assertions' | 'checks' | 'expectations' | 'symptoms'>;

const worstFirst = ['violated', 'missed', 'open', 'not judged', 'waived', 'passed'] as const;
/** The most telling is last. */
const outcomes = ['waived', 'unreached', 'reached', 'held', 'violated'] as const;
const mustBeHit: readonly Property['kind'][] = ['always', 'sometimes', 'reachable', 'sometimesPrints'];

/** Judges the results of a scenario's seeds together. A single result never fails for what it didn't hit. */
export function judgeProperties(results: Iterable<Run>, options: TallyOptions = {}): PropertyTable {
  const tally = new PropertyTally(options);
  for (const result of results) tally.add(result);
  return tally.table(true);
}

export class PropertyTally {
  readonly #entries = new Map<string, Entry>();
  readonly #isStrict: boolean;
  #runs = 0;

  constructor({ isStrict = false }: TallyOptions = {}) {
    this.#isStrict = isStrict;
  }

  add(result: Run): void {
    this.#runs += 1;
    for (const [key, observation] of observationsOf(result, this.#isStrict)) {
      const example = { ...observation, seed: result.seed, run: this.#runs };
      const entry = this.#entries.get(key) ?? {
        example,
        counts: { waived: 0, unreached: 0, reached: 0, held: 0, violated: 0 },
      };
      entry.counts[example.outcome] += 1;
      if (outcomes.indexOf(example.outcome) > outcomes.indexOf(entry.example.outcome)) entry.example = example;
      this.#entries.set(key, entry);
    }
    if (result.assertions !== undefined) requireFewAssertions(this.#entries.size);
  }

  /** `isComplete` says that the command made all the runs that it was asked for. */
  table(isComplete: boolean): PropertyTable {
    const properties = [...this.#entries]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([, entry]) => propertyOf(entry, isComplete && this.#runs > 1))
      .sort((a, b) => worstFirst.indexOf(a.verdict) - worstFirst.indexOf(b.verdict));
    const passed = properties.every(({ verdict }) => verdict !== 'violated' && verdict !== 'missed');
    return { runs: this.#runs, passed, properties };
  }
}

export const hasAssertions = ({ properties }: PropertyTable): boolean =>
  properties.some(({ kind }) => kind !== 'expectation' && kind !== 'symptom' && kind !== 'check');

function observationsOf(run: Run, isStrict: boolean): Map<string, Observation> {
  const { assertions = [], checks = [], expectations, symptoms } = run;
  const found = new Map<string, Observation>();
  for (const { name, outcome } of checks) {
    const first = expectations.find(({ check }) => check === name);
    found.set(`check: ${name}`, {
      kind: 'check',
      name,
      outcome: outcome === 'not judged' ? 'unreached' : outcome,
      ...(first && { failure: { key: first.expected, message: first.actual } }),
    });
  }
  for (const { firstTrue, firstFalse, ...identity } of assertions) {
    const otherwise = firstFalse === undefined ? 'unreached' : 'reached';
    found.set(assertionTitle(identity), { ...identity, outcome: firstTrue === undefined ? otherwise : 'held' });
  }
  // Violated assertions are among them.
  for (const { expected: key, actual: message, passed } of expectations.filter(({ check }) => check === undefined)) {
    const known = found.get(key) ?? { kind: 'expectation', name: key, outcome: 'held' };
    found.set(key, passed ? known : { ...known, outcome: 'violated', failure: { key, message } });
  }
  for (const { key, message } of isStrict ? failuresOf({ symptoms, expectations: [] }) : [])
    found.set(key, { kind: 'symptom', name: key, outcome: 'violated', failure: { key, message } });
  return found;
}

function propertyOf({ example, counts }: Entry, judgesMisses: boolean): Property {
  const { outcome, seed, run, ...identity } = example;
  let verdict: Property['verdict'] = 'passed';
  if (outcome === 'violated' || outcome === 'waived') verdict = outcome;
  else if (outcome === 'unreached' && identity.kind === 'check') verdict = 'not judged';
  else if (outcome !== 'held' && mustBeHit.includes(identity.kind)) verdict = judgesMisses ? 'missed' : 'open';
  return {
    ...identity,
    verdict,
    heldIn: counts.held,
    violatedIn: counts.violated,
    reachedIn: counts.reached + counts.held + counts.violated,
    ...(outcome !== 'unreached' && outcome !== 'waived' && { seed, run }),
  };
}
