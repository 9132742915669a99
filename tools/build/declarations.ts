// Removes the type declarations that no user's compiler can reach. They would be over 40% of the package's files.

import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Matches `from './a.ts'`, `import './a.ts'` and `import('./a.ts')`. Its group lacks the extension. */
const relativeImport = /\b(?:from |import[ (])['"](\.\.?\/[^'"]+)\.[jt]s['"]/g;

/** `entryPoints` are the paths of JavaScript files in `lib`. */
export function pruneDeclarations(lib: string, entryPoints: readonly string[]): void {
  // A Set's iterator also visits the files that are added meanwhile.
  const reached = new Set(entryPoints.map((file) => join(file).replace(/\.js$/, '.d.ts')));
  for (const file of reached) {
    for (const [, path] of readFileSync(file, 'utf8').matchAll(relativeImport))
      reached.add(join(dirname(file), `${path}.d.ts`));
  }
  for (const name of readdirSync(lib, { recursive: true, encoding: 'utf8' })) {
    if (name.endsWith('.d.ts') && !reached.has(join(lib, name))) rmSync(join(lib, name));
  }
}
