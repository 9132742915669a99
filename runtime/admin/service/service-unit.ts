// The systemd unit that `shoal install` writes, and where the service keeps its files.

import { thisRelease } from '../../../cluster/release.ts';
import { allocatorSettings } from '../../host/allocator.ts';
import { vpnUnits } from '../../host/vpn-units.ts';

export const serviceName = 'shoal.service';

export const servicePaths = {
  unit: `/etc/systemd/system/${serviceName}`,
  config: '/etc/shoal/config.yaml',
  environment: '/etc/shoal/environment',
  needrestart: '/etc/needrestart/conf.d/shoal.conf',
  cache: '/var/cache/shoal',
  /** While this file exists, a peer that is told to stop first stops its pods, as in a shutdown of the host. */
  stopPods: '/run/shoal-stop-pods',
} as const;

export interface UnitOptions {
  /** The words that run `shoal`, beginning with an absolute path. */
  readonly command: readonly string[];
  readonly dir: string;
  readonly shutdownGraceMs: number;
  /** The peer's `--runtime`. A witness has `none`. */
  readonly runtime?: string | undefined;
}

/** Time beyond the pods' grace period to kill stragglers, hand over leadership and close the log. */
const stopMarginSeconds = 45;

export function unitText({ command, dir, shutdownGraceMs, runtime }: UnitOptions): string {
  const words = [...command, 'start', '--config', servicePaths.config, '--dir', dir];
  const unsafe = words.find((word) => /["'\\$%\p{Cc}]/u.test(word));
  if (unsafe !== undefined) {
    throw new Error(
      `${JSON.stringify(unsafe)} can't be used in a systemd unit; choose a path without quotes, \\, $ or %`,
    );
  }
  const engine = runtime === 'docker' || runtime === 'containerd' ? ` ${runtime}.service` : '';
  return `# Written by \`shoal install\`, which overwrites it. Use \`systemctl edit shoal\` for your own changes.

[Unit]
Description=Shoal peer
# This starts an engine that isn't enabled. It is never required, because the peer votes without it.
Wants=network-online.target${engine}
# A shutdown stops units in reverse order, so the peer can still stop its pods gracefully.
After=network-online.target remote-fs.target time-sync.target dbus.service
After=docker.service snap.docker.dockerd.service containerd.service podman.socket podman.service
After=${vpnUnits()}
RequiresMountsFor=${quoted(dir)}
# Wait for a disk of volumes, even with nofail. If it never comes, the peer still votes, and only the claims' pods wait.
Wants=${mountUnitOf(`${dir}/volumes`)}
After=${mountUnitOf(`${dir}/volumes`)}
# In an empty directory, the peer would create a new cluster.
AssertPathExists=${dir}/settings.json
StartLimitIntervalSec=0
X-DataDirectory=${dir}
X-Release=${thisRelease.version}

[Service]
Type=exec
ExecStart=${words.map(quoted).join(' ')}
Environment=NODE_COMPILE_CACHE=${servicePaths.cache}
Environment=GLIBC_TUNABLES=${allocatorSettings}
EnvironmentFile=-${servicePaths.environment}
CacheDirectory=shoal
SyslogIdentifier=shoal
Restart=on-failure
RestartSec=2
# Exit code 2 means that the configuration is invalid.
RestartPreventExitStatus=2
TimeoutStopSec=${Math.ceil(shutdownGraceMs / 1000) + stopMarginSeconds}
# Stop only the peer. Pods of the process runtime and the fencing watchdog must outlive it.
KillMode=process
# A pod that runs out of memory must not stop the service.
OOMPolicy=continue
OOMScoreAdjust=-999
# Let the peer create cgroups for process pods. DelegateSubgroup needs systemd 254.
Delegate=yes
DelegateSubgroup=peer
TasksMax=infinity
LimitNOFILE=1048576

[Install]
WantedBy=multi-user.target
`;
}

/** The data directory in a systemd unit. Null if `shoal install` didn't write this unit. */
export const dataDirectoryOf = (unit: string): string | null => /^X-DataDirectory=(.+)$/m.exec(unit)?.[1] ?? null;

/** The release whose `shoal install` wrote a unit. Null for releases before 0.12.0. */
export const releaseOfUnit = (unit: string): string | null => /^X-Release=(.+)$/m.exec(unit)?.[1] ?? null;

const inherited = 'DOCKER_(HOST|CONTEXT|CONFIG|CERT_PATH|TLS_VERIFY)|HTTPS?_PROXY|https?_proxy|NO_PROXY|no_proxy';

/** The variables that the peer must see as the installer does, as an EnvironmentFile. Empty if none is set. */
export function environmentText(env: NodeJS.ProcessEnv): string {
  const names = Object.keys(env).filter((name) => new RegExp(`^(${inherited})$`).test(name));
  return names
    .sort()
    .map((name) => `${name}="${env[name]?.replace(/["\\$`]/g, '\\$&')}"\n`)
    .join('');
}

/** Whether an EnvironmentFile holds nothing but what `environmentText` writes. */
export const isInstallersEnvironment = (text: string): boolean => new RegExp(`^((${inherited})=".*"\\n)+$`).test(text);

/** As `systemd-escape --path --suffix=mount` gives it. */
function mountUnitOf(path: string): string {
  const hex = (text: string): string => Buffer.from(text).toString('hex').replace(/../g, '\\x$&');
  return `${path
    .replace(/^\/+/, '')
    .replace(/^\.|[^\w:./]/gu, hex)
    .replaceAll('/', '-')}.mount`;
}

const quoted = (word: string): string => (word.includes(' ') ? `"${word}"` : word);
