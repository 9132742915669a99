// What the audits hear of a world's machines. An observer only looks.

import type { ContainerFact, RuntimeCall } from '../../cluster/ports.ts';
import type { ProbeRequest, ProbeResult } from '../../cluster/ports/probes.ts';
import type { VolumeCall } from '../../cluster/ports/volumes.ts';
import type { Observed } from './ports/containers.ts';
import type { Note } from './ports/trace.ts';
import type { Life, Machine } from './machine.ts';

export interface Observer {
  /** The peer has handled an event. The checker has not seen the outcome yet. */
  handled(machine: Machine, life: Life): void;
  noted(note: Note): void;
  runtimeCall(machine: Machine, call: RuntimeCall): void;
  container(machine: Machine, what: Observed, container: ContainerFact): void;
  probed(machine: Machine, request: ProbeRequest, result: ProbeResult | null): void;
  volumeCall(machine: Machine, call: VolumeCall): void;
}
