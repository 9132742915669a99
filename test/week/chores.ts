// Judges the chores, by what truly serves, who the members are, and what the database holds.

import { nextRelease } from './machines.ts';
import { thisRelease } from '../../cluster/release.ts';
import { acceptsLoss, choreOf, isAlreadyDone, says } from './told.ts';
import { demand } from './violation.ts';

/** How long an application may take to serve on another machine, or after a fault that struck a chore. */
const failoverMs = 120_000;
/** How long one may take to show that it serves, after a chore has said so. */
const graceMs = 15_000;

export function createChoreJudge(cluster, application) {
  const { machines } = cluster;
  const { look } = application;
  /** By its line: how things stood before the first attempt at each chore that has not succeeded. */
  const unfinished = new Map();
  /** By name: `server`, `witness` or `out`. A machine has no entry while a chore may or may not have changed that. */
  const roles = new Map();
  /** The project just before the last backup, which `add --restore` must bring back. */
  let backedUp;

  const missing = (wanted) => wanted.filter((name) => !look().serving.includes(name));
  const survives = () => cluster.status()?.survival?.verdict === 'yes';

  function roleOf(name) {
    const member = cluster.members().find((each) => each.name === name);
    if (member === undefined) return 'out';
    return member.witness ? 'witness' : 'server';
  }

  /** Takes the members as they are now. */
  function start() {
    for (const { name } of machines.all) roles.set(name, roleOf(name));
  }

  /** The roles that the chore is to give. */
  function rolesAfter({ verb, names, line }) {
    if (verb === 'leave') return names.map((name) => [name, 'out']);
    if (verb === 'role') return [[names[0], line.includes(' witness') ? 'witness' : 'server']];
    if (verb === 'recover') return machines.all.filter(({ isLost }) => isLost).map(({ name }) => [name, 'out']);
    if (verb !== 'add') return [];
    return names.flatMap((name) => {
      if (line.includes(`--witness you@${name}`)) return [[name, 'witness']];
      return line.includes(`--server you@${name}`) || roleOf(name) !== 'witness' ? [[name, 'server']] : [];
    });
  }

  function begin(line) {
    const chore = choreOf(line, machines.all);
    const due = rolesAfter(chore);
    for (const [name] of due) roles.delete(name);
    // The owner accepts that these start from an older copy.
    if (chore.verb === 'salvage') cluster.acceptCopiesOn(chore.names);
    const { serving, data, points } = line.includes(' --restore ') ? backedUp : look();
    const first = unfinished.get(line) ?? {
      ...chore,
      serving,
      lastRow: data.data?.rows.findLast(({ isSynced }) => isSynced),
      boots: machines.all.map(({ boots }) => boots),
      survived: survives(),
      hasLostMachine: machines.all.some(({ isLost }) => isLost) || line.includes(' --restore '),
    };
    unfinished.set(line, { ...first, due, points: points.filter(({ phase }) => phase !== 'failed') });
  }

  /** Something else than a chore has changed the project or the machines, so a chore owes only what still serves. */
  function excuse() {
    const { serving } = look();
    for (const first of unfinished.values()) {
      first.serving = first.serving.filter((name) => serving.includes(name));
      Object.assign(first, { survived: false, lastRow: undefined });
    }
  }

  async function judgeEnd(record) {
    const { line, code, bug } = record;
    demand(bug === undefined, 'truth/crash', `the command crashed: ${bug}`);
    const first = unfinished.get(line);
    if (first === undefined || (code !== 0 && !isAlreadyDone(record))) return;
    unfinished.delete(line);
    if (code !== 0) return;
    for (const [name, role] of first.due) roles.set(name, role);
    judgeEffect(first);
    if (acceptsLoss(line)) return;
    if (!record.isDisturbed && !first.hasLostMachine) judgePoints(first);
    const isSaidToStart = first.verb === 'salvage' || says(record, /^The accepted volumes have started/);
    const wanted = isSaidToStart && look().wanted.includes('db') ? ['db'] : first.serving;
    const isPrompt = !record.isDisturbed && !['move', 'salvage', 'recover'].includes(first.verb);
    const serves = await cluster.within(isPrompt ? graceMs : failoverMs, () => missing(wanted).length === 0);
    demand(serves, 'chore/serves', `${missing(wanted)} served before the first \`${line}\`, but not after its success`);
    if (first.verb !== 'salvage' && wanted.includes('db')) judgeData(first.lastRow);
  }

  function judgeEffect({ verb, names, line, boots }) {
    for (const machine of names.map(machines.named)) {
      const { name, number } = machine;
      if (verb === 'reboot') demand(machine.boots > boots[number - 1], 'chore/effect', `${name} has not rebooted`);
      const { version } = machines.nodeOf(machine).life?.release ?? machine.installed ?? {};
      const fitting = line.includes('~/next') ? [nextRelease] : [thisRelease, nextRelease];
      const isUpgraded = fitting.some((each) => each.version === version);
      if (verb === 'upgrade') demand(isUpgraded, 'chore/effect', `${name} still runs Shoal ${version}`);
    }
    const isPaused = line.includes('--resume-backups') && cluster.status()?.backups.some((each) => each.isPaused);
    demand(!isPaused, 'chore/effect', 'the backup schedule is still paused');
    const moved = /\/(\w+)/.exec(line)?.[1];
    if (verb === 'move') demand(look().data[moved].node === undefined, 'chore/effect', 'the claim is still local');
  }

  function judgePoints({ line, points }) {
    const kept = look().points.flatMap(({ name, phase }) => (phase === 'failed' ? [] : name));
    const lost = points.find(({ name }) => !kept.includes(name));
    demand(lost === undefined, 'chore/point', `\`${line}\` has lost the restore point ${lost?.name}`);
  }

  function judgeData(row) {
    const isKept = row === undefined || look().data.data.rows.includes(row);
    demand(isKept, 'data/lost', `the database has lost the synced row ${row?.number}`);
  }

  function judgePause() {
    if (!cluster.isCalm()) return;
    for (const [name, role] of roles)
      demand(roleOf(name) === role, 'chore/members', `${name} should be ${role}, but is ${roleOf(name)}`);
    const cordoned = unfinished.size === 0 ? cluster.cordoned() : [];
    demand(cordoned.length === 0, 'chore/cordon', `every chore has succeeded, but ${cordoned} is still cordoned`);
  }

  /** Judges the last repeat of a chore that a fault had cut short. */
  function judgeRepeat(record) {
    const isDone = record.code === 0 || isAlreadyDone(record);
    demand(isDone, 'advice/repeat', `\`${record.line}\` can't be finished by running it again`);
  }

  /**
   * Takes a machine away, if the status says that the cluster survives that. After the end of its hold, an abandoned
   * reboot must not have made the cluster any weaker either.
   */
  async function judgeSurvival(takeAway, isHoldOver) {
    const abandoned = [...unfinished.values()];
    const isOwed =
      isHoldOver && abandoned.length > 0 && abandoned.every((each) => each.verb === 'reboot' && each.survived);
    const isSaid = survives();
    if (!isSaid && !isOwed) return;
    const { serving, data } = look();
    await takeAway();
    demand(
      await cluster.within(failoverMs, () => missing(serving).length === 0),
      isSaid ? 'survival/status' : 'survival/abandoned',
      `${missing(serving)} did not survive, although the status said so${isSaid ? '' : ' before the abandoned chore'}`,
    );
    if (serving.includes('db')) judgeData(data.data.rows.findLast(({ isSynced }) => isSynced));
  }

  return {
    noteBackup: ({ before }) => (backedUp = before),
    start,
    begin,
    excuse,
    judgeEnd,
    judgePause,
    judgeRepeat,
    judgeSurvival,
    isIdle: () => unfinished.size === 0,
  };
}
