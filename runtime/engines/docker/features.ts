// What the engine's host and configuration allow. Asking is slow, so the answer is kept until the engine restarts.

import type Dockerode from 'dockerode';

export interface EngineFeatures {
  readonly seLinux: boolean;
  /** Without the memory controller, the engine discards memory limits. */
  readonly limitsMemory: boolean;
}

interface Info { readonly SecurityOptions?: readonly string[] | null; readonly MemoryLimit?: boolean }

const known = new WeakMap<Dockerode, Promise<EngineFeatures>>();

/** Containers that start together share one question. A failure is not kept. */
export function featuresOf(docker: Dockerode): Promise<EngineFeatures> {
  const features = known.get(docker) ?? docker.info().then(parse, (error: unknown) => {
    forgetFeatures(docker);
    throw error;
  });
  known.set(docker, features);
  return features;
}

export function forgetFeatures(docker: Dockerode): void {
  known.delete(docker);
}

function parse({ SecurityOptions: options, MemoryLimit: limitsMemory = true }: Info): EngineFeatures {
  return { seLinux: options?.some((option) => option.startsWith('name=selinux')) === true, limitsMemory };
}
