// The steps of a scenario: what a user does to the cluster while it runs.

import { z } from 'zod';
import type { ObjectInput } from '../../../sdk/client.ts';
import { blow, nodeTargets } from './faults.ts';
import type { Blow } from './faults.ts';
import type { Locate } from './read.ts';
import { collectManifests, manifestList } from './manifests.ts';
import type { Manifest } from './manifests.ts';
import { expandNodes, nodeGroup, withWorkers } from './nodes.ts';
import type { ScenarioNode } from './nodes.ts';
import { podTarget } from './pod-target.ts';
import { duration, positiveDuration } from './values.ts';
import { wait } from './wait.ts';
import type { Wait } from './wait.ts';

export type Step = StepAction & {
  /** Null: when the previous step has finished. */
  readonly atMs: number | null;
  /** The objects to apply, patch or delete. Empty for other actions. */
  readonly manifests: readonly Manifest[];
  /** All objects as the user wrote them, before they were adapted for simulation. Set only with `standIns`. */
  readonly written?: readonly ObjectInput[];
  readonly locate: Locate;
};

type StepAction =
  | { readonly action: 'apply' | 'patch' }
  | { readonly action: 'upgrade' | 'rollback' }
  | { readonly action: 'exercise'; readonly exercise: Exercise }
  | { readonly action: 'delete'; readonly timeoutMs: number }
  | { readonly action: 'wait'; readonly wait: Wait; readonly timeoutMs: number }
  | { readonly action: 'sleep'; readonly forMs: number }
  | { readonly action: 'kill' | 'crash'; readonly target: string }
  | { readonly action: 'fault'; readonly fault: Blow }
  | { readonly action: 'addNodes'; readonly nodes: readonly ScenarioNode[] }
  | { readonly action: 'removeNodes'; readonly targets: readonly string[] };

const exercise = z.enum(['restart', 'drain', 'evict', 'cold-start', 'scale']);
export type Exercise = z.output<typeof exercise>;

const actions = [
  'apply',
  'patch',
  'delete',
  'wait',
  'kill',
  'crash',
  'fault',
  'addNodes',
  'removeNodes',
  'upgrade',
  'rollback',
  'exercise',
] as const;

export const stepSchema = z
  .strictObject({
    at: duration.optional().describe('When the step begins. Without this, when the previous step has finished.'),
    apply: manifestList.min(1).optional().describe('Apply these manifests, server-side.'),
    patch: manifestList
      .min(1)
      .optional()
      .describe('Merge these partial objects into existing ones; null removes a field.'),
    delete: manifestList.min(1).optional().describe('Delete these objects, and wait until they are gone.'),
    wait: z
      .union(
        [
          wait,
          z
            .string()
            .transform((text): string | 0 => text)
            .pipe(positiveDuration),
        ],
        'expected a duration, or a mapping',
      )
      .optional()
      .describe('Wait for a condition, or for a time.'),
    kill: podTarget.optional().describe('Delete a pod with no grace period.'),
    crash: podTarget.optional().describe("Kill a pod's containers, which then restart."),
    fault: blow.optional().describe('Begin a fault. The next step follows at once.'),
    addNodes: nodeGroup
      .extend({ workers: z.boolean().default(false) })
      .optional()
      .describe('Start new machines, and wait until they are ready.'),
    removeNodes: nodeTargets
      .optional()
      .describe('Drain these nodes, take them out of the cluster and switch them off.'),
    upgrade: manifestList
      .min(1)
      .optional()
      .describe('Replace the manifests with these as Helm would, and wait for the rollouts.'),
    rollback: manifestList.min(1).optional().describe('The same, with the hooks of a rollback.'),
    exercise: exercise.optional().describe('Do this to every workload or node, and wait for the outcome.'),
    timeout: positiveDuration
      .optional()
      .describe('How long a wait or a deletion may take. By default until the run ends.'),
  })
  .superRefine((given, context) => {
    const reject = (message: string): void => context.addIssue({ code: 'custom', message });
    if (actions.filter((name) => given[name] !== undefined).length !== 1)
      reject(`give exactly one of ${actions.join(', ')}`);
    else if (given.timeout !== undefined && given.delete === undefined && typeof given.wait !== 'object') {
      reject('"timeout" goes with "delete", or with a "wait" for a condition');
    }
  });

export function loadStep(given: z.output<typeof stepSchema>, baseDir: string, locate: Locate): Step {
  const common = { atMs: given.at ?? null, manifests: [], locate };
  const timeoutMs = given.timeout ?? Infinity;
  if (typeof given.wait === 'number') return { ...common, action: 'sleep', forMs: given.wait };
  if (given.wait !== undefined) return { ...common, action: 'wait', wait: given.wait, timeoutMs };
  if (given.exercise !== undefined) return { ...common, action: 'exercise', exercise: given.exercise };
  if (given.kill !== undefined) return { ...common, action: 'kill', target: given.kill };
  if (given.crash !== undefined) return { ...common, action: 'crash', target: given.crash };
  if (given.fault !== undefined) return { ...common, action: 'fault', fault: given.fault };
  if (given.removeNodes !== undefined) return { ...common, action: 'removeNodes', targets: given.removeNodes };
  if (given.addNodes !== undefined) {
    const nodes = expandNodes([given.addNodes]);
    return { ...common, action: 'addNodes', nodes: withWorkers(nodes, given.addNodes.workers ? nodes.length : 0) };
  }
  const action =
    (['patch', 'delete', 'upgrade', 'rollback'] as const).find((name) => given[name] !== undefined) ?? 'apply';
  const manifests = collectManifests(given[action] ?? [], baseDir, (path) => locate([action, ...path]));
  return action === 'delete' ? { ...common, action, manifests, timeoutMs } : { ...common, action, manifests };
}

/** For messages: `delete Backup orders`. */
export function describeStep(step: Step): string {
  if (step.action === 'sleep') return `wait ${step.forMs / 1000} s`;
  if (step.action === 'exercise') return `exercise ${step.exercise}`;
  if ('target' in step) return `${step.action} ${step.target}`;
  if (step.action === 'fault') return `${step.fault.action} ${step.fault.targets.join(', ')}`;
  if (step.action === 'addNodes') return `add group ${step.nodes[0]?.group}`;
  if (step.action === 'removeNodes') return `remove ${step.targets.join(', ')}`;
  if (step.action === 'wait') {
    const { kind, name, selector, for: goal } = step.wait;
    return `wait for ${goal.text} of ${[kind, name, selector].filter(Boolean).join(' ')}`;
  }
  const names = step.manifests.map(
    ({ object }) => `${object.kind} ${object.metadata.name ?? object.metadata.generateName}`,
  );
  return `${step.action} ${names.slice(0, 2).join(', ')}${names.length > 2 ? ` and ${names.length - 2} more` : ''}`;
}
