// `shoal start` and `shoal join`: one peer in the foreground, until a signal, its leaving, or its disk's
// failure.

import { mkdirSync } from 'node:fs';
import { flushCompileCache } from 'node:module';
import { resolve as resolvePath } from 'node:path';
import { leftReason } from '../../actors/membership/departures.ts';
import { parseToken } from '../../cluster/join.ts';
import { maxSizeMBDefault } from '../audit.ts';
import { startPeer } from '../main.ts';
import { defaultSettings, readSettings } from '../settings.ts';
import type { AuditSettings, RuntimeChoice, Settings } from '../settings.ts';
import { WrongCall } from './arguments.ts';
import { emptied } from './emptied.ts';
import { eraseIdentity, eraseSecrets } from './erase.ts';
import { isOwnAddress, mustBeFree } from './free-port.ts';
import { policySetting } from '../scheduling-policy.ts';
import { networkSettings } from './network-flags.ts';
import type { NetworkFlags } from './network-flags.ts';
import { runningPeer } from './pid.ts';
import { removePods } from './remove-pods.ts';

export interface StartFlags extends NetworkFlags {
  readonly dir: string;
  readonly name?: string;
  readonly nodeIp?: string;
  readonly listen?: string;
  readonly apiHost?: string[];
  readonly apiPort?: number;
  readonly tlsSan?: readonly string[];
  readonly cpu?: number;
  readonly memory?: number;
  readonly systemReserved?: Settings['systemReserved'];
  readonly evictionHard?: Settings['evictionHard'];
  readonly runtime?: RuntimeChoice;
  readonly encryptionKeyFile?: string;
  readonly schedulerPolicy?: string;
  readonly auditPolicyFile?: string;
  readonly auditLogPath?: string;
  readonly auditLogMaxsize?: number;
  readonly auditLogMaxbackup?: number;
}

export async function start(given: StartFlags): Promise<void> {
  const flags = { ...given, dir: resolvePath(given.dir) };
  await run(flags, merged(flags, null));
}

export async function join(address: string, given: StartFlags & { readonly token: string }): Promise<void> {
  const flags = { ...given, dir: resolvePath(given.dir) };
  if (parseToken(flags.token) === null) {
    throw new WrongCall(
      'not a token: six characters, a dot, sixteen characters, as `shoal token create` prints');
  }
  refuseTwice(flags.dir);
  const settings = merged(flags, { address, token: flags.token });
  return run(flags, settings.membership === 'left' ? emptied(flags.dir, settings) : settings);
}

/** Defaults, then what the directory keeps, then flags. */
function merged(flags: StartFlags, through: Settings['join']): Settings {
  const known = readSettings(flags.dir) ?? defaultSettings();
  const settings: Settings = {
    name: flags.name ?? known.name,
    hostIP: flags.nodeIp ?? known.hostIP,
    listen: flags.listen ?? known.listen,
    apiHosts: flags.apiHost ?? known.apiHosts,
    apiPort: flags.apiPort ?? known.apiPort,
    tlsSans: flags.tlsSan ?? known.tlsSans ?? [],
    cpuMilli: flags.cpu ?? known.cpuMilli,
    memoryBytes: flags.memory ?? known.memoryBytes,
    systemReserved: flags.systemReserved ?? known.systemReserved,
    evictionHard: flags.evictionHard ?? known.evictionHard,
    runtime: flags.runtime ?? known.runtime,
    engine: known.engine,
    network: networkSettings(flags, known, through !== null),
    encryptionKeyFile: keyFileOf(flags) ?? known.encryptionKeyFile,
    join: through ?? known.join,
    membership: known.membership,
    schedulerPolicy: policySetting(flags.schedulerPolicy) ?? known.schedulerPolicy,
    audit: auditOf(flags, known.audit),
  };
  if (known.membership === 'member' && settings.name !== known.name) {
    throw new Error(`the cluster knows this peer as "${known.name}"; a member keeps its name`);
  }
  if (!/^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$/.test(settings.name)) {
    throw new WrongCall(`"${
      settings.name}" can't be a node's name: lower-case letters, digits, '-' and '.' only; use --name`);
  }
  return settings;
}

/** As it is from wherever the peer is started next. */
function keyFileOf({ encryptionKeyFile: path }: StartFlags): string | null {
  return path === undefined ? null : resolvePath(path);
}

/** An empty path ends what the directory says of it. */
function auditOf(flags: StartFlags, known: AuditSettings | null): AuditSettings | null {
  const policyFile = flags.auditPolicyFile ?? known?.policyFile ?? '';
  const logPath = flags.auditLogPath ?? known?.logPath ?? '';
  if (flags.auditPolicyFile === '' || flags.auditLogPath === '') return null;
  if (policyFile === '' && logPath === '') return null;
  if (policyFile === '' || logPath === '') {
    throw new WrongCall('an audit log needs both --audit-policy-file and --audit-log-path');
  }
  return {
    // It is kept, and whoever starts this peer again may stand elsewhere.
    policyFile: resolvePath(policyFile), logPath: logPath === '-' ? logPath : resolvePath(logPath),
    maxSizeMB: flags.auditLogMaxsize ?? known?.maxSizeMB ?? maxSizeMBDefault,
    maxBackups: flags.auditLogMaxbackup ?? known?.maxBackups ?? 0,
  };
}

async function run(flags: StartFlags, settings: Settings): Promise<void> {
  mkdirSync(flags.dir, { recursive: true, mode: 0o700 });
  refuseTwice(flags.dir);
  // Now, while nobody waits for this peer: one that is killed would keep nothing.
  flushCompileCache();
  const log = (line: string): void => console.log(`${settings.name}: ${line}`);
  // Its last process may have ended before it had cleaned up.
  if (settings.membership === 'left') await cleanUpAfterLeaving(flags.dir, log);
  // Before anybody lets it in: a member that can't serve would stay behind.
  await mustBeFree(settings.listen, 'other peers', '--listen');
  for (const host of settings.apiHosts) {
    await mustBeFree(`${host}:${settings.apiPort}`, 'the API', '--api-port or --api-host');
  }
  if (!await isOwnAddress(settings.hostIP)) {
    log(`warning: ${settings.hostIP} is no address of this machine; if others can't reach it there, `
      + 'choose another with --node-ip');
  }
  const running = await startPeer(flags.dir, settings, log);
  log(`peer ${running.id} listens on ${settings.listen}`);
  const parent = process.send !== undefined;
  const unserved = running.serving.then(() => {
    if (process.connected) process.send?.({ type: 'serving' });
    return forever;
  }, (error: unknown) => `the API can't be served: ${
    error instanceof Error ? error.message : String(error)}`);
  const why = await Promise.race([running.ended, unserved, signalled(), ...parent ? [orphaned()] : []]);
  if (why !== null) log(why);
  await running.close();
  // A peer that has left, or that nobody looks after any more, leaves nothing behind.
  if (why === leftReason) await cleanUpAfterLeaving(flags.dir, log);
  if (why === orphan) await removePods(flags.dir, log);
  log(why === null ? 'stopped; its pods go on, and it finds them when it starts again' : 'stopped');
  process.exitCode = why === null || why === leftReason ? 0 : 1;
  // Libraries may hold sockets that nobody waits for any more.
  process.exit();
}

async function cleanUpAfterLeaving(dir: string, log: (line: string) => void): Promise<void> {
  eraseSecrets(dir);
  log(`erased the cluster's keys and state from ${dir}`);
  // Containers are found by the peer's identity, so it has to outlast them.
  if (await removePods(dir, log)) eraseIdentity(dir);
}

const forever = new Promise<never>(() => undefined);
const orphan = 'whoever started this peer is gone';

/** Resolves when the process that started this one, and talks to it, ends. */
function orphaned(): Promise<string> {
  return new Promise((done) => process.on('disconnect', () => done(orphan)));
}

/** Resolves with null on the first SIGTERM or SIGINT; a second one ends the process at once. */
function signalled(): Promise<null> {
  return new Promise((done) => {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) {
      process.on(signal, () => {
        done(null);
        process.on(signal, () => process.exit(1));
      });
    }
  });
}

function refuseTwice(dir: string): void {
  const pid = runningPeer(dir);
  if (pid !== null && pid !== process.pid) {
    throw new Error(`the peer in ${dir} is running already, as process ${pid}`);
  }
}
