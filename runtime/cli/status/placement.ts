// The lines of `shoal status` about zones, and about the pod moves that the planner would make if it were enabled.

import type { PeerStatus } from '../../../actors/peer/status.ts';

export const placementLines = (status: PeerStatus): string[] => [...zoneLines(status), ...repairLines(status)];

const verdicts = {
  yes: 'Zones: the quorum, the applications and their volumes outlast the loss of any one.',
  no: 'Zones: not everything would outlast the loss of one.',
  unknown: 'Zones: the quorum and the volumes outlast the loss of any one. Not all applications were checked.',
};

function zoneLines({ survival }: PeerStatus): string[] {
  if (survival?.zones === undefined) return [];
  const { verdict, exceptions, omitted } = survival.zones;
  return [
    verdicts[verdict],
    ...exceptions.map(({ message }) => `- ${message}`),
    ...(omitted > 0 ? [`- And ${omitted} more.`] : []),
  ];
}

function repairLines({ repairs = [] }: PeerStatus): string[] {
  if (repairs.length === 0) return [];
  return [
    'Rebalancing is off. With `rebalanceIntervalSeconds: "5"` in the ConfigMap kube-system/shoal-timings, it would:',
    ...repairs.map(({ message }) => `  ${message}`),
  ];
}
