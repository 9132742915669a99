// The port for the container runtime.

import type { FlowChannel, FlowEnd, FlowInput, FlowTarget } from '../flow.ts';
import type { RegistryCredential } from '../objects/kinds/docker-config.ts';
import type { Ulimit } from '../objects/records/projects/process-limits.ts';
import type { SpareImage } from '../objects/records/images/spare-images.ts';
import type { ContainerUser } from '../objects/types.ts';
import type { RuntimeUsage } from '../usage.ts';

/**
 * A container runtime, in the words of the Kubernetes CRI. Every call carries an `op` that its one completion
 * carries too (`done` or `failed`). Calls are idempotent: creating what exists adopts it, stopping what is
 * stopped and removing what is gone succeed. Everything made carries the labels of its pod, so that `list`
 * after a restart of the peer finds it again.
 */
export interface ContainersPort {
  readonly name: 'docker' | 'containerd' | 'process' | 'simulated';
  call(op: string, call: RuntimeCall): void;
  /** Aborts a pull, or a sandbox's creation that still waits for its turn, which then fails. Other calls run to their end. */
  cancel?(op: string): void;
  /** Start a log stream; `log-chunk`s and one `log-end` come back. Resumes when `logCredit` grants bytes. */
  openLog(stream: string, container: string, options: LogOptions, credit: number): void;
  logCredit(stream: string, bytes: number): void;
  closeLog(stream: string): void;
  /**
   * Start a flow into a container; `flow-output`s and one `flow-end` come back, no more bytes of output than
   * `credit` and what `flowCredit` grants. Of input, what the target has taken is told by `flow-taken`; no
   * more than a window (`limits.flowWindowBytes`, and perhaps the bonus) is given that has not been taken.
   */
  openFlow(flow: string, target: FlowTarget, credit: number): void;
  flowInput(flow: string, input: FlowInput): void;
  flowCredit(flow: string, bytes: number): void;
  /** Ends what `exec` started, leaves what was attached to alone; nothing more comes of this flow. */
  closeFlow(flow: string): void;
}

export type RuntimeCall =
  | ({ readonly call: 'pull' } & ImageRequest)
  /** Is the image here? Completion's `value` is its id, or '' if not. With `inspect`, it is an `InspectedImage` in JSON. */
  | ({ readonly call: 'image'; readonly inspect?: true } & ImageRequest)
  /** Completion's `value` has the paths of the image's `VOLUME` instructions, in JSON. */
  | { readonly call: 'image-volumes'; readonly image: string }
  | WrittenFilesCall
  | { readonly call: 'create-sandbox'; readonly sandbox: SandboxSpec }
  | { readonly call: 'create-container'; readonly container: ContainerSpec }
  | { readonly call: 'start-container'; readonly id: string }
  /** The container's stop signal, then SIGKILL after the grace period. Completes when it has stopped. */
  | { readonly call: 'stop-container'; readonly id: string; readonly graceMs: number }
  | { readonly call: 'remove-container'; readonly id: string }
  /** Of a pod that is over: gives back its address and ports. What its containers said stays. */
  | { readonly call: 'stop-sandbox'; readonly id: string }
  /** Stops and removes the sandbox and all containers in it. */
  | { readonly call: 'remove-sandbox'; readonly id: string }
  /** Completion's `list` holds everything that this peer's labels are on. */
  | { readonly call: 'list' }
  /** Completion's `usage` is what the machine and this peer's running containers have used by now. */
  | { readonly call: 'usage'; readonly detailed?: true }
  /** Changes the cgroup of a created or running container. The completion's `container` has the new `resources`. */
  | { readonly call: 'update-container'; readonly id: string; readonly resources: ContainerResources }
  /**
   * Lists the images that this peer pulled, possibly omitting those in use. With `all`, lists every image in the
   * engine.
   */
  | { readonly call: 'list-images'; readonly all?: true }
  /** Removes one of those images. Fails if a container uses it. */
  | { readonly call: 'remove-image'; readonly id: string };

/** Completion's `value` has the paths, in JSON, of files outside the running container's mounts. */
export interface WrittenFilesCall {
  readonly call: 'written-files';
  readonly id: string;
  /** A file's name must match one of these. */
  readonly globs: readonly string[];
  /** It must have been written since then, by the wall clock. */
  readonly sinceMs: number;
}

/** What a pod may pull with. A spare of a private image counts as absent for a pod that couldn't pull it. */
export interface PullAccess {
  /** They are tried in order, before those of the host. */
  readonly credentials?: readonly RegistryCredential[];
  /** Stands for the versions of the Secrets that they come from, and reveals nothing of their contents. */
  readonly secretsId?: string;
}

export interface ImageRequest extends PullAccess {
  readonly image: string;
  /** No pod needs it here yet. */
  readonly spare?: SpareRequest;
  /** This node keeps the version that the pod's workload runs, so the pod need not wait long for a silent registry. */
  readonly hasSpare?: true;
  /**
   * The image may be copied from another node, because a digest pins it and the pull policy doesn't require the
   * registry.
   */
  readonly mayBorrow?: true;
}

export interface SpareRequest extends Pick<SpareImage, 'policy' | 'ref'> {
  /** The disk space that a fetch may take. */
  readonly bytesMax: number;
}

/** A limit of 0 means no limit. */
export type ContainerResources = Pick<ContainerSpec, 'cpuRequestMilli' | 'cpuLimitMilli' | 'memoryLimitBytes'>;

export interface ImageFact {
  /** As in `ContainerFact.imageId`. */
  readonly id: string;
  /** The references by which pods asked for it. */
  readonly names: readonly string[];
  readonly sizeBytes: number;
  /** When it was last pulled or a container was created from it, on the wall clock. */
  readonly usedAtMs: number;
  /** It was fetched for a failover, and no pod has used it. */
  readonly isSpare?: true;
  /** It came from the cluster, and not from a registry. */
  readonly isLoaded?: true;
}

export interface PodIdentity {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
}

export interface SandboxSpec {
  readonly pod: PodIdentity;
  /** Grows when a pod needs a new sandbox; part of the sandbox's name. */
  readonly attempt: number;
  /** The pod's labels and annotations, for CNI plugins, runtime handlers and agents that query the engine. */
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly annotations?: Readonly<Record<string, string>> | undefined;
  readonly hostname: string;
  readonly hostNetwork: boolean;
  /** It gets no interface but its loopback. */
  readonly isOffline?: true;
  readonly hostPID?: true;
  readonly hostIPC?: true;
  /** No container of the pod can see the sandbox's process, so it needs no seccomp filter, which is slow to set up. */
  readonly hidden?: true;
  /** The handler of the pod's RuntimeClass. A runtime that doesn't have it fails with `CreatePodSandboxError`. */
  readonly runtimeHandler?: string;
  /** The resources of the pod's cgroup, which holds all its containers. Needs `PodLevelResources`. */
  readonly resources?: ContainerResources;
  /** The pod's users are mapped to unprivileged ones of the host. Needs `UserNamespaces`. */
  readonly userNamespace?: true;
  /** On the pod network, queries to 127.0.0.11 go to cluster DNS. */
  readonly dockerResolver?: true;
  /** Kernel parameters of the sandbox's network and IPC namespaces, by dotted name. */
  readonly sysctls?: Readonly<Record<string, string>>;
  readonly ports: readonly {
    readonly containerPort: number;
    readonly hostPort: number;
    readonly protocol: 'TCP' | 'UDP';
    readonly hostIP: string;
  }[];
}

export interface ContainerSpec {
  readonly pod: PodIdentity;
  readonly sandbox: string;
  readonly name: string;
  readonly attempt: number;
  readonly image: string;
  /** Empty: the image's own. */
  readonly command: readonly string[];
  readonly args: readonly string[];
  readonly workingDir: string;
  readonly env: readonly { readonly name: string; readonly value: string }[];
  /** 0: no limit. `cpuRequestMilli` sets the relative weight. */
  readonly cpuRequestMilli: number;
  readonly cpuLimitMilli: number;
  readonly memoryLimitBytes: number;
  /** Its sandbox has a `runtimeHandler`, which applies to it too. */
  readonly usesSandboxHandler?: true;
  /** Its sandbox has `resources`. */
  readonly inPodCgroup?: true;
  /** The most processes and threads that it may have. */
  readonly pidsLimit?: number;
  readonly ulimits?: readonly Ulimit[];
  /** Caps `ulimits` at the node's default hard limits. */
  readonly capsUlimits?: true;
  readonly stdin: boolean;
  readonly tty: boolean;
  /** Its input ends with that of the first who attached to it. */
  readonly stdinOnce?: boolean;
  /** Such as `SIGINT`. Absent: the image's, or SIGTERM. */
  readonly stopSignal?: string;
  /** How long it may take to stop when the engine itself stops it, as Docker does when it restarts. */
  readonly stopTimeoutMs?: number;
  readonly security?: ContainerSecurity;
  /** In any order. */
  readonly mounts?: readonly ContainerMount[];
  readonly devices?: readonly ContainerDevice[];
  /** Names of the Container Device Interface. Needs `CDI`. */
  readonly cdiDevices?: readonly string[];
  /** From device plugins, for the engine's low-level runtime. */
  readonly annotations?: Readonly<Record<string, string>>;
  /** The container or the sandbox whose process namespace it shares; absent: it has one of its own. */
  readonly processesOf?: string;
  /** It shares the host's process or IPC namespace instead. */
  readonly hostPID?: true;
  readonly hostIPC?: true;
  /** From -1000 to 1000. When the host runs out of memory, the kernel kills the highest score first. */
  readonly oomScoreAdj?: number;
  /** Where the program leaves its last words, read when it has ended; absent: none are looked for. */
  readonly terminationMessagePath?: string;
  /** `FallbackToLogsOnError`: where it left none and failed, the end of its log is taken. */
  readonly terminationMessagePolicy?: 'File' | 'FallbackToLogsOnError';
}

/** A file or directory of the node, mounted into a container. */
export interface ContainerMount {
  readonly source: string;
  readonly target: string;
  readonly readOnly: boolean;
  /** Mounts below the source are read-only too. Needs `RecursiveReadOnlyMounts`. */
  readonly recursiveReadOnly?: true;
  readonly propagation?: 'HostToContainer' | 'Bidirectional';
  /** Shoal made the source, so the runtime may give it an SELinux label. Never set for a path of the host's owner. */
  readonly relabel?: true;
  /** A runtime that can't mount runs the container without it. */
  readonly optional?: true;
}

/** A device node of the host, created in a container. */
export interface ContainerDevice {
  readonly source: string;
  readonly target: string;
  /** Of `r`, `w` and `m` (mknod). */
  readonly permissions: string;
}

/** What is left out is as the image and the runtime have it. */
export interface ContainerSecurity {
  /** As whom it runs, by number, and the groups that it is in besides its own. */
  readonly user?: number;
  readonly group?: number;
  readonly groups?: readonly number[];
  /** It is refused where it would run as root. */
  readonly nonRoot?: true;
  /** Linux capabilities beyond those that every container has, and those that it has not; without `CAP_`. */
  readonly capabilities?: { readonly add: readonly string[]; readonly drop: readonly string[] };
  /** No program in it gets more rights than the one that starts it. */
  readonly noNewPrivileges?: true;
  readonly readOnlyRoot?: true;
  readonly privileged?: true;
  /** No system call is kept from it. */
  readonly unconfined?: true;
  /** The absolute path of a seccomp profile on the node, which replaces the runtime's default. */
  readonly seccompProfile?: string;
  /** Parts of its SELinux label. They have no effect where the runtime has SELinux turned off. */
  readonly seLinux?: Readonly<Partial<Record<'user' | 'role' | 'type' | 'level', string>>>;
  /** The kubelet asks for a profile only on a host with AppArmor. */
  readonly appArmor?: 'runtime/default' | 'unconfined' | `localhost/${string}`;
}

export interface SandboxFact {
  readonly id: string;
  readonly pod: PodIdentity;
  readonly attempt: number;
  readonly ip: string;
  readonly running: boolean;
  readonly createdAtMs: number;
}

export interface ContainerFact {
  readonly id: string;
  readonly sandbox: string;
  readonly pod: PodIdentity;
  readonly name: string;
  readonly attempt: number;
  readonly image: string;
  readonly imageId: string;
  /** `HOST/NAME@sha256:DIGEST`, by which the image can be pulled. Absent for an image that came from no registry. */
  readonly imageRef?: string;
  readonly state: 'created' | 'running' | 'exited';
  readonly exitCode: number;
  readonly oomKilled: boolean;
  /** The engine was told to send it a signal, as by `docker stop`. Not every runtime can tell. */
  readonly signalled?: true;
  /** Wall-clock milliseconds; 0 while it has not happened. */
  readonly startedAtMs: number;
  readonly finishedAtMs: number;
  /** What the container wrote to its termination message file, or the runtime's start error. */
  readonly message: string;
  /** What is in force now. Without it, the container can't be resized. */
  readonly resources?: ContainerResources;
  /** The node has no cgroup controller for these, so `resources` will never show what was asked for. */
  readonly unenforced?: readonly ('cpu' | 'memory')[];
  /** Not every runtime can tell, and some only while the container runs. */
  readonly user?: ContainerUser;
}

export interface LogOptions {
  readonly follow: boolean;
  readonly timestamps: boolean;
  readonly tailLines: number | null;
  readonly sinceMs: number | null;
}

/** Why a call failed, in the runtime's own words. `reason` is what goes into `state.waiting.reason`. */
export interface RuntimeFailure {
  readonly reason:
    | 'ErrImagePull'
    | 'InvalidImageName'
    | 'ErrImageNeverPull'
    | 'CreateContainerError'
    | 'CreateContainerConfigError'
    | 'RunContainerError'
    | 'CreatePodSandboxError'
    | 'NotFound'
    | 'RuntimeUnavailable';
  readonly message: string;
  readonly retry: boolean;
}

export type ContainersEvent =
  | {
      readonly type: 'runtime-done';
      readonly op: string;
      readonly value: string;
      /** For what makes, starts or stops a sandbox, and start-container: the fact as it stands now. */
      readonly sandbox?: SandboxFact;
      readonly container?: ContainerFact;
      readonly list?: { readonly sandboxes: readonly SandboxFact[]; readonly containers: readonly ContainerFact[] };
      readonly images?: readonly ImageFact[];
      /** For a pull that succeeded without its registry: what the pod's owner should know. */
      readonly warning?: string;
      readonly usage?: RuntimeUsage;
    }
  | { readonly type: 'runtime-failed'; readonly op: string; readonly failure: RuntimeFailure }
  /** A container started, exited or went away; may be repeated; may be missed (then `list` tells). */
  | { readonly type: 'container-changed'; readonly container: ContainerFact }
  | { readonly type: 'container-gone'; readonly id: string }
  | { readonly type: 'sandbox-changed'; readonly sandbox: SandboxFact }
  | { readonly type: 'sandbox-gone'; readonly id: string }
  /** The runtime stopped or started answering. After `up`, facts may have been missed: list again. */
  | { readonly type: 'runtime-health'; readonly up: boolean; readonly message: string }
  | { readonly type: 'log-chunk'; readonly stream: string; readonly data: Uint8Array }
  | { readonly type: 'log-end'; readonly stream: string; readonly error: string | null }
  | { readonly type: 'flow-output'; readonly flow: string; readonly channel: FlowChannel; readonly data: Uint8Array }
  | { readonly type: 'flow-taken'; readonly flow: string; readonly bytes: number }
  | { readonly type: 'flow-end'; readonly flow: string; readonly end: FlowEnd };
