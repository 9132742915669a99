// What users' containers do in a scenario, unless they run a program (see kernel.ts): a container starts, serves after
// its start-up time, and exits if it is an init container or belongs to a pod that runs to completion.

import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerFact, ContainerSpec, PodIdentity } from '../../../cluster/ports.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { ContainerLoad, SimHostOptions } from '../../world/ports/containers.ts';
import { behaviourOf } from '../../world/ports/containers/behaviour.ts';
import type { Behaviour } from '../../world/ports/containers/behaviour.ts';
import { programLimits } from '../../programs/limits.ts';
import type { ImageRule } from '../file/schema.ts';
import type { ProbeAction } from '../../../cluster/ports/probes.ts';
import { containersOf } from '../file/surroundings/objects.ts';
import { pressureLimits } from '../../../cluster/limits/pressure.ts';
import { findPod } from './select.ts';
import { patternOf } from '../file/image-names.ts';

export const defaultTimesMs = { pull: 0, startup: 2_000, init: 1_000, job: 30_000 } as const;

/** Every container writes just enough that a full disk has a pod to evict. */
const logBytes = pressureLimits.reclaimableBytesMin;

export interface Programs {
  readonly host: Partial<SimHostOptions>;
  /** Whether the pod's containers really run and have started up, whatever its status says. */
  isServing(pod: Pod): boolean;
  /** When the last pull, start-up or init container that has begun so far ends. */
  busyUntilMs(): number;
  wasUsed(rule: ImageRule): boolean;
  /** Of the containers so far. */
  images(): string[];
  /** From the first rule that matches the image and sets this field. */
  settingOf<Key extends keyof ImageRule>(image: string, key: Key): ImageRule[Key] | undefined;
  /** When a running container has started up, or will have. */
  servesFromMs(container: ContainerFact): number;
  /** From now on, containers use CPU and answer probes as their requests make them. */
  setLoad(load: ProgramLoad): void;
  setWaits(waits: Waits): void;
  /** What one of its running containers waits for. */
  waitOf(pod: Pod): ProgramWait | undefined;
  /** The longest time from a pod's placement until a container of this image serves, or has done its work. */
  startMs(image: string): number;
  /**
   * Adds the memory of a container's in-flight requests to its usage, and returns how many of those requests use
   * memory.
   */
  chargeRequests(container: ContainerFact): number;
}

/** Each says what a container is waiting for, if anything. */
export interface Waits {
  beforeExit(pod: Pod, container: string): ProgramWait | undefined;
  inProbe(pod: Pod, container: string, action: ProbeAction): ProgramWait | undefined;
}

export interface ProgramWait {
  readonly kind: 'waits-for-service' | 'never-exits';
  readonly text: string;
  /** The field of the pod's spec that has the container. */
  readonly list: 'containers' | 'initContainers';
  /** The id of the Service that the container waits for. */
  readonly service?: string;
}

export interface ProgramLoad extends ContainerLoad {
  /** The requests that it serves or has queued. */
  held(container: string): number;
}

export interface ProgramDependencies {
  state(): State;
  /** Whether a container with this spec really runs a program. */
  runs?(spec: ContainerSpec): boolean;
  readonly runsImages?: boolean;
  nowMs(): number;
  after(ms: number, work: () => void): void;
  /** `isServing` may have changed for this pod. */
  changed(pod: Pod): void;
  ended(pod: Pod, container: ContainerFact): void;
  isPaused(uid: string): boolean;
}

export function createPrograms(rules: readonly ImageRule[], dependencies: ProgramDependencies): Programs {
  const { state, nowMs, after, changed, ended } = dependencies;
  const matchers = rules.map((rule) => ({ rule, pattern: patternOf(rule.match) }));
  const rulesByImage = new Map<string, ImageRule[]>();
  /** Of running containers, by pod uid and container name. */
  const servingFromMs = new Map<string, number>();
  /** The memory that in-flight requests use, by pod uid and container name. */
  const requestBytes = new Map<string, number>();
  /** By pod uid and container name: the last probe that failed because of a Service. */
  const heldProbes = new Map<string, ProbeAction>();
  let waits: Waits | undefined;
  let busyUntilMs = 0;
  let load: ProgramLoad | undefined;

  function settingOf<Key extends keyof ImageRule>(image: string, key: Key): ImageRule[Key] | undefined {
    const matching =
      rulesByImage.get(image) ?? matchers.filter(({ pattern }) => pattern.matches(image)).map(({ rule }) => rule);
    rulesByImage.set(image, matching);
    return matching.find((rule) => rule[key] !== undefined)?.[key];
  }

  function busyFor(ms: number): number {
    busyUntilMs = Math.max(busyUntilMs, nowMs() + ms);
    return ms;
  }

  function startupMs(image: string): number {
    const hasProgram = dependencies.runs !== undefined && settingOf(image, 'program') !== undefined;
    return (
      settingOf(image, 'startup') ??
      (hasProgram || dependencies.runsImages ? programLimits.startMsMax : defaultTimesMs.startup)
    );
  }

  function runMs({ pod, name, image }: ContainerSpec): number | null {
    const spec = findPod(state(), pod)?.spec;
    const init = spec?.initContainers?.find((container) => container.name === name);
    if (init === undefined)
      return spec?.restartPolicy === 'Always' ? null : (settingOf(image, 'run') ?? defaultTimesMs.job);
    return init.restartPolicy === 'Always' ? null : busyFor(settingOf(image, 'run') ?? defaultTimesMs.init);
  }

  function behaviour(spec: ContainerSpec): Behaviour {
    const scripted = behaviourOf(spec);
    const runsProgram = dependencies.runs?.(spec) === true;
    const crashMs = settingOf(spec.image, 'crashAfter');
    const memory = settingOf(spec.image, 'memory');
    return {
      ...scripted,
      diskBytes: scripted.diskBytes || logBytes,
      servesAfterMs: startupMs(spec.image),
      exitAfterMs: scripted.exitAfterMs ?? crashMs ?? (runsProgram ? null : runMs(spec)),
      exitCode: crashMs === undefined ? scripted.exitCode : 1,
      ...(memory && {
        memoryCurve: {
          peakBytes: memory.peak,
          peakMs: startupMs(spec.image),
          rampMs: memory.ramp,
          leakBytesPerSecond: memory.perMinute / 60,
          cacheBytes: memory.cache,
        },
      }),
      get memoryBytes() {
        return (memory?.start ?? scripted.memoryBytes) + (requestBytes.get(`${spec.pod.uid}/${spec.name}`) ?? 0);
      },
    };
  }

  function notify(identity: PodIdentity): void {
    const pod = findPod(state(), identity);
    if (pod !== null) changed(pod);
  }

  return {
    host: {
      behaviourOf: behaviour,
      load: () => load,
      waitOf({ pod: identity, name }, request) {
        // The kernel still accepts connections for a frozen process.
        const isKernelEnough = request?.action.type === 'tcp' || request?.action.type === 'listens';
        if (dependencies.isPaused(identity.uid) && !isKernelEnough) return 'the container does not answer';
        const pod = waits && findPod(state(), identity);
        if (!pod) return undefined;
        if (request === undefined) return waits?.beforeExit(pod, name)?.text;
        const wait = waits?.inProbe(pod, name, request.action);
        if (wait !== undefined) heldProbes.set(`${identity.uid}/${name}`, request.action);
        return wait?.text;
      },
      pullMs: (image, cached) => (cached ? 0 : busyFor(settingOf(image, 'pull') ?? defaultTimesMs.pull)),
      observe(what, container) {
        const { pod, name, image, attempt } = container;
        const key = `${pod.uid}/${name}`;
        if (what !== 'started') {
          servingFromMs.delete(key);
          requestBytes.delete(key);
          const owner = findPod(state(), pod);
          if (owner !== null) ended(owner, container);
          return notify(pod);
        }
        // A crash loop is not progress worth waiting for.
        if (attempt === 0) busyFor(startupMs(image));
        servingFromMs.set(key, nowMs() + startupMs(image));
        after(startupMs(image), () => notify(pod));
      },
    },
    isServing: ({ metadata, spec }) =>
      spec.containers.every(({ name }) => (servingFromMs.get(`${metadata.uid}/${name}`) ?? Infinity) <= nowMs()),
    busyUntilMs: () => busyUntilMs,
    settingOf,
    servesFromMs: ({ pod, name }) => servingFromMs.get(`${pod.uid}/${name}`) ?? Infinity,
    setWaits(given) {
      waits = given;
    },
    waitOf: (pod) =>
      containersOf(pod.spec)
        .map(({ name }) => {
          const key = `${pod.metadata.uid}/${name}`;
          const probe = heldProbes.get(key);
          return probe
            ? waits?.inProbe(pod, name, probe)
            : servingFromMs.has(key)
              ? waits?.beforeExit(pod, name)
              : undefined;
        })
        .find(Boolean),
    setLoad(given) {
      load = given;
    },
    startMs: (image) =>
      (settingOf(image, 'pull') ?? defaultTimesMs.pull) + startupMs(image) + (settingOf(image, 'run') ?? 0),
    chargeRequests({ id, pod, name, image }) {
      const perRequest = settingOf(image, 'memory')?.perRequest;
      if (!perRequest) return 0;
      const requests = load?.held(id) ?? 0;
      requestBytes.set(`${pod.uid}/${name}`, perRequest * requests);
      return requests;
    },
    wasUsed: (rule) => [...rulesByImage.values()].some((matching) => matching.includes(rule)),
    images: () => [...rulesByImage.keys()],
  };
}
