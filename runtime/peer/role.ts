// What a member and a worker each add to the host that `main.ts` opens for them.

import type { PeerConfig } from '../../actors/core/core.ts';
import type { Peer } from '../../actors/member/member.ts';
import type { Family } from '../../cluster/metrics.ts';
import type { DiskRecovery, PeerEvent, Ports } from '../../cluster/ports.ts';
import type { NodeIdentity } from '../engines/images/store/nodes.ts';
import type { Network, NetworkOptions } from '../replication/libp2p.ts';
import type { PeerImageStore } from './image-store.ts';
import type { LifecycleRecord } from './lifecycle.ts';
import type { Settings } from './settings.ts';

/** A role is prepared from this before anything is written to the directory. */
export interface RoleContext {
  readonly dir: string;
  readonly given: Settings;
  /** Only for use once the role has created it. */
  peer(): Peer;
  deliver(event: PeerEvent): void;
  log(line: string): void;
  metrics(): readonly Family[];
}

export interface Role {
  readonly network: Omit<NetworkOptions, 'dir' | 'deliver' | 'isForwarded'>;
  /** Throws if what the disk holds contradicts the settings. It is called before they are stored. */
  acceptDisk(recovery: DiskRecovery): void | Promise<void>;
  /** What this node shows the others when it fetches images from them. */
  identity(peerId: string): NodeIdentity | Promise<NodeIdentity>;
  create(host: OpenHost): RunningRole;
}

export interface OpenHost {
  /** The given ones, with the engine that was found. */
  readonly settings: Settings;
  readonly config: PeerConfig;
  readonly ports: Omit<Ports, 'clients' | 'outbound'> & {
    readonly network: Network;
    readonly imageStore: PeerImageStore;
  };
  readonly recovery: DiskRecovery;
  readonly lifecycle: LifecycleRecord;
}

export interface RunningRole {
  readonly peer: Peer;
  /** Resolves once a member serves the API, or a worker runs its pods. */
  readonly serving: Promise<void>;
  start(): void;
  deliver(event: PeerEvent): void;
  /** Stops listening. The network is closed only after this. */
  stopServing(): Promise<void>;
  /** Closes the role's own ports. */
  close?(): Promise<void>;
}
