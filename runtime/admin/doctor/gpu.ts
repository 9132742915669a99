// Checks that a machine with an NVIDIA card has what it takes to hand the card to containers.

import { gpuDefect } from '../../../cluster/objects/records/nodes/gpu-fixes.ts';
import type { NvidiaDriver } from '../../../cluster/objects/records/nodes/gpus.ts';
import { cdiDefect, engineNeeded } from '../../../cluster/objects/values/cdi-engines.ts';
import type { CdiEngine } from '../../../cluster/objects/values/cdi-engines.ts';
import { answerOf } from '../../engines/gpus/nvidia-smi.ts';
import type { NvidiaTool } from '../../engines/gpus/nvidia-smi.ts';
import { lookAtNvidia, noNvidia } from '../../engines/gpus/nvidia.ts';
import { hasProgram } from '../../host/command.ts';
import { containersLosingGpus, reloadDamage } from '../../host/gpu-reload.ts';
import { launchNow } from '../../host/launcher.ts';
import { findingsOf } from './finding.ts';
import type { Finding } from './finding.ts';

/** The engine that the peer would use. */
export interface FoundEngine {
  readonly name: CdiEngine;
  /** Null if it doesn't answer. */
  readonly version: string | null;
  readonly hasCdi: boolean;
}

const { ok, warn } = findingsOf('gpu');

/** Without the persistence daemon, the driver first wakes every card. */
const driverTimeoutMs = 20_000;

/** Empty without an NVIDIA card. It only warns, because a node works without its GPU. */
export async function checkGpu(findEngine: () => Promise<FoundEngine>, root: string = '/'): Promise<Finding[]> {
  // The peer writes the CDI file, and a check changes nothing.
  const cdiFile = async () => ({ state: 'ready', groups: [] }) as const;
  const { driver, cards } = await lookAtNvidia({ root, hasCdi: true, smi: askDriver, cdiFile }, noNvidia);
  if (driver === undefined) return [];
  const toolkit: NvidiaDriver = { state: hasProgram('nvidia-ctk') ? 'ready' : 'toolkit-missing' };
  const defects = [gpuDefect(driver, ''), gpuDefect(toolkit, ''), engineDefect(await findEngine())];
  const warnings = defects.flatMap((defect) => (defect === null ? [] : warn(defect.problem, defect.fix)));
  if (warnings.length > 0) return warnings;
  return [ok(`${cards.map(({ model }) => model).join(', ')}, with driver ${driver.version}`)];
}

function engineDefect({ name, version, hasCdi }: FoundEngine): ReturnType<typeof gpuDefect> {
  if (version !== null) return hasCdi ? null : cdiDefect(name, version);
  return {
    problem: `NVIDIA GPUs need ${engineNeeded(name)}, with CDI turned on`,
    fix: "if the distribution's package is older, install the engine from its makers",
  };
}

/** Unlike a child of this process, a program that hangs in the launcher's shell doesn't keep the command from ending. */
const askDriver: NvidiaTool = async (args) => {
  if (!hasProgram('nvidia-smi')) return { ok: false, state: 'missing', detail: '' };
  const { code, stdout, stderr } = await launchNow(['nvidia-smi', ...args], [], driverTimeoutMs);
  return code === -1 ? { ok: false, state: 'hung', detail: stderr } : answerOf(code, stdout, stderr);
};

export async function checkReload(): Promise<Finding[]> {
  const atRisk = await containersLosingGpus();
  if (atRisk.length === 0) return [];
  const message = `installing or upgrading Shoal reloads systemd, which ${reloadDamage(atRisk)}`;
  return [warn(message, 'restart them afterwards, or give them the GPU with `--device nvidia.com/gpu=all`')];
}
