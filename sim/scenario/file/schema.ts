// The schema of a scenario file. `shoal sim schema` prints it as JSON Schema.

import { z } from 'zod';
import { quantityValue } from '../../../cluster/objects/quantity.ts';
import { schedulerSchema } from '../../world/policy/load.ts';
import { chaosSchema } from './chaos.ts';
import { waiversSchema } from './checks.ts';
import { composeSchema } from './compose-schema.ts';
import { crashStatesSchema } from './crash-schema.ts';
import { faultRule, sparedTargets } from './faults.ts';
import { scenarioLimits } from '../limits.ts';
import type { OutputCheck } from './output-check.ts';
import { linePattern, printingPods } from './lines.ts';
import { manifestList } from './manifests.ts';
import { mustPassChoices } from './must-pass.ts';
import { firstNodeGroup } from './nodes.ts';
import { stepSchema } from './steps.ts';
import { trafficSchema } from './traffic.ts';
import {
  count,
  date,
  duration,
  exactDuration,
  labelSelector,
  positiveDuration,
  quantity,
  share,
  givenTimings,
} from './values.ts';
import { workloadSchema } from './workload-schema.ts';
import { outcomeSettings } from '../../programs/protocol/outcomes.ts';
import { formerOutcomes } from './former-settings.ts';

const bytes = quantity.transform((text) => quantityValue(text) ?? 0).prefault(0);

const imageRule = z.strictObject({
  match: z.string().default('*').describe('An image name; * matches anything. The first rule that sets a field wins.'),
  program: z.string().min(1).optional().describe('A JavaScript or TypeScript file that these containers really run.'),
  image: z.string().min(1).optional().describe('With --run-images, an archive or a folder that holds the image.'),
  executable: z
    .string()
    .min(1)
    .optional()
    .describe('With --run-images, a program or script on this computer that these containers run.'),
  commands: z
    .record(z.string().min(1), z.string().min(1))
    .optional()
    .describe('Other programs of the image, each by a word or phrase of the commands that start it.'),
  pull: duration.optional().describe('Time to pull the image, once on each node.'),
  startup: duration.optional().describe('Time from the start of a container until it serves and passes probes.'),
  run: duration.optional().describe('Time until an init container or a container of a Job exits.'),
  crashAfter: duration.optional().describe('Time from each start until the program exits with code 1.'),
  memory: z
    .strictObject({
      start: bytes.describe('What it uses at rest.'),
      peak: bytes.describe('What it uses until it has started up, if that is more.'),
      ramp: duration.prefault(0).describe('Time that it takes to allocate its memory.'),
      cache: bytes.describe('Page cache, which shows in its working set but never makes a node short.'),
      perMinute: bytes.describe('What it leaks.'),
      perRequest: bytes.describe('For each request that it serves or has queued.'),
    })
    .optional(),
});

const chance = z.number().min(0).max(1).default(0);

const controller = z.strictObject({
  module: z
    .union([z.string().min(1), z.record(z.string(), z.unknown())], 'expected the path of a module')
    .describe('A module whose default export is a controller. In code, also the controller itself.'),
  crashRate: chance.describe('The chance that the controller crashes just after a write, and restarts.'),
  lostReplyRate: chance.describe('The chance that a write takes effect but its reply is lost.'),
  watchDelay: duration.prefault(0).describe('Watch events arrive up to this late.'),
});

const program = z.strictObject({
  program: z
    .array(z.string())
    .min(1)
    .refine(([file]) => file !== '', 'the first word must name a program')
    .describe("An operator's command, run in this file's folder. $(KUBECONFIG) stands for the kubeconfig's path."),
  env: z.record(z.string(), z.string()).default({}).describe('Further environment variables.'),
});

const controllerOrProgram = z.union([controller, program], {
  error: ({ input }) =>
    typeof input === 'object' && input !== null && !('module' in input) && !('program' in input)
      ? 'give "module" or "program"'
      : undefined,
});

const execRule = z.strictObject({
  contains: z.string().default('').describe('Text in the command. The first rule that matches answers it.'),
  stdout: z.string().default(''),
  stderr: z.string().default(''),
  exitCode: z.int().min(0).max(255).default(0),
});

const appLimits = {
  minReady: count.optional().describe('Ready replicas at every moment.'),
  maxDowntime: duration.optional().describe('Total time with no ready replica.'),
  maxReplicaSecondsMissing: z.number().min(0).optional(),
  recoversWithin: duration
    .optional()
    .describe('Time from each fault until the lost replicas are ready again, or requests succeed.'),
  maxPodsMoved: count.optional(),
  maxBudgetViolations: count.optional(),
};

const clientLimits = {
  minSuccess: share.optional().describe('The share of requests that succeed.'),
  maxP50: exactDuration.optional().describe('The median latency of those.'),
  maxP90: exactDuration.optional(),
  maxP99: exactDuration.optional(),
  maxWasted: share.optional().describe('The share of served attempts whose answer was of no use.'),
  recoversWithin: appLimits.recoversWithin,
};

/** The fields of an expectation that limit outages. */
export const outageFields: readonly string[] = [
  'app',
  'client',
  'maxTimeWithoutQuorum',
  ...Object.keys({ ...appLimits, ...clientLimits }),
];

const objectLimits = {
  atMost: count.optional().describe('The number of these objects at every moment.'),
  finally: count.optional().describe('Their exact number at the end.'),
};

const outputCheck = z.custom<OutputCheck>((given) => typeof given === 'function');

/** Each of these fields of an expectation needs one of the others. */
const neededFields = {
  pod: ['prints', 'neverPrints', 'sometimesPrints', 'command'],
  after: ['prints', 'neverPrints', 'sometimesPrints'],
  command: ['pod'],
  timeout: ['command'],
};

const expectation = z
  .strictObject({
    app: z.string().optional().describe('NAME, NAMESPACE/NAME or NAMESPACE/KIND/NAME of a workload, or * for all.'),
    ...appLimits,
    client: z.string().optional().describe('The name of a client, or * for all.'),
    ...clientLimits,
    objects: z
      .strictObject({
        apiVersion: z.string(),
        kind: z.string(),
        namespace: z.string().optional(),
        selector: labelSelector.optional(),
      })
      .optional(),
    ...objectLimits,
    maxTimeWithoutQuorum: duration.optional(),
    prints: linePattern.optional().describe('Text that some pod must print.'),
    neverPrints: linePattern.optional().describe('Text that no pod may print.'),
    sometimesPrints: linePattern.optional().describe('Text that some pod must print in at least one of several runs.'),
    command: z
      .array(z.string())
      .min(1)
      .optional()
      .describe('A command that must succeed in "pod" at the end, after all faults have healed.'),
    timeout: positiveDuration.optional().describe('How long that command may take. By default 1m.'),
    pod: printingPods.optional(),
    after: duration.optional().describe('Only the lines from this time on.'),
    module: z
      .union([z.string().min(1), outputCheck], 'expected the path of a module')
      .optional()
      .describe('A module whose default export judges all printed lines. In code, also that function itself.'),
  })
  .superRefine((given: Readonly<Record<string, unknown>>, context) => {
    const reject = (message: string): void => context.addIssue({ code: 'custom', message });
    if (Object.keys(given).length === 0)
      reject(
        'give "app", "client", "objects", "maxTimeWithoutQuorum", "prints", "neverPrints", "sometimesPrints", "module" or "command"',
      );
    const subjects = Object.entries({ app: appLimits, client: clientLimits, objects: objectLimits });
    const isGiven = (name: string): boolean => given[name] !== undefined;
    for (const [field, needed] of Object.entries(neededFields))
      if (isGiven(field) && !needed.some(isGiven)) reject(`"${field}" needs "${needed.join('" or "')}"`);
    for (const [subject, limits] of subjects) {
      const names = Object.keys(limits);
      if (isGiven(subject) && !names.some(isGiven)) reject(`"${subject}" needs one of ${names.join(', ')}`);
    }
    for (const limit of Object.keys(given).filter(isGiven)) {
      const owners = subjects.flatMap(([subject, limits]) => (Object.hasOwn(limits, limit) ? subject : []));
      if (owners.length > 0 && !owners.some(isGiven)) reject(`"${limit}" needs "${owners.join('" or "')}"`);
    }
  });

export const scenarioSchema = z
  .strictObject({
    $schema: z.string().optional().describe('For editors.'),
    name: z.string().optional(),
    root: z.string().optional().describe("The folder that paths are relative to. By default this file's."),
    seed: count.default(1),
    duration: positiveDuration
      .refine((ms) => ms <= scenarioLimits.durationMsMax, 'must be at most 1d')
      .prefault('5m')
      .describe('Simulated time, counted from when the applications have started.'),
    date: date
      .optional()
      .describe("When the simulation begins. By default 2026-01-01, unless the project's certificates begin later."),
    untilSettled: z
      .boolean()
      .default(false)
      .describe('End early, once the steps and faults are over and their outcome is known.'),
    untilViolation: z
      .boolean()
      .optional()
      .describe('End a second after the first forbidden line, violated assertion or failed built-in check.'),
    platform: z
      .enum(['shoal', 'kubernetes'])
      .default('shoal')
      .describe('Kubernetes has its own timings, and a control plane that no fault hits.'),
    standIns: z
      .boolean()
      .optional()
      .describe('Supply what the manifests expect from a cluster. By default only for Kubernetes.'),
    fastForward: z.boolean().default(true).describe('Leave out most heartbeats and probes while nothing changes.'),
    nodes: z
      .array(firstNodeGroup)
      .describe('Empty only with "testTemplate", "exitCodeFrom", "crashStates", or a project and its "workload".'),
    bootTime: duration.optional().describe("From the return of a node's power until it is back. By default no time."),
    workers: count.default(0).describe('So many of the nodes, the last ones, are workers.'),
    voters: z.array(z.string()).optional().describe('The nodes that vote at first. By default the first 1, 3 or 5.'),
    manifests: manifestList.default([]).describe('Files, folders or inline objects. Paths are relative to this file.'),
    compose: composeSchema.optional().describe('A compose project, which starts as with `shoal compose up`.'),
    testTemplate: z
      .union([z.literal(true), z.string().min(1)], 'expected true or the name of a template')
      .optional()
      .describe("Run that project as under Docker, with its images' test commands: of this template, or of any."),
    exitCodeFrom: z
      .string()
      .min(1)
      .optional()
      .describe('Run that project as under Docker, with this service as the test, which must exit with 0.'),
    mustPass: z
      .enum(mustPassChoices)
      .optional()
      .describe('Which run of that service counts: one after the faults (the default), the one under them, or both.'),
    crashStates: crashStatesSchema
      .optional()
      .describe(
        'How `sim explore --run-images` uses the application that it crashes. Without nodes, it does only that.',
      ),
    workload: workloadSchema
      .optional()
      .describe('How to add and read values. Shoal then generates the load, and judges what comes back.'),
    images: z.array(imageRule).default([]),
    outcomes: z
      .enum([...outcomeSettings, formerOutcomes])
      .optional()
      .describe("How programs' calls turn out: varied by the seed (the default), or calm. 0.8.0 is read as calm."),
    cpus: z
      .int()
      .min(1)
      .max(8)
      .optional()
      .describe('The CPUs that Linux programs see. By default 2, or 1 in a failure that was saved without this field.'),
    holds: z
      .union([z.enum(['drawn', 'none']), count], 'expected drawn, none or a number')
      .optional()
      .describe(
        "Whether the seed holds Linux programs' threads at breakpoints, or how often at most. By default drawn.",
      ),
    fileSystem: z
      .enum(['ext4', 'posix'])
      .optional()
      .describe("What programs' volumes promise in a power cut. By default what ext4 does."),
    containerFiles: z
      .enum(['kubernetes', 'docker'])
      .optional()
      .describe(
        'With docker, a restarted container of an image keeps its files, and bind mounts have the real ones. That is the default only with "testTemplate".',
      ),
    timings: givenTimings.optional(),
    scheduler: schedulerSchema.optional(),
    controllers: z.array(controllerOrProgram).default([]),
    exec: z
      .array(execRule)
      .default([])
      .describe('Answers to commands that are run in pods, for `sim serve` and `sim operator`.'),
    changes: z.array(stepSchema).default([]).describe('Steps to take during the run, such as a rollout or a deletion.'),
    traffic: trafficSchema.optional().describe('Clients that send requests, and what those cost.'),
    dense: z.boolean().optional().describe('The workload makes many calls at once, as in some runs of a search.'),
    faults: z.array(faultRule).default([]),
    chaos: chaosSchema
      .optional()
      .describe('Further faults, each drawn once the programs have recovered from the last.'),
    spare: sparedTargets.optional().describe('Nodes and pods that `sim explore` never hits, such as your checker.'),
    expect: z.array(expectation).default([]),
    waive: waiversSchema
      .optional()
      .describe('Built-in checks of programs to leave out, such as memory, or crashes/web for one workload.'),
    recorded: z
      .strictObject({
        release: z.string().optional().describe('The release of Shoal that saved it.'),
        node: z.string().optional().describe('With JavaScript programs, the version of Node.js.'),
        violation: z.string().optional().describe('The property that failed.'),
        isSymptom: z.boolean().optional().describe('It is a symptom, which fails a run only with --strict.'),
        computer: z.string().optional().describe('With --run-images, the kernel and the processor.'),
        architecture: z.string().optional().describe('With --run-images, the architecture, unless it is amd64.'),
        images: z.record(z.string(), z.string()).optional().describe("With --run-images, the images' digests."),
      })
      .optional()
      .describe('In a saved failure: what was found, and with what.'),
  })
  .meta({ title: 'Shoal scenario' });

export type ScenarioInput = z.input<typeof scenarioSchema>;
export type ScenarioFile = z.output<typeof scenarioSchema>;
export type ImageRule = z.output<typeof imageRule>;
export type ExecRule = z.output<typeof execRule>;
export type Expectation = z.output<typeof expectation>;
export type ControllerFaults = Omit<z.output<typeof controller>, 'module'>;

export const scenarioJsonSchema = (): object =>
  z.toJSONSchema(scenarioSchema, {
    io: 'input',
    target: 'draft-7',
    unrepresentable: 'any',
    override({ zodSchema, jsonSchema }) {
      // No file can hold a function.
      if (Object.is(zodSchema, outputCheck)) jsonSchema.not = {};
    },
  });

export type WrittenFault = NonNullable<ScenarioInput['faults']>[number];
