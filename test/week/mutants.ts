// Planted bugs for the rules of the judges, each with the `check` that must catch it and a named `week` that shows it.
// Loading the sources takes as long as a week, so all mutants are patched in at once, and switched on by name.

import { install } from '../../sim/swarm/mutants/hook.ts';

/** In `file`, evaluates `wrong` instead of the expression `right`, which follows the text `before`. */
const swap = (file, right, wrong, before = '') => ({ file, right, wrong, before });

const witnessAsSubstitute = swap('cluster/state/backups/volume-tasks.ts', 'takesPods(node)', 'isReadyNode(node)');

export const mutants = {
  'unfenced-writes': {
    check: 'truth/service',
    week: 'a request that restart has given up does not stop the service later',
    swaps: [swap('runtime/client/fence.ts', 'withFence(request, fence)', 'request', 'await attempt(')],
  },
  'oldest-point': {
    check: 'data/wrong-point',
    week: 'a data rollback returns to the point of the last deployment',
    swaps: [
      swap(
        'runtime/admin/deploy-steps/data-rollback.ts',
        'recorded.name',
        'list.points.at(-1).name',
        'await watchPoint(rollback, ',
      ),
    ],
  },
  'every-one-off-runs': {
    check: 'direction/migration',
    week: 'restart does not run a migration that was added and rolled back',
    swaps: [swap('runtime/admin/compose/lifecycle.ts', 'obstacle !== undefined', 'false')],
  },
  'advice-without-data': {
    check: 'advice/dead-end',
    week: 'the advice after a ruinous migration leads to a serving site',
    swaps: [swap('runtime/admin/deploy/releases/way-back.ts', 'withData(target)', 'undefined', 'const data = ')],
  },
  'only-the-old-release-serves': {
    check: 'data/unasked',
    week: 'a crashing worker does not take back the orders of a working site',
    swaps: [swap('runtime/admin/deploy-steps/serving.ts', 'entrancesOf(attempt.units, failure.migrations)', '[]')],
  },
  'a-hang-only-warns': {
    check: 'truth/bad-release',
    week: 'a release that hangs fails where a rollback is asked for',
    swaps: [swap('runtime/admin/deploy-steps/release.ts', 'rollsBack ? flags.timeout : undefined', 'undefined')],
  },
  'timeout-ignored': {
    check: 'truth/hang',
    week: 'a release that hangs fails where a rollback is asked for',
    swaps: [
      swap('runtime/admin/deploy-steps/sites.ts', 'stallMs', 'stallMs && Infinity', 'computer().console.error, '),
    ],
  },
  'no-monitor': {
    check: 'truth/late-crash',
    week: 'a crash within the monitored period fails the deployment',
    swaps: [swap('runtime/admin/deploy-steps/release.ts', 'rollsBack', 'false', 'const outcome = ')],
  },
  'points-follow-depends-on': {
    check: 'data/no-point',
    week: 'a required restore point is taken without depends_on',
    swaps: [swap('runtime/admin/deploy-steps/release.ts', 'requiresPoint(next)', 'false')],
  },
  'point-before-record': {
    check: 'truth/release',
    week: 'a deployment that dies after its restore point is the one that a rollback undoes',
    swaps: [
      swap('runtime/admin/deploy-steps/restore-point.ts', 'await store.save(attemptWith(undefined))', 'null'),
      swap('runtime/admin/deploy-steps/restore-point.ts', 'await store.save(attemptWith(point.name))', 'null'),
    ],
  },
  'forgetful-chore': {
    check: 'chore/serves',
    week: 'a repeated reboot does not succeed past the database that it broke',
    swaps: [swap('runtime/admin/chores/chore.ts', 'request.acceptBroken === true', 'true')],
  },
  'upgrade-installs-nothing': {
    check: 'chore/effect',
    week: 'an interrupted upgrade is finished by running it again',
    swaps: [swap('runtime/admin/ssh/plan.ts', 'chooseRelease(survey, wanted.releases)', 'null')],
  },
  'repeat-is-refused': {
    check: 'advice/repeat',
    week: 'an interrupted upgrade is finished by running it again',
    swaps: [swap('runtime/admin/chores/chore.ts', 'obstacle !== null', 'true')],
  },
  'unfenced-leave': {
    check: 'chore/members',
    week: 'a late request to leave does not remove the next machine of that name',
    swaps: [
      swap('actors/member/serving/routes/cluster/membership-routes.ts', 'lateRefusal(call, name)', 'null'),
      swap(
        'actors/member/serving/fenced-requests.ts',
        'text === undefined',
        "!text || request.path.endsWith('/leave')",
      ),
    ],
  },
  'ownerless-cordon': {
    check: 'chore/cordon',
    week: 'a rebooted cluster survives if its status says so',
    swaps: [swap('runtime/admin/chores/maintenance.ts', 'isCordoned || null', 'true')],
  },
  'endless-hold': {
    check: 'survival/abandoned',
    week: 'an abandoned reboot does not keep the database off the last server',
    swaps: [swap('actors/leader/controllers/chores/controller.ts', "'holdEnded'", 'null')],
  },
  'exceptions-ignored': {
    check: 'survival/status',
    week: 'a cluster with a local claim is not said to survive',
    swaps: [swap('actors/member/status/survival.ts', 'exceptions.length > 0', 'false', 'status.survives === 0 || ')],
  },
  'restore-onto-witness': {
    check: 'data/unrestorable',
    week: 'the claim of a lost server is restored onto the other server',
    swaps: [witnessAsSubstitute],
  },
  'move-without-copy': {
    check: 'data/lost',
    week: 'a claim keeps its rows when it moves to a replicated volume',
    swaps: [swap('actors/leader/controllers/volume-task/move.ts', "'running'", "'copied'", 'phase: ')],
  },
  'one-look-before-the-fill': {
    check: 'data/unasked',
    week: 'a site that recovers while the new volumes fill keeps its orders',
    swaps: [
      swap('runtime/admin/deploy-steps/serving.ts', 'reason !== undefined', 'reason !== undefined && dueAtMs < 0'),
    ],
  },
  'gap-ignored': {
    check: 'data/two-instants',
    week: 'rows and photos come back from one instant',
    swaps: [
      swap('runtime/admin/deploy-steps/auto-rollback.ts', 'gapMs <= pointLimits.gapMsMax', 'true'),
      swap('cluster/backup/joint-snapshots.ts', 'tasks.filter(canJoin).length > 1', 'false'),
    ],
  },
  'undo-point-needs-its-copy': {
    check: 'data/no-undo',
    week: 'a rollback can be undone although its volume takes long to copy',
    swaps: [swap('runtime/admin/backup/point-restore.ts', 'true', 'false', 'needsOnlyInstant: ')],
  },
  'chores-ignore-points': {
    check: 'chore/point',
    week: 'a reboot waits for the upload of a restore point',
    swaps: [swap('runtime/admin/chores/restore-points.ts', 'first === undefined', 'true')],
  },
  'jobs-only-at-the-request': {
    check: 'chore/job',
    week: 'a move waits for a Job that starts during its copy',
    swaps: [swap('actors/leader/controllers/volume-task/swap.ts', 'podToAwait(state, task)', 'undefined')],
  },
  'record-always-rewritten': {
    check: 'cluster/commit-rate',
    week: 'a repeated reboot does not succeed past the database that it broke',
    swaps: [
      swap('actors/leader/controllers/chores/controller.ts', 'null', "'active'", 'addLimits.silenceMs ? '),
      swap('actors/leader/controllers/chores/machine.ts', 'phase === chore.phase', 'false'),
    ],
  },
  'no-back-off': {
    check: 'cluster/tight-loop',
    week: 'the claim of a lost server is restored onto the other server',
    swaps: [
      witnessAsSubstitute,
      swap('actors/leader/controllers/volume-task/controller.ts', 'volumeTaskLimits.restoreRetryMs - ageMs', '0'),
    ],
  },
  'runs-without-a-lease': {
    check: 'team/lost-run',
    week: 'a schedule goes on when a run loses its node',
    swaps: [swap('actors/leader/controllers/job/run-lease.ts', 'withAlwaysFenced(pod)', 'pod')],
  },
  'rollback-rewrites-its-release': {
    check: 'team/wrong-key',
    week: "a rollback with a new key leaves the release's own key",
    swaps: [swap('runtime/admin/deploy/releases/releases.ts', 'isSame(base.units, units)', 'true')],
  },
  'down-deletes-the-secrets': {
    check: 'team/empty-key',
    week: 'undeleted data is not served without its password',
    swaps: [swap('runtime/cli/compose/lifecycle.ts', 'isProtected', 'false', '!removesAll || ')],
  },
  'any-file-may-be-left-out': {
    check: 'team/left-out',
    week: "a deployer who lacks production's file changes nothing",
    swaps: [swap('runtime/admin/deploy/sources/left-out.ts', 'lacking.length === 0', 'true')],
  },
  'deleted-data-never-gives-way': {
    check: 'deleted/full-disk',
    week: 'deleted data gives way to a writer, and no more of it than is needed',
    swaps: [swap('actors/agents/deleted-volumes/agent.ts', 'victimFor(unit)', 'undefined', 'unit && ')],
  },
  'deleted-data-goes-at-once': {
    check: 'deleted/erased',
    week: 'deleted data gives way to a writer, and no more of it than is needed',
    swaps: [swap('actors/leader/controllers/volume/deleted/release.ts', 'keeping.isDisposable !== true', 'false')],
  },
};

/** Call it before the sources are loaded. Returns a function that switches on the named mutants, and no others. */
export function installMutants() {
  const all = [...new Set(Object.values(mutants).flatMap(({ swaps }) => swaps))];
  const edits = all.map(({ file, right, wrong, before }, index) => ({
    file,
    find: before + right,
    replace: `${before}(globalThis.activeSwaps[${index}] ? ${wrong} : ${right})`,
  }));
  install({ edits });
  return (names) => {
    globalThis.activeSwaps = all.map((each) => names.some((name) => mutants[name].swaps.includes(each)));
  };
}
