// `npm run search -- NAME …` and `npm run differential -- NAME …`: starts the program of that name.

import { programOf, programs } from './programs.ts';

const [script, ...args] = process.argv.slice(2);
const program = programOf(script, args);
if (program === null) {
  console.error(`usage: npm run ${script} -- ${Object.keys(programs[script]).join('|')} [ARGUMENT…]`);
  process.exit(2);
}
// The program takes this process's place, so that signals reach it.
process.execve(process.execPath, [process.execPath, ...program], process.env);
