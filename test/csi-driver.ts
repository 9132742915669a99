// A stand-in for a CSI driver and its registrar. It keeps each volume in a directory. As root it bind-mounts that at the
// target path, and otherwise puts a link there.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { serve, serveGrpc } from '../runtime/host/grpc/server.ts';
import { GrpcError } from '../runtime/host/grpc/service.ts';
import { registrationService } from '../runtime/host/plugin-registry.ts';
import { capabilityNumbers, nodeService } from '../runtime/storage/csi/messages.ts';

export const standInName = 'stand-in.csi.test';

export interface StandIn {
  /** Each call about a volume, with its request. */
  readonly calls: { readonly method: string; readonly request: Record<string, unknown> }[];
  /** Runs before each of those calls, and may throw or wait. */
  intercept: (method: string) => Promise<void> | void;
  stop(): void;
}

export async function startStandIn(kubeletRoot: string, dataDir: string, bindMounts: boolean): Promise<StandIn> {
  const socket = join(kubeletRoot, 'plugins_registry', 'stand-in.sock');
  const isMounted = (path) => bindMounts && readFileSync('/proc/self/mountinfo', 'utf8').includes(` ${path} `);
  const handler =
    (method, work = () => {}) =>
    async (request) => {
      driver.calls.push({ method, request });
      await driver.intercept(method);
      if (request.volumeId === 'unknown') throw new GrpcError('NOT_FOUND', 'no such volume');
      work(request);
      return {};
    };
  const driver: StandIn = {
    calls: [],
    intercept: () => {},
    stop() {
      stop();
      rmSync(socket, { force: true });
    },
  };
  const stop = await serveGrpc(socket, [
    serve(registrationService, {
      GetInfo: () => ({ type: 'CSIPlugin', name: standInName, supportedVersions: ['1.0.0'] }),
      NotifyRegistrationStatus: () => ({}),
    }),
    serve(nodeService, {
      NodeGetInfo: () => ({ nodeId: 'node-id', volumesMax: 4, topology: { segments: { 'csi.test/rack': 'a' } } }),
      NodeGetCapabilities: () => ({
        capabilities: [capabilityNumbers.STAGE_UNSTAGE_VOLUME, capabilityNumbers.EXPAND_VOLUME].map((type) => ({
          rpc: { type },
        })),
      }),
      NodeStageVolume: handler('stage'),
      NodeUnstageVolume: handler('unstage'),
      NodeExpandVolume: handler('expand'),
      NodePublishVolume: handler('publish', ({ volumeId, targetPath }) => {
        const data = join(dataDir, volumeId);
        mkdirSync(data, { recursive: true });
        if (!bindMounts) return existsSync(targetPath) || symlinkSync(data, targetPath);
        mkdirSync(targetPath, { recursive: true });
        if (!isMounted(targetPath)) execFileSync('mount', ['--bind', data, targetPath]);
      }),
      NodeUnpublishVolume: handler('unpublish', ({ targetPath }) => {
        if (!bindMounts) rmSync(targetPath, { force: true });
        else if (isMounted(targetPath)) execFileSync('umount', [targetPath]);
      }),
    }),
  ]);
  return driver;
}
