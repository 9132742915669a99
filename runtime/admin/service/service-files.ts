// Writes and removes the files of the installed service.

import { existsSync, mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { compileCacheLayout } from '../../host/data-layout.ts';
import { eraseFolder, eraseIf, removeIfEmpty } from '../../host/ownership.ts';
import { replaceFile } from '../../host/replace-file.ts';
import { dataDirectoryOf, isInstallersEnvironment, servicePaths } from './service-unit.ts';

export type ServiceTexts = Readonly<Record<'config' | 'environment' | 'unit', string>>;

const needrestartHeader = '# Written by `shoal install`.';

/** needrestart blames an outdated process on its parent's service, so a scope of its own doesn't spare the peer. */
const needrestartText = `${needrestartHeader}
# The volumes' daemons and the fencing watchdog outlive the peer, so restarting it doesn't update them. Use \`shoal reboot\`.
$nrconf{override_rc}{qr(^shoal\\.service$)} = 0;
`;

/** An environment file that exists may hold the operator's settings, so it stays. */
export function writeServiceFiles({ config, environment, unit }: ServiceTexts): void {
  mkdirSync(dirname(servicePaths.config), { recursive: true });
  replaceFile(servicePaths.config, config);
  if (environment !== '' && !existsSync(servicePaths.environment)) replaceFile(servicePaths.environment, environment);
  // needrestart may be installed later.
  mkdirSync(dirname(servicePaths.needrestart), { recursive: true });
  replaceFile(servicePaths.needrestart, needrestartText, { mode: 0o644 });
  replaceFile(servicePaths.unit, unit, { mode: 0o644 });
}

export function removeServiceConfig(report: (line: string) => void): void {
  // `shoal install` gives every configuration a `dir`.
  eraseIf(servicePaths.config, (text) => /\bdir["']?\s*:/.test(text));
  eraseIf(servicePaths.environment, isInstallersEnvironment);
  for (const path of [servicePaths.config, servicePaths.environment].filter(existsSync)) {
    report(`Kept ${path}, which has settings that \`shoal install\` didn't write.`);
  }
  removeIfEmpty(dirname(servicePaths.config));
}

export function removeServiceUnit(): void {
  eraseFolder(servicePaths.cache, compileCacheLayout);
  eraseIf(servicePaths.needrestart, (text) => text.startsWith(needrestartHeader));
  removeIfEmpty(dirname(servicePaths.needrestart));
  removeIfEmpty(dirname(dirname(servicePaths.needrestart)));
  eraseIf(servicePaths.unit, (text) => dataDirectoryOf(text) !== null);
}
