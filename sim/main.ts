// The entry point of `npm run sim`: the commands of `shoal sim`, and those that test Shoal itself.

import { resolveOwnImportsQuickly } from './world/own-imports.ts';

resolveOwnImportsQuickly();
const { runProgram } = await import('./cli/program.ts');
const { rigProgram } = await import('./cli/rig-program.ts');
await runProgram(rigProgram());
