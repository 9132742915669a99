// Matches tolerations against taints.

import type { Taint, Toleration } from '../types.ts';

/** Source: Kubernetes, "Taints and Tolerations: Concepts". */
export function tolerates(toleration: Toleration, taint: Taint): boolean {
  const { key = '', operator = 'Equal', value = '', effect } = toleration;
  if (effect !== undefined && effect !== taint.effect) return false;
  if (key !== '' && key !== taint.key) return false;
  if (operator === 'Exists') return true;
  return key !== '' && value === (taint.value ?? '');
}
