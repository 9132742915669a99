// The limits that several areas share, as one object. Each is defined in `limits/`, with its unit and reason.

import { accessLimits } from './limits/access.ts';
import { apiLimits } from './limits/api.ts';
import { calloutLimits } from './limits/callouts.ts';
import { certificateLimits } from './limits/certificates.ts';
import { diskLimits } from './limits/disk.ts';
import { expressionLimits } from './limits/expressions.ts';
import { gossipLimits } from './limits/gossip.ts';
import { joinLimits } from './limits/join.ts';
import { kubeletLimits } from './limits/kubelet.ts';
import { leaderLimits } from './limits/leader.ts';
import { logLimits } from './limits/log.ts';
import { networkLimits } from './limits/network.ts';
import { quotaLimits } from './limits/quotas.ts';
import { streamLimits } from './limits/streams.ts';
import { tokenLimits } from './limits/tokens.ts';
import { usageLimits } from './limits/usage.ts';
import { wireLimits } from './limits/wire.ts';

export const limits = {
  ...accessLimits,
  ...apiLimits,
  ...calloutLimits,
  ...certificateLimits,
  ...diskLimits,
  ...expressionLimits,
  ...gossipLimits,
  ...joinLimits,
  ...kubeletLimits,
  ...leaderLimits,
  ...logLimits,
  ...networkLimits,
  ...quotaLimits,
  ...streamLimits,
  ...tokenLimits,
  ...usageLimits,
  ...wireLimits,
} as const;
