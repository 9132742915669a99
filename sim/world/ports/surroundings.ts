// What the ports of a host's equipment may know of their world.

import type { PeerId } from '../../../cluster/ids.ts';
import type { HostEvent } from '../../../cluster/ports/host.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { SimEngine } from './replicated/engine.ts';
import type { SimStorage } from './volumes.ts';

export interface Surroundings {
  /** Whether the time of the faults is over. */
  hasHealed(): boolean;
  passes(from: PeerId, to: PeerId): boolean;
  machines(): readonly Host[];
  /** The committed state. */
  state(): State;
}

/** A machine that takes another's place is another object, so it starts with nothing on its disk. */
export interface Host {
  readonly name: string;
  readonly id: PeerId;
  readonly storage: SimStorage;
  readonly engine: SimEngine;
  /** Null while no peer runs. */
  readonly life: { readonly paused: boolean } | null;
}

/** One run of a peer. */
export interface Process {
  readonly machine: Host;
  /** The work is dropped if the process ends first. */
  later(ms: number, work: () => void): void;
  deliver(event: HostEvent): void;
}
