// Results of probes.

import type { ProbeResult } from '../../../cluster/ports/probes.ts';

export const success: ProbeResult = { outcome: 'success', message: '' };

export const failure = (message: string): ProbeResult => ({ outcome: 'failure', message });
