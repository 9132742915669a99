// Reduces a failing scenario to the faults and steps that its failures need. Whatever it returns has been run, and
// the number of threads doesn't affect it.

import { BadInput } from '../../world/artefact.ts';
import { ddmin } from '../../world/ddmin.ts';
import { expandEach } from '../file/faults.ts';
import type { FaultRule, TimedFault } from '../file/faults.ts';
import { loadVariant } from '../file/load.ts';
import type { ScenarioResult } from '../runner/result.ts';
import type { ScenarioInput, WrittenFault } from '../file/schema.ts';
import { oneOrList } from '../file/values.ts';
import { failuresOf } from '../runner/judging/failures.ts';
import type { Failure } from '../runner/judging/failures.ts';
import { excerptsOf } from './excerpts.ts';

export interface FailingRun {
  /** It names its seed. */
  readonly scenario: ScenarioInput;
  readonly result: ScenarioResult;
  /** A search drew its faults, so their times mean nothing to the user. */
  readonly isDrawn?: boolean;
}

export interface ShrinkOptions {
  /** Those of the failures that must stay. */
  readonly keys: readonly string[];
  /** False for a failure that has one of those keys, but may be another bug. */
  readonly counts?: ((failure: Failure) => boolean) | undefined;
  run(scenario: ScenarioInput): Promise<ScenarioResult>;
  /** Runs at a time. */
  readonly jobs: number;
  /** No run begins once this is false. */
  readonly mayRun?: () => boolean;
  readonly onSmaller?: (scenario: ScenarioInput) => void;
}

export async function shrinkScenario(full: FailingRun, options: ShrinkOptions): Promise<FailingRun> {
  const { keys, jobs, counts = () => true, mayRun = () => true } = options;
  const passing = new Set<string>();
  let best = full;

  async function attempt(scenario: ScenarioInput): Promise<FailingRun | null> {
    const id = JSON.stringify([scenario.faults, scenario.changes, scenario.holds]);
    if (passing.has(id) || !mayRun()) return null;
    const result = await options.run(scenario).catch(ifBadInput);
    const found =
      result === null
        ? []
        : failuresOf(result)
            .filter(counts)
            .map(({ key }) => key);
    if (result !== null && keys.every((key) => found.includes(key))) return { scenario, result };
    passing.add(id);
    return null;
  }

  /** Makes the first of these changes that still fails, and returns its index. */
  async function adopt(changes: readonly Partial<ScenarioInput>[]): Promise<number | null> {
    for (let start = 0; start < changes.length; start += jobs) {
      const batch = changes.slice(start, start + jobs).map((change) => attempt({ ...best.scenario, ...change }));
      for (const [i, failing] of (await Promise.all(batch)).entries()) {
        if (failing === null) continue;
        best = failing;
        options.onSmaller?.(best.scenario);
        return start + i;
      }
    }
    return null;
  }

  async function dropEach(list: 'faults' | 'changes'): Promise<void> {
    for (let i = (best.scenario[list]?.length ?? 0) - 1; i >= 0; i -= 1)
      await adopt([{ [list]: best.scenario[list]?.toSpliced(i, 1) }]);
  }

  /** This needs no run, since a written aim strikes where the drawn one did. */
  function pinAims(): void {
    const faults = withAims(best);
    if (faults === null) return;
    best = { ...best, scenario: { ...best.scenario, faults } };
    options.onSmaller?.(best.scenario);
  }

  /** Returns whether each fault now has one time. */
  async function writeOut(): Promise<boolean> {
    const failedAtMs = lastMomentMs(full.result, keys);
    const single = await singleFaults(full.scenario, failedAtMs, full.isDrawn === true);
    if (single === null) return false;
    const canMove = full.isDrawn && full.scenario.exitCodeFrom === undefined && single.every(({ when }) => !when);
    const { since = Infinity } = full.result.expectations.find(({ expected }) => keys.includes(expected)) ?? {};
    if (canMove && (await adopt(excerptsOf(full.scenario, single, failedAtMs, since * 1000))) !== null) return true;
    const isSame =
      full.isDrawn &&
      single.length === full.scenario.faults?.length &&
      !full.scenario.faults.some(({ every }) => every);
    return isSame || (await adopt([{ faults: single }])) !== null;
  }

  const isWrittenOut = await writeOut();
  pinAims();
  if (best.result.holds !== undefined) await adopt([{ holds: 'none' }]);
  if (isWrittenOut)
    await ddmin(best.scenario.faults ?? [], (lists) => adopt(lists.map((faults) => ({ faults: [...faults] }))));
  else await dropEach('faults');
  await dropEach('changes');
  pinAims();
  return best;
}

/** The faults with the crash points that the seed drew for them. Null if it drew none. */
function withAims({ scenario: { faults = [] }, result }: FailingRun): WrittenFault[] | null {
  const aims = new Map(result.faults.map(({ aimed }) => [aimed?.source, aimed?.aim]));
  const pinned = faults.map((fault, i) => {
    const aim = aims.get(`faults[${i}]`);
    return aim === undefined || (fault.aim ?? fault.every) !== undefined ? fault : { ...fault, aim };
  });
  return pinned.every((fault, i) => fault === faults[i]) ? null : pinned;
}

/** Nothing that happens after a forbidden line can have caused it. */
function lastMomentMs({ expectations }: ScenarioResult, keys: readonly string[]): number {
  const times = keys.map((key) => expectations.find(({ expected }) => expected === key)?.at ?? Infinity);
  return Math.max(...times) * 1000;
}

/** Writes out what the seed draws, up to that time. Null if it draws nothing, unless `always`. */
async function singleFaults(written: ScenarioInput, untilMs: number, always: boolean): Promise<WrittenFault[] | null> {
  const { faults: rules, nodes, seed, durationMs } = await loadVariant(written);
  const drawn = expandEach(rules, nodes, seed, durationMs);
  if (!always && rules.every((rule, i) => isFixed(rule, drawn[i]?.[0]))) return null;
  return drawn
    .flatMap((faults, i) => faults.map((fault) => ({ fault, rule: written.faults?.[i] ?? {} })))
    .filter(({ fault }) => fault.atMs <= untilMs && fault.targets.length > 0 && fault.apartFrom?.length !== 0)
    .sort((a, b) => a.fault.atMs - b.fault.atMs)
    .map(({ fault, rule }) => asWritten(fault, rule));
}

const isFixed = ({ everyMs, forMsMax, afterMsMax, targets, apartFrom }: FaultRule, drawn?: TimedFault): boolean =>
  (everyMs ?? forMsMax ?? afterMsMax) === undefined &&
  JSON.stringify([targets, apartFrom]) === JSON.stringify([drawn?.targets, drawn?.apartFrom]);

function asWritten({ atMs, action, targets, apartFrom, forMs, afterMs }: TimedFault, rule: WrittenFault): WrittenFault {
  const { at: _at, every: _every, until: _until, ...rest } = rule;
  const time = (ms: number): string => `${ms / 1000}s`;
  return {
    at: time(atMs),
    ...rest,
    [action]: oneOrList(targets),
    ...(apartFrom && { from: oneOrList(apartFrom) }),
    ...(forMs !== null && { for: time(forMs) }),
    ...(afterMs !== undefined && { after: time(afterMs) }),
  };
}

/** Without one of its steps, a scenario may name something that no longer exists. */
function ifBadInput(error: unknown): null {
  if (error instanceof BadInput) return null;
  throw error;
}
