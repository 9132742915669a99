// Finds out what a machine is and what it already has, without changing it.

import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { shellWord } from '../../../cluster/shell-word.ts';
import type { Settings } from '../../peer/settings.ts';
import { policyFolder } from '../firewall/firewalld.ts';
import { ufwMark } from '../firewall/ufw.ts';
import { servicePaths } from '../service/service-unit.ts';
import type { Connection } from './connection.ts';
import { gpuSurveyScript, parseGpuSurvey } from './gpus.ts';
import type { GpuSurvey } from './gpus.ts';
import { installPaths, programs } from './software.ts';
import { computer } from '../../client/computer.ts';

export interface Survey {
  /** As Debian names it. */
  readonly arch: 'amd64' | 'arm64';
  readonly system: string;
  /** Tells whether two destinations are one machine. It changes at each boot. */
  readonly identity: string;
  readonly hostname: string;
  /** Its IPv4 addresses with their prefixes, leaving out those of containers. Null if it has no `ip` to ask. */
  readonly networks: readonly string[] | null;
  /** The first address of the default route's interface. */
  readonly routedAddress: string | null;
  /**
   * The programs that it has, of those that matter. `cni` and `wireguard` stand for the plugins and the kernel's
   * module, and `arping` for that of iputils. Also `libatomic`, `other-arping`,
   * `docker-snap` and `enterprise-linux`.
   */
  readonly has: ReadonlySet<string>;
  /** Null if it has no NVIDIA GPU. */
  readonly gpu: GpuSurvey | null;
  /** How far its clock is ahead of this computer's. */
  readonly clockAheadMs: number;
  readonly firewall: string | null;
  /** Whether it has rules that `shoal install` added. */
  readonly isFirewallOpen: boolean;
  readonly shoal: { readonly path: string; readonly version: string } | null;
  /** Whether the service is running and starts at boot. */
  readonly isServing: boolean;
  readonly isWorker: boolean;
  readonly dir: string;
  readonly settings: Settings | null;
  readonly kubeconfig: string | null;
}

/** Steps that an interrupted run left behind go on by themselves, and hold this lock until they end. */
export const lockFile = '/run/shoal-add.lock';

const bootIdFile = '/proc/sys/kernel/random/boot_id';
export const identityScript = `echo "$(uname -n) $(cat ${bootIdFile})"`;

/** The host name and boot id of this computer. */
export const ownIdentity = (): string | null =>
  existsSync(bootIdFile) ? `${hostname()} ${readFileSync(bootIdFile, 'utf8').trim()}` : null;

const script = (dir: string | undefined): string => `
say() { echo "$1=$2"; }
say kernel "$(uname -s)"; say machine "$(uname -m)"; say libc "$(getconf GNU_LIBC_VERSION 2>/dev/null)"
say bits "$(getconf LONG_BIT 2>/dev/null)"
[ -d /run/systemd/system ] || exit 0
say systemd yes; say identity "$(${identityScript})"
if addresses=$(ip -4 -o address show scope global 2>/dev/null); then
  say addresses "$(echo "$addresses" | while read -r _ device _ address _; do printf '%s ' "$device,$address"; done)"
  say route "$(ip -4 route show default | head -n 1)"
fi
say system "$(. /etc/os-release && echo "$PRETTY_NAME")"
[ ! -e ${lockFile} ] || flock -n ${lockFile} true || { echo "waiting for an earlier run to finish"; flock ${lockFile} true; }
for program in ${programs.join(' ')}; do if command -v $program >/dev/null; then say has $program; fi; done
if arping -V 2>&1 | grep -q iputils; then say has arping; elif command -v arping >/dev/null; then say has other-arping; fi
if /sbin/ldconfig -p 2>/dev/null | grep -qF libatomic.so.1; then say has libatomic; fi
[ ! -e /snap/bin/docker ] || say has docker-snap
! grep -qs '^PLATFORM_ID=.*platform:el' /etc/os-release || say has enterprise-linux
for folder in /opt/cni/bin /usr/lib/cni /usr/libexec/cni; do [ ! -x $folder/bridge ] || say has cni; done
if [ -d /sys/module/wireguard ] || modprobe -qn wireguard 2>/dev/null; then say has wireguard; fi
${gpuSurveyScript()}
ufw=$(LC_ALL=C ufw status 2>/dev/null || true)
case $ufw in "Status: active"*) say firewall ufw; case $ufw in *"# ${ufwMark}"*) say opened yes;; esac;; esac
if firewall-cmd --state >/dev/null 2>&1; then say firewall firewalld; [ ! -f ${policyFolder}/shoal-input.xml ] || say opened yes; fi
if systemctl -q is-active shoal && systemctl -q is-enabled shoal; then say serving yes; fi
if dpkg-query -s shoal 2>/dev/null | grep -qx "Status: [a-z]* ok installed"; then shoal=${installPaths.deb}
elif [ -x ${installPaths.archive} ]; then shoal=${installPaths.archive}
else shoal=$(command -v shoal || true); [ "$(readlink -f "$shoal")" != "$(readlink -f ${installPaths.deb})" ] || shoal=
fi
case $shoal in
  "") version=;;
  ${installPaths.deb}|${installPaths.archive}) version=$(grep -m1 '"version"' "\${shoal%/bin/shoal}/package.json" | cut -d'"' -f4);;
  *) version=$("$shoal" --version || true);;
esac
if [ -n "$version" ]; then say shoal "$shoal"; say version "$version"; fi
dir=$(sed -n "s/^X-DataDirectory=//p" ${servicePaths.unit} 2>/dev/null || true)
[ -n "$dir" ] || dir=${shellWord(dir ?? '/var/lib/shoal')}
say dir "$dir"; say time "$(date +%s)"
for file in settings.json kubeconfig; do [ ! -f "$dir/$file" ] || say $file "$(base64 -w0 "$dir/$file")"; done
`;

/** Rejects if Shoal can't be installed there. `dir` is where to look for a peer if no service names one. */
export async function surveyMachine(
  machine: Connection,
  dir: string | undefined,
  report: (line: string) => void,
): Promise<Survey> {
  return parseSurvey(
    await machine.run(script(dir), { onLine: (line) => (line.startsWith('waiting') ? report(line) : undefined) }),
  );
}

export function parseSurvey(output: string): Survey {
  const pairs = [...output.matchAll(/^([\w.]+)=(.*)$/gm)].map(([, key = '', value = '']) => [key, value] as const);
  const facts = new Map(pairs),
    fact = (key: string): string => facts.get(key) ?? '';
  const file = (name: string): string | null => (facts.has(name) ? Buffer.from(fact(name), 'base64').toString() : null);
  const arch = ({ x86_64: 'amd64', aarch64: 'arm64' } as const)[fact('machine')];
  const [major = 0, minor = 0] = /^glibc (\d+)\.(\d+)/.exec(fact('libc'))?.slice(1).map(Number) ?? [];
  if (fact('kernel') !== 'Linux') throw new Error(`it runs ${fact('kernel')}, and a node needs Linux`);
  if (arch === undefined) throw new Error(`its processor is ${fact('machine')}, and a node needs x86_64 or aarch64`);
  if (fact('bits') === '32') throw new Error('it runs a 32-bit system on a 64-bit kernel; install the 64-bit edition');
  if (major * 100 + minor < 228)
    throw new Error(`a release needs glibc 2.28 or newer, and it has ${fact('libc') || 'another C library'}`);
  if (!facts.has('systemd'))
    throw new Error('it does not run systemd; install a release there, and have its init system run `shoal start`');
  const settings = JSON.parse(file('settings.json') ?? 'null') as Settings | null;
  const addresses = [...fact('addresses').matchAll(/(\S+),(\S+)/g)]
    .map(([, device = '', cidr = '']) => ({ device, cidr }))
    .filter(
      ({ device, cidr }) =>
        !/^(docker\d|br-[\da-f]{12}|shoal|cni\d)/.test(device) || cidr.split('/')[0] === settings?.hostIP,
    );
  const routed = addresses.find(({ device }) => device === / dev (\S+)/.exec(fact('route'))?.[1]);
  return {
    hostname: fact('identity').split(' ')[0] ?? '',
    networks: facts.has('addresses') ? addresses.map(({ cidr }) => cidr) : null,
    routedAddress: routed?.cidr.split('/')[0] ?? null,
    arch,
    system: fact('system') || 'Linux',
    identity: fact('identity'),
    dir: fact('dir'),
    has: new Set(pairs.filter(([key]) => key === 'has').map(([, value]) => value)),
    gpu: parseGpuSurvey(facts),
    clockAheadMs: facts.has('time') ? Number(fact('time')) * 1000 - computer().wallMs() : 0,
    firewall: facts.get('firewall') ?? null,
    isFirewallOpen: facts.has('opened'),
    shoal: facts.has('shoal') ? { path: fact('shoal'), version: fact('version').replace(/^v/, '') } : null,
    isServing: facts.has('serving'),
    settings,
    isWorker: settings?.role === 'worker',
    kubeconfig: file('kubeconfig'),
  };
}
