// The devices port: the node's device plugins and GPUs, and which container has which of their devices.

import type { GpuNeed } from '../objects/kinds/gpu-requests.ts';
import type { NodeGpus } from '../objects/records/nodes/gpus.ts';
import type { ContainerSpec } from './containers.ts';

export interface DevicesPort {
  /** Safe to repeat: a container keeps its devices across its own restarts and the peer's. */
  allocate(op: string, request: DeviceRequest): void;
}

export interface DeviceRequest {
  /** The pod's uid. */
  readonly pod: string;
  readonly container: string;
  /** By resource name. */
  readonly counts: Readonly<Record<string, number>>;
  /** The pod's init containers that have ended before this one starts. It may take over their devices. */
  readonly successorOf: readonly string[];
  /** The uids of the pods that may still run containers here. The devices of all others are free. */
  readonly livePods: readonly string[];
  /** Which GPUs the container shares, if it asks for `shoal.dev/shared-gpu`. */
  readonly gpu?: GpuNeed | undefined;
  /** For a sharer: by uid, how many cards each live pod is to have to itself. */
  readonly heldCounts?: Readonly<Record<string, number>> | undefined;
}

/** What a container needs to use its devices. */
export type DeviceAccess = Required<
  Pick<ContainerSpec, 'env' | 'mounts' | 'devices' | 'cdiDevices' | 'annotations'>
> & {
  /** The owners of the device files. */
  readonly groups?: readonly number[];
};

/** By resource name. */
export type DeviceInventory = Readonly<Record<string, { readonly total: number; readonly healthy: number }>>;

export type DevicesEvent =
  /** Comes without an op, whenever it changes. `gpus` is absent until the node has looked for them. */
  | { readonly type: 'inventory'; readonly inventory: DeviceInventory; readonly gpus?: NodeGpus | undefined }
  | { readonly type: 'allocated'; readonly access: DeviceAccess }
  | { readonly type: 'failed'; readonly message: string };
