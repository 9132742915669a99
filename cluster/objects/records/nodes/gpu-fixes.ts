// What is wrong with a node's NVIDIA driver, and how to fix it. The status and `shoal doctor` say the same.

import { cdiDefect } from '../../values/cdi-engines.ts';
import type { DriverState, NvidiaDriver } from './gpus.ts';

export interface GpuDefect {
  readonly problem: string;
  readonly fix: string;
}

type Trouble = Exclude<DriverState, 'ready' | 'cdi-off'>;

const reboot = 'reboot that machine with `shoal reboot`';

const defects: Readonly<Record<Trouble, GpuDefect>> = {
  missing: { problem: "NVIDIA's driver is not installed", fix: `install it, with \`nvidia-smi\`, and ${reboot}` },
  late: {
    problem: "NVIDIA's kernel module is not loaded",
    fix: 'run `modprobe nvidia` there; if that fails, build the module for the running kernel, and sign it under Secure Boot',
  },
  mismatch: { problem: "NVIDIA's driver was upgraded, and the kernel still runs the old one", fix: reboot },
  hung: { problem: "NVIDIA's driver doesn't answer", fix: `look for Xid errors in \`dmesg\` there, and ${reboot}` },
  failed: {
    problem: "NVIDIA's driver fails",
    fix: `look for Xid errors in \`dmesg\` there, check the card's power and cooling, and ${reboot}`,
  },
  'toolkit-missing': {
    problem: 'the NVIDIA Container Toolkit is not installed',
    fix: "install the package nvidia-container-toolkit from NVIDIA's repository",
  },
  'toolkit-failed': {
    problem: 'the NVIDIA Container Toolkit fails',
    fix: 'run `nvidia-ctk cdi generate` there to see why, and upgrade the toolkit if it is older than the driver',
  },
};

/** Null if the driver is ready. `runtime` is as in a Node's status, such as `docker://26.1.5`. */
export function gpuDefect({ state, detail }: NvidiaDriver, runtime: string): GpuDefect | null {
  if (state === 'ready') return null;
  if (state === 'cdi-off') {
    const version = /\d+(\.\d+)+/.exec(runtime)?.[0] ?? '';
    return cdiDefect(runtime.startsWith('containerd') ? 'containerd' : 'docker', version);
  }
  const { problem, fix } = defects[state];
  // In the other states, the tool only repeats the problem.
  const isTelling = state === 'failed' || state === 'toolkit-failed';
  return { problem: isTelling && detail ? `${problem} (${detail})` : problem, fix };
}
