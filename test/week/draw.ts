// Draws an owner's week from a seed. A week is plain data, and any part of its steps is a week too.
// Of the machines with its `names`, the first `peers` form the cluster. One may be the `witness`, and the cluster `isOld`
// if it runs the previous release.
// The week begins with the deployment of its `first` release.
//
// A step is `{ line, release, faults, heeds, waits }`. The owner saves the compose file of `release`, if there is one,
// and types `shoal LINE`. If the step `heeds`, the owner then does what the last message advised, and if it `waits`,
// leaves the project alone until every late request has arrived. `--to -2` means the third entry of the history.
// A command with a short timeout can be given less time to end, in `endsWithinMs`.
// A step may be an `event` instead, which events.ts describes. A quarter of the weeks have large data: see draw-large.ts.
// A quarter of the others are a team's: see draw-team.ts.
// Before all of these, a sixth are set apart for deleting data on small disks: see deletions/draw.ts.

import { createRandom, hash32 } from '../../cluster/random.ts';
import { repository } from './cluster.ts';
import { drawDeletionWeek } from './deletions/draw.ts';
import { episodesFor } from './draw-chores.ts';
import { drawLargeWeek } from './draw-large.ts';
import { project } from './shop.ts';
import { drawTeamWeek } from './draw-team.ts';

export function drawWeek(seed) {
  const random = createRandom(hash32(seed, 0x7765));
  const pick = (items) => items[random.below(items.length)];
  const weighted = (weights) => pick(Object.entries(weights).flatMap(([key, weight]) => Array(weight).fill(key)));
  const dice = { random, pick, weighted };
  if (hash32(seed, 0x646c) % 6 === 3) return drawDeletionWeek(seed, dice);
  if (hash32(seed, 0x6c67) % 4 === 0) return drawLargeWeek(seed, dice);
  if (hash32(seed, 0x746d) % 4 === 1) return drawTeamWeek(seed, dice);
  // Each week leaves some things out, because a frequent fault would otherwise hide the rare ones.
  const hasExtras = random.chance(1, 2);
  const undoes = random.chance(1, 2);
  const choosesRelease = random.chance(1, 3);
  const faultWeights = Object.fromEntries(Object.entries(faultKinds).filter(() => random.chance(2, 3)));
  const hasChores = random.chance(1, 2);
  const shape = drawCluster(dice, hasChores);
  const layout = drawLayout(dice);
  const first = { version: 1, layout, ...(random.chance(1, 2) && { migration: { schema: 1, effect: 'adds' } }) };
  let versions = first.version;
  /** The file that the next release starts from. The owner reverts what has proved bad. */
  let base = first;
  let hasBackup = false;

  const drawDeployment = () => ({ line: 'deploy --yes', release: { ...base, version: ++versions } });

  function drawRelease() {
    const version = ++versions;
    const release = { ...base, version };
    const kind = weighted({ sound: 3, flaw: 6, sideFlaw: 3, adds: 1, breaks: 2, ruins: 2 });
    if (kind === 'flaw') release.flaw = weighted({ crashes: 3, errs: 2, hangs: 1, maintenance: 1, slow: 1, fades: 2 });
    if (['adds', 'breaks', 'ruins'].includes(kind)) release.migration = { schema: version, effect: kind };
    if (undoes) release.undoes = pick([undefined, 'services', 'data', 'data']);
    if (hasExtras && random.chance(2, 3)) release.extra = drawExtra(base.extra);
    if (kind === 'sideFlaw') release.sideFlaw = layout.sites === 2 ? pick(['extra', 'crashes', 'errs']) : 'extra';
    if (release.sideFlaw === 'extra') release.extra ??= drawExtra();
    if (['sound', 'adds', 'breaks'].includes(kind)) base = release;
    return release;
  }

  /** Adds, drops or renames the service or its volume. */
  function drawExtra(extra) {
    const other = {
      name: pick(['worker', 'mailer']),
      volume: pick([undefined, 'files', 'uploads']),
      needsDb: !layout.isIndependent,
    };
    if (extra === undefined) return other;
    return pick([undefined, undefined, { ...extra, name: other.name }, { ...extra, volume: other.volume }]);
  }

  function drawCommand(kind, mayChoose = choosesRelease) {
    const to = mayChoose ? pick(['', ' --to -1', ' --to -2', ' --to -3']) : '';
    const yes = pick(['', ' --yes']);
    const compose = pick(['compose', 'compose', `compose -p ${project}`]);
    const service = pick(['', '', '', ' web', ' db']);
    switch (kind) {
      case 'deploy':
        return {
          line: `deploy${pick(['', '', ' --prune', undoes ? ' --rollback-on-failure' : ''])} --timeout 90s${yes}`,
          release: drawRelease(),
        };
      case 'up':
        return { line: `compose up${pick(['', ' --prune'])}${yes}` };
      case 'rollback':
        return { line: `deploy --rollback${to}${yes}` };
      case 'data':
        return { line: `deploy --rollback${to} --data${yes}` };
      case 'down':
        return { line: `${compose} down${pick(['', '', ' --remove-orphans', ' --volumes'])}` };
      case 'dismiss':
        return { line: 'compose dismiss' };
      case 'point':
        return { line: `restore --namespace ${project} --before ${pick(['0s', '20s', '1m'])}${yes}` };
      case 'backup':
        hasBackup = true;
        return { line: `backup save ~/backup --key-file ~/key --repository ${repository.location}` };
      case 'restore':
        return { line: `restore ~/backup --key-file ~/key --namespace ${project}${yes}` };
      default:
        return { line: `${compose} ${kind}${service}` };
    }
  }

  function drawFaults(changes, drawSecond) {
    const change = random.chance(1, 10) ? 0 : random.between(1, changes);
    const at = { change, request: change === 0 ? random.below(30) : pick([0, 0, 0, 1, random.below(16)]) };
    const late = { kind: 'late', ...at, ms: random.between(35, 100) * 1_000, isReset: random.chance(1, 2) };
    const fault = weighted({ kill: 1, ...faultWeights, power: hasChores ? 2 : 0 });
    switch (fault) {
      case 'late':
        return [late];
      case 'orphan':
        return [late, { kind: 'kill', ...at }];
      case 'cut':
        return [{ kind: fault, ...at, ms: random.between(5, 70) * 1_000 }];
      case 'leader':
        return [{ kind: fault, ...at, afterMs: random.below(6), ms: random.between(1, 15) * 1_000 }];
      case 'second':
        return [{ kind: fault, ...at, ...drawSecond() }];
      case 'power':
        return [{ kind: fault, ...at, machine: pick(shape.names), ms: random.between(5, 60) * 1_000 }];
      case 'reaction':
        return [{ kind: pick(['kill', 'ctrl-c']), printed: random.between(1, hasChores ? 30 : 16) }];
      default:
        return [{ kind: fault, ...at }];
    }
  }

  function drawProjectSteps() {
    const drawSecond = () => drawCommand(pick(['deploy', 'rollback', 'data', 'restart', 'stop', 'start']), false);
    const steps = [];
    let kind = 'deploy';
    for (let count = random.between(3, 6); count > 0; count--) {
      const step = drawCommand(kind);
      const faults = [random.chance(kind === 'deploy' ? 1 : 2, 3), random.chance(1, 12)].flatMap((has) =>
        has ? drawFaults(changesOf[kind] ?? 3, drawSecond) : [],
      );
      steps.push({ ...step, faults, heeds: random.chance(2, 5), waits: random.chance(2, 3) });
      kind = weighted({ ...anyTime, ...sequels[kind], restore: hasBackup ? 10 : 0, dismiss: undoes ? 1 : 0 });
    }
    // Some owners start only the database after a deployment, to look around.
    if (random.chance(1, 5)) steps.splice(random.between(1, 3), 0, { line: 'compose up db' });
    return random.chance(1, 4) ? [...steps, ...drawSecondThoughts()] : steps;
  }

  /** The owner stops a deployment just before one of its writes, and rolls back. */
  function drawSecondThoughts() {
    const kill = { kind: 'kill', change: random.between(1, changesOf.deploy), isUnsent: true };
    return [drawDeployment(), { ...drawDeployment(), faults: [kill] }, drawCommand(pick(['rollback', 'data']), false)];
  }

  function drawChoreSteps() {
    const drawEpisode = episodesFor(dice, shape, { storage: layout.storage, drawFaults, drawDeployment });
    return [
      ...drawEpisode(),
      ...(shape.isOld || random.chance(1, 2) ? drawEpisode() : []),
      ...(random.chance(1, 3) ? [{ event: 'survive', choose: 'db' }] : []),
    ].map((step) => (step.faults !== undefined && random.chance(1, 4) ? behindProxy(step) : step));
  }

  /** A single late request rarely hits the one write that lacks a fence, so this fault delays them all. */
  const behindProxy = (step) => ({
    ...step,
    faults: [{ kind: 'proxy', change: 1, ms: random.between(35, 100) * 1_000 }],
  });

  return { seed, ...shape, first, steps: hasChores ? drawChoreSteps() : drawProjectSteps() };
}

function drawCluster({ random, pick, weighted }, hasChores) {
  // A single peer is several times as fast, and its restart is a lost leader too.
  const size = weighted({ one: hasChores ? 1 : 24, two: 2, witnessed: 4, three: 2 });
  const names = [...pick(['abc', 'acb', 'bac', 'bca', 'cab', 'cba'])];
  return {
    names,
    // A chore watches only the domains that serve, which takes a certificate.
    hasCertificates: hasChores,
    peers: { one: 1, two: 2 }[size] ?? 3,
    ...(size === 'witnessed' && { witness: names[2] }),
    ...(hasChores && size !== 'witnessed' && random.chance(1, 6) && { isOld: true }),
  };
}

function drawLayout({ random, pick }) {
  const sites = pick([0, 1, 1, 2]);
  return {
    sites,
    storage: pick(['local', 'default', 'default']),
    hasPort: sites === 0 && random.chance(1, 2),
    isIndependent: random.chance(1, 4),
    needsPoint: random.chance(1, 4),
    isMonitored: random.chance(1, 3),
  };
}

/**
 * An `orphan` is a late request whose command is killed, and `cut` delays all requests for a while. In a `reaction`, the
 * owner stops the command on reading one of its lines.
 */
const faultKinds = {
  kill: 4,
  reaction: 3,
  'ctrl-c': 2,
  'lost-answer': 1,
  late: 5,
  orphan: 1,
  cut: 1,
  leader: 2,
  second: 2,
};

/** About how many writes a command makes. */
const changesOf = { deploy: 9, up: 5, rollback: 8, data: 18, restart: 4, down: 8, point: 4, restore: 20 };

/** The weights of the next command, and those that differ after certain commands. */
const anyTime = { deploy: 9, up: 1, rollback: 2, data: 2, start: 2, stop: 2, restart: 3, down: 1, point: 1, backup: 1 };
const sequels = {
  deploy: { rollback: 8, data: 12 },
  rollback: { rollback: 4, data: 8, restart: 5 },
  data: { data: 6, start: 10, restart: 6 },
  stop: { start: 10 },
  down: { up: 12 },
};
