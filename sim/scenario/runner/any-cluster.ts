// What playing a scenario needs from a cluster, whether it is simulated (cluster.ts) or runs on real hosts (sim/real/).
// Steps, faults, measures, symptoms and expectations see only this, so they mean the same in both.

import type { EventEmitter } from 'node:events';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { YamlPath } from '../../../cluster/objects/values/yaml.ts';
import type { ContainerFact } from '../../../cluster/ports.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change } from '../../../cluster/state/types.ts';
import type { Client, ObjectInput } from '../../../sdk/client.ts';
import type { Activity } from '../../programs/kernel/activity.ts';
import type { Kernel } from '../../programs/kernel/kernel.ts';
import type { SimPods } from '../../world/pods.ts';
import type { Shortage } from '../../world/ports/pressure.ts';
import type { Degradation } from '../file/degradation.ts';
import type { Blow, FaultAction, ProgramAction } from '../file/faults.ts';
import type { ClusterSpec } from '../file/load.ts';
import type { Manifest } from '../file/manifests.ts';
import type { ScenarioNode } from '../file/nodes.ts';
import { Caveats } from '../file/surroundings/caveats.ts';
import type { Identity } from '../file/surroundings/objects.ts';
import type { Cause } from './cause.ts';
import type { Loop } from './loop.ts';
import type { Undo } from './overlap.ts';
import type { Programs } from './modelled-containers.ts';
import type { SymptomKind } from './result.ts';

export interface AnyCluster {
  readonly spec: ClusterSpec;
  readonly loop: Omit<Loop, 'drive'>;
  readonly hosts: Hosts;
  /** How long applications may take to settle, and the API to come back. */
  readonly patience: { readonly settleMs: number; readonly apiMs: number };
  /** The faults that are in force on pods, and what pods print. */
  readonly pods: SimPods;
  readonly programs: Pick<Programs, 'isServing' | 'busyUntilMs' | 'waitOf' | 'startMs'>;
  /** Runs users' programs in the simulator, if the scenario has any. */
  kernel?: Kernel | undefined;
  readonly events: EventEmitter<ClusterEvents>;
  /** An administrator's client. */
  readonly client: Client;
  /** By name: the machines that belong to the cluster now, whether or not they work. */
  readonly nodes: Map<string, ScenarioNode>;
  /** Faults that make the programs of some pods slow or failing. */
  readonly degraded: Set<{ matches(pod: Pod): boolean; readonly slowdown: number; readonly errors: number }>;
  /** Nodes that are switched off or isolated, with the number of faults that make them so. */
  readonly offline: Map<string, number>;
  /** Likewise the nodes that are being drained. */
  readonly draining: Map<string, number>;
  /** Likewise, by uid, the pods that are paused or isolated. */
  readonly silentPods: Map<string, number>;
  /** Later machines that don't have their taints yet. They stay NotReady, so that no pod is bound to them. */
  readonly untainted: Set<string>;
  /** By client: its id, and those of the nodes that it sends to and of the Services and applications that it has reached. */
  readonly paths: Map<string, Set<string>>;
  /** The manifests that were last installed, upgraded or rolled back to. */
  release: readonly Manifest[];
  /** The objects of `release` as the user wrote them, including kinds that aren't simulated. Empty without `standIns`. */
  written: readonly ObjectInput[];
  /** Whether the applications have had their time to start. */
  isSetUp: boolean;
  /** What turned out during the run, besides those of the scenario. */
  readonly caveats: Caveats;
  /** What the report should say about the run, although nothing is wrong. */
  readonly notes: Set<string>;
  /** The newest state that any peer has applied. */
  state(): State;
  nowMs(): number;
  sleep(ms: number): Promise<void>;
  /** Like `loop.after`, for work that settles no promise. */
  after(ms: number, work: () => void): void;
  /** The leader, if clients and a quorum of voters can reach it. */
  leader(): { readonly name: string } | undefined;
}

export type NodeAction = Exclude<FaultAction, 'drain' | ProgramAction>;

/** The machines under the nodes, by the nodes' names. */
export interface Hosts {
  /** Whether containers run real code, and so print. */
  readonly runCode: boolean;
  /** Faults may overlap: a node recovers when the last one on it ends. */
  begin(action: NodeAction, nodes: readonly string[], by: Degradation, cut: Cut): Undo;
  /** Only simulated hosts can: the node's disks lose their caches, although its peer goes on. */
  cutPower?(node: string): void;
  /** Whether the beginning or the end of a fault is still under way. */
  isBusy(): boolean;
  /** Those of one node, or of all. */
  containers(node?: string): readonly ContainerFact[];
  killContainer(node: string, id: string): void;
  /** Runs a command in a running container, whose pod prints its output. Resolves to the exit code, or to why there is none. */
  exec(pod: Pod, container: string, command: readonly string[], timeoutMs: number): Promise<number | string>;
  /** The resource that the pod's node is short of. */
  shortageAt(pod: Pod): Shortage | undefined;
  /** Starts the peer of one of the later nodes. */
  add(node: string): void;
  /** The node is about to be asked to leave. */
  expectLeave(node: string): void;
  /** Switches off a node that has left. */
  remove(node: string): void;
}

/** The exit code of a process that got SIGKILL. */
export const killedCode = 137;

/** Narrows `isolate` to some of the other nodes, or to one direction. */
export interface Cut {
  readonly others?: readonly string[] | undefined;
  readonly direction?: Blow['direction'];
}

export interface ClusterEvents {
  commit: [changes: readonly Change[]];
  /** A container of the pod finished starting up, or ended. */
  containers: [pod: Pod];
  /** Just before a fault takes effect on these nodes, and when it is over. */
  fault: [
    nodes: readonly string[],
    phase: 'begin' | 'end',
    action: FaultAction,
    willEnd: boolean,
    detail?: FaultDetail | undefined,
  ];
  /** Only from simulated programs. */
  activity: [activity: Activity];
  /** A workload's call, or a crash state's step, look or crash, for a lane of its own on the page. */
  /** `answer` is the application's, and may be secret. */
  mark: [lane: string, kind: string, text: string, answer?: string];
  /** A replay has reached its stop, so no further fault or step begins. */
  halt: [];
  /** A step begins, other than a fault. */
  step: [description: string];
  /** Just before the drain with which a node's removal begins. */
  removal: [node: string];
  /** Just before a fault hits this pod alone. */
  podFault: [pod: Pod, action: FaultAction];
  /** Just before `containers`. */
  containerEnded: [pod: Pod, container: ContainerFact];
  /** The `hog` has exhausted its limit or its node. If there is a `victim`, the kernel is about to kill it. */
  memory: [why: string, hog: Pod, victim: Pod | null, isLoaded: boolean];
  /** A client begins to send more requests a second than before. */
  load: [client: string, perSecond: number];
  /** Just before the scenario writes an object. */
  write: [manifest: Manifest, verb: 'apply' | 'create' | 'patch' | 'delete'];
  /** `offline`, `silentPods` or `degraded` changed, or machines are being added. */
  reachability: [];
  setback: [setback: Setback];
  /** Emitted before and after writes that belong together, such as those of one install, upgrade or rollback. */
  writing: [isBeginning: boolean];
  /**
   * Emitted when an install, upgrade or rollback has written and pruned its objects, just before the closing `writing`
   * event.
   */
  released: [written: readonly ObjectInput[], verb: ReleaseVerb];
}

export interface FaultDetail {
  readonly by: Degradation | undefined;
  readonly how: string;
  readonly target: string;
  readonly pods?: readonly Pod[];
  /** It affects only programs, and so nothing that the peers would notice. */
  readonly isUnseen?: boolean;
}

export type ReleaseVerb = 'install' | 'upgrade' | 'rollback';

/** A symptom that a step sees for itself, such as a write that is refused. */
export interface Setback {
  readonly kind: SymptomKind;
  readonly object: Identity;
  /** Follows the object's name. */
  readonly text: string;
  readonly field?: YamlPath;
  readonly cause: Cause;
  readonly pods?: readonly Pod[];
}

type Records = 'release' | 'written' | 'isSetUp' | 'caveats' | 'notes' | 'nodes';
type FaultRecords = 'draining' | 'silentPods' | 'paths' | 'degraded';

/** What any cluster begins with. */
export const blankRecords = ({ nodes }: ClusterSpec): Pick<AnyCluster, Records | FaultRecords> => ({
  release: [],
  written: [],
  isSetUp: false,
  caveats: new Caveats(),
  notes: new Set(),
  nodes: new Map(nodes.map((node) => [node.name, node])),
  draining: new Map(),
  silentPods: new Map(),
  paths: new Map(),
  degraded: new Set(),
});
