// Judges a team's week by the containers that run: which key they have, and when the scheduled command runs.

import { grantAccess } from '../../runtime/admin/access.ts';
import { ownersKey } from './deployers.ts';
import { programOf, project } from './shop.ts';
import { kindOf, says } from './told.ts';
import { demand } from './violation.ts';

const lookMs = 500;
/** How long the next run may take to start, after the one in progress. */
const nextRunMsMax = 90_000;

const isRun = ({ pod }) => pod.name.startsWith('web-report-');

export function createTeamJudge({ runSeconds }, application) {
  /** By the uid of each pod of `web` or of a run. */
  const keys = new Map();
  const servers = new Map();
  const runs = new Map();
  const previewKeys = new Set();
  /** What may be stored, as far as the team knows. Undefined is nothing. */
  let stored = [undefined];
  /** The key of the last deployment or rollback, if that succeeded. */
  let workingKey;
  let isProtected = false;
  /** Whether the last command has left a release complete and running. */
  let isSettled = false;
  let cluster;

  const newestKey = () => [...servers.values()].at(-1)?.key;
  const database = () => application.data().data;

  /** A run only talks to the database, so the application needn't know of it. */
  function hostOf(number) {
    const host = application.hostOf(number);
    return {
      behaviourOf(spec) {
        if (spec.name === 'web') keys.set(spec.pod.uid, spec.env.find(({ name }) => name === 'SIGNING_KEY')?.value);
        return { ...host.behaviourOf(spec), ...(isRun(spec) && { exitAfterMs: runSeconds * 1_000 }) };
      },
      observe(what, fact) {
        if (!isRun(fact)) host.observe(what, fact);
        if (fact.name !== 'web') return;
        const key = keys.get(fact.pod.uid);
        if (fact.pod.namespace !== project) return void previewKeys.add(key);
        const containers = isRun(fact) ? runs : servers;
        const id = `${number}/${fact.id}`;
        if (what === 'started') containers.set(id, { key, ...programOf(fact.image), began: database() });
        else containers.delete(id);
      },
    };
  }

  function judgeMoment() {
    for (const { key } of [...servers.values(), ...runs.values()])
      demand(Boolean(key), 'team/empty-key', 'a container runs without its key');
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
    for (const name of ['colleague', 'ci']) await grantAccess(cluster.client, { name, namespaces: [project] }, 600_000);
    cluster.watch(lookMs, judgeMoment);
    demand(await cluster.within(nextRunMsMax, () => runs.size > 0), 'team/schedule', 'the first run did not start');
  }

  function noteSettings({ line, code }) {
    if (line === 'compose protect' && code === 0) isProtected = true;
    if (!line.startsWith('compose env')) return;
    const value = line.split('=')[1] ?? ownersKey;
    stored = code === 0 ? [value] : [...stored, value];
  }

  function judgeTurn(turn) {
    const { line, code, before, after } = turn;
    demand(!says(turn, /secret-/), 'team/value-shown', 'the output shows the value of a variable');
    const hasLostDomain = before.status !== 404 && after.status === 404;
    demand(!isProtected || !hasLostDomain, 'team/slip', 'the protected project has lost its domain');
    noteSettings(turn);
    const isRelease = ['deploy', 'rollback'].includes(kindOf(line));
    isSettled = isRelease && code === 0;
    if (!isRelease || turn.isUndone) return;
    if (code === 0) judgeKey(turn);
    workingKey = code === 0 ? newestKey() : undefined;
  }

  function judgeKey({ deployment }) {
    const due = deployment === undefined ? stored : [workingKey];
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

  return { hostOf, start, judgeTurn, judgeSchedule };
}
