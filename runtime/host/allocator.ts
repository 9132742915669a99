// How glibc's allocator is set up for a peer. It reads this when the process starts, so whoever starts a peer passes it:
// `cli/shoal`, the systemd unit and `shoal dev`. A user's own GLIBC_TUNABLES takes precedence.

/**
 * By default each of V8's threads keeps an arena of its own, and the first large buffer that is freed raises the size
 * below which freed memory stays with the process. Both hold on to what start-up needed only once.
 */
export const allocatorSettings =
  'glibc.malloc.arena_max=1:glibc.malloc.mmap_threshold=262144:glibc.malloc.trim_threshold=2097152';

export const peerEnvironment = (): NodeJS.ProcessEnv => ({ GLIBC_TUNABLES: allocatorSettings, ...process.env });

/** The programs that a peer starts, such as QEMU, keep their own defaults. */
export function withholdAllocatorSettings(): void {
  if (process.env['GLIBC_TUNABLES'] === allocatorSettings) delete process.env['GLIBC_TUNABLES'];
}
