// The default open-file limit of containers. Docker 29's own, 1,024, is too low for servers.

import type Dockerode from 'dockerode';
import { ownLimits } from '../shared/ulimits.ts';

/** systemd's default hard limit. */
const openFilesMax = 524_288;
/** The kernel's default hard limit. A peer that has no more than this says nothing about its engine. */
const kernelDefault = 4_096;

/** A rootless or nested engine can't exceed its own hard limit. The peer's is the best estimate of that. */
export function openFileLimits(limits: string = ownLimits()): Dockerode.Ulimit[] {
  const limit = Math.min(openFilesMax, Number(/^Max open files +\S+ +(\d+)/m.exec(limits)?.[1] ?? Infinity));
  return limit <= kernelDefault ? [] : [{ Name: 'nofile', Soft: limit, Hard: limit }];
}
