// The entry point of `shoal sim`, `shoal lab`, `shoal check` and `shoal rehearse`.

import { endWithParent } from './cli/follow-parent.ts';
import { resolveOwnImportsQuickly } from './world/own-imports.ts';

endWithParent();
resolveOwnImportsQuickly();
const { runProgram, userProgram } = await import('./cli/program.ts');
if (process.argv.length === 2) process.argv.push('--help');
await runProgram(userProgram('shoal sim'));
