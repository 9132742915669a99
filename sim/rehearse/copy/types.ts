// The copy of a cluster that every trial starts from. It is plain data, so that it can be sent to a worker.

import type { LocalData } from '../../../cluster/objects/kinds/pod-data.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import type { MemoryEstimates } from '../../../cluster/protocol/memory.ts';
import type { Timings } from '../../../cluster/state/nodes/timings.ts';
import type { Platform, RehearsedApplication } from '../../../sdk/rehearsal.ts';
import type { Workload } from '../../scenario/runner/applications.ts';
import type { ClusterSpec } from '../../scenario/file/load.ts';

export interface Snapshot extends ClusterSpec {
  readonly platform: Platform;
  readonly timings: Timings;
  /** Whether `timings` also replaces the tolerations that pods got by default. */
  readonly overridesTolerations: boolean;
  readonly leader: string | undefined;
  /** Nodes that have failed already. */
  readonly down: readonly string[];
  /** The container runtime of each node of a Shoal cluster, as its Node reports it. */
  readonly runtimes: Readonly<Record<string, string>>;
  /** The kinds of which every object is known, so that a missing one really doesn't exist. */
  readonly complete: readonly string[];
  /** Of each replicated volume that the cluster told about: the nodes with a good copy, and how many writes need. */
  readonly copies: Readonly<Record<string, { readonly nodes: readonly string[]; readonly required: number }>>;
  /** The memory estimates of a live Shoal cluster. */
  readonly memory?: MemoryEstimates | undefined;
  readonly applications: readonly RehearsedApplication[];
  /** By application id. */
  readonly traits: Readonly<Record<string, Traits>>;
  readonly objects: {
    /** Namespaces, classes and storage. */
    readonly foundation: readonly KubeObject[];
    readonly pods: readonly Pod[];
    readonly workloads: readonly Workload[];
    /** Limit ranges, quotas and disruption budgets. */
    readonly limits: readonly KubeObject[];
    /** Services, Ingresses and webhook configurations. */
    readonly routing: readonly KubeObject[];
  };
}

/** What replaces a lost pod. */
export type Controller = 'replicas' | 'ordinals' | 'daemon' | 'job' | 'operator' | 'none';

export interface Traits {
  readonly controller: Controller;
  readonly localData: readonly LocalData[];
  /** On Kubernetes, PostgreSQL's data would miss the volume that is meant for it. */
  readonly hidesVolume?: boolean;
  /** Whether it runs a database or has a volume of its own, so that a second replica would not be the same. */
  readonly isStateful: boolean;
  /** Why it can't be told what becomes of a pod that it loses. */
  readonly doubts: readonly string[];
  /** Why no new pod would start: `its ConfigMap web doesn't exist`. */
  readonly lacks?: string | undefined;
  /** What another node may not have: `the device /dev/ttyUSB0`. */
  readonly tie?: string | undefined;
  /** A volume that its only replica writes to, and that a second pod might corrupt. */
  readonly writesAlone?: string | undefined;
  /** It runs a program whose members need a quorum among themselves. */
  readonly hasQuorum?: boolean;
  /** Set if it is no workload but this Service, as `namespace/name`. */
  readonly service?: string;
}

export { ofKind, pathOf } from '../../scenario/file/surroundings/objects.ts';

export const namespaceOf = (idOrPath: string): string => idOrPath.slice(0, idOrPath.indexOf('/'));

/** `web` in the default namespace, otherwise `shop/web`. */
export const shortPath = (path: string): string => path.replace(/^default\//, '');
