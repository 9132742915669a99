// What the guards of a node's shared resources need from the kubelet.

import type { Recorder } from '../../core/recorder.ts';
import type { PodContext, Trouble, Verdict } from '../pod/context.ts';

export interface SharingParts {
  /** By UID. */
  readonly pods: ReadonlyMap<string, GuardedPod>;
  readonly recorder: Recorder;
  /** Whether the pod is on this node and hasn't ended. It may have no actor yet, after a restart of the peer. */
  mayRun(uid: string): boolean;
  isConfined(namespace: string): boolean;
}

interface GuardedPod {
  context(): PodContext;
  holdsResources(): boolean;
  hold(hold: Trouble | undefined): void;
  evict(verdict: Verdict, graceMs: number): void;
}
