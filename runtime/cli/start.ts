// `shoal start` and `shoal join`: one peer in the foreground, until a signal, its leaving, or its disk's
// failure.

import { mkdirSync } from 'node:fs';
import { resolve as resolvePath } from 'node:path';
import { givenUpReason, leftReason, promotedReason } from '../../actors/peer/departures.ts';
import { labelValueError, nameError } from '../../cluster/objects/values/names.ts';
import { describeFinding, findingOfDiskError, fixes } from '../../cluster/objects/records/nodes/node-checks.ts';
import type { KubeObject } from '../../cluster/objects/types.ts';
import { maxSizeMBDefault } from '../peer/audit.ts';
import { announceStarted } from '../host/compile-cache.ts';
import { atLevel, createLog } from '../host/logging.ts';
import type { LogSettings } from '../host/logging.ts';
import { readJoinToken } from '../peer/join-token.ts';
import { defaultSettings, readSettings } from '../peer/settings.ts';
import type { AuditSettings, Settings } from '../peer/settings.ts';
import type { RuntimeChoice } from '../engines/choice.ts';
import { reportLeftovers } from '../admin/machine/leftovers.ts';
import { WrongCall } from './terminal/arguments.ts';
import { prepareToRejoin } from '../admin/machine/emptied.ts';
import { eraseSecrets } from '../admin/machine/erase.ts';
import { completePromotion } from '../admin/machine/promotion.ts';
import { cleanUpAfterLeaving } from '../admin/machine/remove-peer.ts';
import { refuseForeignFiles } from '../host/ownership.ts';
import { isOwnAddress, mustBeFree } from '../host/free-port.ts';
import { reasonToStopPods, shutdownGrace, takeOverShutdown } from './start/host-shutdown.ts';
import { networkSettings } from './start/network-flags.ts';
import type { NetworkFlags } from './start/network-flags.ts';
import { oidcSettings } from './start/oidc-flags.ts';
import type { OidcFlags } from './start/oidc-flags.ts';
import { refuseApiPort, refuseUnreachable, wasGivenUp } from '../admin/machine/join-checks.ts';
import { chooseAddress, watchAddress } from '../admin/machine/node-address.ts';
import { runningPeer } from '../host/pid.ts';
import { removePods } from '../admin/machine/remove-pods.ts';
import { backupSettings } from './backup-flags.ts';
import type { BackupFlags } from './backup-flags.ts';
import type { BackupDuty } from '../admin/backup/duty.ts';
import type { ElectionFlags } from './start/election-flags.ts';
import { mergeKubeletFlags } from './start/kubelet-flags.ts';
import type { KubeletFlags } from './start/kubelet-flags.ts';
import { pausedSetting } from './start/pause-flag.ts';
import { givenToken } from './start/token-flags.ts';
import type { TokenFlags } from './start/token-flags.ts';

export interface StartFlags extends ElectionFlags, KubeletFlags, BackupFlags, LogSettings, NetworkFlags, OidcFlags {
  readonly dir: string;
  readonly name?: string;
  readonly nodeIp?: string;
  readonly nodeLabels?: Readonly<Record<string, string>>;
  readonly peer?: readonly string[];
  readonly listen?: string;
  readonly apiHost?: string[];
  readonly apiPort?: number;
  readonly tlsSan?: readonly string[];
  readonly staleReads?: Settings['staleReads'];
  readonly cpu?: number;
  readonly memory?: number;
  readonly systemReserved?: Settings['systemReserved'];
  readonly evictionHard?: Settings['evictionHard'];
  readonly shutdownGracePeriod?: number;
  readonly shutdownGracePeriodCriticalPods?: number;
  readonly runtime?: RuntimeChoice;
  readonly containerRuntimeEndpoint?: string;
  readonly encryptionKeyFile?: string;
  readonly schedulerPolicy?: string;
  readonly pause?: readonly string[];
  readonly auditPolicyFile?: string;
  readonly auditLogPath?: string;
  readonly auditLogMaxsize?: number;
  readonly auditLogMaxbackup?: number;
}

export async function start(given: StartFlags): Promise<void> {
  const flags = { ...given, dir: resolvePath(given.dir) };
  if (flags.peer?.[0] !== undefined && readSettings(flags.dir) === null) {
    throw new WrongCall(`--peer reconnects a member, and there is none in ${flags.dir}; use \`shoal join\` to become one`);
  }
  refuseTwice(flags.dir);
  await run(flags, completePromotion(flags.dir, await merged(flags, null))).catch(explainHostError);
}

export async function join(address: string, given: StartFlags & TokenFlags): Promise<void> {
  const flags = { ...given, dir: resolvePath(given.dir), token: await givenToken(given) };
  await run(flags, await prepareJoin(address, flags)).catch(explainHostError);
}

/** Adds the cause and the fix to an error that a broken disk or a lack of descriptors gives. */
function explainHostError(error: unknown): never {
  const { code = '', message } = error as NodeJS.ErrnoException;
  if (!['EROFS', 'EIO', 'EMFILE', 'ENFILE'].includes(code)) throw error;
  const finding = findingOfDiskError(message);
  throw new Error(`${describeFinding(finding)}. ${fixes[finding.check]}`, { cause: error });
}

/** Checks the address and the token, and clears away a former membership. Returns the settings to start with. */
export async function prepareJoin(address: string, flags: StartFlags & { readonly token: string }): Promise<Settings> {
  if (readJoinToken(flags.token) === null) {
    throw new WrongCall(
      'not a token: expected the form abcdef.0123456789abcdef; get one with `shoal token create` on a member');
  }
  refuseTwice(flags.dir);
  const settings = await merged(flags, { address, token: flags.token });
  refuseForeignFiles(flags.dir, settings);
  await refuseApiPort(address);
  if (settings.membership !== 'member') await refuseUnreachable(address, settings);
  // An attempt that was interrupted may have stored the first state of the other role.
  const stored = readSettings(flags.dir);
  if (stored?.join && stored.membership === 'none' && stored.role !== settings.role) eraseSecrets(flags.dir);
  const isGivenUp = settings.membership === 'member' && settings.role !== 'worker' && await wasGivenUp(flags.dir, settings, address);
  const membership = isGivenUp ? 'given-up' : settings.membership;
  if (membership === 'none' || membership === 'member') return settings;
  const log = createLog(settings.name, settings);
  if (membership === 'given-up') {
    log(`${givenUpReason}; erasing its old state to join as a new member`);
  }
  return prepareToRejoin(flags.dir, { ...settings, membership }, settings.logFormat === 'json' ? log : console.log);
}

/** Defaults, then what the directory keeps, then flags. */
export async function merged(flags: StartFlags, through: Settings['join']): Promise<Settings> {
  const stored = readSettings(flags.dir), known = stored ?? defaultSettings();
  // An earlier attempt to join may have detected the address that leads somewhere else.
  const detectsAgain = through !== null && known.hostIPSource === 'detected';
  const address = await chooseAddress(detectsAgain ? null : stored, {
    given: flags.nodeIp, listen: flags.listen ?? known.listen, member: through?.address ?? flags.peer?.[0],
  });
  const admission = admissionOf(known, through);
  const settings: Settings = {
    name: flags.name ?? known.name,
    ...address,
    peers: flags.peer ?? (through === null ? known.peers ?? [] : [through.address]),
    nodeLabels: flags.nodeLabels ?? known.nodeLabels ?? {},
    listen: flags.listen ?? known.listen,
    apiHosts: flags.apiHost ?? known.apiHosts,
    apiPort: flags.apiPort ?? known.apiPort,
    tlsSans: flags.tlsSan ?? known.tlsSans ?? [],
    staleReads: flags.staleReads ?? known.staleReads,
    cpuMilli: flags.cpu ?? known.cpuMilli,
    memoryBytes: flags.memory ?? known.memoryBytes,
    systemReserved: flags.systemReserved ?? known.systemReserved,
    ...mergeKubeletFlags(flags, known),
    evictionHard: flags.evictionHard ?? known.evictionHard,
    shutdownGraceMs: flags.shutdownGracePeriod ?? known.shutdownGraceMs,
    shutdownCriticalGraceMs: flags.shutdownGracePeriodCriticalPods ?? known.shutdownCriticalGraceMs,
    electionTimeoutMs: flags.electionTimeout ?? known.electionTimeoutMs,
    logLevel: flags.logLevel ?? known.logLevel,
    logFormat: flags.logFormat ?? known.logFormat,
    runtime: flags.runtime ?? runtimeOf(known, admission.join),
    runtimeEndpoint: flags.containerRuntimeEndpoint ?? known.runtimeEndpoint,
    engine: known.engine,
    network: networkSettings(flags, known, through !== null),
    encryptionKeyFile: keyFileOf(flags) ?? known.encryptionKeyFile,
    ...admission,
    membership: known.membership,
    isRestoring: known.isRestoring,
    restoredFrom: known.restoredFrom,
    podRange: known.podRange,
    schedulerPolicy: flags.schedulerPolicy === undefined ? known.schedulerPolicy
      : (await import('../peer/scheduling-policy.ts')).policySetting(flags.schedulerPolicy),
    paused: flags.pause === undefined ? known.paused : await pausedSetting(flags.pause),
    backup: await backupSettings(flags, known.backup),
    audit: auditOf(flags, known.audit),
    oidc: oidcSettings(flags, known.oidc),
  };
  if (known.membership === 'member' && settings.name !== known.name) {
    throw new Error(`the cluster knows this peer as "${known.name}"; to rename it, run \`shoal leave\` and join again`);
  }
  // The name is also the value of a label. Members that an older release admitted keep theirs.
  if (known.membership !== 'member' && (nameError(settings.name, 'subdomain') ?? labelValueError(settings.name)) !== null) {
    throw new WrongCall(`"${settings.name}" can't be a node's name: it must be a lower-case DNS name of at most `
      + '63 characters; choose one with --name');
  }
  const isNew = through === null ? known.membership === 'none' && flags.peer === undefined : known.membership !== 'member';
  if (settings.runtime === 'none' && isNew && settings.join?.witness !== true) {
    throw new WrongCall('--runtime none is for a witness; join with a token from `shoal token create --witness`');
  }
  if (settings.role === 'worker' && flags.nodeLabels !== undefined) await refuseReservedLabels(flags.nodeLabels);
  return settings;
}

/** A new witness uses no engine. */
function runtimeOf({ runtime, membership }: Settings, join: Settings['join']): RuntimeChoice {
  if (join === null || membership === 'member') return runtime;
  if (join.witness) return 'none';
  return runtime === 'none' ? 'auto' : runtime;
}

/** The token decides the role of a newcomer. */
function admissionOf(known: Settings, through: Settings['join']): Pick<Settings, 'join' | 'role' | 'promotion'> {
  const token = through && readJoinToken(through.token), { role, promotion } = known;
  if (through === null || token === null || known.membership === 'member') return { join: through ?? known.join, role, promotion };
  return { join: { address: through.address, token: `${token.id}.${token.secret}`, ...token.isWitness && { witness: true } },
    role: token.isWorker ? 'worker' : undefined };
}

async function refuseReservedLabels(labels: Readonly<Record<string, string>>): Promise<void> {
  const { forbiddenLabels } = await import('../../cluster/api/admission/noderestriction.ts');
  const reserved = forbiddenLabels({ metadata: { labels } } as KubeObject, null);
  if (reserved.length > 0) throw new WrongCall(`a worker can't give itself the labels ${reserved.join(', ')}; set them with \`kubectl label node\``);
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
  if (settings.isRestoring) throw new Error(`the restore into ${flags.dir} has not finished; run \`shoal restore\` again`);
  const grace = shutdownGrace(settings);
  refuseForeignFiles(flags.dir, settings);
  mkdirSync(flags.dir, { recursive: true, mode: 0o700 });
  refuseTwice(flags.dir);
  const log = createLog(settings.name, settings);
  // Its last process may have ended before it had cleaned up.
  if (settings.membership === 'left') await cleanUpAfterLeaving(flags.dir, log);
  if (settings.membership === 'given-up') await removePods(flags.dir, log);
  // Before anybody lets it in: a member that can't serve would stay behind.
  const isWorker = settings.role === 'worker';
  if (!isWorker) await mustBeFree(settings.listen, 'other peers', '--listen');
  for (const host of isWorker ? [] : settings.apiHosts) {
    await mustBeFree(`${host}:${settings.apiPort}`, 'the API', '--api-port or --api-host');
  }
  if (!await isOwnAddress(settings.hostIP)) {
    log(`warning: ${settings.hostIP} is not an address of this machine; if others can't reach it there, `
      + 'choose another with --node-ip');
  }
  if (settings.hostIP === '127.0.0.1' && settings.hostIPSource === 'detected' && !settings.listen.startsWith('127.')) {
    log('warning: this machine has no IPv4 address, so its node takes 127.0.0.1 and no other machine can reach it');
  }
  if (settings.membership === 'none' && settings.join === null && (settings.network?.virtualIP ?? settings.network?.loadBalancerRange)) {
    await (await import('../admin/machine/floating-ip-settings.ts')).refuseUnusableAddresses(settings);
  }
  if (grace !== null) void takeOverShutdown(log);
  const { startPeer } = await import('../peer/main.ts');
  const address = watchAddress(settings);
  let backups: BackupDuty | undefined;
  const running = await startPeer(flags.dir, settings, log, address.problem, () => backups?.metrics() ?? []);
  if (readSettings(flags.dir)?.engine && !settings.hostIP.startsWith('127.')) {
    void reportLeftovers(running.id, atLevel(log, 'warn'));
  }
  log(isWorker ? `peer ${running.id} is a worker` : `peer ${running.id} listens on ${settings.listen}`);
  const parent = process.send !== undefined;
  const unserved = running.serving.then(async () => {
    announceStarted();
    if (process.connected) process.send?.({ type: 'serving' });
    if (settings.backup !== undefined && isWorker) log('warning: a worker takes no backups; schedule them on a member');
    else if (!isWorker) {
      const { startBackupDuty } = await import('../admin/backup/duty.ts');
      const member = { dir: flags.dir, name: settings.name, id: running.id, state: () => running.peer.state(), log };
      backups = await startBackupDuty(member, settings.backup);
    }
    return forever;
  }, (error: unknown) => `the API can't be served: ${
    error instanceof Error ? error.message : String(error)}`);
  const moved = address.changed.then(() => movedReason);
  const why = await Promise.race([running.ended, unserved, moved, signalled(), ...parent ? [orphaned()] : []]);
  // A peer that stopped by itself has said why.
  if (why !== null && running.peer.phase() !== 'stopped') atLevel(log, why === movedReason ? 'warn' : 'error')(why);
  const stopReason = why === null && grace !== null ? await reasonToStopPods() : null;
  const stopsPods = stopReason !== null && grace !== null;
  if (stopsPods) {
    log(`${stopReason}; stopping its pods`);
    running.peer.shutDown(grace);
    await running.ended;
  }
  await running.close();
  // A peer that has left, or that nobody looks after any more, leaves nothing behind.
  if (why === leftReason) await cleanUpAfterLeaving(flags.dir, log);
  if (why === orphan || why === givenUpReason) await removePods(flags.dir, log);
  if (why === givenUpReason) log('its volumes stay; its log is kept until you run `shoal add`, `shoal join` with a new token, or `shoal reset`');
  if (why === movedReason || why === promotedReason) restart(flags.dir);
  log(why === null && !stopsPods ? 'stopped; its pods keep running, and `shoal start` picks them up again' : 'stopped');
  process.exitCode = why === null || why === leftReason || why === givenUpReason ? 0 : 1;
  // Libraries may hold sockets that nobody waits for any more.
  process.exit();
}

/** Replaces this process with a fresh peer under the same pid, so that everything picks up the new address or role. */
function restart(dir: string): void {
  const { execPath, execArgv, argv, env } = process;
  process.execve?.(execPath, [execPath, ...execArgv, ...argv.slice(1, 2), 'start', '--dir', dir], env);
}

const movedReason = 'this machine has a new address; restarting to use it';
const forever = new Promise<never>(() => undefined);
const orphan = 'the process that started this peer has exited';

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
    throw new Error(`the peer in ${dir} is already running, as process ${pid}`);
  }
}
