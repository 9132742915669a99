// What the log says about floating addresses.

import type { Ports } from '../../cluster/ports.ts';
import type { LogLevel } from '../host/logging.ts';

type Fields = Parameters<Ports['trace']['event']>[2];

export const floatingIpLines: Readonly<Record<string, (fields: Fields) => readonly [LogLevel, string]>> = {
  'floating-ip/acquired': ({ ip }) => ['info', `this node now answers for ${ip}`],
  'floating-ip/released': ({ ip }) => ['info', `this node no longer answers for ${ip}`],
  'floating-ip/refused': ({ message }) => ['warn', `${message}, so the cluster won't use it`],
  'floating-ip/unsupported': ({ problem }) => ['warn', `this node can't hold floating addresses: ${problem}`],
};
