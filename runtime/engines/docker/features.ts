// What the engine's host and configuration allow. Asking is slow, so the answer is kept until the engine restarts.

import type Dockerode from 'dockerode';
import type { EngineFeature } from '../../../cluster/ports/engine-capabilities.ts';
import { featureList, isAtLeast } from '../shared/engine-features.ts';
import { canCreatePodCgroups } from '../shared/pod-cgroup.ts';
import type { CgroupDriver } from '../shared/pod-cgroup.ts';

export interface EngineFeatures {
  readonly seLinux: boolean;
  /** Without the memory controller, the engine discards memory limits. */
  readonly limitsMemory: boolean;
  readonly cgroupDriver: CgroupDriver;
}

interface Info {
  readonly SecurityOptions?: readonly string[] | null;
  readonly MemoryLimit?: boolean;
  readonly CgroupDriver?: string;
}

const known = new WeakMap<Dockerode, Promise<EngineFeatures>>();

/** Containers that start together share one question. A failure is not kept. */
export function featuresOf(docker: Dockerode): Promise<EngineFeatures> {
  const features =
    known.get(docker) ??
    docker.info().then(parse, (error: unknown) => {
      forgetFeatures(docker);
      throw error;
    });
  known.set(docker, features);
  return features;
}

export function forgetFeatures(docker: Dockerode): void {
  known.delete(docker);
}

function parse({
  SecurityOptions: options,
  MemoryLimit: limitsMemory = true,
  CgroupDriver: driver,
}: Info): EngineFeatures {
  const seLinux = options?.some((option) => option.startsWith('name=selinux')) === true;
  return { seLinux, limitsMemory, cgroupDriver: driver === 'systemd' ? driver : 'cgroupfs' };
}

/** `docker` is null while the engine is down; its last version decides then. `isLocal`: it runs on this host's kernel. */
export async function dockerFeatures(
  docker: Dockerode | null,
  version: string,
  isLocal: boolean,
): Promise<EngineFeature[]> {
  const info = (await docker?.info().catch(() => null)) as
    | { CDISpecDirs?: readonly string[] | null; KernelVersion?: string }
    | null
    | undefined;
  return featureList(
    {
      CDI: info ? (info.CDISpecDirs ?? []).length > 0 : isAtLeast(version, 28, 2),
      PodLevelResources: isLocal && canCreatePodCgroups(),
      RecursiveReadOnlyMounts: isAtLeast(version, 25),
    },
    info?.KernelVersion,
  );
}
