// StatefulSets, DaemonSets and the ControllerRevisions that record their templates.

import { resourceName } from '../../ids.ts';
import type { PersistentVolumeClaim } from './storage.ts';
import type { Condition, KubeObject, LabelSelector, ObjectMeta, PodTemplateSpec } from '../types.ts';

export const workloads = {
  statefulSets: resourceName('apps/statefulsets'),
  daemonSets: resourceName('apps/daemonsets'),
  replicationControllers: resourceName('core/replicationcontrollers'),
  revisions: resourceName('apps/controllerrevisions'),
} as const;

/** On a pod: the revision of the template that it was created from. */
export const revisionLabel = 'controller-revision-hash';

/** A workload that keeps its history in ControllerRevisions. */
export interface Revisioned<Spec = object, Counts = object> extends KubeObject {
  readonly spec: Spec & {
    readonly selector: LabelSelector;
    readonly template: PodTemplateSpec;
    readonly minReadySeconds?: number;
    readonly revisionHistoryLimit?: number;
  };
  readonly status?: Counts & {
    readonly observedGeneration?: number;
    readonly collisionCount?: number;
    readonly conditions?: readonly Condition[];
  };
}

export interface ClaimTemplate {
  readonly metadata?: Partial<ObjectMeta>;
  readonly spec: PersistentVolumeClaim['spec'];
}

interface StatefulSetSpec {
  readonly replicas?: number;
  readonly serviceName?: string;
  readonly ordinals?: { readonly start?: number };
  readonly podManagementPolicy?: 'OrderedReady' | 'Parallel';
  readonly updateStrategy?: {
    readonly type?: 'RollingUpdate' | 'OnDelete';
    readonly rollingUpdate?: { readonly partition?: number; readonly maxUnavailable?: number | string };
  };
  readonly volumeClaimTemplates?: readonly ClaimTemplate[];
  readonly persistentVolumeClaimRetentionPolicy?: {
    readonly whenDeleted?: 'Retain' | 'Delete';
    readonly whenScaled?: 'Retain' | 'Delete';
  };
}

export interface StatefulSetStatus {
  readonly replicas: number;
  readonly availableReplicas: number;
  readonly readyReplicas?: number;
  readonly currentReplicas?: number;
  readonly updatedReplicas?: number;
  readonly currentRevision?: string;
  readonly updateRevision?: string;
}

export type StatefulSet = Revisioned<StatefulSetSpec, StatefulSetStatus>;

interface DaemonSetSpec {
  readonly updateStrategy?: {
    readonly type?: 'RollingUpdate' | 'OnDelete';
    readonly rollingUpdate?: { readonly maxSurge?: number | string; readonly maxUnavailable?: number | string };
  };
}

export interface DaemonSetStatus {
  readonly desiredNumberScheduled: number;
  readonly currentNumberScheduled: number;
  readonly numberMisscheduled: number;
  readonly numberReady: number;
  readonly updatedNumberScheduled?: number;
  readonly numberAvailable?: number;
  readonly numberUnavailable?: number;
}

export type DaemonSet = Revisioned<DaemonSetSpec, DaemonSetStatus>;

export interface ControllerRevision extends KubeObject {
  readonly revision?: number;
  /** Any JSON, since clients can write revisions too. */
  readonly data?: unknown;
}
