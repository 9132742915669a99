// Draws a week with large data, in which a copy takes minutes and the world goes on meanwhile.
//
// Its `copySeconds` give the time of each slow step: a local volume's `precopy`, a replicated volume's `copy`, an
// `upload` or a `restore`. Only the shop's last volume is large, so the other one is ready minutes earlier.
// A step may have a `job`, which starts on the large volume `afterMs` into the command, and runs for some `seconds`.

import { project } from './shop.ts';

/** The service that stores a photo for each of the database's rows. */
export const photos = { name: 'uploader', volume: 'photos', needsDb: true };

const dataRollback = { line: 'deploy --rollback --data --yes' };

export function drawLargeWeek(seed, { random, pick, weighted }) {
  const storage = pick(['local', 'local', 'default']);
  const peers = storage === 'local' ? pick([1, 1, 2]) : pick([2, 2, 3]);
  const names = ['a', 'b', 'c'].slice(0, peers);
  const layout = { sites: 1, storage, needsPoint: random.chance(1, 3) };
  const first = { version: 1, layout, ...(random.chance(2, 3) && { extra: photos }) };
  const slowSteps = [storage === 'local' ? 'precopy' : 'copy', pick(['upload', 'restore'])];
  const copySeconds = Object.fromEntries(slowSteps.map((step) => [step, random.between(70, 150)]));
  let versions = first.version;

  const deploy = (more) => ({ line: 'deploy --yes', release: { ...first, version: ++versions, ...more } });
  const drawJob = () => ({ afterMs: random.between(5, 60) * 1_000, seconds: random.between(30, 150) });
  const maybeJob = () => random.chance(1, 3) && { job: drawJob() };

  /** Strikes at the undo point, during the fill, or at the switch. */
  function drawFault() {
    const at = { match: `points/${project}/${pick(['take', 'restore', 'switch'])}`, request: random.between(1, 4) };
    const kind = pick(['kill', 'leader', 'power']);
    const ms = random.between(5, 30) * 1_000;
    return {
      kind,
      ...at,
      ...(kind !== 'kill' && { ms, afterMs: 0 }),
      ...(kind === 'power' && { machine: pick(names) }),
    };
  }

  function drawChore() {
    const lines = ['reboot {all} --allow-outage --yes', 'upgrade {all} --release ~/next --yes'];
    if (peers === 3) lines.push('leave {it} --lower-min-copies --yes');
    return { line: pick(lines), choose: 'other', ...maybeJob() };
  }

  const episodes = {
    recovery: () => [deploy({ flaw: 'recovers', recoversAfterMs: random.between(20, 240) * 1_000, undoes: 'data' })],
    failure: () => [{ ...deploy({ flaw: 'errs', undoes: 'data' }), heeds: true, ...maybeJob() }],
    undo: () => [deploy(), { ...dataRollback, ...maybeJob() }, dataRollback],
    mishap: () => [deploy(), { ...dataRollback, faults: [drawFault()], heeds: true }],
    restore: () => [deploy(), { line: `restore --namespace ${project} --before 0s --yes`, ...maybeJob() }],
    chore: () => [deploy(), drawChore(), dataRollback],
    move: () => [{ line: `volume move ${project}/${first.extra?.volume ?? 'data'} --yes`, job: drawJob() }],
  };
  const canMove = storage === 'local' && peers > 1;
  const episode = weighted({
    recovery: 3,
    failure: 2,
    undo: 3,
    mishap: 2,
    restore: 1,
    chore: 3,
    move: canMove ? 5 : 0,
  });
  return { seed, names, peers, copySeconds, first, steps: episodes[episode]() };
}
