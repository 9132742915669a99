// The steps and looks of a crash test: those that the user has written, or else some calls of the scenario's workload.

import { readCalls } from '../../file/calls/call.ts';
import type { Call } from '../../file/calls/call.ts';
import { fill } from '../../file/calls/placeholders.ts';
import type { CrashSettings } from '../../file/crash-schema.ts';
import type { Scenario } from '../../file/load.ts';
import { keyName, valueName, valuesIn } from '../../workload/history.ts';
import type { Workload } from '../../file/workload.ts';
import { parseAction } from './actions.ts';
import type { Action, CallAction } from './actions.ts';

export interface Usage {
  /** A workload's. It need not bear being interrupted and made again. */
  readonly setup: readonly Action[];
  readonly steps: Action[];
  readonly looks: readonly Action[];
  readonly required: NonNullable<CrashSettings['require']>;
}

/** The first creates its key, the second changes it, and the third may be the first to lose an older change. */
const stepCount = 3;

/** Throws `BadInput` if a call is written wrongly. */
export function usageOf({ crashStates: settings = {}, workload, baseDir }: Scenario): Usage {
  const ownLogin = settings.login && readCalls(settings.login, { baseDir, functionName: 'login', mayRedirect: true });
  const login = ownLogin || (workload?.calls.login ?? []);
  const steps = (settings.steps ?? []).map((step) => parseAction(step, baseDir, login));
  const looks = (settings.looks ?? []).map((look) => parseAction(look, baseDir, login));
  const required = settings.require ?? [];
  if (workload === undefined) return { setup: [], steps, looks, required };
  const { setup: setupCalls } = workload.calls;
  const setup = setupCalls.length === 0 ? [] : [actionOf(setupCalls, setupCalls, [], {})];
  if (steps.length > 0) return { setup, steps, looks, required };
  // A value that may take its time may also take longer to come back than a look waits.
  const promised = workload.withinMs === 0 ? (['durability'] as const) : [];
  return {
    setup,
    steps: stepsOf(workload, login),
    looks: [...looksOf(workload, login), ...looks],
    required: settings.require ?? [...promised],
  };
}

function stepsOf({ kind, calls }: Workload, login: readonly Call[]): Action[] {
  const change = kind === 'register' ? calls.write : calls.add;
  return Array.from({ length: stepCount }, (_, index) =>
    actionOf(change, [...calls.begin, ...change, ...calls.commit], login, {
      key: keyName(1),
      value: valueName(index + 1),
    }),
  );
}

/** A step that is interrupted is taken again, so a look shows no repeats. */
function looksOf({ calls, views }: Workload, login: readonly Call[]): Action[] {
  return views.map((view) => ({
    ...actionOf(view, [...calls.begin, ...view, ...calls.commit], login, { key: keyName(1) }),
    show: (data) => [...new Set(valuesIn(data[calls.begin.length + view.length - 1] ?? ''))].sort().join('\n'),
  }));
}

/** It is named after the last of the `main` calls. */
function actionOf(
  main: readonly Call[],
  calls: readonly Call[],
  login: readonly Call[],
  given: Readonly<Record<string, string>>,
): CallAction {
  const variables = new Map(Object.entries(given));
  return {
    kind: 'calls',
    text: fill(main.at(-1)?.text ?? '', variables),
    calls,
    login,
    variables,
    adds: given['value'],
  };
}
