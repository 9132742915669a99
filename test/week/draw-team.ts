// Draws a team's week: deployers with different variables, a scheduled command, and previews that expire.
//
// A step's `deployer` is one of those in deployers.ts, and by default the owner. A scheduled run takes the week's
// `team.runSeconds`. Steps with a `preview` are described in previews.ts, and one that `undeletes` in kept-volumes.ts.
// The event `lose-run` switches off the machine of a scheduled run.

import { backup } from './draw-chores.ts';
import { takeDown } from './kept-volumes.ts';
import { project } from './shop.ts';

export function drawTeamWeek(seed, { random, pick, weighted }) {
  const peers = pick([1, 1, 3]);
  const layout = { sites: 1, storage: 'local', isShared: true, hasPassword: random.chance(1, 2) };
  const first = { version: 1, layout, isScheduled: true };
  const hasBackup = random.chance(1, 2);
  let versions = first.version;
  let keys = 0;
  let canMove = peers > 1;

  function drawFaults(changes) {
    const at = { change: random.between(1, changes) };
    const faults = [
      { kind: 'kill', ...at },
      { kind: 'lost-answer', ...at },
      { kind: 'leader', ...at, afterMs: random.below(6), ms: random.between(1, 15) * 1_000 },
      { kind: 'late', ...at, ms: random.between(35, 100) * 1_000, isReset: true },
    ];
    return random.chance(1, 3) ? [pick(faults)] : [];
  }

  const typed = (line, changes) => ({
    line,
    deployer: pick(['owner', 'colleague', 'ci']),
    faults: drawFaults(changes),
    heeds: random.chance(2, 3),
  });
  const nextRelease = (more) => ({ ...first, version: ++versions, isScheduled: random.chance(5, 6), ...more });
  const deploy = (more) => ({ ...typed('deploy --timeout 90s --yes', 9), release: nextRelease(more) });
  const rotate = () => typed(`compose env set SIGNING_KEY=secret-${++keys}`, 2);
  const leaveOut = () => ({ ...deploy(), deployer: pick(['forgetful', 'newcomer']) });
  const restoreBackup = () => ({ line: `restore ~/backup --key-file ~/key --namespace ${project} --yes` });
  const remedies = {
    undelete: () => ({ undeletes: true, deployer: pick(['owner', 'colleague']) }),
    push: () => ({ ...deploy(), deployer: 'ci' }),
    down: () => ({ ...typed(takeDown, 10), heeds: false }),
    leaveOut,
    restoreBackup,
  };
  const drawRemedy = () =>
    remedies[weighted({ undelete: 3, push: 3, down: 1, leaveOut: 1, restoreBackup: hasBackup ? 3 : 0 })]();

  const episodes = {
    accident: () => [remedies.down(), ...Array.from({ length: random.between(2, 3) }, drawRemedy), deploy()],
    leaveOut: () => [leaveOut()],
    backup: () => [rotate(), deploy(), restoreBackup(), ...(random.chance(1, 2) ? [deploy()] : [])],
    firstKey: () => [
      rotate(),
      { ...typed('deploy --rollback --to 1 --yes', 8), heeds: true },
      { line: 'deploy --rollback --to 1 --release-variables --yes' },
    ],
    lostRun: () => [{ event: 'lose-run' }, ...(random.chance(1, 3) ? [deploy()] : []), { event: 'return' }],
    deploy: () => [deploy()],
    rotate: () => [rotate(), deploy(), typed('deploy --rollback', 8)],
    failure: () => [rotate(), deploy({ flaw: pick(['crashes', 'errs']), undoes: 'services' })],
    data: () => [deploy(), typed('deploy --rollback --data', 18)],
    restore: () => [deploy(), { line: `restore --namespace ${project} --before 0s --yes` }],
    slip: () => [{ line: 'deploy --yes', deployer: 'mistaken', release: nextRelease() }],
    pause: () => [typed('compose stop', 3), typed('compose start', 3)],
    move() {
      canMove = false;
      return [{ line: `volume move ${project}/data --yes` }];
    },
  };
  const always = { deploy: 1, rotate: 2, failure: 2, data: 2, restore: 2, pause: 1, firstKey: 2, leaveOut: 2 };
  const possible = () => ({
    slip: 2,
    accident: 7,
    ...(hasBackup && { backup: 3 }),
    ...(canMove && { move: 4 }),
    ...(peers > 1 && { lostRun: 8 }),
  });
  const drawEpisode = () => episodes[weighted({ ...always, ...possible() })]();

  const hasPreviews = random.chance(1, 2);
  const drawPreview = (preview) => ({ preview, name: `${project}-pr-${random.between(1, 2)}`, faults: drawFaults(1) });
  const drawPreviews = (verbs) => (hasPreviews ? verbs.map(drawPreview) : []);
  const steps = [
    ...(random.chance(1, 2) ? [{ line: 'compose env import' }] : []),
    ...(hasBackup ? [{ line: backup }] : []),
    ...drawPreviews(['open', 'open']),
    ...drawEpisode(),
    ...drawPreviews([pick(['open', 'close', 'keep'])]),
    ...drawEpisode(),
    ...(hasPreviews ? [{ preview: 'expire', jumpMs: pick([0, 30 * 86_400_000]) }] : []),
  ];
  return { seed, peers, team: { runSeconds: pick([10, 50, 130]) }, first, steps };
}
