// The devices port on Kubernetes' device plugin API.
//
// A grant is on disk before its container is created, so a restarted peer never hands a device out twice.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DeviceAccess, DeviceRequest, DevicesEvent, DevicesPort } from '../../cluster/ports/devices.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import { writeOwnFile } from '../host/ownership.ts';
import { watchPlugins } from '../host/plugin-registry.ts';
import type { Grant } from './devices/allocator.ts';
import { listenForPlugins } from './devices/kubelet-socket.ts';
import { apiVersion } from './devices/messages.ts';
import { createResources } from './devices/resources.ts';
import { messageOf } from './shared/errors.ts';

export interface DevicesOptions {
  /** The peer's directory. */
  readonly dir: string;
  readonly kubeletRoot: string;
  /** Where CDI specifications are. Null if the engine reads them itself. */
  readonly cdiDirs: readonly string[] | null;
  readonly deliver: (event: HostEvent<'devices'>) => void;
  readonly log: (line: string) => void;
}

export interface Devices extends DevicesPort {
  close(): void;
}

interface Checkpoint {
  readonly ids: Readonly<Record<string, readonly string[]>>;
  readonly grants: readonly Grant[];
}

export const standardCdiDirs: readonly string[] = ['/etc/cdi', '/var/run/cdi'];
const checkpointFile = 'runtime/devices.json';

export async function openDevices({ dir, kubeletRoot, cdiDirs, deliver, log }: DevicesOptions): Promise<Devices> {
  let saved = readCheckpoint(join(dir, checkpointFile));
  const resources = createResources(saved.ids, report, log);
  /** The last allocation of each resource, which the next one waits for. */
  const queues = new Map<string, Promise<unknown>>();
  let livePods: ReadonlySet<string> = new Set();

  function save(grants: readonly Grant[]): void {
    const next = { ids: resources.ids(), grants },
      text = JSON.stringify(next);
    if (text !== JSON.stringify(saved)) writeOwnFile(dir, checkpointFile, text);
    saved = next;
  }

  function report(): void {
    try {
      save(saved.grants);
    } catch (error) {
      log(`warning: can't save the list of devices: ${messageOf(error)}`);
    }
    deliver({ type: 'host', port: 'devices', event: { type: 'inventory', inventory: resources.inventory() } });
  }

  async function grant(name: string, request: DeviceRequest): Promise<Grant> {
    const { grantDevices } = await import('./devices/allocator.ts');
    const live = (): Grant[] => saved.grants.filter(({ pod }) => livePods.has(pod));
    const resource = resources.get(name) ?? { plugin: null, devices: new Map() };
    const granted = await grantDevices(
      name,
      resource,
      request,
      live().filter((each) => each.resource === name),
    );
    save([
      ...live().filter(
        (each) => each.resource !== name || each.pod !== granted.pod || each.container !== granted.container,
      ),
      granted,
    ]);
    return granted;
  }

  async function allocate(request: DeviceRequest): Promise<DeviceAccess> {
    livePods = new Set([...request.livePods, request.pod]);
    const grants: Grant[] = [];
    for (const name of Object.keys(request.counts).sort()) {
      const turn = (queues.get(name) ?? Promise.resolve()).then(() => grant(name, request));
      queues.set(
        name,
        turn.catch(() => undefined),
      );
      grants.push(
        await turn.catch((error: unknown) => {
          throw new Error(`can't allocate ${name}: ${messageOf(error)}`);
        }),
      );
    }
    return (await import('./devices/access.ts')).accessOf(
      grants.map(({ allocation }) => allocation),
      cdiDirs,
    );
  }

  if (Object.keys(saved.ids).length > 0) report();
  const stopListening = await listenForPlugins(join(kubeletRoot, 'device-plugins'), resources.register, log).catch(
    (error: unknown) => log(`warning: device plugins can't register: ${messageOf(error)}`),
  );
  const stopWatching = watchPlugins({
    dir: join(kubeletRoot, 'plugins_registry'),
    type: 'DevicePlugin',
    log,
    async register({ name, endpoint, supportedVersions }) {
      if (!supportedVersions.includes(apiVersion)) throw new Error(`it does not support the API version ${apiVersion}`);
      await resources.register(name, endpoint);
    },
    // The end of its list of devices shows when a plugin is gone.
    unregister() {},
  });
  return {
    allocate(op, request) {
      const reply = (event: DevicesEvent): void => deliver({ type: 'host', port: 'devices', op, event });
      allocate(request).then(
        (access) => reply({ type: 'allocated', access }),
        (error: unknown) => reply({ type: 'failed', message: messageOf(error) }),
      );
    },
    close() {
      stopListening?.();
      stopWatching();
      resources.close();
    },
  };
}

function readCheckpoint(path: string): Checkpoint {
  if (!existsSync(path)) return { ids: {}, grants: [] };
  try {
    return { ids: {}, grants: [], ...(JSON.parse(readFileSync(path, 'utf8')) as Partial<Checkpoint>) };
  } catch (error) {
    throw new Error(
      `${path} can't be read (${messageOf(error)}); delete the pods that use devices on this node, then that file`,
    );
  }
}
