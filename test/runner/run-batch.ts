// Runs the test files that its arguments name, in one process. Unlike with --eval, the threads and processes that they
// start can inherit this process's flags.

import { flushCompileCache } from 'node:module';
import { pathToFileURL } from 'node:url';
import { resolveOwnImportsQuickly } from '../../sim/world/own-imports.ts';

resolveOwnImportsQuickly();
// The tests must not take these arguments for their own.
const files = process.argv.splice(2);
// With static imports, every file registers its tests before uvu runs any.
const imports = files.map((file) => `import ${JSON.stringify(pathToFileURL(file).href)};`);
await import(`data:text/javascript,${encodeURIComponent(imports.join(''))}`);
// Node would write it only at the exit, and the jobs that start before then would compile the sources again.
flushCompileCache();
