// What the owner knows about the project's releases, from what the commands have said and done.
//
// After an interruption the owner can't know how far a command got, so the model keeps every story that fits. A story
// has the `current` and the `previous` release, the `unfinished` operation, and in `left` the restore points that were
// announced when each release was left. A release is a version, null if there is none, and undefined if it is unknown.

import { deletesVolumes, hasVerdict, isOnItsWayBack, kindOf, pointsTaken, pointsUntold, says } from './told.ts';

export const firstStory = { current: null, previous: null, unfinished: null, left: {} };
const unknownStory = { unfinished: null, left: {} };

/** Where a rollback leads. Without `--to`, it goes on with an unfinished one, or else undoes the last deployment. */
export function targetOf({ current, previous, unfinished }, turn = {}) {
  if ('to' in turn) return turn.to;
  if (unfinished === null) return previous;
  return unfinished.kind === 'rollback' ? unfinished.to : current;
}

/** The releases whose migrations may run. */
export function inForce({ current, unfinished }) {
  if (unfinished === null) return [current];
  return unfinished.kind === 'rollback' ? [unfinished.to] : [current, unfinished.to];
}

/** The stories that fit after this turn of a command. `isMigratedSince` compares the data of two restore points. */
export function storiesAfter(stories, turn, isMigratedSince) {
  const next = stories.flatMap((story) => continuations(story, turn, isMigratedSince));
  return [...new Map(next.map((story) => [JSON.stringify(story), story])).values()];
}

function continuations(story, turn, isMigratedSince) {
  const { line, release, code, before, after } = turn;
  const point = pointsTaken(turn).at(-1)?.name;
  const isUntouched = before.digest === after.digest;
  if (code !== 0 && isUntouched && says(turn, /nothing was changed/i)) return [story];
  switch (kindOf(line)) {
    case 'deploy':
      if (line.endsWith(' db')) return afterPartialDeployment(story, turn);
      return [point, ...pointsUntold(turn)].flatMap((each) =>
        outcomes(story, deploying(story, release.version, each, isMigratedSince), turn),
      );
    case 'rollback':
      return outcomes(story, [rollingBack(story, turn, point)], turn);
    case 'restore':
      // A backup brings its own history, and a restore point ends an unfinished rollback in some way.
      if (line.includes('~/backup')) return [code === 0 ? { ...unknownStory, current: turn.restored } : unknownStory];
      return story.unfinished?.kind === 'rollback' ? [unknownStory] : [story];
    case 'down':
      return deletesVolumes(line) || story.unfinished?.kind === 'rollback' ? [unknownStory] : [story];
    default:
      return [story];
  }
}

/** No release changes `db`, so deploying only that makes no release, unless the project was down. */
function afterPartialDeployment(story, { before }) {
  if (before.version === undefined) return [unknownStory];
  return story.unfinished?.to === story.current ? [story, { ...story, unfinished: null }] : [story];
}

/** `begun` are the stories in which the command has recorded its operation. */
function outcomes(story, begun, turn) {
  const { code, before, after } = turn;
  const leadsHere = (each) => [undefined, after.version].includes(each.unfinished ? each.unfinished.to : each.current);
  const finished = begun.filter(leadsHere).map((each) => finish(each, after.version));
  if (code === 0) return finished;
  const mayHaveFinished = turn.isDisturbed && !hasVerdict(turn) && after.isRolledOut && !isOnItsWayBack(turn);
  const mayNotHaveBegun = before.digest === after.digest && !hasVerdict(turn) && pointsTaken(turn).length === 0;
  const possible = begun.filter(({ unfinished }) => unfinished?.to !== null);
  return [
    ...possible,
    ...(mayHaveFinished ? finished : []),
    ...(mayNotHaveBegun || possible.length === 0 ? [story] : []),
  ];
}

function deploying(story, version, point, isMigratedSince) {
  const { unfinished, left } = story;
  // A deployment abandons a rollback, which may have come far enough to count.
  const origins = [story];
  if (unfinished?.kind === 'rollback') origins.push({ ...story, current: unfinished.to, previous: undefined });
  return origins.flatMap((origin) => {
    const { current } = origin;
    if (current === version && unfinished === null && point === undefined) return origin;
    const earlier = unfinished === null ? [] : (left[current] ?? []);
    // An earlier point stays a choice only if the failed deployment has migrated the data since.
    const points = point === undefined ? earlier : [...earlier.filter((each) => isMigratedSince(each, point)), point];
    const begun = { ...origin, unfinished: { kind: 'deploy', to: version }, left: { ...left, [current]: points } };
    // The same file makes a release of its own if it takes a restore point.
    return current === version && point !== undefined ? [begun, { ...begun, previous: current }] : begun;
  });
}

function rollingBack(story, turn, point) {
  const { unfinished, current } = story;
  const begun = unfinished?.kind === 'rollback' ? unfinished : undefined;
  // What a failed deployment has left is a mixture of two releases.
  const from = unfinished === null ? current : begun?.from;
  const withData = turn.line.includes('--data');
  const isChosen = / --(to|point) /.test(turn.line) || begun?.isChosen === true;
  const undoPoints = [...(begun?.undoPoints ?? []), ...(point === undefined ? [] : [point])];
  return {
    ...story,
    unfinished: { kind: 'rollback', from, to: targetOf(story, turn), withData, isChosen, undoPoints },
  };
}

function finish(story, version) {
  const { current, previous, unfinished, left } = story;
  if (unfinished === null) return story;
  if (unfinished.kind === 'deploy')
    return { current: version, previous: current === version ? previous : current, unfinished: null, left };
  // Only a rollback to another release and its data promises that the next one undoes it.
  const from = unfinished.withData && unfinished.from !== version ? unfinished.from : undefined;
  return { current: version, previous: from, unfinished: null, left: { ...left, [from]: unfinished.undoPoints } };
}
