// What the pod, container and probe machines need from the kubelet.

import type { RuntimeCall } from '../../../cluster/ports.ts';
import type { ProbeRequest, ProbeResult } from '../../../cluster/ports/probes.ts';
import type { ActorClock, NodeCapacity, RuntimeResult } from '../../core/services.ts';
import type { Lookup, PodContext, Time } from './context.ts';
import type { KubeletSettings } from '../../core/kubelet-settings.ts';
import type { ProbeRun } from './probe-counts.ts';

/** Callbacks and timers never run inside a transition. After each one, the machines re-check their guards. */
export interface PodDependencies {
  /** The pod's spec and what the runtime has reported. The kubelet updates it; machines only read it. */
  readonly facts: Readonly<PodContext>;
  readonly node: { readonly name: string; readonly hostIP: string; readonly allocatable: NodeCapacity };
  readonly settings?: KubeletSettings;
  readonly lookup: Lookup;
  readonly clock: ActorClock;
  time(): Time;
  /** `facts` includes the result before `done` runs. `queuedMs`: how long a pull waited for its turn. */
  call(call: RuntimeCall, done: (result: RuntimeResult, queuedMs: number) => void): void;
  /** The result of this call is no longer needed. A pull is given up; other calls run to their end. */
  cancel?(call: RuntimeCall): void;
  probe(request: ProbeRequest, done: (result: ProbeResult) => void): void;
  probed?(run: ProbeRun): void;
  /** Records a Kubernetes Event about the pod or one of its containers. */
  event(level: 'Normal' | 'Warning', reason: string, message: string, container?: string): void;
  /** Whether this is a deployed service's last pod, and is being stopped for a planned replacement. */
  isHandingOver?(): boolean;
  /** Sets `facts.superseded` to all runs so far. */
  supersedeRuns?(): void;
  /** Fails the create calls that still wait for a volume, which may never come. */
  cancelCreations?(): void;
  /** Both are idempotent. `facts.volumes` shows their progress. */
  mountVolumes(): void;
  /** The age of the pod's youngest volume that was replicated by default. Infinite if it has none. */
  defaultVolumeAgeMs?(): number;
  unmountVolumes(): void;
  usesReplicatedClaim?(): boolean;
}
