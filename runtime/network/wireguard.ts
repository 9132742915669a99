// This host's part in the backends `adaptive` and `wireguard`. A node that routes directly to all others only
// publishes its key: it loads nothing from the folder of the same name, and has no device or process.

import { createPrivateKey, createPublicKey, randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../cluster/error-message.ts';
import type { WireguardHost } from '../../cluster/objects/network/node-wireguard.ts';
import { hasProgram } from '../host/command.ts';
import { writeOwnFile } from '../host/ownership.ts';
import type { TableObject } from './nftables/table.ts';
import type { KernelNames } from './podnetwork/names.ts';
import { hasOverlayRoutes } from './podnetwork/overlay-routes.ts';
import type { KeyPair } from './wireguard/device.ts';
import type { HostInput, Overlay } from './wireguard/overlay.ts';

export interface Wireguard {
  /** Rejects if something could not be set up. Traffic that needs a tunnel is dropped then. */
  sync(input: HostInput): Promise<void>;
  /** Null under the other backends, and before the first `sync`. */
  host(): WireguardHost | null;
  /** Null unless a path needs more than a plain route. */
  overlay(): Overlay | null;
  rules(): readonly TableObject[];
}

export const missingTools = 'the program wg is missing; install the package wireguard-tools';
const keyFile = 'wireguard.key';

export const hasWireguardTools = (): boolean => hasProgram('wg');

/** Without `dir`, the key lasts as long as the process. */
export function createWireguard(names: KernelNames, dir: string | undefined, peerPort: number | undefined): Wireguard {
  let keys: KeyPair | null = null,
    host: WireguardHost | null = null,
    overlay: Overlay | null = null;

  async function sync(input: HostInput): Promise<void> {
    const {
        plan: { routing },
        topology,
        links,
        routes,
      } = input,
      { mtu } = topology;
    let problem: string | null = null;
    try {
      keys = routing !== undefined && hasWireguardTools() ? (keys ?? loadKeys(dir)) : null;
    } catch (error) {
      problem = `${keyFile} can't be read or written: ${messageOf(error)}`;
    }
    if (keys === null) problem ??= missingTools;
    const isNeeded = routing?.backend === 'wireguard' || topology.detours.length > 0;
    const hasLeftovers = (): boolean =>
      links.some(({ name }) => name === names.wireguard) || hasOverlayRoutes(names, routes);
    try {
      if (isNeeded || overlay !== null || hasLeftovers()) {
        overlay ??= (await import('./wireguard/overlay.ts')).createOverlay(names, peerPort);
        await overlay.sync({ ...input, keys });
        if (!isNeeded) overlay = null;
      }
    } finally {
      host =
        routing === undefined
          ? null
          : { publicKey: keys?.publicKey ?? null, problem: problem ?? overlay?.problem() ?? null, mtu };
    }
  }

  return { sync, host: () => host, overlay: () => overlay, rules: () => overlay?.rules() ?? [] };
}

/** The DER prefix that makes 32 bytes an X25519 private key. */
const pkcs8Prefix = Buffer.from('302e020100300506032b656e04220420', 'hex');

/** The file has the format of `wg genkey`. One that is missing or damaged is replaced, and the others learn the new key. */
function loadKeys(dir: string | undefined): KeyPair {
  const stored =
    dir !== undefined && existsSync(join(dir, keyFile)) ? readFileSync(join(dir, keyFile), 'latin1').trim() : '';
  const isIntact = /^[A-Za-z0-9+/]{43}=$/.test(stored),
    secret = isIntact ? Buffer.from(stored, 'base64') : randomBytes(32);
  const privateKey = secret.toString('base64');
  if (!isIntact && dir !== undefined) writeOwnFile(dir, keyFile, `${privateKey}\n`, { mode: 0o600 });
  const key = createPrivateKey({ key: Buffer.concat([pkcs8Prefix, secret]), format: 'der', type: 'pkcs8' });
  return {
    privateKey,
    publicKey: createPublicKey(key).export({ format: 'der', type: 'spki' }).subarray(-32).toString('base64'),
  };
}
