// What a peer is started with, kept in DIR/settings.json from its first start on, so that
// `shoal start --dir DIR` brings the same peer back. A flag given later wins over what is kept.

import { existsSync, readFileSync } from 'node:fs';
import { availableParallelism, hostname, totalmem } from 'node:os';
import { join } from 'node:path';
import type { RuntimeChoice } from '../engines/choice.ts';
import { hostAddresses } from '../host/interfaces.ts';
import type { LogSettings } from '../host/logging.ts';
import { writeOwnFile } from '../host/ownership.ts';
import type { NetworkConfig } from '../../cluster/objects/network/network-config.ts';
import type { Thresholds } from '../../cluster/ports/pressure.ts';
import type { StaleReads } from '../../actors/core/core.ts';
import type { KubeletSettings } from '../../actors/core/kubelet-settings.ts';
import type { OidcSettings } from '../api/oidc/settings.ts';

export interface Settings extends LogSettings {
  readonly name: string;
  /** The node's address, for clients, other peers and node ports. */
  readonly hostIP: string;
  /** `detected` follows the host's address. `external` was given, and has never been one of the host's own. */
  readonly hostIPSource?: 'detected' | 'given' | 'external' | undefined;
  /** The interface of a detected address. */
  readonly hostDevice?: string | undefined;
  /** That address is a /32, as on some clouds. */
  readonly hostIPIsSingle?: true | undefined;
  /** An `external` address doesn't lead here from this host. Tested at each start. */
  readonly lacksHairpin?: boolean | undefined;
  /** Where to look for members that have moved, as `host:port`. Names are resolved at each attempt. */
  readonly peers?: readonly string[];
  readonly nodeLabels?: Readonly<Record<string, string>>;
  /** Where other peers connect: `host:port`. */
  readonly listen: string;
  readonly apiHosts: readonly string[];
  readonly apiPort: number;
  /** Used if this peer leads a cluster that has no network settings yet. */
  readonly network?: Partial<NetworkConfig>;
  /** The cluster's pod range as of the last start, for `shoal doctor` while the peer is stopped. */
  readonly podRange?: string | undefined;
  /** Further DNS names and IP addresses for the API's certificate. */
  readonly tlsSans?: readonly string[];
  readonly staleReads?: StaleReads | undefined;
  readonly runtime: RuntimeChoice;
  /** The path of containerd's socket, if it isn't the usual one. */
  readonly runtimeEndpoint?: string | undefined;
  /** The engine that its containers ran in last, which is waited for: Docker's `20.10.24`, or `containerd://2.1.4`. */
  readonly engine: string | null;
  readonly cpuMilli: number;
  readonly memoryBytes: number;
  /** What these two leave out keeps its default. */
  readonly systemReserved?: { readonly cpuMilli?: number; readonly memoryBytes?: number } | undefined;
  readonly cloudProvider?: KubeletSettings['cloudProvider'];
  readonly kubeletPort?: number | undefined;
  /** Absent: the kubelet's standard paths if they are free, else folders of the data directory. */
  readonly kubeletRootDir?: string | undefined;
  readonly podLogsDir?: string | undefined;
  readonly containerMaxPids?: number | undefined;
  /** Whether namespaces share the disk's speed by their weights. */
  readonly ioCost?: true | undefined;
  readonly podVolumeFilesMax?: number | undefined;
  readonly imageGc?: KubeletSettings['imageGc'];
  readonly evictionHard?: Thresholds | undefined;
  /** How long pods get when the host shuts down, and the part of it that is kept for critical pods. */
  readonly shutdownGraceMs?: number | undefined;
  readonly shutdownCriticalGraceMs?: number | undefined;
  readonly electionTimeoutMs?: number | undefined;
  /** Set until the peer's own disk knows that it is a member. */
  readonly join: { readonly address: string; readonly token: string; readonly witness?: true } | null;
  readonly membership: Membership;
  /** `shoal restore` has not finished. No peer starts here, so another restore may erase what it has written. */
  readonly isRestoring?: true | undefined;
  /** The repository that it was restored from, so that `shoal add --restore` recognises its own work. */
  readonly restoredFrom?: string | undefined;
  /** Absent on a member. */
  readonly role?: 'worker' | undefined;
  /** Set on a worker that was promoted, until its directory is a member's: how it joins as one. */
  readonly promotion?: NonNullable<Settings['join']> | undefined;
  /** Where the keys are that its data is encrypted with; null: in its own directory. */
  readonly encryptionKeyFile: string | null;
  /** Absent: this peer takes no scheduled backups. */
  readonly backup?: BackupSettings | undefined;
  readonly oidc?: OidcSettings | undefined;
  /** Null: no audit log is kept. */
  readonly audit: AuditSettings | null;
  /** The name of a built-in scheduling policy, or the absolute path of a file. */
  readonly schedulerPolicy?: string | undefined;
  /** The controllers that this peer doesn't run while it leads. */
  readonly paused?: readonly string[] | undefined;
}

/**
 * `member`: the log in this directory is a member's; where it is missing it was lost, and a new cluster in
 * its place would be taken for the old one by those that know this peer. `left`: the peer was taken out.
 * `given-up`: `shoal recover` went on without it. `refused`: it tried to join, so it must not found a cluster.
 */
export type Membership = 'none' | 'member' | 'left' | 'given-up' | 'refused';

export const peerPortDefault = 7_443, apiPortDefault = 6_443;

export function defaultSettings(): Settings {
  const hostIP = hostAddresses()[0]?.ip ?? '127.0.0.1';
  return {
    name: hostname().toLowerCase(), hostIP, listen: `0.0.0.0:${peerPortDefault}`, apiHosts: ['0.0.0.0'],
    apiPort: apiPortDefault, runtime: 'auto', engine: null, cpuMilli: availableParallelism() * 1000,
    memoryBytes: totalmem(), join: null, membership: 'none', encryptionKeyFile: null,
    audit: null,
  };
}

/** Null where this directory never held a peer. */
export function readSettings(dir: string): Settings | null {
  const path = join(dir, 'settings.json');
  if (!existsSync(path)) return null;
  try {
    return { ...defaultSettings(), ...JSON.parse(readFileSync(path, 'utf8')) as Partial<Settings> };
  } catch (error) {
    throw new Error(`${path} can't be read: ${error instanceof Error ? error.message : String(error)}; `
      + 'fix it by hand, or remove the file and start with flags again');
  }
}

export function writeSettings(dir: string, settings: Settings): void {
  writeOwnFile(dir, 'settings.json', `${JSON.stringify(settings, null, 2)}\n`, { settings });
}

/** Flags of `shoal start`, by the names that kube-apiserver has for them. */
export interface AuditSettings {
  readonly policyFile: string;
  /** `-`: the standard output. */
  readonly logPath: string;
  readonly maxSizeMB: number;
  /** 0: all. */
  readonly maxBackups: number;
}

export interface BackupSettings {
  readonly dir: string;
  readonly keyFile: string;
  readonly intervalMs: number;
  readonly keep: number;
  /** The restic repository for the contents of claims. */
  readonly repository?: string;
}
