// Programs import modules by their path under dist/. For each released module that has moved, this leaves one at
// the old path that re-exports it.

import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { releasedFiles } from '../released-files.ts';

export function writeMovedModules(dist: string): void {
  const compiled = (source: string, extension: string): string => join(dist, source.replace(/\.ts$/, extension));
  for (const { released, current } of releasedFiles()) {
    const from = compiled(released, '.js'), to = compiled(current, '.js');
    if (existsSync(from) || !existsSync(to)) continue;
    const text = `export * from './${relative(dirname(from), to)}';\n`;
    mkdirSync(dirname(from), { recursive: true });
    writeFileSync(from, text);
    writeFileSync(compiled(released, '.d.ts'), text);
  }
}
