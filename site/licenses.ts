// Writes the licenses of the packages that the built site contains.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'vitepress';
import { licenses } from '../tools/build/licenses.ts';

export const licensesFile = 'third-party-licenses.txt';

export const listLicenses: Plugin = {
  name: 'list-licenses',
  apply: (_, { isSsrBuild }) => isSsrBuild !== true,
  generateBundle(_, bundle) {
    const modules = Object.values(bundle).flatMap((output) => (output.type === 'chunk' ? output.moduleIds : []));
    // Rollup marks the modules that plugins make up with a zero byte.
    const files = modules.filter((id) => !id.startsWith('\0'));
    // Mermaid's own bundle is copied, so Rollup never sees what is in it.
    const source = licenses([...files, ...withDependencies('mermaid')]);
    this.emitFile({ type: 'asset', fileName: licensesFile, source });
  },
};

/** The folders of a package and of all that it depends on. */
function withDependencies(name: string): Set<string> {
  const installed = join(import.meta.dirname, 'node_modules');
  const folders = new Set([join(installed, name)]);
  for (const folder of folders) {
    const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as { dependencies?: object };
    for (const dependency of Object.keys(manifest.dependencies ?? {})) {
      const nested = join(folder, 'node_modules', dependency);
      folders.add(existsSync(nested) ? nested : join(installed, dependency));
    }
  }
  return folders;
}
