// How much memory the host has, and how much of it programs can still get.

import { existsSync, readFileSync } from 'node:fs';

export interface MemoryInfo {
  readonly totalBytes: number;
  /** Includes the caches that yield to programs. */
  readonly availableBytes: number;
}

/**
 * Reads the machine's memory figures from /proc, whose files never block. A figure that the kernel doesn't report is
 * NaN.
 */
export function readMemoryInfo(proc: string = '/proc'): MemoryInfo {
  const text = readFileSync(`${proc}/meminfo`, 'utf8');
  const bytes = (name: string): number => Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(text)?.[1]) * 1024;
  const totalBytes = bytes('MemTotal');
  const availableBytes = bytes('MemAvailable') + reclaimableZfsBytes(proc, totalBytes);
  return { totalBytes, availableBytes: Math.min(totalBytes, availableBytes) };
}

/** ZFS's cache shrinks to its minimum when programs need the memory, but the kernel counts it as used. */
function reclaimableZfsBytes(proc: string, totalBytes: number): number {
  const file = `${proc}/spl/kstat/zfs/arcstats`;
  let text: string;
  try {
    if (!existsSync(file)) return 0;
    text = readFileSync(file, 'utf8');
  } catch {
    return 0;
  }
  const bytes = (name: string): number => Number(new RegExp(`^${name}\\s+\\d+\\s+(\\d+)`, 'm').exec(text)?.[1]);
  // In a system container, meminfo describes the container's share, and the cache is the host's.
  if (bytes('memory_all_bytes') > totalBytes * 1.01) return 0;
  return Math.max(0, bytes('size') - bytes('c_min')) || 0;
}
