// The devices port: the node's device plugins, and which container has which of their devices.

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
}

/** What a container needs to use its devices. */
export type DeviceAccess = Required<Pick<ContainerSpec, 'env' | 'mounts' | 'devices' | 'cdiDevices' | 'annotations'>>;

/** By resource name. */
export type DeviceInventory = Readonly<Record<string, { readonly total: number; readonly healthy: number }>>;

export type DevicesEvent =
  /** Comes without an op, whenever it changes. */
  | { readonly type: 'inventory'; readonly inventory: DeviceInventory }
  | { readonly type: 'allocated'; readonly access: DeviceAccess }
  | { readonly type: 'failed'; readonly message: string };
