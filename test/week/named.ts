// Weeks that once broke a rule, reduced to their essence. draw.ts describes the steps.

import { repository } from './cluster.ts';
import { backup as fullBackup } from './draw-chores.ts';
import { photos } from './draw-large.ts';
import { takeDown } from './kept-volumes.ts';

const plain = { version: 1 };
const migrated = { version: 1, migration: { schema: 1, effect: 'adds' } };
const migrating = (version, effect) => ({ version, migration: { schema: version, effect } });
const deploy = (release, more) => ({ line: 'deploy', release, ...more });
const rollback = { line: 'deploy --rollback' };
const dataRollback = { line: 'deploy --rollback --data' };
const restart = { line: 'compose restart' };
const backup = { line: `backup save ~/backup --key-file ~/key --repository ${repository.location}` };
const restore = { line: 'restore ~/backup --key-file ~/key --namespace shop' };
/** Kills the command just after a write. */
const killedAfter = (match, step) => ({ ...step, faults: [{ kind: 'kill', match, request: 1 }] });
const week = (first, ...steps) => ({ seed: 1, peers: 1, first, steps });
const laidOut = (layout, release) => ({ version: 1, layout, ...release });
const replicated = laidOut({ storage: 'default' });
/** The witness's name sorts first. */
const witnessed = (...rest) => ({ ...week(...rest), peers: 3, names: ['b', 'c', 'a'], witness: 'a' });
const large = (copySeconds, ...rest) => ({ ...week(...rest), copySeconds });
const withPhotos = { ...plain, extra: photos };
const failingWithPhotos = large(
  { precopy: 15 },
  withPhotos,
  deploy({ ...withPhotos, version: 2, flaw: 'errs', undoes: 'data' }),
);
const shared = { ...laidOut({ isShared: true, hasPassword: true }), isScheduled: true };
const inTeam = (...steps) => ({ ...week(shared, ...steps), team: { runSeconds: 50 } });
const pushBy = (deployer) => ({ line: 'deploy --yes', deployer, release: { ...shared, version: 2 } });
const lose = (choose) => ({ event: 'lose', choose });

export const namedWeeks = {
  'a request that restart has given up does not stop the service later': week(plain, {
    line: 'compose restart web',
    faults: [{ kind: 'late', match: '"replicas":0', ms: 35_000, isReset: true }],
  }),
  'a data rollback returns to the point of the last deployment': week(
    plain,
    deploy({ version: 2 }),
    deploy(migrating(3, 'adds')),
    dataRollback,
  ),
  'a data rollback does not return to the point of an earlier failure unasked': week(
    plain,
    deploy({ version: 2, flaw: 'crashes' }),
    deploy(migrating(3, 'breaks')),
    { ...dataRollback, heeds: true },
  ),
  'restart does not run a migration that was added and rolled back': week(
    plain,
    deploy(migrating(2, 'breaks')),
    dataRollback,
    restart,
  ),
  'start does not migrate the data of an unfinished rollback': week(
    migrated,
    deploy(migrating(2, 'breaks')),
    killedAfter('deployments/db.*shop/db', dataRollback),
    { line: 'compose start' },
    dataRollback,
  ),
  'an interrupted rollback goes on in the same direction': week(
    plain,
    deploy({ version: 2 }),
    killedAfter('deployments/web', rollback),
    rollback,
  ),
  'a failed rollback keeps the restore point': week(plain, deploy(migrating(2, 'breaks')), rollback, dataRollback),
  'a service that has left the file runs again after a data rollback': week(
    { ...plain, extra: { name: 'worker' } },
    deploy({ version: 2 }),
    deploy({ version: 3 }),
    dataRollback,
  ),
  'a repeated data rollback still says which service stays stopped': week(
    plain,
    deploy({ version: 2, extra: { name: 'worker' } }),
    killedAfter('points/shop/take', dataRollback),
    dataRollback,
  ),
  'a failed deployment stays unfinished while another service is deployed': week(
    plain,
    deploy({ version: 2 }),
    deploy({ version: 3, flaw: 'crashes' }),
    { line: 'deploy db' },
    dataRollback,
  ),
  'the advice after a ruinous migration leads to a serving site': week(
    plain,
    deploy(migrating(2, 'ruins'), { heeds: true }),
  ),
  'a ruinous migration undoes itself, and what it replaced stays': week(
    plain,
    deploy({ ...migrating(2, 'ruins'), undoes: 'data' }),
  ),
  'the advice leads past a restore that was interrupted': week(
    plain,
    deploy({ version: 2 }),
    killedAfter('points/shop/restore', { line: 'restore --namespace shop --before 0s' }),
    deploy(migrating(3, 'ruins'), { heeds: true }),
  ),
  'restart does not run a migration that is newer than the restored backup': week(
    plain,
    backup,
    deploy(migrating(2, 'breaks')),
    restore,
    restart,
  ),
  'a crashing worker does not take back the orders of a working site': week(
    plain,
    deploy({ version: 2, undoes: 'data', sideFlaw: 'extra', extra: { name: 'worker', needsDb: true } }),
  ),
  'a release that hangs fails where a rollback is asked for': week(plain, {
    line: 'deploy --rollback-on-failure --timeout 40s',
    release: { version: 2, flaw: 'hangs' },
    endsWithinMs: 90_000,
  }),
  'a crash within the monitored period fails the deployment': week(
    laidOut({ isMonitored: true }),
    deploy(laidOut({ isMonitored: true }, { version: 2, flaw: 'fades', undoes: 'services' })),
  ),
  'a required restore point is taken without depends_on': week(
    laidOut({ needsPoint: true, isIndependent: true }),
    deploy(laidOut({ needsPoint: true, isIndependent: true }, { version: 2 })),
  ),
  'a deployment that dies after its restore point is the one that a rollback undoes': week(
    plain,
    deploy({ version: 2 }),
    deploy({ version: 3 }, { faults: [{ kind: 'kill', printed: 'Took the restore point' }] }),
    dataRollback,
  ),
  'a repeated reboot does not succeed past the database that it broke': week(
    plain,
    { event: 'bad-packages', breaks: 'db' },
    { line: 'reboot {all} --upgrade --allow-outage --yes', heeds: true },
  ),
  'an interrupted upgrade is finished by running it again': week(plain, {
    line: 'upgrade {all} --release ~/next --yes',
    faults: [{ kind: 'kill', match: 'SSH .* release' }],
    heeds: true,
  }),
  'a claim keeps its rows when it moves to a replicated volume': {
    ...week(plain, { line: 'volume move shop/data --yes' }),
    peers: 2,
  },
  'a late request to leave does not remove the next machine of that name': witnessed(
    plain,
    lose('other'),
    { line: 'leave {it} --yes', faults: [{ kind: 'late', match: 'v1/leave', ms: 60_000, isReset: true }] },
    { event: 'reinstall' },
    { line: 'add {join} --release ~/this --yes' },
  ),
  'a rebooted cluster survives if its status says so': witnessed(
    replicated,
    { line: 'reboot you@{it} --yes', choose: 'other' },
    { event: 'survive', choose: 'db' },
  ),
  'a cluster with a local claim is not said to survive': witnessed(plain, { event: 'survive', choose: 'db' }),
  'an abandoned reboot does not keep the database off the last server': witnessed(
    replicated,
    { line: 'reboot you@{it} --yes', choose: 'other', faults: [{ kind: 'kill', match: 'SSH .* reboot' }] },
    { event: 'go-away' },
    { event: 'survive', choose: 'db' },
  ),
  'the claim of a lost server is restored onto the other server': witnessed(plain, { line: fullBackup }, lose('db'), {
    line: `${restore.line} --as copy`,
  }),
  'a site that recovers while the new volumes fill keeps its orders': large(
    { restore: 100 },
    plain,
    deploy({ version: 2, flaw: 'recovers', recoversAfterMs: 70_000, undoes: 'data' }),
  ),
  'rows and photos come back from one instant': failingWithPhotos,
  'a rollback can be undone although its volume takes long to copy': {
    ...large({ copy: 70 }, replicated, deploy({ ...replicated, version: 2 }), dataRollback),
    peers: 2,
  },
  'a reboot waits for the upload of a restore point': large({ upload: 70 }, plain, deploy({ version: 2 }), {
    line: 'reboot {all} --allow-outage --yes',
  }),
  'a move waits for a Job that starts during its copy': {
    ...large({ precopy: 20 }, plain, { line: 'volume move shop/data --yes', job: { afterMs: 10_000, seconds: 60 } }),
    peers: 2,
  },
  'a schedule goes on when a run loses its node': { ...inTeam({ event: 'lose-run' }), peers: 3 },
  "a rollback with a new key leaves the release's own key": inTeam(
    { line: 'compose env set SIGNING_KEY=secret-1' },
    { line: 'deploy --rollback --to 1 --yes' },
    { line: 'deploy --rollback --to 1 --release-variables --yes' },
  ),
  'undeleted data is not served without its password': inTeam({ line: takeDown }, { undeletes: true }, pushBy('ci')),
  "a deployer who lacks production's file changes nothing": inTeam(pushBy('newcomer')),
  'deleted data gives way to a writer, and no more of it than is needed': {
    ...week(
      plain,
      { install: 'blog/data', storage: 'local', mebibytes: 2048, kind: 'plain' },
      { install: 'wiki/data', storage: 'replicated', mebibytes: 512, kind: 'plain' },
      { remove: 'blog/data', way: 'uninstall' },
      { remove: 'wiki/data', way: 'namespace' },
      { fill: 3840 },
    ),
    diskGiB: 6,
  },
};
