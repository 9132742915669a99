// Which container runtime a peer was told to use, and which one it used last.

/** `none` is for a witness. */
export type RuntimeChoice = 'auto' | 'docker' | 'containerd' | 'process' | 'none';

export interface EngineSettings {
  readonly runtime: RuntimeChoice;
  /** The engine that this peer's containers ran in last. Null for the process runtime. */
  readonly engine: string | null;
}

export const containerdPrefix = 'containerd://';

/** `auto` never picks containerd, but stays with it. */
export function usesContainerd({ runtime, engine }: EngineSettings): boolean {
  return runtime === 'containerd' || (runtime === 'auto' && engine?.startsWith(containerdPrefix) === true);
}

/** A failed start can leave the settings naming a runtime that never ran a pod. */
export function runtimeInUse({ runtime, engine }: EngineSettings): RuntimeChoice {
  if (engine !== null) return 'auto';
  return runtime === 'containerd' ? 'process' : runtime;
}
