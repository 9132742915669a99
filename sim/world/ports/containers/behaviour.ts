// What a simulated program does, written into its container's environment:
//
//     SIM_EXIT_AFTER_MS   it ends by itself after so long; without it, it runs until it is stopped
//     SIM_EXIT_CODE       the code with which it ends by itself (0)
//     SIM_FAILS_FIRST     so many of its first attempts end with code 1 instead
//     SIM_OOM             `1`: that end is an out-of-memory kill, code 137
//     SIM_TERM_CODE       the code with which it ends on SIGTERM (143)
//     SIM_IGNORE_TERM     `1`: it takes no notice of SIGTERM
//     SIM_START_ERROR     it can't be started, for this reason
//     SIM_PRINT           what it prints when it starts; lines are separated by `|`
//     SIM_PRINT_LATER     more that it prints, SIM_PRINT_AFTER_MS later
//     SIM_PRINT_ENV       names, separated by `|`: it prints `NAME=value` for each when it starts
//     SIM_MESSAGE         its termination message
//     SIM_WRITES          the files that it writes outside its mounts, separated by `|`
//     SIM_LISTEN          the ports that it listens on, separated by `|`
//     SIM_SERVES_AFTER_MS it fails probes until it has run this long (0)
//     SIM_HANGS_AFTER_MS  from then on probes time out, for SIM_HANGS_FOR_MS or for good
//     SIM_HANGS_FIRST     only so many of its first attempts hang
//     SIM_CPU_MILLI       thousandths of a core that it uses all the time (1)
//     SIM_MEMORY_MIB      MiB of memory that it uses (8)
//     SIM_MEMORY_PEAK_MIB MiB that it uses instead during its first SIM_MEMORY_PEAK_MS
//     SIM_MEMORY_RAMP_MS  how long it takes to allocate its memory (0)
//     SIM_LEAK_MIB_PER_S  MiB that it adds each second (0)
//     SIM_CACHE_MIB       MiB of page cache in its working set, which never make a node short (0)
//     SIM_DISK_MIB        MiB that it has written to its writable layer (0)
//     SIM_FAILING_INDEXES as a pod of an Indexed Job, it ends with code 0 unless its index is among these, separated by
// `|`

import type { ContainerSpec } from '../../../../cluster/ports.ts';

export interface Behaviour {
  readonly exitAfterMs: number | null;
  readonly exitCode: number;
  readonly oom: boolean;
  readonly termCode: number;
  readonly ignoresTerm: boolean;
  readonly startError: string;
  readonly prints: readonly string[];
  readonly printsLater: readonly string[];
  readonly printsAfterMs: number;
  readonly message: string;
  readonly writes: readonly string[];
  readonly listens: readonly number[];
  readonly servesAfterMs: number;
  readonly hangsAfterMs: number;
  readonly hangsForMs: number;
  readonly cpuMilli: number;
  readonly memoryBytes: number;
  readonly memoryCurve?: MemoryCurve;
  readonly diskBytes: number;
}

/** How a program's memory departs from its steady size. */
export interface MemoryCurve {
  readonly peakBytes: number;
  readonly peakMs: number;
  readonly rampMs: number;
  readonly leakBytesPerSecond: number;
  readonly cacheBytes: number;
}

export function behaviourOf(spec: ContainerSpec): Behaviour {
  const env = new Map(spec.env.map(({ name, value }) => [name, value]));
  const words = (name: string): readonly string[] =>
    (env.get(name) ?? '').split('|').filter((word) => word !== '');
  const number = (name: string): number | null => (env.has(name) ? Number(env.get(name)) : null);
  const oom = env.get('SIM_OOM') === '1', fails = spec.attempt < (number('SIM_FAILS_FIRST') ?? 0);
  const isSpared = env.has('SIM_FAILING_INDEXES')
    && !words('SIM_FAILING_INDEXES').includes(env.get('JOB_COMPLETION_INDEX') ?? '');
  return {
    exitAfterMs: number('SIM_EXIT_AFTER_MS'),
    exitCode: fails ? 1 : isSpared ? 0 : number('SIM_EXIT_CODE') ?? (oom ? 137 : 0),
    oom,
    termCode: number('SIM_TERM_CODE') ?? 143,
    ignoresTerm: env.get('SIM_IGNORE_TERM') === '1' && (spec.stopSignal ?? 'SIGTERM') === 'SIGTERM',
    startError: env.get('SIM_START_ERROR') ?? '',
    prints: [
      ...words('SIM_PRINT'),
      ...words('SIM_PRINT_ENV').map((name) => `${name}=${env.get(name) ?? ''}`),
    ],
    printsLater: words('SIM_PRINT_LATER'), printsAfterMs: number('SIM_PRINT_AFTER_MS') ?? 0,
    message: env.get('SIM_MESSAGE') ?? '',
    writes: words('SIM_WRITES'),
    listens: words('SIM_LISTEN').map(Number),
    servesAfterMs: number('SIM_SERVES_AFTER_MS') ?? 0,
    hangsAfterMs: number('SIM_HANGS_AFTER_MS') ?? Infinity,
    hangsForMs: spec.attempt < (number('SIM_HANGS_FIRST') ?? Infinity) ? number('SIM_HANGS_FOR_MS') ?? Infinity : 0,
    cpuMilli: number('SIM_CPU_MILLI') ?? 1,
    memoryBytes: (number('SIM_MEMORY_MIB') ?? 8) * 1024 * 1024,
    memoryCurve: {
      peakBytes: (number('SIM_MEMORY_PEAK_MIB') ?? 0) * 1024 * 1024,
      peakMs: number('SIM_MEMORY_PEAK_MS') ?? 0,
      rampMs: number('SIM_MEMORY_RAMP_MS') ?? 0,
      leakBytesPerSecond: (number('SIM_LEAK_MIB_PER_S') ?? 0) * 1024 * 1024,
      cacheBytes: (number('SIM_CACHE_MIB') ?? 0) * 1024 * 1024,
    },
    diskBytes: (number('SIM_DISK_MIB') ?? 0) * 1024 * 1024,
  };
}
