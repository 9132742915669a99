// A stand-in is our own version of a conformance test that is newer than the official suite we can build. It makes the
// original's requests and checks, and knows a cluster only by its API, so it also runs on Kubernetes.

import { createSession } from './session.ts';
import type { Cluster, Session } from './session.ts';

export interface Needs {
  /** It looks inside containers, which simulated ones don't allow. With `optional`, the rest also runs without. */
  readonly containers?: 'optional' | 'required';
  /** It changes or counts nodes, so nothing runs beside it. */
  readonly serial?: true;
}

export interface StandIn extends Needs {
  /** The original's name. */
  readonly name: string;
  run(cluster: Cluster): Promise<void>;
}

export const standIns: StandIn[] = [];

export function standIn(name: string, body: (t: Session) => Promise<void>, needs: Needs = {}): void {
  async function run(cluster: Cluster): Promise<void> {
    const session = createSession(cluster);
    try {
      await session.begin();
      await body(session);
    } finally {
      await session.end();
    }
  }
  standIns.push({ name, run, ...needs });
}
