// Judges a team's week by the containers that run: which values they have, and when the scheduled command runs.

import { grantAccess } from '../../runtime/admin/access.ts';
import { ownersKey } from './deployers.ts';
import { createKeptVolumes } from './kept-volumes.ts';
import { layoutOf, programOf, project } from './shop.ts';
import { kindOf, says } from './told.ts';
import { demand } from './violation.ts';

const lookMs = 500;
/** How long the next run may take to start, after the one in progress. */
const nextRunMsMax = 90_000;
/** A lost run's lease, and then its wait for a service that was on the same node. */
const lostRunMsMax = 11 * 60_000;

const isRun = ({ pod }) => pod.name.startsWith('web-report-');

export function createTeamJudge({ runSeconds }, application) {
  /** By the uid of each pod of `web` or of a run. */
  const environments = new Map();
  const servers = new Map();
  const runs = new Map();
  const previewKeys = new Set();
  /** What may be stored, as far as the team knows. Undefined is nothing. */
  let stored = [undefined];
  /** The key of the last deployment or rollback, if that succeeded. */
  let workingKey;
  /** Whether the last command has left a release complete and running. */
  let isSettled = false;
  let wasSettledAtBackup = false;
  let cluster;
  let keptVolumes;

  const newestKey = () => [...servers.values()].at(-1)?.key;
  const database = () => application.data().data;

  /** A run only talks to the database, so the application needn't know of it. */
  function hostOf(number) {
    const host = application.hostOf(number);
    return {
      behaviourOf(spec) {
        if (spec.name === 'web')
          environments.set(spec.pod.uid, Object.fromEntries(spec.env.map(({ name, value }) => [name, value])));
        return { ...host.behaviourOf(spec), ...(isRun(spec) && { exitAfterMs: runSeconds * 1_000 }) };
      },
      observe(what, fact) {
        if (!isRun(fact)) host.observe(what, fact);
        if (fact.name !== 'web') return;
        const { SIGNING_KEY: key, DEBUG: debug } = environments.get(fact.pod.uid);
        if (fact.pod.namespace !== project) return void previewKeys.add(key);
        const containers = isRun(fact) ? runs : servers;
        const id = `${number}/${fact.id}`;
        if (what === 'started') containers.set(id, { key, debug, number, ...programOf(fact.image), began: database() });
        else containers.delete(id);
      },
    };
  }

  function judgeMoment() {
    for (const { key, debug } of [...servers.values(), ...runs.values()]) {
      demand(Boolean(key), 'team/empty-key', 'a container runs without its key');
      demand(debug === 'false', 'team/left-out', "a container runs without production's file");
    }
    keptVolumes.judgeMoment();
    for (const key of previewKeys) demand(key === 'secret-of-branch', 'team/inherited', `a preview has the key ${key}`);
    demand(runs.size <= 1, 'team/overlap', 'two scheduled runs overlap');
    for (const { began } of runs.values()) {
      const now = database();
      // A move changes the volume too, but keeps every row.
      const isMoved = began.node !== undefined && now.node === undefined;
      demand(now.handle === began.handle || isMoved, 'team/run-across-restore', 'the data was replaced during a run');
    }
  }

  /** Call it after the first deployment. */
  async function start(given) {
    cluster = given;
    keptVolumes = createKeptVolumes(cluster);
    for (const name of ['colleague', 'ci']) await grantAccess(cluster.client, { name, namespaces: [project] }, 600_000);
    cluster.watch(lookMs, judgeMoment);
    demand(await cluster.within(nextRunMsMax, () => runs.size > 0), 'team/schedule', 'the first run did not start');
  }

  function noteSettings({ line, code }) {
    if (!line.startsWith('compose env')) return;
    const value = line.split('=')[1] ?? ownersKey;
    stored = code === 0 ? [value] : [...stored, value];
  }

  function judgeTurn(turn) {
    const { line, code, before, after } = turn;
    demand(!says(turn, /secret-/), 'team/value-shown', 'the output shows the value of a variable');
    const hasLostDomain = before.status !== 404 && after.status === 404 && !line.includes('--confirm');
    demand(!hasLostDomain, 'team/slip', 'the project has lost its domain');
    const isOpen = layoutOf(turn.release).hasPassword && after.status !== 404 && !after.isClosed;
    demand(!isOpen, 'team/open-site', 'the site has lost its password');
    keptVolumes?.judgeTurn(turn);
    noteSettings(turn);
    noteProgress(turn);
    const isRelease = ['deploy', 'rollback'].includes(kindOf(line));
    if (kindOf(line) === 'restore') workingKey = undefined;
    if (!isRelease || turn.isUndone) return;
    if (code === 0) judgeKey(turn);
    workingKey = code === 0 ? newestKey() : undefined;
  }

  function noteProgress({ line, code }) {
    const kind = kindOf(line);
    if (kind === 'backup') wasSettledAtBackup = code === 0 && isSettled;
    else if (kind === 'restore') isSettled = code === 0 && (line.includes('~/backup') ? wasSettledAtBackup : isSettled);
    else if (kind !== 'other') isSettled = code === 0 && ['deploy', 'rollback'].includes(kind);
  }

  function judgeKey({ line, deployment }) {
    let due = deployment === undefined ? stored : [workingKey];
    // The owner has deployed the first release.
    if (line.includes('--to 1 --release-variables')) due = [ownersKey];
    const key = newestKey();
    if (key === undefined || due.includes(undefined)) return;
    demand(due.includes(key), 'team/wrong-key', `web runs with ${key} instead of ${due.join(' or ')}`);
  }

  /** After the last command, the schedule must be that of the release that runs. */
  async function judgeSchedule() {
    const { version, running } = application.look();
    if (!isSettled || !running.includes('web')) return;
    const [earlier] = runs.values();
    const next = () => [...runs.values()].find((run) => run !== earlier);
    await cluster.within(runSeconds * 1_000 + nextRunMsMax, next);
    const due = application.releaseOf(version).isScheduled ? `release ${version} with ${newestKey()}` : 'nothing';
    const found = next() ? `release ${next().version} with ${next().key}` : 'nothing';
    demand(found === due, 'team/schedule', `the schedule runs ${found} instead of ${due}`);
  }

  /** Calls `lose` with the name of a run's machine. The schedule must then go on elsewhere. */
  async function loseRun(lose) {
    const { version, running } = application.look();
    if (!isSettled || !running.includes('web') || !application.releaseOf(version).isScheduled) return;
    demand(await cluster.within(nextRunMsMax, () => runs.size > 0), 'team/schedule', 'no run has started');
    const [{ number }] = runs.values();
    await lose(cluster.world.machine(number).name);
    const goesOn = await cluster.within(lostRunMsMax, () => [...runs.values()].some((run) => run.number !== number));
    demand(goesOn, 'team/lost-run', 'the schedule has not gone on since a run lost its node');
  }

  return { hostOf, start, judgeTurn, judgeSchedule, loseRun, undelete: (type) => keptVolumes.undelete(type) };
}
