// Carries out the steps of a plan on one machine.

import { basename } from 'node:path';
import { shellWord } from '../../../cluster/shell-word.ts';
import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import { hostOf } from '../../replication/libp2p/addresses.ts';
import type { Connection } from './connection.ts';
import type { ClusterStatus } from '../chores/health.ts';
import type { Plan } from './plan.ts';
import { openRelease } from './releases.ts';
import { installScript } from './software.ts';
import { lockFile } from './survey.ts';
import type { Survey } from './survey.ts';
import { credentialHolder, holderVariable } from '../../client/credential-holder.ts';

type Report = (line: string) => void;

/** Each one that doesn't answer costs five seconds. */
const joinCandidatesMax = 8;

/** The script gets a folder `$work` in memory, which only root can read and which goes when the script ends. */
export const inScratchFolder = (script: string): string =>
  `work=$(mktemp -d /run/shoal-add.XXXXXX); trap 'rm -rf "$work"' EXIT; trap 'exit 1' HUP INT PIPE TERM\n${script}`;

export const locked = (script: string): string => `exec flock -o ${lockFile} sh -ec ${shellWord(script)}`;

export async function installPackages(machine: Connection, { packages }: Plan, report: Report): Promise<void> {
  if (packages === null) return;
  report(`installing ${packages.names.join(', ')}`);
  await withReminders(report, machine.run(locked(packages.script)));
}

export async function installRelease(machine: Connection, { release }: Plan, report: Report): Promise<void> {
  if (release === null) return;
  const contents = openRelease(release);
  report(`installing ${contents.sha256 === null ? `a copy of ${release.path}` : basename(release.path)}`);
  const script = locked(installScript(release.format, contents.sha256));
  await withReminders(report, machine.run(script, { input: contents.read() }));
}

/** Says each minute that an installation is still running. On a slow disk, it can be silent for many. */
async function withReminders(report: Report, installation: Promise<unknown>): Promise<void> {
  let minutes = 0;
  const timer = setInterval(() => {
    minutes += 1;
    report(`still installing after ${minutes} min`);
  }, 60_000).unref();
  try {
    await installation;
  } finally {
    clearInterval(timer);
  }
}

/** Runs `shoal install`, which returns once the node is Ready. */
export async function installService(
  machine: Connection,
  command: readonly string[],
  through: { address: string; token: string } | null,
  report: Report,
): Promise<void> {
  const words = [...command, ...(through === null ? [] : ['--token-file', '-', through.address])];
  await machine.run(locked(words.map(shellWord).join(' ')), {
    input: through === null ? [] : [through.token],
    onLine: report,
  });
}

export async function runUsersCommand(machine: Connection, command: string, report: Report): Promise<void> {
  report(`running ${command}`);
  await runBeforeReboot(machine, command, '/var/log/shoal-reboot.log', report);
}

export async function upgradePackages(machine: Connection, script: string, report: Report): Promise<void> {
  report('upgrading its packages');
  await runBeforeReboot(machine, script, '/var/log/shoal-upgrade.log', report);
}

/**
 * Runs `command` on the machine in the background, and streams its output from `commandLog`. That way, a lost SSH
 * connection doesn't stop a package manager halfway.
 */
async function runBeforeReboot(
  machine: Connection,
  command: string,
  commandLog: string,
  report: Report,
): Promise<void> {
  const script = `(umask 077; : >${commandLog})
    DEBIAN_FRONTEND=noninteractive nohup flock -o ${lockFile} sh -c ${shellWord(command)} </dev/null >>${commandLog} 2>&1 &
    tail -n +1 -s 0.2 --pid $! -f ${commandLog}
    wait $! || { echo "the command failed with exit code $?, so the machine was not rebooted" >&2; exit 1; }`;
  await machine.run(script, { onLine: (line) => report(`  ${line}`) });
}

/** Returns a copy of a member's kubeconfig, with a new certificate that is tied to no member. It needs a quorum. */
export function issueCredential(member: Connection, { shoal, dir }: Survey): Promise<string> {
  return member.run(
    inScratchFolder(`cp ${shellWord(`${dir}/kubeconfig`)} "$work/copy"
    export ${holderVariable}=${shellWord(credentialHolder())}
    ${shellWord(shoal?.path ?? 'shoal')} certs renew --kubeconfig "$work/copy" >/dev/null; cat "$work/copy"`),
  );
}

/** A member's own addresses, then the one by which this computer knows it, which matters across networks. */
export function joinCandidates({ members, name: asked }: ClusterStatus, hosts: ReadonlyMap<string, string>): string[] {
  const alive = members
    .filter(({ liveness }) => liveness === 'alive')
    .toSorted((a, b) => Number(b.name === asked) - Number(a.name === asked));
  const all = alive.flatMap(({ name, addresses }) => {
    const direct = addresses.filter((address) => /^[\d.]+:\d+$/.test(address)),
      host = hosts.get(name) ?? '';
    return [
      ...direct,
      ...(/^[\w.-]+$/.test(host) ? direct.slice(0, 1).map((address) => address.replace(/^.*:/, `${host}:`)) : []),
    ];
  });
  return [...new Set(all)]
    .filter((address) => !isLoopback(hostOf(address)) && hostOf(address) !== 'localhost')
    .slice(0, joinCandidatesMax);
}

/** The first that accepts a connection from the machine. Peers use IPv4, so a name's IPv6 address is not tried. */
export async function chooseJoinAddress(machine: Connection, candidates: readonly string[]): Promise<string> {
  const found = await machine.run(`for address in ${candidates.map(shellWord).join(' ')}; do
    host=\${address%:*}; ip=$(getent ahostsv4 "$host" | head -n 1 | cut -d' ' -f1)
    if timeout 5 bash -c ': </dev/tcp/$0/$1' "\${ip:-$host}" "\${address##*:}" 2>/dev/null; then echo "$address"; break; fi
  done`);
  if (candidates.includes(found)) return found;
  throw new Error(
    `it can't connect to a member at ${candidates.join(' or ') || 'any address'}; ` +
      'allow that port in the firewalls and security groups in between',
  );
}
