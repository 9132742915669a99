// Connects a scenario's cluster to the kernel that runs users' programs. Scenarios without programs don't load it.

import type { ContainerSpec } from '../../../../cluster/ports.ts';
import { observeDisks } from '../../../programs/kernel/activity.ts';
import type { Activity } from '../../../programs/kernel/activity.ts';
import { fileForCommand } from '../../../programs/kernel/command.ts';
import type { Kernel, KernelOptions, Program } from '../../../programs/kernel/kernel.ts';
import type { LinuxSetup } from '../../../programs/linux/container.ts';
import { outcomesOf } from '../../../programs/protocol/outcomes.ts';
import type { NodeSetup } from '../../../world/machine.ts';
import type { ProgramRunner } from '../../../world/ports/containers/program.ts';
import { keysOf } from '../../../world/setup.ts';
import type { Cluster } from './cluster.ts';

export interface KernelSetup {
  /** Other scenarios do without the keys that sign pods' tokens. */
  readonly keys: NodeSetup['founding'];
  create(cluster: Cluster, epochMs: number): Kernel;
  runnerOn(node: string, cluster: () => Cluster): ProgramRunner;
}

/** All seeds of one date share them, because making them is slow. */
let founded: { readonly dateMs: number | undefined; readonly keys: NodeSetup['founding'] } | undefined;

export async function loadKernel(setup: LinuxSetup | undefined, dateMs?: number): Promise<KernelSetup> {
  const { createKernel } = await import('../../../programs/kernel/kernel.ts');
  const linux = setup && (await loadLinux(setup));
  if (founded === undefined || founded.dateMs !== dateMs) founded = { dateMs, keys: keysOf(0, false, dateMs) };
  return {
    keys: founded.keys,
    create({ world, state, programs, notes, spec, events }, epochMs) {
      function programOf({ image, command, args }: ContainerSpec): Program | undefined {
        if (setup?.images.has(image)) return undefined;
        const other = fileForCommand(programs.settingOf(image, 'commands'), [...command, ...args]);
        const file = other ?? programs.settingOf(image, 'program');
        if (file === undefined) return undefined;
        return { file, isForCommand: other !== undefined };
      }
      const startMsOf = ({ image }: ContainerSpec): number | undefined => programs.settingOf(image, 'startup');
      const outcomes = outcomesOf(spec.seed, spec.outcomes);
      const fileSystem = spec.fileSystem ?? 'ext4';
      if (fileSystem === 'posix')
        notes.add('with "fileSystem: posix", a power cut may lose more than it would on ext4');
      const onActivity = (activity: Activity): void => void events.emit('activity', activity);
      const watcher = { onActivity, debuggingOf: spec.debuggingOf };
      const diskObserver = { ...observeDisks(onActivity), ...(spec.keeps && { keeps: spec.keeps }) };
      // Only the failures that 0.9.0 saved have a record without a release.
      const isSavedBy09 = spec.recorded !== undefined && spec.recorded.release === undefined;
      return createKernel({
        holds: spec.holds,
        pollingLoops: spec.pollingLoops,
        watcher,
        diskObserver,
        outcomes,
        fileSystem,
        lacksDataJournal: isSavedBy09,
        world,
        epochMs,
        state,
        programOf,
        startMsOf,
        linux,
        notes,
      });
    },
    runnerOn: (node, cluster) => ({
      start: (container) => cluster().kernel?.start(cluster().machine(node), container),
      cutPower: () => cluster().kernel?.cutPower(cluster().machine(node)),
    }),
  };
}

async function loadLinux(setup: LinuxSetup): Promise<KernelOptions['linux']> {
  const { linuxContainers } = await import('../../../programs/linux/container.ts');
  return (parts) => linuxContainers(parts, setup);
}
