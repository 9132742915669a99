// The `scheduler` section of scenarios and experiments, and the policy that it names.

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { z } from 'zod';
import {
  builtInPolicies,
  checkPolicy,
  optionalFilters,
  scoreNames,
  tieRules,
} from '../../../actors/leader/scheduler/policies.ts';
import { messageOf } from '../../../cluster/error-message.ts';
import type { SchedulingPolicy } from '../../../cluster/objects/records/applications/scheduling-policy.ts';
import { BadInput } from '../artefact.ts';
import { checkedLabFunctions, outsideLab } from './lab-policy.ts';
import type { LabPolicy, LabView, PolicyContext, TaskPolicy } from './lab-policy.ts';
import { startProgram } from './program.ts';

export type SchedulerSpec = string | SchedulerSettings;

export interface SchedulerSettings extends Omit<
  SchedulingPolicy,
  'filter' | 'score' | 'evaluate' | 'plan' | 'onError'
> {
  readonly policy?: string;
  readonly module?: string;
  readonly program?: readonly string[];
  readonly nodePods?: boolean;
  readonly nodeFailures?: boolean;
  readonly answers?: readonly (typeof questions)[number][];
  readonly parameters?: Readonly<Record<string, unknown>>;
}

const questions = ['scores', 'moves', 'order', 'rank', 'checkpoints', 'progress'] as const;

/** The schema of a `scheduler` section that may name any of these built-in policies. */
export function schedulerSchemaFor(names: readonly string[]): z.ZodType<SchedulerSpec, SchedulerSpec> {
  const settings = z
    .strictObject({
      policy: z
        .enum(names)
        .exactOptional()
        .describe('A built-in policy. A module or a program replaces what it defines.'),
      module: z.string().min(1).exactOptional().describe('A TypeScript or JavaScript file that exports a policy.'),
      program: z.array(z.string().min(1)).min(1).exactOptional().describe('A command that speaks JSON lines.'),
      nodePods: z.boolean().exactOptional().describe("Send each node's pods to the program."),
      nodeFailures: z.boolean().exactOptional().describe("In the lab, send the time and each node's past failures."),
      parameters: z.record(z.string(), z.unknown()).exactOptional().describe('Passed to the module or the program.'),
      answers: z
        .array(z.enum(questions))
        .min(1)
        .exactOptional()
        .describe('What the program is asked for. By default, scores.'),
      repair: z.boolean().exactOptional().describe('Whether the planner moves running pods.'),
      rules: z.enum(['shoal', 'kubernetes']).exactOptional().describe('Whose rules spread, preempt and hold pods.'),
      memoryEstimates: z.boolean().exactOptional().describe('Whether measured memory steers placement.'),
      weights: z
        .strictObject(Object.fromEntries(scoreNames.map((name) => [name, z.number().exactOptional()])))
        .exactOptional()
        .describe('Weights of scores. 0 turns one off.'),
      disabledFilters: z.array(z.enum(optionalFilters)).exactOptional(),
      ties: z.enum(tieRules).exactOptional(),
      percentageOfNodesToScore: z.number().min(1).max(100).exactOptional(),
    })
    .refine(
      ({ module, program }) => module === undefined || program === undefined,
      'give only one of module and program',
    )
    .refine(
      ({ nodePods, program }) => nodePods === undefined || program !== undefined,
      'nodePods is for a program; a module can always read node.pods',
    )
    .refine(
      ({ answers, program }) => answers === undefined || program !== undefined,
      'answers is for a program; a module proposes moves by exporting plan',
    )
    .refine(
      ({ nodeFailures, program }) => nodeFailures === undefined || program !== undefined,
      'nodeFailures is for a program; a module that exports a function gets failuresOf',
    )
    .refine(
      ({ parameters, module, program }) => parameters === undefined || (module ?? program) !== undefined,
      'parameters are for a module or a program',
    );
  return z.union([z.enum(names), settings], `expected ${names.join(', ')}, or a mapping with module or program`);
}

export const schedulerSchema = schedulerSchemaFor([...builtInPolicies.keys()]);

export interface LoadedPolicy {
  readonly policy: SchedulingPolicy;
  /** What the policy decides about tasks. Only the lab asks for it. */
  readonly tasks?: TaskPolicy;
  readonly scoreKey?: LabPolicy['scoreKey'];
  /** Ends the policy's program. Throws `BadInput` if the policy ever failed, since the run then proves nothing. */
  close(): void;
}

/** Modules are found, and programs run, in `baseDir`. Only the lab passes `lab`. */
export async function loadPolicy(
  spec: SchedulerSpec | undefined,
  baseDir: string,
  builtIns = builtInPolicies,
  lab?: LabView,
): Promise<LoadedPolicy> {
  const {
    policy: name = 'default',
    module,
    program,
    nodePods,
    nodeFailures,
    parameters,
    answers = ['scores'],
    ...settings
  }: SchedulerSettings = typeof spec === 'string' ? { policy: spec } : (spec ?? {});
  const own = module === undefined ? {} : await importPolicy(resolve(baseDir, module), parameters, lab);
  const programScores = program !== undefined && answers.includes('scores');
  const { order, rank, checkpointEveryMs, checkProgress, scoreKey, ...base } = overlaid(
    builtIns.get(name) ?? {},
    own,
    programScores,
  );
  const title = module ?? program?.join(' ') ?? name;
  const asksAboutTasks = answers.some((each) => each !== 'scores' && each !== 'moves');
  if (
    lab === undefined &&
    [order, rank, checkpointEveryMs, checkProgress, nodeFailures, asksAboutTasks].some(Boolean)
  ) {
    throw new BadInput(
      `${title}: only the lab's own model has a queue's order, checkpoints, progress and past failures`,
    );
  }
  const extras = { parameters, lab, nodeFailures };
  const running = program === undefined ? null : startProgram(program, baseDir, undefined, nodePods, extras);
  let failure: string | null = null;
  function onError(message: string, error?: unknown): void {
    const line = lineInModule(error);
    failure ??= line === undefined ? message : `${message}, at line ${line}`;
    base.onError?.(message, error);
  }
  const tasks = running === null ? { order, rank, checkpointEveryMs, checkProgress } : taskPolicyOf(running, answers);
  return {
    ...checkedLabFunctions({ ...tasks, scoreKey }, (error) => onError(messageOf(error), error)),
    policy: {
      ...base,
      ...settings,
      ...(running !== null && answers.includes('scores') && { evaluate: running.evaluate }),
      ...(running !== null && answers.includes('moves') && { plan: running.plan }),
      weights: { ...base.weights, ...settings.weights },
      onError,
    },
    close() {
      running?.close();
      if (failure !== null) throw new BadInput(`${title}: ${failure}`);
    },
  };
}

/** The built-in policy with what a module defines. A score of the user's replaces the built-in one in either form. */
function overlaid(builtIn: SchedulingPolicy, own: LabPolicy, programScores: boolean): LabPolicy {
  const { score: _, evaluate: __, ...unscored } = builtIn;
  const hasOwnScore = programScores || (own.score ?? own.evaluate) !== undefined;
  return { ...(hasOwnScore ? unscored : builtIn), ...own };
}

const taskPolicyOf = (
  { order, rank, checkpointEveryMs, checkProgress }: TaskPolicy,
  answers: readonly string[],
): TaskPolicy => ({
  ...(answers.includes('order') && { order }),
  ...(answers.includes('rank') && { rank }),
  ...(answers.includes('checkpoints') && { checkpointEveryMs }),
  ...(answers.includes('progress') && { checkProgress }),
});

let imports = 0;

const lineInModule = (error: unknown): string | undefined =>
  error instanceof Error ? /\?policy=\d+:(\d+)/.exec(error.stack ?? '')?.[1] : undefined;

/** Imports a fresh instance of the policy's module, so that module-level state can't carry over from earlier runs. */
async function importPolicy(
  file: string,
  parameters: SchedulerSettings['parameters'],
  lab = outsideLab,
): Promise<LabPolicy> {
  if (!existsSync(file)) throw new BadInput(`cannot load the scheduling policy ${file}: no such file`);
  imports += 1;
  try {
    const exported: unknown = (await import(`${pathToFileURL(file).href}?policy=${imports}`)).default;
    if (typeof exported !== 'function') {
      if (parameters === undefined) return checkLabPolicy(exported);
      throw new Error('to take parameters, export a function, as in `export default ({parameters}) => ({…})`');
    }
    const { nowMs, failuresOf } = lab;
    const context: PolicyContext = { parameters: structuredClone(parameters ?? {}), nowMs, failuresOf };
    return checkLabPolicy(await exported(context));
  } catch (error) {
    throw new BadInput(`cannot load the scheduling policy ${file}: ${(error as Error).message}`);
  }
}

function checkLabPolicy(value: unknown): LabPolicy {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return checkPolicy(value);
  const { order, rank, checkpointEveryMs, checkProgress, scoreKey, ...others } = value as LabPolicy;
  for (const [field, given] of Object.entries({ order, rank, checkpointEveryMs, checkProgress, scoreKey })) {
    if (given !== undefined && typeof given !== 'function') throw new Error(`${field} must be a function`);
  }
  if (scoreKey && !others.score) throw new Error('scoreKey needs score, which judges each node alone');
  return { ...checkPolicy(others), order, rank, checkpointEveryMs, checkProgress, scoreKey };
}
