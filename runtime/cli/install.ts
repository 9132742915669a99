// `shoal install`: sets up a peer as a systemd service and waits until its node is Ready.
//
// The service always runs `shoal start`. A join token reaches it through the peer's settings file, which only root
// can read and which drops the token once the peer is a member.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { formatFindings, hasFailures } from '../admin/doctor/finding.ts';
import { examineFloatingIps } from '../admin/doctor/floating-ips.ts';
import { nodeFlags } from '../host/node-flags.ts';
import { refuseForeignFiles } from '../host/ownership.ts';
import { readTextFile, textOf } from '../host/text-file.ts';
import { readSettings, writeSettings } from '../peer/settings.ts';
import type { Settings } from '../peer/settings.ts';
import { WrongCall } from './arguments.ts';
import { openLocalClient } from '../client/requests.ts';
import { examine } from '../admin/doctor/examine.ts';
import { awaitRedundancy } from './redundancy.ts';
import { shutdownGrace } from './host-shutdown.ts';
import { runningPeer } from '../admin/pid.ts';
import { writeServiceFiles } from '../admin/service-files.ts';
import { environmentText, serviceName, servicePaths, unitText } from '../admin/service-unit.ts';
import { merged, prepareJoin } from './start.ts';
import type { StartFlags } from './start.ts';
import { installedDirectory, servicePid, systemctl, useServiceEnvironment } from '../admin/systemd.ts';
import { startService } from '../admin/service-control.ts';

export interface InstallFlags extends StartFlags {
  readonly token?: string;
  readonly tokenFile?: string;
  readonly skipChecks?: boolean;
}

/** `config` is the new text of the service's configuration file. */
export async function install(member: string | undefined, given: InstallFlags, config: string): Promise<void> {
  const dir = resolve(given.dir), flags = { ...given, dir };
  await refuseOtherPeer(dir);
  useServiceEnvironment();
  const environment = environmentText(process.env);
  const through = await joinTarget(member, flags);
  const settings = await merged(flags, through), grace = shutdownGrace(settings);
  refuseForeignFiles(dir, settings);
  const unit = unitText({
    command: [process.execPath, ...nodeFlags, ...process.argv.slice(1, 2)], dir,
    shutdownGraceMs: grace === null ? 0 : grace.ordinaryMs + grace.criticalMs,
  });
  if (flags.skipChecks !== true) await preflight(dir, settings, through?.address);

  if (through !== null) {
    // An earlier attempt may still be trying another address or token.
    if (existsSync(servicePaths.unit)) await systemctl('stop', serviceName);
    writeSettings(dir, await prepareJoin(through.address, { ...flags, token: through.token }));
  } else if (readSettings(dir) === null) writeSettings(dir, settings);
  writeServiceFiles({ config, environment, unit });
  console.log(`Wrote ${servicePaths.unit} and ${servicePaths.config}. Starting the peer.`);
  await startService(dir, settings.name, console.error);
  console.log(`${settings.name} is Ready, and starts at boot.`);
  console.log(`${await awaitRedundancy(openLocalClient(dir))}\n`);
  console.log(`  export KUBECONFIG=${join(dir, 'kubeconfig')}\n  shoal status\n  journalctl -u shoal -f`);
}

async function refuseOtherPeer(dir: string): Promise<void> {
  const installed = installedDirectory() ?? dir, pid = runningPeer(dir);
  if (installed !== dir) {
    throw new Error(`the service keeps its data in ${installed}; to use ${dir}, run \`shoal uninstall\` first`);
  }
  if (pid !== null && pid !== await servicePid()) {
    throw new Error(`the peer in ${dir} is running as process ${pid}; stop it first (its pods keep running)`);
  }
}

/** Null if the peer creates a cluster or has joined already. */
export async function joinTarget(address: string | undefined, flags: InstallFlags): Promise<Settings['join']> {
  const stored = readSettings(flags.dir), { tokenFile } = flags;
  if (address === undefined) {
    const meansToJoin = stored === null && (flags.token ?? tokenFile ?? flags.peer?.[0]) !== undefined;
    if (meansToJoin) throw new WrongCall('to join a cluster, name one of its members: shoal install HOST:7443');
    return null;
  }
  if (stored?.membership === 'member') {
    if (stored.peers?.includes(address) === true) return null;
    throw new Error(`${stored.name} is already a member of a cluster; leave out the address to keep it there, `
      + 'or remove it first with `shoal uninstall` or `shoal reset`');
  }
  let { token } = flags;
  if (tokenFile !== undefined) token = tokenFile === '-' ? textOf(await buffer(process.stdin), 'the standard input') : readTextFile(tokenFile);
  if (token === undefined) throw new WrongCall('joining needs a token: pass --token-file, or set SHOAL_TOKEN');
  return { address, token: token.trim() };
}

async function preflight(dir: string, settings: Settings, member: string | undefined): Promise<void> {
  const findings = [...await examine(dir, settings, member), ...await examineFloatingIps(dir, settings, member !== undefined)];
  const problems = findings.filter(({ status }) => status !== 'ok');
  if (problems.length > 0) console.log(formatFindings(problems));
  if (hasFailures(problems)) throw new Error('nothing was changed; fix the failures above, or pass --skip-checks');
}
