// The script of `shoal reboot --upgrade`, which updates a machine's packages.

import { serviceName, servicePaths } from '../service/service-unit.ts';
import { finishDpkg, patientAptGet } from './apt.ts';
import { managerOf } from './software.ts';

/** The upgrade script for a machine that has `programs` installed. Null if none is a supported package manager. */
export function upgradeScript(programs: ReadonlySet<string>): string | null {
  switch (managerOf(programs)) {
    case 'apt-get':
      return aptUpgrade;
    case 'dnf':
      return dnfUpgrade;
    case undefined:
      return null;
  }
}

/** The packages whose upgrade restarts Docker. Debian's own `docker.io` doesn't, and containers outlive containerd. */
const enginePackages = ['docker-ce', 'moby-engine'];

/** Runs `command` while the peer's pods are stopped. Docker would stop them without their hooks, and in any order. */
const withPodsStopped = (command: string): string => `(
  echo "Stopping the remaining pods, because this upgrade restarts Docker."
  trap 'rm -f ${servicePaths.stopPods}; systemctl restart ${serviceName}' EXIT
  trap 'exit 1' HUP INT TERM
  : >${servicePaths.stopPods}
  systemctl stop ${serviceName}
  ${command}
)`;

/** Upgrades Docker before the other packages, and downloads it beforehand, so that the pods are down only briefly. */
const aptEngineUpgrade = `for engine in ${enginePackages.join(' ')}; do
  LC_ALL=C apt-get --simulate --with-new-pkgs upgrade | grep -q "^Inst $engine " || continue
  ${patientAptGet('--download-only --only-upgrade --no-remove install $engine')}
  ${withPodsStopped(patientAptGet('--only-upgrade --no-remove install $engine'))}
done`;

const aptUpgrade = [
  'set -e; umask 022',
  // Suspend needrestart, because the reboot restarts every service anyway.
  'export NEEDRESTART_SUSPEND=1 UCF_FORCE_CONFFOLD=1',
  finishDpkg,
  // Fail on an unreachable mirror. By default apt only warns, and would then find nothing to upgrade.
  patientAptGet('-o APT::Update::Error-Mode=any update'),
  aptEngineUpgrade,
  // Pass `--with-new-pkgs`, because each kernel is a new package, which a plain `upgrade` wouldn't install. Avoid
  // `dist-upgrade`, which could remove packages.
  patientAptGet('--with-new-pkgs --no-remove -o APT::Get::AutomaticRemove=false upgrade'),
].join('\n');

/**
 * `obsoletes=0` stops dnf from removing obsolete packages. It already waits for its lock and keeps edited
 * configuration.
 */
const dnf = 'dnf -y --setopt=obsoletes=0 --setopt=best=0';

/** `check-update` exits with 100 if there is an update. */
const dnfUpgrade = `set -e; umask 022
for engine in ${enginePackages.join(' ')}; do
  rpm --quiet -q $engine || continue
  code=0; ${dnf} --refresh -q check-update $engine || code=$?
  [ $code = 100 ] || continue
  ${dnf} --downloadonly upgrade $engine
  ${withPodsStopped(`${dnf} upgrade $engine`)}
done
${dnf} --refresh upgrade`;
