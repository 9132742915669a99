// Reads the stored memory estimates, and the setting that turns them off.

import type { WorkloadName } from '../objects/kinds/applications.ts';
import { requestOf } from '../objects/kinds/requests.ts';
import { keyOf, resources } from '../objects/objects.ts';
import {
  estimateName,
  estimateNameOf,
  memoryLimitOf,
  withMargin,
  workloadMemoryKey,
} from '../objects/records/memory/memory-estimates.ts';
import type { WorkloadEstimate } from '../objects/records/memory/memory-estimates.ts';
import type { ConfigMap, Pod } from '../objects/types.ts';
import type { MemorySummary } from '../protocol/memory.ts';
import type { UsageFound } from '../usage.ts';
import { get } from './query.ts';
import type { State } from './state.ts';

const suggestionStepBytes = 16 * 2 ** 20;

export function workloadMemory(
  state: State,
  workload: WorkloadName,
  pods: readonly Pod[],
  usage?: UsageFound,
): MemorySummary {
  const measured = pods.flatMap(
    ({ spec, metadata }) => usage?.get(spec.nodeName ?? '')?.memory?.pods.find(({ uid }) => uid === metadata.uid) ?? [],
  );
  const useBytes = largest(measured.map(({ bytes }) => bytes));
  const peakBytes = largest([storedPeak(state, estimateName(workload)), ...measured.map((each) => each.peakBytes)]);
  const limitBytes = largest(pods.map(memoryLimitOf)) ?? Infinity;
  const roundedBytes = Math.ceil(withMargin(peakBytes ?? 0) / suggestionStepBytes) * suggestionStepBytes;
  return {
    useBytes,
    peakBytes,
    suggestedBytes: peakBytes === null ? null : Math.min(roundedBytes, limitBytes),
    requestBytes: largest(pods.map((pod) => requestOf(pod).memoryBytes)),
  };
}

const largest = (amounts: readonly number[]): number | null =>
  amounts.reduce((most, each) => Math.max(most, each), 0) || null;

const storedPeak = (state: State, name: string): number =>
  get<WorkloadEstimate>(state, workloadMemoryKey(name))?.peak.bytes ?? 0;

/** The stored memory estimate of the pod's workload. */
export const estimateOf = (state: State, pod: Pod): WorkloadEstimate | null =>
  get<WorkloadEstimate>(state, workloadMemoryKey(estimateNameOf(pod) ?? ''));

/** The measured memory peak of the pod's workload, or 0 if it is unknown. */
export const learnedPeakOf = (state: State, pod: Pod): number => estimateOf(state, pod)?.peak.bytes ?? 0;

export const memorySettingsKey = keyOf(resources.configMaps, {
  metadata: { namespace: 'kube-system', name: 'shoal-memory' },
});

export const learnsMemory = (state: State): boolean =>
  get<ConfigMap>(state, memorySettingsKey)?.data?.['estimates'] !== 'off';

/** Validates one entry of the memory settings ConfigMap. Returns null if it is valid, or belongs to another ConfigMap. */
export function memorySettingError(object: ConfigMap, key: string, value: string): string | null {
  if (keyOf(resources.configMaps, object) !== memorySettingsKey) return null;
  if (key !== 'estimates') return 'unknown setting; the only one is estimates';
  return value === 'on' || value === 'off' ? null : 'must be "on" or "off"';
}
