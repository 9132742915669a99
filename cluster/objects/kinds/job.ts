// Jobs and CronJobs, as their controllers read and write them: what is asked for, how far it is, and whether
// it is over.
// Source: Kubernetes API reference v1.36, batch/v1.

import type { Condition, KubeObject, LabelSelector, ObjectMeta, PodTemplateSpec } from '../types.ts';

export interface ExitCodes {
  /** Left out: any container. */
  readonly containerName?: string;
  readonly operator: 'In' | 'NotIn';
  readonly values?: readonly number[];
}

export interface FailureRule {
  readonly action: 'FailJob' | 'FailIndex' | 'Ignore' | 'Count';
  readonly onExitCodes?: ExitCodes;
  readonly onPodConditions?: readonly { readonly type: string; readonly status?: string }[];
}

export interface SuccessRule { readonly succeededIndexes?: string; readonly succeededCount?: number }

export interface JobSpec {
  readonly parallelism?: number;
  /** Left out: a work queue, done once one pod has succeeded and the others have ended. */
  readonly completions?: number;
  readonly completionMode?: 'NonIndexed' | 'Indexed';
  readonly suspend?: boolean;
  readonly backoffLimit?: number;
  readonly backoffLimitPerIndex?: number;
  readonly maxFailedIndexes?: number;
  readonly activeDeadlineSeconds?: number;
  readonly ttlSecondsAfterFinished?: number;
  readonly podFailurePolicy?: { readonly rules: readonly FailureRule[] };
  readonly successPolicy?: { readonly rules: readonly SuccessRule[] };
  readonly podReplacementPolicy?: 'TerminatingOrFailed' | 'Failed';
  readonly managedBy?: string;
  readonly selector: LabelSelector;
  readonly template: PodTemplateSpec;
}

export interface JobStatus {
  readonly active?: number;
  readonly ready?: number;
  readonly terminating?: number;
  readonly succeeded?: number;
  readonly failed?: number;
  /** As in `0-3,5`. */
  readonly completedIndexes?: string;
  readonly failedIndexes?: string;
  readonly uncountedTerminatedPods?: object;
  readonly startTime?: string;
  readonly completionTime?: string;
  readonly conditions?: readonly Condition[];
}

export interface Job extends KubeObject { readonly spec: JobSpec; readonly status?: JobStatus }

/** Its last condition: Complete or Failed; null while it goes on. */
export const endOf = ({ status }: Job): Condition | null => status?.conditions?.find(({ type, status: is }) =>
  is === 'True' && (type === 'Complete' || type === 'Failed')) ?? null;

/** On a pod until its end is in the Job's status, so that each is counted. */
export const trackingFinalizer = 'batch.kubernetes.io/job-tracking';

export interface CronJob extends KubeObject {
  readonly spec: {
    readonly schedule: string; readonly timeZone?: string; readonly suspend?: boolean;
    readonly startingDeadlineSeconds?: number;
    readonly concurrencyPolicy?: 'Allow' | 'Forbid' | 'Replace';
    readonly successfulJobsHistoryLimit?: number; readonly failedJobsHistoryLimit?: number;
    readonly jobTemplate: { readonly metadata?: Partial<ObjectMeta>; readonly spec: JobSpec };
  };
  readonly status?: {
    readonly active?: readonly JobReference[];
    readonly lastScheduleTime?: string; readonly lastSuccessfulTime?: string;
  };
}

export interface JobReference {
  readonly apiVersion: string; readonly kind: string; readonly namespace: string; readonly name: string;
  readonly uid: string; readonly resourceVersion?: string;
}
