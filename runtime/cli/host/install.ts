// `shoal install`: sets up a peer as a systemd service and waits until its node is Ready.
//
// The service always runs `shoal start`. A join token reaches it through the peer's settings file, which only root
// can read and which drops the token once the peer is a member.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { formatFindings, hasFailures } from '../../admin/doctor/finding.ts';
import { examineFloatingIps } from '../../admin/doctor/floating-ips.ts';
import { podRangeOf } from '../../admin/doctor/pod-network.ts';
import { chooseRuntime } from '../../admin/service/choose-runtime.ts';
import { planOpening } from '../../admin/firewall/host-firewall.ts';
import { neededPorts } from '../../admin/firewall/needs.ts';
import type { Opening } from '../../admin/firewall/host-firewall.ts';
import type { FirewallNeeds } from '../../admin/firewall/needs.ts';
import { flushFileSystems } from '../../host/flush.ts';
import { containersLosingGpus, reloadDamage } from '../../host/gpu-reload.ts';
import { nodeFlags } from '../../host/node-flags.ts';
import { refuseForeignFiles } from '../../host/ownership.ts';
import { readSettings, writeSettings } from '../../peer/settings.ts';
import type { Settings } from '../../peer/settings.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { confirmed } from '../../client/ask.ts';
import { withRuntime } from './service-config.ts';
import { openLocalClient } from '../../client/requests.ts';
import { examine } from '../../admin/doctor/examine.ts';
import { awaitRedundancy } from '../redundancy.ts';
import { shutdownGrace } from '../start/host-shutdown.ts';
import { runningPeer } from '../../host/pid.ts';
import { writeServiceFiles } from '../../admin/service/service-files.ts';
import { environmentText, serviceName, servicePaths, unitText } from '../../admin/service/service-unit.ts';
import { givenToken } from '../start/token-flags.ts';
import type { TokenFlags } from '../start/token-flags.ts';
import { merged, prepareJoin } from '../start.ts';
import type { StartFlags } from '../start.ts';
import { installedDirectory, servicePid, systemctl, useServiceEnvironment } from '../../admin/service/systemd.ts';
import { refuseOldClusterOf } from '../../admin/service/upgradable.ts';
import { startService } from '../../admin/service/service-control.ts';

export interface InstallFlags extends StartFlags, TokenFlags {
  readonly skipChecks?: boolean;
  readonly brief?: boolean;
  /** Undefined: ask. */
  readonly openFirewall?: boolean;
}

/** `config` is the new text of the service's configuration file. */
export async function install(member: string | undefined, given: InstallFlags, config: string): Promise<void> {
  const dir = resolve(given.dir),
    flags = { ...given, dir };
  await refuseOtherPeer(dir);
  await refuseOldClusterOf(dir, servicePaths.unit);
  useServiceEnvironment();
  const environment = environmentText(process.env);
  const through = await joinTarget(member, flags);
  const wanted = await merged(flags, through),
    grace = shutdownGrace(wanted);
  const runtime = await settleRuntime(wanted, flags),
    settings = { ...wanted, runtime };
  refuseForeignFiles(dir, settings);
  const unit = unitText({
    command: [process.execPath, ...nodeFlags, ...process.argv.slice(1, 2)],
    dir,
    shutdownGraceMs: grace === null ? 0 : grace.ordinaryMs + grace.criticalMs,
    runtime,
  });
  const needs = { ports: neededPorts(settings), podRange: await podRangeOf(dir, settings, through !== null) };
  const opening = await planOpening(needs);
  const opens = opening !== null && (await mayOpen(opening.summary, flags));
  if (
    flags.skipChecks !== true &&
    !(await preflight(dir, settings, through?.address, opens && opening.summary.length > 0))
  )
    throw new Error(
      `${unchanged(flags)}; fix the failures above${flags.brief === true ? '' : ', or pass --skip-checks'}`,
    );
  await announceReload(flags);

  const wasInstalled = existsSync(servicePaths.unit);
  // From here on, `shoal uninstall` finds what there is to undo.
  writeServiceFiles({ config: runtime === wanted.runtime ? config : withRuntime(config, runtime), environment, unit });
  if (opens) await open(opening);
  if (through !== null) {
    // An earlier attempt may still be trying another address or token.
    if (wasInstalled) await systemctl('stop', serviceName);
    writeSettings(dir, await prepareJoin(through.address, { ...flags, runtime, token: through.token }));
  } else if (readSettings(dir) === null) writeSettings(dir, settings);
  console.log(`Wrote ${servicePaths.unit} and ${servicePaths.config}. Starting the peer.`);
  await startService(dir, settings.name, console.error, async () => (opens ? followPodRange(dir, needs) : undefined));
  // systemctl and the firewalls' tools don't sync what they write.
  await flushFileSystems([servicePaths.unit, dir]);
  console.log(`${settings.name} is Ready, and starts at boot.`);
  if (flags.brief === true) return;
  if (settings.role === 'worker')
    return console.log('It is a worker, so run kubectl on a member.\n\n  journalctl -u shoal -f');
  console.log(`${await awaitRedundancy(openLocalClient(dir))}\n`);
  console.log(`  export KUBECONFIG=${join(dir, 'kubeconfig')}\n  shoal status\n  journalctl -u shoal -f`);
}

/** `shoal add` passes `--brief`, and has installed packages by then. */
const unchanged = ({ brief }: InstallFlags): string =>
  brief === true ? 'its service was not changed' : 'nothing was changed';

/** At a terminal, the owner can put the installation off. */
async function announceReload(flags: InstallFlags): Promise<void> {
  const atRisk = await containersLosingGpus();
  if (atRisk.length === 0) return;
  console.log(`warning: this reloads systemd, which ${reloadDamage(atRisk)}`);
  if (process.stdin.isTTY && !(await confirmed('Go on?'))) throw new Error(unchanged(flags));
}

async function refuseOtherPeer(dir: string): Promise<void> {
  const installed = installedDirectory() ?? dir,
    pid = runningPeer(dir);
  if (installed !== dir) {
    throw new Error(`the service keeps its data in ${installed}; to use ${dir}, run \`shoal uninstall\` first`);
  }
  if (pid !== null && pid !== (await servicePid())) {
    throw new Error(`the peer in ${dir} is running as process ${pid}; stop it first (its pods keep running)`);
  }
}

/** The cluster that the service is to join. Null if the peer creates a cluster or has joined already. */
export async function joinTarget(address: string | undefined, flags: InstallFlags): Promise<Settings['join']> {
  const stored = readSettings(flags.dir),
    { tokenFile } = flags;
  if (address === undefined) {
    const meansToJoin = stored === null && (flags.token ?? tokenFile ?? flags.peer?.[0]) !== undefined;
    if (meansToJoin) throw new WrongCall('to join a cluster, name one of its members: shoal install HOST:7443');
    return null;
  }
  if (stored?.membership === 'member') {
    if (stored.peers?.includes(address) === true) return null;
    throw new Error(
      `${stored.name} is already a member of a cluster; leave out the address to keep it there, ` +
        'or remove it first with `shoal uninstall` or `shoal reset`',
    );
  }
  return { address, token: await givenToken(flags) };
}

async function settleRuntime(settings: Settings, flags: InstallFlags): Promise<Settings['runtime']> {
  const found = await chooseRuntime(settings);
  if ('runtime' in found) return found.runtime;
  if (flags.skipChecks === true) return settings.runtime;
  throw new Error(`${unchanged(flags)}: ${found.problem}`);
}

async function mayOpen(summary: readonly string[], { openFirewall }: InstallFlags): Promise<boolean> {
  if (openFirewall !== undefined || summary.length === 0) return openFirewall ?? true;
  console.log(`Shoal needs these open in ${summary.join('; and in ')}.`);
  if (await confirmed('Open them?')) return true;
  console.log('Leaving the firewall as it is. To open them, run this again with --open-firewall.');
  return false;
}

async function open(opening: Opening): Promise<void> {
  await opening.apply();
  for (const line of opening.summary) console.log(`Opened in ${line}.`);
}

/** A newcomer learns its cluster's pod range only by joining. */
async function followPodRange(dir: string, assumed: FirewallNeeds): Promise<void> {
  const settings = readSettings(dir),
    podRange = settings === null ? assumed.podRange : await podRangeOf(dir, settings, true);
  const opening = podRange === assumed.podRange ? null : await planOpening({ ...assumed, podRange });
  if (opening !== null) await open(opening);
}

/** Prints what is wrong, and returns whether the peer can run. */
async function preflight(
  dir: string,
  settings: Settings,
  member: string | undefined,
  opensFirewall: boolean,
): Promise<boolean> {
  const findings = [
    ...(await examine(dir, settings, member)),
    ...(await examineFloatingIps(dir, settings, member !== undefined)),
  ];
  const problems = findings.filter(({ check, status }) => status !== 'ok' && !(opensFirewall && check === 'firewall'));
  if (problems.length > 0) console.log(formatFindings(problems));
  return !hasFailures(problems);
}
