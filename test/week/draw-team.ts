// Draws a team's week: deployers with different variables, a scheduled command, and previews that expire.
//
// A step's `deployer` is one of those in deployers.ts, and by default the owner. A scheduled run takes the week's
// `team.runSeconds`. Steps with a `preview` are described in previews.ts.

import { project } from './shop.ts';

export function drawTeamWeek(seed, { random, pick, weighted }) {
  const peers = pick([1, 1, 1, 1, 3]);
  const first = { version: 1, layout: { sites: 1, storage: 'local', isShared: true }, isScheduled: true };
  const isProtected = random.chance(1, 2);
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

  const episodes = {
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
  const always = { deploy: 2, rotate: 3, failure: 2, data: 2, restore: 2, pause: 1 };
  const drawEpisode = () => episodes[weighted({ ...always, slip: isProtected ? 2 : 0, move: canMove ? 4 : 0 })]();

  const hasPreviews = random.chance(1, 2);
  const drawPreview = (preview) => ({ preview, name: `${project}-pr-${random.between(1, 2)}`, faults: drawFaults(1) });
  const drawPreviews = (verbs) => (hasPreviews ? verbs.map(drawPreview) : []);
  const steps = [
    ...(isProtected ? [{ line: 'compose protect' }] : []),
    ...(random.chance(1, 2) ? [{ line: 'compose env import' }] : []),
    ...drawPreviews(['open', 'open']),
    ...drawEpisode(),
    ...drawPreviews([pick(['open', 'close', 'protect'])]),
    ...drawEpisode(),
    ...(hasPreviews ? [{ preview: 'expire', jumpMs: pick([0, 30 * 86_400_000]) }] : []),
  ];
  return { seed, peers, team: { runSeconds: pick([10, 50, 130]) }, first, steps };
}
