// What `npm run trial -- --list` prints: the core trials, then the others, and which of them have yet to pass.

import { coreTrials } from './core.ts';
import { parsePass } from './passes.ts';

/** `summaries` has each trial's first sentence, and `passes` its last pass, if any. */
export function listing(summaries, passes, version) {
  const passOf = (name) => (passes[name] === undefined ? null : parsePass(passes[name]));
  const isDue = (name) => passOf(name)?.version !== version;
  const entry = (name) => `${isDue(name) ? '*' : ' '} ${name} (${passText(passOf(name))})\n    ${summaries[name]}`;
  const others = Object.keys(summaries).filter((name) => !coreTrials.includes(name));
  const tally = (names) => `${names.filter(isDue).length} of ${names.length}`;
  return [
    'Core trials, which a release needs:',
    ...coreTrials.map(entry),
    '',
    'Other trials:',
    ...others.map(entry),
    '',
    `* Has not passed since the last release: ${tally(coreTrials)} core trials, and ${tally(others)} others.`,
  ].join('\n');
}

function passText(pass) {
  if (pass === null) return 'no pass recorded';
  const time = pass.seconds === undefined ? '' : `, in ${pass.seconds} s`;
  return `last pass: ${pass.commit} ${pass.date}${time}`;
}
