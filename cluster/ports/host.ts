// Optional ports to the node's operating system, used by agents. A peer runs without any of them.
// To add one, write its contract in a file next to this one and add a line to `HostContracts`.

import type { AcmePort, AcmeReply } from './acme.ts';
import type { ContactsPort } from './contacts.ts';
import type { CsiEvent, CsiPort } from './csi.ts';
import type { DevicesEvent, DevicesPort } from './devices.ts';
import type { DiskSpacePort, DiskSpaceReply } from './disk-space.ts';
import type { DnsEvent, DnsPort } from './dns.ts';
import type { FloatingIpPort, FloatingIpReply } from './floating-ip.ts';
import type { GpuSample, GpuUsePort } from './gpu-use.ts';
import type { ImageStoreEvent, ImageStorePort } from './image-store.ts';
import type { CgroupReading, NamespaceCgroupsPort } from './namespace-cgroups.ts';
import type { PathsPort, PathsReply } from './paths.ts';
import type { PodNetworkPort } from './pod-network.ts';
import type { PressurePort, PressureReading } from './pressure.ts';
import type { ProbeResult, ProbesPort } from './probes.ts';
import type { ReplicatedStoragePort, StorageEvent } from './replicated-storage.ts';
import type { RoomPort, RoomReply } from './room.ts';
import type { RulesPort } from './rules.ts';
import type { UsageHistoryEvent, UsageHistoryPort } from './usage-history.ts';
import type { VisitResult, VisitsPort } from './visits.ts';
import type { VolumeReply, VolumesPort } from './volumes.ts';
import type { GuardReply, WatchdogPort } from './watchdog.ts';
import type { TaskReply, VolumeTasksPort } from './volume-tasks.ts';

/** A port's methods, and the events that its adapter delivers (`never` if it has none). */
export interface HostContract<Port, Event> {
  readonly port: Port;
  readonly event: Event;
}

/** One line per port: `readonly name: HostContract<NamePort, NameEvent>`. */
export interface HostContracts {
  readonly acme: HostContract<AcmePort, AcmeReply>;
  readonly csi: HostContract<CsiPort, CsiEvent>;
  readonly devices: HostContract<DevicesPort, DevicesEvent>;
  readonly diskSpace: HostContract<DiskSpacePort, DiskSpaceReply>;
  readonly dns: HostContract<DnsPort, DnsEvent>;
  readonly floatingIp: HostContract<FloatingIpPort, FloatingIpReply>;
  readonly gpuUse: HostContract<GpuUsePort, GpuSample>;
  readonly imageStore: HostContract<ImageStorePort, ImageStoreEvent>;
  readonly namespaceCgroups: HostContract<NamespaceCgroupsPort, CgroupReading>;
  readonly network: HostContract<ContactsPort, never>;
  readonly paths: HostContract<PathsPort, PathsReply>;
  readonly podNetwork: HostContract<PodNetworkPort, never>;
  readonly probes: HostContract<ProbesPort, ProbeResult>;
  readonly pressure: HostContract<PressurePort, PressureReading>;
  readonly replicatedStorage: HostContract<ReplicatedStoragePort, StorageEvent>;
  readonly room: HostContract<RoomPort, RoomReply>;
  readonly rules: HostContract<RulesPort, boolean>;
  readonly usageHistory: HostContract<UsageHistoryPort, UsageHistoryEvent>;
  readonly visits: HostContract<VisitsPort, readonly VisitResult[]>;
  readonly volumes: HostContract<VolumesPort, VolumeReply>;
  readonly volumeTasks: HostContract<VolumeTasksPort, TaskReply>;
  readonly watchdog: HostContract<WatchdogPort, GuardReply>;
}

export type HostPortName = keyof HostContracts;
export type HostPortOf<Name extends HostPortName> = HostContracts[Name]['port'];
export type HostEventOf<Name extends HostPortName> = HostContracts[Name]['event'];

export type HostPorts = { readonly [Name in HostPortName]?: HostPortOf<Name> };

/** The envelope in which an adapter delivers a host port's event. */
export interface HostEvent<Name extends HostPortName = HostPortName> {
  readonly type: 'host';
  readonly port: Name;
  /** The call that this event completes. Without it, the event goes to the agents that listen to the port. */
  readonly op?: string;
  readonly event: HostEventOf<Name>;
}
