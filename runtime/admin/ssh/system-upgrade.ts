// The script of `shoal reboot --upgrade`, which updates a machine's packages.

import { finishDpkg, patientAptGet } from './apt.ts';
import { managerOf } from './software.ts';

/** Null if the machine, which has these programs, has no package manager that Shoal knows. */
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
  // The reboot restarts every service anyway.
  'export NEEDRESTART_SUSPEND=1 UCF_FORCE_CONFFOLD=1',
  finishDpkg,
  // By default apt only warns of a mirror that it can't reach, and would then find nothing to upgrade.
  patientAptGet('-o APT::Update::Error-Mode=any update'),
  // Each kernel is a new package, which a plain `upgrade` holds back. `dist-upgrade` could remove packages.
  patientAptGet('--with-new-pkgs --no-remove -o APT::Get::AutomaticRemove=false upgrade'),
].join('\n');

/** dnf waits for its lock, and rpm keeps edited configuration files. Obsolete packages would be removed by default. */
const dnfUpgrade = 'umask 022; dnf -y --refresh --setopt=obsoletes=0 --setopt=best=0 upgrade';
