// The script of `shoal reboot --upgrade`, which updates a machine's packages.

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

const aptUpgrade = [
  'set -e; umask 022',
  // Suspend needrestart, because the reboot restarts every service anyway.
  'export NEEDRESTART_SUSPEND=1 UCF_FORCE_CONFFOLD=1',
  finishDpkg,
  // Fail on an unreachable mirror. By default apt only warns, and would then find nothing to upgrade.
  patientAptGet('-o APT::Update::Error-Mode=any update'),
  // Pass `--with-new-pkgs`, because each kernel is a new package, which a plain `upgrade` wouldn't install. Avoid
  // `dist-upgrade`, which could remove packages.
  patientAptGet('--with-new-pkgs --no-remove -o APT::Get::AutomaticRemove=false upgrade'),
].join('\n');

/**
 * `obsoletes=0` stops dnf from removing obsolete packages. It already waits for its lock and keeps edited
 * configuration.
 */
const dnfUpgrade = 'umask 022; dnf -y --refresh --setopt=obsoletes=0 --setopt=best=0 upgrade';
