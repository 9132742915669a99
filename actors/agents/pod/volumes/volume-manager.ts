// The kubelet's entry point to volumes: sets them up for pods, mounts them into containers and removes them.

import type { Pod } from '../../../../cluster/objects/types.ts';
import { isApiAccessVolume } from '../../../../cluster/objects/volumes.ts';
import type { ContainerSpec } from '../../../../cluster/ports.ts';
import type { Concerns } from '../../../../cluster/state/concerns.ts';
import type { Recorder } from '../../../core/recorder.ts';
import type { PeerServices, RuntimeResult } from '../../../core/services.ts';
import { runtimeOf } from '../runtime-fit.ts';
import { callEach, callVolumes, hasVolumesPort, writesEtcFiles } from './calls.ts';
import { createClaimGate } from './claim-gate.ts';
import { mountsLastingVolume, planMountPoints, planMounts } from './container-mounts.ts';
import type { MountPlan } from './container-mounts.ts';
import { createCsiVolumes } from './csi/node-volumes.ts';
import { filesInMemoryBytes, measureFootprint } from './footprint.ts';
import type { Footprint } from './footprint.ts';
import { createPodVolumes } from './pod-volumes.ts';
import type { MountFailed, PodVolumes, PullImage } from './pod-volumes.ts';
import { mountedVolumes } from './wanted.ts';
import { measureEmptyDirs } from './measure.ts';
import { hasFeature } from '../../../core/kubelet-settings.ts';
import { capabilitiesOf } from '../../../../cluster/ports/engine-capabilities.ts';
import { isOfProject } from '../../../../cluster/objects/records/projects/project-runs.ts';

/** Callbacks are called synchronously if there is nothing to wait for. */
export interface VolumeManager {
  /** Retries until every volume is set up, then calls `ready` and keeps the volumes current. */
  setUp(pod: Pod, ready: () => void, failed?: MountFailed): void;
  /** Adds the container's mounts to its spec and creates it in the runtime. */
  createContainer(pod: Pod, podIP: string, spec: ContainerSpec, done: (result: RuntimeResult) => void): void;
  /** Fails the calls of `createContainer` that still wait for a volume. The runtime hasn't heard of those. */
  cancelCreations(uid: string): void;
  /** Call once none of the pod's containers will run again. It waits for CSI drivers. If the rest fails, `sweep` retries. */
  tearDown(uid: string, done: () => void): void;
  /** The pod's actor has failed. Its volumes stay on the node, as they do over a restart of the peer. */
  forget(uid: string): void;
  /** Removes leftovers, except those of pods that are set up or that `keep` names. */
  sweep(keep: (uid: string) => boolean): void;
  /** The space that the pod's emptyDir volumes use, by name. */
  measure(uid: string, done: (bytes: Readonly<Record<string, number>>) => void): void;
  /** The rest of what the pod has in the peer's directory. */
  footprint(uid: string, isThorough: boolean, done: (footprint: Footprint) => void): void;
  /** The size of the pod's Secrets, tokens and other generated files in memory. */
  memoryBytes(uid: string): number;
  changes(concerns: Concerns): void;
  /** A CSI driver registered or went away. */
  driversChanged(): void;
  stop(): void;
}

/** `servicesOf` gives the services of a pod's actor. Its volumes run on them, so that they fail and restart with it. */
export function createVolumeManager(
  services: PeerServices,
  recorder: Recorder,
  pull?: PullImage,
  servicesOf: (uid: string) => PeerServices | undefined = () => undefined,
): VolumeManager {
  const active = new Map<string, PodVolumes>();
  /** Pods with files on the node, from an earlier run of the peer or a failed tear-down. */
  const leftovers = new Set<string>();
  /** Pods that have ended but may still have leftovers. Those go even though the pod's object stays. */
  const ended = new Set<string>();
  /** The calls of `createContainer` that wait for their pod's volumes. */
  const creations = new Set<{ readonly uid: string; done(result: RuntimeResult): void }>();
  const csi = createCsiVolumes(services, recorder);
  const gate = createClaimGate(() => [...active.values()].map((volumes) => volumes.pod()));
  let listed = !hasVolumesPort(services),
    knowsLeftovers = listed;

  /** Without the port, a pod runs without its automatic token rather than not at all. */
  const needsVolumes = (pod: Pod): boolean =>
    mountedVolumes(pod).some((volume) => hasVolumesPort(services) || !isApiAccessVolume(volume));

  const ownerOf = (pod: Pod): PeerServices => servicesOf(pod.metadata.uid) ?? services;

  function volumesOf(pod: Pod): PodVolumes {
    const volumes = active.get(pod.metadata.uid) ?? createPodVolumes(ownerOf(pod), recorder, pod, pull, csi, gate);
    active.set(pod.metadata.uid, volumes);
    return volumes;
  }

  function retryClaims(): void {
    for (const volumes of active.values()) volumes.neighborsChanged();
  }

  function tearDown(uid: string, done: () => void): void {
    const volumes = active.get(uid);
    const isLeftover = leftovers.delete(uid);
    if (knowsLeftovers) ended.delete(uid);
    else ended.add(uid);
    if (volumes === undefined && !isLeftover) return csi.release(uid, done);
    active.delete(uid);
    gate.leave(uid);
    retryClaims();
    const release = (): void => csi.release(uid, () => remove(uid, volumes, done));
    if (volumes === undefined) release();
    else volumes.stop(release);
  }

  function remove(uid: string, volumes: PodVolumes | undefined, done: () => void): void {
    callVolumes(services, { call: 'tear-down', pod: uid }, (reply) => {
      if (!reply.ok && hasVolumesPort(services)) {
        leftovers.add(uid);
        ended.add(uid);
        services.trace('volumes', 'tear-down-failed', { uid, message: reply.message });
        if (volumes !== undefined) recorder.event(volumes.pod(), 'Warning', 'FailedUnmount', reply.message);
      }
      done();
    });
  }

  function sweep(keep: (uid: string) => boolean): void {
    for (const uid of [...leftovers].sort()) {
      if (!active.has(uid) && (ended.has(uid) || !keep(uid))) tearDown(uid, () => {});
    }
    csi.sweep((uid) => active.has(uid) || keep(uid));
    if (listed) return;
    listed = true;
    callVolumes(services, { call: 'list' }, (reply) => {
      listed = reply.ok;
      if (!reply.ok) return;
      for (const uid of reply.pods ?? []) leftovers.add(uid);
      for (const uid of ended) if (!leftovers.has(uid)) ended.delete(uid);
      knowsLeftovers = true;
      sweep(keep);
    });
  }

  return {
    tearDown,
    sweep,
    forget(uid) {
      const volumes = active.get(uid);
      active.delete(uid);
      if (hasVolumesPort(services)) leftovers.add(uid);
      volumes?.stop();
      for (const creation of creations) if (creation.uid === uid) creations.delete(creation);
    },
    driversChanged: csi.driversChanged,
    setUp(pod, ready, failed) {
      if (needsVolumes(pod)) return volumesOf(pod).whenReady(ready, failed);
      // An adopted pod's resolv.conf has to stay current too.
      if (pod.status?.podIP !== undefined && writesEtcFiles(services)) volumesOf(pod).changed();
      ready();
    },
    createContainer(pod, podIP, spec, done) {
      if (!needsVolumes(pod) && !writesEtcFiles(services)) {
        return ownerOf(pod).runtime({ call: 'create-container', container: spec }, done);
      }
      const volumes = volumesOf(pod);
      const creation = { uid: pod.metadata.uid, done };
      creations.add(creation);
      const create = (imageVolumes: readonly string[]): void =>
        volumes.prepare(
          pod,
          podIP,
          (status) => {
            if (!creations.delete(creation)) return;
            if (active.get(pod.metadata.uid) !== volumes) return done(configError("the pod's volumes were removed"));
            const plan = planMounts(
              pod,
              spec,
              status,
              hasFeature(services.self.kubelet, 'RecursiveReadOnlyMounts'),
              imageVolumes,
            );
            if ('error' in plan) return done(configError(plan.error));
            createWithMounts(ownerOf(pod), pod.metadata.uid, spec, plan, (result) => {
              if (!result.ok) volumes.invalidate();
              done(result);
            });
          },
          spec.sandbox,
        );
      if (!mayHideData(services, pod, spec)) return create([]);
      ownerOf(pod).runtime({ call: 'image-volumes', image: spec.image }, (result) => {
        if (!creations.has(creation)) return;
        if (result.ok) return create(JSON.parse(result.value) as string[]);
        creations.delete(creation);
        done(result);
      });
    },
    cancelCreations(uid) {
      for (const creation of [...creations].filter((each) => each.uid === uid)) {
        creations.delete(creation);
        creation.done(configError('the pod was stopped while it waited for its volumes'));
      }
    },
    measure(uid, done) {
      const pod = active.get(uid)?.pod();
      if (pod === undefined) done({});
      else measureEmptyDirs(services, recorder, pod, done);
    },
    footprint: (uid, isThorough, done) =>
      measureFootprint(services, uid, active.get(uid)?.prepared() ?? [], isThorough, done),
    memoryBytes: (uid) => filesInMemoryBytes(active.get(uid)?.prepared() ?? []),
    changes(concerns) {
      const { pods, references, tokenKeys, csiDrivers, volumes: changed = [] } = concerns;
      csi.changes(concerns);
      if (csiDrivers)
        for (const volumes of active.values())
          if (volumes.pod().spec.volumes?.some((each) => each.csi)) volumes.changed();
      if (changed.length > 0) for (const volumes of active.values()) volumes.recordChanged();
      for (const { object } of pods.get(services.self.name) ?? []) {
        const pod = object as Pod;
        if (pod.spec.volumes !== undefined) active.get(pod.metadata.uid)?.changed(pod);
      }
      if (pods.has(services.self.name)) retryClaims();
      if (references.size === 0 && !tokenKeys) return;
      for (const volumes of active.values()) {
        const { metadata, spec } = volumes.pod();
        if (spec.volumes !== undefined && (tokenKeys || references.has(metadata.namespace ?? ''))) volumes.changed();
      }
    },
    stop() {
      const all = [...active.values()];
      active.clear();
      csi.stop();
      for (const volumes of all) volumes.stop();
    },
  };
}

/** Whether an image's `VOLUME` could hide part of a lasting volume. `shoal deploy` has settled that for its services. */
const mayHideData = ({ self }: PeerServices, pod: Pod, { name }: ContainerSpec): boolean =>
  capabilitiesOf(runtimeOf(self.nodeInfo)).imageVolumes && !isOfProject(pod) && mountsLastingVolume(pod, name);

function createWithMounts(
  services: PeerServices,
  uid: string,
  spec: ContainerSpec,
  plan: MountPlan,
  done: (result: RuntimeResult) => void,
): void {
  const mounts = [...plan.mounts],
    devices = [...(spec.devices ?? []), ...plan.devices];
  let error: string | null = null;
  callEach(
    services,
    plan.subPaths,
    ({ volume, mount }, reply) => {
      if (reply.ok) mounts.push({ ...mount, source: reply.path ?? '' });
      else
        error ??= `failed to prepare subPath for volumeMount "${volume}" of container "${spec.name}": ${reply.message}`;
    },
    () => {
      const calls =
        error === null ? planMountPoints(uid, spec, mounts, (target) => plan.fileTargets.includes(target)) : [];
      callEach(
        services,
        calls.map((call) => ({ call })),
        ({ call }, reply) => {
          if (!reply.ok)
            error ??= `failed to create the mount point "${call.path}" of container "${spec.name}": ${reply.message}`;
        },
        () => {
          // These come from device plugins. A volume at the same place wins.
          mounts.push(...(spec.mounts ?? []).filter(({ target }) => !mounts.some((mount) => mount.target === target)));
          if (error === null)
            services.runtime(
              { call: 'create-container', container: { ...spec, mounts, ...(devices.length > 0 && { devices }) } },
              done,
            );
          else done(configError(error));
        },
      );
    },
  );
}

const configError = (message: string): RuntimeResult => ({
  ok: false,
  failure: { reason: 'CreateContainerConfigError', message, retry: true },
});
