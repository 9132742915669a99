// `sim run FILE --stop-at` and `--inspect`.

import type { Scenario } from '../scenario/file/load.ts';
import { scenarioText } from '../scenario/output/scenario.ts';
import { plural } from '../scenario/output/table.ts';
import { runDebugged, stopAndVisit } from '../scenario/runner/stop.ts';
import { openScenario } from '../scenario/runner/open.ts';
import type { OpenOptions } from '../scenario/runner/open.ts';
import { exactDuration } from '../scenario/file/values.ts';
import { BadInput } from '../world/artefact.ts';
import type { DebugFlags } from './debug-flags.ts';

interface Flags extends DebugFlags, OpenOptions {
  readonly seed: number | undefined;
}

export async function debugScenarioFile(file: string, command: readonly string[], flags: Flags): Promise<void> {
  const { seed, container, copyTo, inspect, pod = '' } = flags;
  const atMs = flags.stopAt === undefined ? undefined : parseTime(flags.stopAt);
  const { scenario } = await openScenario(file, flags);
  if (scenario.crashStates?.state !== undefined) return copyState(scenario, flags);
  if (inspect === undefined && atMs === undefined) throw new BadInput('--copy-to needs --stop-at');
  if (inspect !== undefined) {
    console.error(`Pod ${inspect} will wait for a debugger, such as chrome://inspect, and again after each restart.`);
    const result = await runDebugged(scenario, {
      seed,
      pod: inspect,
      container,
      port: flags.inspectPort,
      fromMs: atMs,
    });
    console.log(scenarioText(result));
    process.exitCode = result.passed ? 0 : 1;
    return;
  }
  const visit = await stopAndVisit(scenario, {
    seed,
    pod,
    container,
    atMs: atMs ?? 0,
    command,
    copyTo,
    print: console.log,
  });
  const copied =
    visit.copiedFiles === undefined ? '' : `, and copied ${plural(visit.copiedFiles, 'file')} to ${copyTo}`;
  console.error(`Stopped at ${flags.stopAt} in pod ${visit.pod}${copied}.`);
  process.exitCode = visit.exitCode;
}

async function copyState(scenario: Scenario, { seed, copyTo, stopAt, inspect }: Flags): Promise<void> {
  if (copyTo === undefined || (stopAt ?? inspect) !== undefined)
    throw new BadInput('a saved crash state takes only --copy-to, which copies the files that the crash leaves');
  const { copyCrashState } = await import('../scenario/runner/crash-trial/replay.ts');
  const files = await copyCrashState(scenario, seed, copyTo);
  console.error(`Copied the ${plural(files, 'file')} that the crash leaves to ${copyTo}.`);
}

function parseTime(text: string): number {
  const { data } = exactDuration.safeParse(text.replaceAll(' ', ''));
  if (data === undefined)
    throw new BadInput(`--stop-at needs a time from 0s on, with its unit, such as 6.5s, not "${text}"`);
  return data;
}
