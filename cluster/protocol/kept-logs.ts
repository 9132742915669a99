// The API for the logs of a compose project's containers, running or ended. It is the log of the pod `-`, which no pod
// can be named, so it takes the right to read the logs of all the namespace's pods.
//
//     GET …/pods/-/log                     ProjectHistory
//     GET …/pods/-/log?node=NAME           that node's runs, as a JSON list; takes sinceTime
//     GET …/pods/-/log?node=NAME&run=ID    one run's log with timestamps; takes follow, tailLines and sinceTime

import type { ServiceEnd } from '../objects/records/projects/project-runs.ts';

export const anyPod = '-';
export const keptLogsPath = (namespace: string): string => `/api/v1/namespaces/${namespace}/pods/${anyPod}/log`;

export interface ProjectHistory {
  readonly nodes: readonly string[];
  readonly ends: readonly ServiceEnd[];
}

/** One container, from its start to its end. */
export interface Run {
  readonly id: string;
  readonly service: string;
  readonly pod: string;
  readonly startedAtMs: number;
  /** Set once it has ended and its log is complete. */
  readonly endedAtMs?: number;
  /** The size of a complete log, so that a reader of the last lines knows which runs have them. Since 0.12.0. */
  readonly lines?: number;
  readonly bytes?: number;
}

/** Takes the place of a container's name, and then of its id, on the way to the node: `kept/NAMESPACE_UID/[RUN]`. */
export const keptPrefix = 'kept/';
