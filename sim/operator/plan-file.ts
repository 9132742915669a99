// The file that repeats a finding.

import { z } from 'zod';
import { BadInput } from '../world/artefact.ts';
import { readChecked } from '../scenario/file/read.ts';
import type { OperatorFault } from './records.ts';
import type { Stage } from './stages.ts';

const stage = z.int().min(0);
const object = z.string().regex(/^[^/]+\/[^/]+\/[^/]*\/[^/]+$/, 'expected GROUP/RESOURCE/NAMESPACE/NAME');

const planSchema = z.strictObject({
  kind: z.literal('OperatorFaultPlan', 'expected a plan that `shoal sim operator` has saved'),
  version: z.literal(1),
  finding: z.string().optional(),
  /** The titles of the scenario's stages, which the fault refers to by position. */
  stages: z.array(z.string()),
  fault: z
    .discriminatedUnion('type', [
      z.strictObject({
        type: z.enum(['crash', 'lost-reply']),
        stage,
        verb: z.enum(['create', 'update', 'delete']),
        object,
        isStatus: z.boolean(),
        nth: z.int().min(1),
      }),
      z.strictObject({
        type: z.literal('refusal'),
        stage,
        verb: z.enum(['create', 'update', 'delete']),
        resource: z.string(),
        isStatus: z.boolean(),
        code: z.literal([409, 429, 500]),
      }),
      z.strictObject({ type: z.literal('two-instances'), stage }),
      z.strictObject({ type: z.literal('early-step'), stage, lastStage: stage, nth: z.int().min(1) }),
      z.strictObject({ type: z.enum(['foreign-deletion', 'foreign-edit']), stage, object }),
      z.strictObject({ type: z.literal('watch-lag'), stage, resource: z.string() }),
      z.strictObject({
        type: z.literal('stale-view'),
        stage,
        resource: z.string(),
        viewStage: stage,
        viewAfter: z.string().nullable(),
      }),
      z.strictObject({ type: z.literal('missed-events'), stage: stage.min(1), lastStage: stage, resource: z.string() }),
      z.strictObject({ type: z.literal('downtime'), stage: stage.min(1), lastStage: stage }),
    ])
    .refine(
      (fault) => !('lastStage' in fault) || fault.lastStage >= fault.stage,
      '"lastStage" must not be before "stage"',
    )
    .refine(
      (fault) => fault.type !== 'early-step' || fault.lastStage === fault.stage + 1,
      '"lastStage" must follow "stage"',
    ),
});

export function planText(fault: OperatorFault, stages: readonly Stage[], finding: string): string {
  return `${JSON.stringify({ kind: 'OperatorFaultPlan', version: 1, finding, stages: stages.map(({ title }) => title), fault }, null, 2)}\n`;
}

/** Throws `BadInput` unless the scenario begins with the stages that the fault needs. */
export function readPlan(file: string, stages: readonly Stage[]): OperatorFault {
  const {
    value: { fault, stages: titles },
    locate,
  } = readChecked(file, planSchema);
  for (let i = 0; i <= ('lastStage' in fault ? fault.lastStage : fault.stage); i += 1) {
    if (titles[i] !== undefined && titles[i] === stages[i]?.title) continue;
    throw new BadInput(
      `${locate(['stages', i])}: the plan is for another scenario: it has ${titles[i] ?? 'nothing'} ` +
        `where this one has ${stages[i]?.title ?? 'nothing'}`,
    );
  }
  return fault;
}
