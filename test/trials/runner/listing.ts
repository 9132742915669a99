// Which trials have yet to pass: what `npm run trial -- --list` prints, and the order of `--oldest`.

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

/** The trials outside the core that are due, beginning with those that have never passed. */
export function stalestFirst(names, passes, version) {
  const passOf = (name) => parsePass(passes[name] ?? '');
  const dateOf = (name) => passOf(name).date ?? '';
  return names
    .filter((name) => !coreTrials.includes(name) && passOf(name).version !== version)
    .sort((a, b) => dateOf(a).localeCompare(dateOf(b)));
}

function passText(pass) {
  if (pass === null) return 'no pass recorded';
  const time = pass.seconds === undefined ? '' : `, in ${pass.seconds} s`;
  return `last pass: ${pass.commit} ${pass.date}${time}`;
}
