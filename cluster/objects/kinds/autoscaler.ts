// HorizontalPodAutoscaler in autoscaling/v2, the version that is stored.

import { resourceName } from '../../ids.ts';
import type { Condition, KubeObject, LabelSelector } from '../types.ts';

export const autoscalers = resourceName('autoscaling/horizontalpodautoscalers');

export interface CrossVersionReference {
  readonly apiVersion?: string;
  readonly kind: string;
  readonly name: string;
}

export interface MetricValue {
  readonly value?: string;
  readonly averageValue?: string;
  readonly averageUtilization?: number;
}

/** The fields of all five types of source. Validation ensures that each type has its own. */
export interface MetricSource {
  readonly target: MetricValue;
  readonly name?: string;
  readonly container?: string;
  readonly metric?: { readonly name: string; readonly selector?: LabelSelector };
  readonly describedObject?: CrossVersionReference;
}

export const sourceFields = {
  Resource: 'resource',
  ContainerResource: 'containerResource',
  Pods: 'pods',
  Object: 'object',
  External: 'external',
} as const;

export type MetricType = keyof typeof sourceFields;
export type MetricSpec = { readonly type: MetricType } & Partial<
  Record<(typeof sourceFields)[MetricType], MetricSource>
>;

export interface ScalingRules {
  readonly stabilizationWindowSeconds?: number;
  readonly selectPolicy?: 'Max' | 'Min' | 'Disabled';
  readonly tolerance?: string;
  readonly policies: readonly {
    readonly type: 'Pods' | 'Percent';
    readonly value: number;
    readonly periodSeconds: number;
  }[];
}

export interface Autoscaler extends KubeObject {
  readonly spec: {
    readonly scaleTargetRef: CrossVersionReference;
    readonly minReplicas?: number;
    readonly maxReplicas: number;
    readonly metrics?: readonly MetricSpec[];
    readonly behavior?: { readonly scaleUp?: ScalingRules; readonly scaleDown?: ScalingRules };
  };
  readonly status?: {
    readonly observedGeneration?: number;
    readonly lastScaleTime?: string;
    readonly currentReplicas?: number;
    readonly desiredReplicas?: number;
    readonly currentMetrics?: readonly object[];
    readonly conditions?: readonly Condition[];
  };
}

export const defaultScaleUp: ScalingRules = {
  stabilizationWindowSeconds: 0,
  selectPolicy: 'Max',
  policies: [
    { type: 'Pods', value: 4, periodSeconds: 15 },
    { type: 'Percent', value: 100, periodSeconds: 15 },
  ],
};

export const defaultScaleDown: ScalingRules = {
  selectPolicy: 'Max',
  policies: [{ type: 'Percent', value: 100, periodSeconds: 15 }],
};
