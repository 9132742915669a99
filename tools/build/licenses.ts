// The license texts of the packages in a bundle.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export function licenses(bundledFiles: readonly string[]): string {
  const packages = new Set(bundledFiles.flatMap((file) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? []));
  const notices = [...packages].map((folder) => {
    const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
    const { name, version, license } = JSON.parse(read('package.json')) as Record<string, string>;
    const texts = readdirSync(folder)
      .filter((file) => /^(licen[cs]e|notice|copyright|third.party.notice)/i.test(file))
      .map(read);
    return [`== ${name} ${version} (${license}) ==`, ...texts].join('\n\n');
  });
  return `${[...new Set(notices)].toSorted().join('\n\n')}\n`;
}
