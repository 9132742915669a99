// The applications that the loss of one node would stop.

import type { ShownApplication } from './view.ts';

export interface Risk {
  readonly application: ShownApplication;
  readonly node: string;
  /** It would stay down, because its pods aren't replaced elsewhere within seconds. */
  readonly isLasting: boolean;
}

/** Lasting ones first. Jobs are retried and a DaemonSet serves only its own node, so neither counts. */
export function risksOf(applications: readonly ShownApplication[]): Risk[] {
  return applications.flatMap((application): Risk[] => {
    if (application.kind.endsWith('Job') || application.kind === 'DaemonSet' || application.status === 'Unknown') return [];
    const ready = application.pods.filter(({ tone }) => tone === 'good');
    const [node, other] = new Set(ready.map((pod) => pod.node));
    if (node === undefined || other !== undefined) return [];
    return [{ application, node, isLasting: !ready.some(({ isReplaceable }) => isReplaceable) }];
  }).sort((a, b) => Number(b.isLasting) - Number(a.isLasting));
}
