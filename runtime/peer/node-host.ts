// Opens and closes the ports that run pods on this machine. Members and workers have the same ones.

import { extname, join, resolve } from 'node:path';
import type { PeerConfig } from '../../actors/core/core.ts';
import type { ContainersPort, PeerEvent, Ports } from '../../cluster/ports.ts';
import type { State } from '../../cluster/state/state.ts';
import { openLogKeeper } from '../engines/kept-logs/keeper.ts';
import { openContainers } from '../engines/containers.ts';
import { openDevices } from '../engines/devices.ts';
import { createGpuUse } from '../engines/gpu-use.ts';
import { requireSharedFiles } from '../engines/docker/engine-files.ts';
import { standardCdiDirs } from '../engines/gpus/finder.ts';
import type { ClusterImages } from '../engines/images/pod-images.ts';
import { createProbes } from '../engines/probes.ts';
import { createFlowStreams } from '../engines/probes/flow-streams.ts';
import { createPodLogs } from '../engines/shared/pod-logs.ts';
import { containerProcesses, createWatchdog, watchdogDir } from '../engines/watchdog.ts';
import { isSystemService } from '../host/command.ts';
import { createClock } from '../host/clock.ts';
import { openLogDirs } from '../host/kubelet-dirs.ts';
import { withKubeletProcess } from '../host/kubelet-process.ts';
import { atLevel } from '../host/logging.ts';
import { createPressure, thresholdOf } from '../host/pressure.ts';
import { createRandomPort } from '../host/random.ts';
import { withRoomAsync } from '../host/room.ts';
import { createDns, loopbackDnsAddress } from '../network/dns.ts';
import { createFloatingIps } from '../network/floating-ip.ts';
import { createPaths } from '../network/paths.ts';
import { passBridgeThroughNetfilter } from '../network/podnetwork/bridge-netfilter.ts';
import { createCsi } from '../storage/csi.ts';
import { createReplicatedStorage } from '../storage/replicated.ts';
import { frontRecords } from '../storage/replicated/paths.ts';
import { createVolumeTasks } from '../storage/tasks.ts';
import { createUsageHistory } from '../storage/usage-history.ts';
import { createRoom } from '../storage/deleted-room.ts';
import { createVolumes } from '../storage/volumes.ts';
import { prepareKubeletRoot } from './kubelet-root.ts';
import { kubeletSettings } from './kubelet-settings.ts';
import { createRulesPort } from '../network/rules.ts';
import { listensEverywhere, openTraffic } from './network-settings.ts';
import { nodeConfig } from './node-config.ts';
import { writeSettings } from './settings.ts';
import type { Settings } from './settings.ts';
import { openSharingPorts } from './sharing-ports.ts';
import { traceTo } from './trace.ts';

const stopVolumesProgram = join(import.meta.dirname, `stop-volumes-main${extname(import.meta.filename)}`);

export interface NodeHostOptions {
  readonly dir: string;
  readonly given: Settings;
  readonly peerId: string;
  readonly imageStore: ClusterImages;
  state(): State;
  deliver(event: PeerEvent): void;
  log(line: string): void;
}

export interface NodeHost {
  /** The given ones, with the engine that was found. */
  readonly settings: Settings;
  readonly config: PeerConfig;
  readonly ports: Omit<Ports, 'network' | 'disk' | 'clients' | 'outbound'>;
  close(): Promise<void>;
}

export async function openNodeHost({
  dir,
  given,
  peerId,
  imageStore,
  state,
  deliver,
  log,
}: NodeHostOptions): Promise<NodeHost> {
  const warn = atLevel(log, 'warn');
  const flows = createFlowStreams((): ContainersPort => containers);
  const traffic = await openTraffic(given, peerId, warn, dir);
  const dirs = { dir, settings: given, log: warn },
    logDirs = await withRoomAsync(dir, () => openLogDirs(dirs));
  const keeper = await openLogKeeper({
    dir: join(dir, 'kept-logs'),
    reservedBytes: (capacity) => thresholdOf(given.evictionHard, 'nodefs.available', capacity),
    engine: (): ContainersPort => containers,
    state,
    deliver,
    warn,
  });
  const containers = await withRoomAsync(dir, () =>
    openContainers({
      podNetwork: traffic,
      endpoint: given.runtimeEndpoint,
      images: imageStore,
      podLogs: createPodLogs(logDirs, warn),
      thresholds: given.evictionHard,
      choice: given.runtime,
      engine: given.engine,
      dir: join(dir, 'runtime'),
      owner: peerId,
      hostIP: given.hostIP,
      deliver: flows.intercept(keeper.deliver),
      log,
    }),
  );
  const probes = createProbes({ flows, reaches: () => traffic.reachesPods, listens: traffic.listens, deliver });
  const { files, features } = containers;
  if (files !== undefined) await withRoomAsync(dir, () => requireSharedFiles(files, dir));
  const settings = { ...given, engine: containers.engine };
  if (settings.engine !== given.engine) writeSettings(dir, settings);
  if (settings.engine !== null) passBridgeThroughNetfilter(warn);
  const kubeletRoot = await withRoomAsync(dir, () => prepareKubeletRoot(dirs, files));
  const kubelet = {
    ...(await kubeletSettings(dir, settings, containers.name, warn)),
    rootDir: kubeletRoot.path,
    features,
  };
  const cdiDirs = features.includes('CDI') ? null : standardCdiDirs;
  const gpus = settings.engine === null ? undefined : { hasCdi: cdiDirs === null };
  const devices = await openDevices({ dir, kubeletRoot: kubeletRoot.path, cdiDirs, gpus, deliver, log });
  const clock = createClock(deliver);
  const dns = createDns({ deliver, log });
  if (settings.engine === null && process.getuid?.() === 0) dns.setAddress(loopbackDnsAddress(peerId));
  traffic.onGateway(dns.setAddress);
  const pressure = createPressure({
    dir,
    storage: containers.storage,
    thresholds: settings.evictionHard,
    processesOf: containerProcesses(containers.name, join(dir, 'runtime')),
    deliver,
    ...(kubeletRoot.holdsVolumes && { podsDir: kubeletRoot.path }),
  });
  const watchdog = createWatchdog({
    runtime: containers.name,
    runtimeDir: join(dir, 'runtime'),
    owner: peerId,
    nowMs: clock.nowMs,
    deliver,
    frontRecords: (volume) => frontRecords(dir, volume),
  });
  const stopCommand = [process.execPath, stopVolumesProgram, resolve(dir), watchdogDir(join(dir, 'runtime'), peerId)];
  const replicatedStorage = createReplicatedStorage({
    dir,
    hostIP: settings.hostIP,
    addressBehindNat: traffic.addressBehindNat,
    scope: isSystemService() ? { stopCommand, warn } : undefined,
    deliver,
  });
  const csi = createCsi({ dir, kubeletRoot: kubeletRoot.path, deliver, log: warn });
  const paths = createPaths({
    name: settings.name,
    hostIP: settings.hostIP,
    onHost: settings.engine === null,
    bridge: traffic.bridge,
    trialSite: traffic.trialSite,
    deliver,
    warn,
  });
  const floatingIp = createFloatingIps({
    hostIP: settings.hostIP,
    isLimited: traffic.isLimited,
    listensEverywhere: listensEverywhere(settings),
    deliver,
  });
  const usageHistory = createUsageHistory({
    dir: join(dir, 'usage-history'),
    dial: (sandbox, port) => flows.open({ kind: 'dial', sandbox, port }),
    deliver,
    warn,
  });
  const volumes = createVolumes({ dir, kubeletRoot, engine: containers.files, deliver, log: warn });
  const sharing = openSharingPorts({ dir, settings, owner: peerId, storage: containers.storage, deliver, log });
  return {
    settings,
    config: { ...nodeConfig(dir, settings, containers.version), kubelet },
    ports: {
      podNetwork: traffic,
      floatingIp,
      devices,
      dns,
      probes,
      pressure,
      usageHistory,
      gpuUse: createGpuUse(deliver),
      watchdog,
      replicatedStorage,
      csi,
      ...(paths && { paths }),
      clock,
      random: createRandomPort(),
      containers: withKubeletProcess({ ...containers, ...keeper.port }, kubeletRoot.path),
      traffic,
      rules: createRulesPort(traffic, deliver),
      volumeTasks: createVolumeTasks({
        dir,
        thresholds: given.evictionHard,
        pidsOf: containerProcesses(containers.name, join(dir, 'runtime')),
        deliver,
      }),
      volumes,
      room: createRoom({ dir, thresholds: given.evictionHard, deliver }),
      ...sharing.ports,
      trace: { event: traceTo(log, settings.logLevel === 'debug') },
    },
    async close() {
      await floatingIp.close();
      keeper.close();
      devices.close();
      probes.close();
      paths?.close();
      watchdog.close();
      replicatedStorage.close();
      csi.close();
      await Promise.all([traffic.close(), containers.close(), usageHistory.close(), sharing.close()]);
      clock.close();
    },
  };
}
