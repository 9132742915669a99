// What each container engine can do. Callers ask for a capability, never for an engine's name.
//
// The declarations live in the core because the scheduler needs them for other nodes, of which it knows only the name.

import type { ContainersPort } from './containers.ts';

export interface EngineCapabilities {
  /** Runs images from registries. Every engine runs Shoal's built-in images. */
  readonly images: boolean;
  /** Runs the host's own programs, under the image name `shoal.dev/host`. */
  readonly hostPrograms: boolean;
  /** Separates containers from the host, and so can apply security contexts, profiles and sysctls. */
  readonly isolation: boolean;
  /** Mounts an unnamed volume at each `VOLUME` of an image, unless something else is mounted at that very path. */
  readonly imageVolumes: boolean;
  /** Has handlers for RuntimeClasses. */
  readonly runtimeHandlers: boolean;
  readonly pidLimits: boolean;
  /** A container's id is part of its cgroup's path, which lets the fencing watchdog find its processes. */
  readonly cgroupsById: boolean;
}

/** These also depend on the engine's version and its host, so each node finds out for itself and says so on its Node. */
export type EngineFeature = 'CDI' | 'PodLevelResources' | 'RecursiveReadOnlyMounts' | 'UserNamespaces';

/** Lists a node's features, separated by commas. */
export const engineFeaturesAnnotation = 'shoal.dev/runtime-features';

/** The runtime of a witness, which needs none. */
export const noRuntime = 'none';

const containerEngine: EngineCapabilities = {
  images: true,
  hostPrograms: false,
  isolation: true,
  imageVolumes: true,
  runtimeHandlers: true,
  pidLimits: true,
  cgroupsById: true,
};
const unrestricted: EngineCapabilities = { ...containerEngine, hostPrograms: true, imageVolumes: false };

const declared = new Map<string | undefined, EngineCapabilities>(
  Object.entries({
    docker: containerEngine,
    containerd: containerEngine,
    process: {
      images: false,
      hostPrograms: true,
      isolation: false,
      imageVolumes: false,
      runtimeHandlers: false,
      pidLimits: false,
      cgroupsById: false,
    },
    simulated: unrestricted,
    [noRuntime]: {
      images: false,
      hostPrograms: false,
      isolation: false,
      imageVolumes: false,
      runtimeHandlers: false,
      pidLimits: false,
      cgroupsById: false,
    },
  } satisfies Record<ContainersPort['name'] | typeof noRuntime, EngineCapabilities>),
);

/** An unknown engine, such as one of a later release, is offered every pod. Its own node refuses what it can't run. */
export function capabilitiesOf(engine: string | undefined): EngineCapabilities {
  return declared.get(engine) ?? unrestricted;
}
