// The workloads of the comparison, in the order in which they run.

import { applies } from './applies.ts';
import { endpoints } from './endpoints.ts';
import { podStart } from './pod-start.ts';
import { requests } from './requests.ts';
import { scheduling } from './scheduling.ts';
import type { Workload } from './workload.ts';

const constrained = ['anti-affinity', 'affinity', 'spread'] as const;

export const workloads: Readonly<Record<string, Workload>> = {
  start: podStart,
  'start-docker': { ...podStart, runtime: 'docker' },
  endpoints: endpoints,
  requests: requests,
  applies: applies,
  'nodes-500': scheduling(500, ['plain'], 3),
  // One round of these takes Kubernetes several minutes.
  'nodes-1000': scheduling(1_000, constrained, 1),
  'nodes-5000': scheduling(5_000, constrained, 1),
};
