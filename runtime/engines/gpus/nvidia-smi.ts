// Runs NVIDIA's tools. A driver can hang them in the kernel, where no signal ends them.

import { gpuLimits } from '../../../cluster/limits/gpus.ts';
import type { DriverState } from '../../../cluster/objects/records/nodes/gpus.ts';
import { toolEnvironment } from '../../host/launcher.ts';
import { isAbsentFromPath } from '../../host/missing-program.ts';
import { runProgram } from '../../host/run-program.ts';
import { messageOf } from '../shared/errors.ts';

export type ToolAnswer =
  | { readonly ok: true; readonly output: string }
  | {
      readonly ok: false;
      readonly state: Extract<DriverState, 'missing' | 'late' | 'mismatch' | 'hung' | 'failed'>;
      readonly detail: string;
    };

/** Never rejects, and answers within its timeout. */
export type NvidiaTool = (args: readonly string[]) => Promise<ToolAnswer>;

/** With this exit code, nvidia-smi only warns. Its rows are valid, and the card works. */
const corruptInfoRomCode = 14;

export const nvidiaSmi: NvidiaTool = nvidiaTool('nvidia-smi');

/** While a call that has timed out is still running, the tool answers `hung` and starts no further process. */
export function nvidiaTool(program: string, timeoutMs: number = gpuLimits.toolTimeoutMs): NvidiaTool {
  const hung: ToolAnswer = { ok: false, state: 'hung', detail: `${program} did not answer in ${timeoutMs / 1000} s` };
  const overdue = new Set<Promise<ToolAnswer>>();

  async function run(args: readonly string[], env: NodeJS.ProcessEnv): Promise<ToolAnswer> {
    try {
      const { code, output, errors, timedOut } = await runProgram([program, ...args], { env, timeoutMs });
      return timedOut ? hung : answerOf(code, output, errors);
    } catch (error) {
      return failureOf(messageOf(error));
    }
  }

  return async (args) => {
    const env = toolEnvironment();
    if (isAbsentFromPath(program, env)) return { ok: false, state: 'missing', detail: `${program} is not installed` };
    if (overdue.size > 0) return hung;
    const call = run(args, env);
    const deadline = Promise.withResolvers<ToolAnswer>();
    const timer = setTimeout(() => {
      overdue.add(call);
      deadline.resolve(hung);
    }, timeoutMs);
    void call.then(() => {
      clearTimeout(timer);
      overdue.delete(call);
    });
    return Promise.race([call, deadline.promise]);
  };
}

export function answerOf(code: number | null, output: string, errors: string): ToolAnswer {
  if (code === 0 || code === corruptInfoRomCode) return { ok: true, output };
  // nvidia-smi complains on its standard output.
  return failureOf(`${errors}\n${output}`.trim() || `exit code ${code}`);
}

function failureOf(said: string): ToolAnswer {
  const lines = said.split('\n');
  // nvidia-ctk logs its progress first.
  const complaint = lines.find((line) => line.includes('level=error'))?.replace(/^.*?msg="(.*)"$/, '$1');
  const detail = (complaint ?? lines[0] ?? '').slice(0, gpuLimits.detailCharsMax);
  if (/version mismatch/i.test(said)) return { ok: false, state: 'mismatch', detail };
  if (/couldn't communicate|driver not loaded/i.test(said)) return { ok: false, state: 'late', detail };
  if (/couldn't find libnvidia-ml/i.test(said)) return { ok: false, state: 'missing', detail };
  return { ok: false, state: 'failed', detail };
}

/** The cells of `--format=csv,noheader,nounits`. One that has no value, such as `[N/A]`, is undefined. */
export function csvRows(output: string): (string | undefined)[][] {
  const cellOf = (cell: string): string | undefined => (/^(\[.*]|N\/A|)$/.test(cell.trim()) ? undefined : cell.trim());
  return output
    .split('\n')
    .filter((line) => line.trim() !== '')
    .map((line) => line.split(',').map(cellOf));
}
