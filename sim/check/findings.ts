// What a check reports. This is also its JSON output.

import type { YamlPath } from '../../cluster/objects/values/yaml.ts';
import type { ObjectInput } from '../../sdk/client.ts';
import type { Platform } from '../../sdk/rehearsal.ts';
import type { Place } from '../scenario/file/manifests.ts';
import type { Cause } from '../scenario/runner/cause.ts';
import type { StoryLine } from '../scenario/runner/result.ts';
import type { NotChecked } from '../scenario/file/surroundings/caveats.ts';
import { idOf } from '../scenario/file/surroundings/objects.ts';
import type { Plan } from './plans.ts';

export interface CheckReport {
  /** `incomplete`: nothing fails, but something was not checked. */
  readonly result: 'passed' | 'failed' | 'incomplete';
  readonly platform: Platform;
  readonly findings: readonly CheckFinding[];
  readonly notChecked: readonly (NotChecked & { readonly waiver?: string })[];
  readonly assumptions: readonly string[];
  readonly unusedWaivers: readonly string[];
  /** The ids of the workloads that ran. */
  readonly workloads: readonly string[];
  readonly plans: readonly { readonly title: string; readonly isPlayed: boolean }[];
}

/** From the most serious. */
export const severities = ['error', 'warning', 'note'] as const;
export type Severity = (typeof severities)[number];

export const isAtLeast = (severity: Severity, least: Severity): boolean =>
  severities.indexOf(severity) <= severities.indexOf(least);

export interface Observation {
  readonly rule: Rule;
  /** Such as `default/Deployment/web`. */
  readonly object: string;
  readonly severity: Severity;
  readonly cause: Cause;
  readonly message: string;
  /** The title of the plan that showed it. Absent if reading or rehearsing the manifests did. */
  readonly plan?: string;
  readonly planKind?: Plan['kind'];
  readonly field?: YamlPath | undefined;
  readonly story?: readonly StoryLine[];
}

export interface CheckFinding extends Observation {
  /** Whether it fails the check. */
  readonly fails: boolean;
  /** Whether the released version has it too. */
  readonly isKnown: boolean;
  /** The reason for which it was waived. */
  readonly waiver?: string | undefined;
  readonly place?: Place | undefined;
  readonly advice?: string | undefined;
  /** Strategic merge patches or new objects. With them, every plan was played again without this finding or a new error. */
  readonly patch?: readonly ObjectInput[];
}

export const rules = {
  refused: 'The API refuses an object',
  replicas: 'Replicas never become ready',
  rollout: 'A rollout never finishes',
  job: 'A Job or a hook never finishes',
  webhook: 'A webhook blocks its own recovery',
  drain: 'A node cannot be drained',
  outage: 'A workload has too few ready replicas',
  budget: 'A workload falls below its disruption budget',
  endpoints: 'A Service has no endpoints',
  cascade: 'One failure causes others',
  dependency: 'A Service that a workload depends on goes down',
  reset: 'Applying the manifests scales a workload down',
  data: 'Data is lost',
  autoscaler: 'An autoscaler cannot work',
  placement: 'Pods are not where their constraints want them',
  reference: 'An object refers to something that is not there',
  network: 'A NetworkPolicy blocks traffic that a workload needs',
  timing: 'A deadline is shorter than what it waits for',
  stale: 'An upgrade does not reach the running pods',
  unrest: 'Objects keep changing',
  'single-replica': 'A single replica is down with its node',
} as const;

export type Rule = keyof typeof rules;

/** `rollout Deployment/web`, or `rollout shop/Deployment/web`: how reports and waivers name a finding. */
export const nameOf = ({ rule, object }: { rule: string; object: string }): string =>
  `${rule} ${object.replace(/^default\//, '')}`;

export const byId = (objects: readonly ObjectInput[], id: string): ObjectInput | undefined =>
  objects.findLast((each) => idOf(each) === id);
