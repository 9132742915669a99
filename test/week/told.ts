// Reads a command and its output as the owner would.

import { programOf } from './shop.ts';

/** The command's verb, or `rollback`, `cancel`, `copy` or `other`. */
export function kindOf(line) {
  if (/ --rollback( |$)/.test(line)) return 'rollback';
  if (line.endsWith('--cancel')) return 'cancel';
  if (line.includes(' --as ')) return 'copy';
  const verb = /^(?:compose (?:-p \S+ )?)?(\w+)/.exec(line)[1];
  if (verb === 'up') return 'deploy';
  return ['deploy', 'start', 'stop', 'restart', 'down', 'backup', 'restore'].includes(verb) ? verb : 'other';
}

export const deletesVolumes = (line) => kindOf(line) === 'down' && / (-v|--volumes)\b/.test(line);

const chorePattern = /^(?:volume )?(reboot|leave|role|add|upgrade|recover|move|salvage)\b/;

export const isChore = (line) => chorePattern.test(line);

/** A chore's verb, and the names of the `machines` that it mentions. */
export function choreOf(line, machines) {
  const words = line.split(/[ @]/);
  const names = machines.map(({ name }) => name).filter((name) => words.includes(name));
  return { line, verb: chorePattern.exec(line)[1], names };
}

export const acceptsLoss = (line) => / --(force|accept-broken)\b/.test(line);

/** Whether a chore has failed only because an earlier attempt did all its work. */
export const isAlreadyDone = (record) => says(record, /no member is named|there is nothing to recover$/);

const matches = ({ said }, pattern) =>
  said.flatMap(({ text, seen }) => {
    const match = pattern.exec(text);
    return match === null ? [] : [{ ...match.groups, seen }];
  });

/** The lines that match, each with its time. */
export const saying = ({ said }, pattern) => said.filter(({ text }) => pattern.test(text));

export const says = (record, pattern) => matches(record, pattern).length > 0;

/** The restore points that the command announced, each with the state of the project at that moment. */
export const pointsTaken = (record) => matches(record, /(Took|Going on while) the restore point (?<name>\S+)/);

/** Those that a deployment has taken, but was cut short before it could announce. `shoal backup list` shows them. */
export function pointsUntold(turn) {
  const { line, code, isDisturbed, before, after } = turn;
  if (kindOf(line) !== 'deploy' || code === 0 || !isDisturbed || pointsTaken(turn).length > 0) return [];
  return after.points.map(({ name }) => name).filter((name) => before.points.every((each) => each.name !== name));
}

/** The restore point to which the command said that it would return. */
export const pointUsed = (record) => matches(record, /^The restore point (?<name>\S+) is .* old/).at(-1)?.name;

/** The services that the command's plan stops or removes. */
export const stoppedByPlan = (record) =>
  matches(record, /^ {2}(?<name>[\w-]+) (stops|is removed)/).map(({ name }) => name);

/** The last word on each service: `ready`, `stopped` or `removed`. */
export function servicesTold(record) {
  const told = new Map();
  for (const name of stoppedByPlan(record)) told.set(name, null);
  for (const { name } of matches(record, /^(?<name>[\w-]+) stays stopped/)) told.set(name, null);
  for (const { name, word } of matches(record, /^(?<name>[\w-]+): ([1-9]\d* of \d+ )?(?<word>ready|stopped|removed)$/))
    told.set(name, word);
  for (const { names } of matches(record, /^Ready again: (?<names>.*)\.$/))
    for (const name of names.split(', ')) told.set(name.replace('deployment/', ''), 'ready');
  return told;
}

/** The commands that the last message advises, and that change something. Those with a placeholder can't be typed. */
export function adviceIn({ said }) {
  const from = said.findLastIndex(({ text }) => /^(shoal: |Interrupted)/.test(text));
  const message = (from === -1 ? said.slice(-6) : said.slice(from)).map(({ text }) => text).join('\n');
  return [...message.matchAll(/`shoal ([^`]+)`/g)]
    .map(([, line]) => line)
    .filter((line) => !['other', 'backup', 'copy'].includes(kindOf(line)) && !/ [A-Z]+\b/.test(line));
}

/** Whether a rollback has said where it is going, and not yet that it has arrived. */
export const isOnItsWayBack = (record) =>
  says(record, /^Going (back|forward) to release/) && !says(record, /^Release \d+ runs again/);

/** The project's releases, newest first, from `shoal compose history -o json`. A mixture has no version. */
export const releasesIn = ({ said }) =>
  JSON.parse(said.map(({ text }) => text).join('\n')).releases.map(({ number, deployedAt, images }) => ({
    number,
    version: deployedAt === null ? undefined : programOf(images.find(({ service }) => service === 'web').image).version,
  }));

/**
 * Splits a deployment that has undone itself into the failed deployment and the rollback, which counts as a command
 * that succeeded if the release is said to run again. A rollback that was given up before it changed anything isn't one.
 */
export function withoutAutomaticRollback(turn) {
  const { line, said, code } = turn;
  const index = said.findIndex(({ text }) => text.startsWith('Going back to release'));
  if (kindOf(line) !== 'deploy' || index === -1 || says(turn, /^Not rolled back/)) return [turn];
  const { text, seen } = said[index];
  const deployment = { ...turn, said: said.slice(0, index), code: 1, after: seen, isUndone: true };
  const data = text.includes('with its data') ? ` --data --point ${pointsTaken(deployment).at(-1)?.name}` : '';
  const rollback = { ...turn, line: `deploy --rollback${data}`, said: said.slice(index), before: seen, deployment };
  return [
    deployment,
    { ...rollback, code: says(rollback, /^Rolled back: release \d+ (serves|runs) again/) ? 0 : code },
  ];
}

/** Whether the command gave up for a reason of its own, instead of being killed or losing the cluster. */
export const hasVerdict = (record) =>
  record.isUndone === true || (record.code === 1 && says(record, /^shoal: [\w-]+ (failed|did not start): /));
