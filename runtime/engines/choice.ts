// Which container runtime a peer was told to use, and which one it used last.

export type RuntimeChoice = 'auto' | 'docker' | 'containerd' | 'process';

export const containerdPrefix = 'containerd://';

/** `auto` never picks containerd, but stays with it. */
export function usesContainerd({ runtime, engine }: { runtime: RuntimeChoice; engine: string | null }): boolean {
  return runtime === 'containerd' || (runtime === 'auto' && engine?.startsWith(containerdPrefix) === true);
}
