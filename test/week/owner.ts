// The owner of a week: types each command, follows advice or not, and shows everything to the judges.

import { createChoreJudge } from './chores.ts';
import { createEvents } from './events.ts';
import { createJudge } from './judge.ts';
import { jobOn, judgeJobs, largeClaimOf } from './large-data.ts';
import { layoutOf, project } from './shop.ts';
import { adviceIn, hasVerdict, isAlreadyDone, isChore, kindOf, releasesIn, withoutAutomaticRollback } from './told.ts';
import { Violation } from './violation.ts';
import { deskOf } from './deployers.ts';
import { createPreviews } from './previews.ts';

/** How many pieces of advice the owner follows in a row. */
const advicesMax = 4;
const pauseMs = 3_000;
const lookMs = 1_000;
/** How long a service that no command waits for may take to come back. */
const returnMsMax = 60_000;
/** Longer than any command's own timeouts. */
const commandMsMax = 30 * 60_000;

/** `team` is the judge of a team's week, whose deployers have their folders in `dir`. */
export function createOwner(cluster, terminal, application, { log, team, dir }) {
  const { look } = application;
  const judge = createJudge(application);
  const chores = createChoreJudge(cluster, application);
  const events = createEvents(cluster, application, log);
  const { machines } = cluster;
  let release;
  /** Whoever has typed the step's command also follows its advice. */
  let deployer;
  const desk = () => team && deskOf(dir, release, deployer);

  const hasGoodPackages = () => machines.newPackagesBreak === undefined;
  /** Whether nothing but a command and its faults can stop a service. */
  const isSteady = () => hasGoodPackages() && machines.all.every(machines.isOn) && chores.isIdle();

  /** Runs a command, and any second one that a fault starts. Resolves with the record of the last to have its turn. */
  async function type(given) {
    const command = given.line.includes('--to ') ? await lookUp(given) : given;
    const runs = [];
    const turns = new Map();
    // A command's turn lasts from its locking the project until it ends, or until the other one locks it.
    function onLock(record) {
      if (turns.has(record) || isChore(record.line)) return;
      for (const [other, turn] of turns) turns.set(other, { isOvertaken: true, after: look(), ...turn });
      turns.set(record, { before: look() });
    }
    function start({ line: template, faults, release: saved, aim, endsWithinMs = commandMsMax }) {
      const line = team === undefined ? withConsent(events.fill(template)) : events.fill(template);
      if (isChore(line)) chores.begin(line);
      if (saved !== undefined) log(`# saves ${JSON.stringify((release = saved))}`);
      const before = look();
      const answer = line.includes('--yes') ? undefined : answerTo;
      const onFault = (fault) => fault.kind === 'second' && cluster.loop.after(0, () => start(fault));
      const running = terminal.run({ line, release, faults, answer, ...desk() }, { onLock, onFault });
      const hasQuorum = cluster.hasLeader();
      runs.push(
        inTime(running, line, endsWithinMs).then((record) => ({ ...ended(record, before), ...aim, hasQuorum })),
      );
    }
    function ended(record, before) {
      if (turns.has(record)) turns.set(record, { after: look(), isOvertaken: false, ...turns.get(record) });
      return { ...record, before, after: look(), hasLocked: turns.has(record), ...turns.get(record) };
    }
    start(command);
    const records = [];
    for (let index = 0; index < runs.length; index++) {
      records.push(await runs[index]);
      await cluster.sleep(1);
    }
    return judgeAll(records);
  }

  function inTime(running, line, limitMs) {
    const { promise, reject } = Promise.withResolvers();
    const cancel = cluster.loop.after(limitMs, () =>
      reject(new Violation('truth/hang', `\`${line}\` has not ended after ${limitMs / 1_000} s`)),
    );
    return Promise.race([running, promise]).finally(cancel);
  }

  /** Judges commands that ran at once. */
  async function judgeAll(records) {
    const ofProject = records.filter(({ line }) => !isChore(line));
    const ofChores = records.filter(({ line }) => isChore(line));
    const turns = (records.length === 1 ? ofProject : inTurns(ofProject)).flatMap(withoutAutomaticRollback);
    for (const turn of turns) judge.judgeTurn(isSteady() ? turn : { ...turn, isDisturbed: true });
    for (const turn of turns) team?.judgeTurn(turn);
    if (!isSteady()) judge.excuse();
    if (turns.some(({ code }) => code !== 0 || ofChores.length === 0)) chores.excuse();
    for (const record of ofChores)
      await chores.judgeEnd({ ...record, isDisturbed: record.isDisturbed || records.length > 1 });
    return isChore(records[0].line) ? records[0] : (turns.at(-1) ?? records[0]);
  }

  /** Looks up the release of a `--to` in the history. `--to -2` stands for the number of the third entry there. */
  async function lookUp(command) {
    const releases = releasesIn(
      await terminal.run({ line: 'compose history -o json', release, isQuiet: true, ...desk() }, {}),
    );
    const given = Number(/--to (\S+)/.exec(command.line)[1]);
    const chosen = given > 0 ? releases.find(({ number }) => number === given) : (releases[-given] ?? releases.at(-1));
    const line = command.line.replace(/--to \S+/, `--to ${chosen?.number ?? 99}`);
    return { ...command, line, aim: { to: chosen === undefined ? null : chosen.version } };
  }

  /** Leaves the project alone for a moment, or with `waits` until every late request has arrived. */
  async function pause(waits) {
    const isWaiting = () => !cluster.isCalm() || judge.missing(look()).length > 0;
    for (let ms = 0; ms < returnMsMax && isWaiting(); ms += lookMs) await cluster.sleep(lookMs);
    for (let leftMs = pauseMs; leftMs > 0; leftMs -= lookMs) {
      judge.judgePause(look());
      chores.judgePause();
      await cluster.sleep(lookMs);
      if (waits && terminal.hasLateRequests()) leftMs = pauseMs;
    }
  }

  /** Does what each last message advises. */
  async function heed(first) {
    let record = first;
    let hadWayBack = false;
    for (let count = 0; count < advicesMax; count++) {
      const line = nextLineAfter(record);
      if (promisesWayBack(record, line)) hadWayBack ||= judge.hasWayBack(look());
      if (line === undefined || (record.code === 0 && look().status === 200)) break;
      const refused = record.line;
      record = await type({ line });
      // That only clears the way for the command that was refused.
      if (kindOf(line) === 'cancel') {
        await pause(true);
        record = await type({ line: refused });
      }
      await pause(true);
    }
    // Without a site, nothing tells Shoal that a running release answers with errors.
    const isUnnoticed = layoutOf(release).sites === 0 && record.code === 0;
    if (!hadWayBack || isUnnoticed || !isSteady()) return;
    // Its pods may be starting, or waiting out the delay after a crash.
    for (let ms = 0; ms < 3 * returnMsMax && look().status !== 200 && record.code === 0; ms += lookMs)
      await cluster.sleep(lookMs);
    judge.judgeAdvice(look());
  }

  /** The manual's advice for a chore that has failed is to run it again. */
  async function repeat(first) {
    let record = first;
    const isOpen = () => record.code !== 0 && !isAlreadyDone(record);
    if (isOpen()) record = await type({ line: first.line });
    // A chore that fails by itself may have a good reason.
    if (!first.hasFault || !hasGoodPackages()) return;
    if (isOpen()) {
      await pause(true);
      await cluster.sleep(returnMsMax);
      record = await type({ line: first.line });
    }
    chores.judgeRepeat(record);
  }

  async function undergo(step, previous) {
    judge.excuse();
    // One mishap at a time: the owner has no remedy for the loss of a volume's only good copy.
    if (step.choose !== undefined) await pause(true);
    if (step.event === 'lose') await cluster.within(2 * returnMsMax, cluster.hasAllCopies);
    if (step.choose !== undefined) events.choose(step.choose);
    if (step.event === 'lose-run') await loseRun();
    else if (step.event !== 'survive') await events.happen(step);
    else if (hasGoodPackages() && machines.all.every(machines.isOn)) {
      await chores.judgeSurvival(() => events.happen({ event: 'lose' }), previous?.event === 'go-away');
      if (events.chosen().isLost) await events.happen({ event: 'return' });
    }
    if (step.event === 'disaster') chores.start();
    if (step.event !== 'go-away') chores.excuse();
  }

  async function loseRun() {
    await pause(true);
    await cluster.within(2 * returnMsMax, cluster.hasAllCopies);
    await team.loseRun((name) => {
      chores.excuse();
      events.choose(name);
      return events.happen({ event: 'lose' });
    });
  }

  async function undelete(step) {
    deployer = step.deployer;
    await pause(true);
    await team.undelete(type);
    await pause(true);
  }

  /** Types the command, and starts the step's Job unless the command has ended by then. */
  async function typeBesideJob(step, claim) {
    if (step.job === undefined) return type(step);
    const cancel = cluster.loop.after(step.job.afterMs, () => {
      log(`# a Job of ${step.job.seconds} s starts on ${claim}`);
      // A reboot may have taken the API away.
      cluster.client.create(jobOn(claim, step.job)).catch((error) => log(`# it was not created: ${error.message}`));
    });
    const record = await type(step).finally(cancel);
    const killed = application.killedJobs.splice(0);
    if (!record.isDisturbed) judgeJobs(record, killed);
    // The next restore would be refused.
    await cluster.within(step.job.seconds * 1_000, () => !look().containers.includes('job'));
    return record;
  }

  async function carryOut(step, week) {
    if (step.choose !== undefined) events.choose(step.choose);
    deployer = step.deployer;
    if (deployer !== undefined) log(`# as ${deployer}`);
    const record = await typeBesideJob(step, largeClaimOf(week));
    if (kindOf(step.line) === 'backup') chores.noteBackup(record);
    if (isChore(step.line)) {
      if (step.heeds) await repeat(record);
      return pause(step.waits);
    }
    await pause(step.waits || step.heeds);
    if (step.heeds) await heed(record);
  }

  async function live(week) {
    const { first, steps } = week;
    await cluster.start();
    chores.start();
    const { code, after } = await type({ line: 'deploy', release: first });
    if (code !== 0 || after.status !== 200) throw new Error('the first deployment failed');
    await pause(false);
    await team?.start(cluster);
    const previews = createPreviews(cluster, (command, ...whose) =>
      terminal.run({ ...command, ...deskOf(dir, first, ...whose) }, { onLock() {}, onFault() {} }),
    );
    for (const [index, step] of steps.entries()) {
      if (step.preview !== undefined) await pause(true).then(() => previews.play(step));
      else if (step.undeletes) await undelete(step);
      else if (step.event === undefined) await carryOut(step, week);
      else await undergo(step, steps[index - 1]);
    }
    await pause(true);
    await team?.judgeSchedule();
  }

  return { live };
}

const isCutShort = (record) => record.code !== 0 && record.isDisturbed && !hasVerdict(record);

/** The manual's advice for a command that was cut short is to run it again. */
function nextLineAfter(record) {
  const [advice] = adviceIn(record);
  if (!isCutShort(record)) return advice;
  const again = (record.deployment ?? record).line;
  return record.code === 130 ? (advice ?? again) : again;
}

/** Whether a deployment or a rollback has failed, or else the next line is a rollback to the usual release. */
function promisesWayBack(record, line = 'none') {
  const hasFailed = record.code !== 0 && !isCutShort(record) && ['deploy', 'rollback'].includes(kindOf(record.line));
  return (hasFailed && !('to' in record)) || (kindOf(line) === 'rollback' && !line.includes('--to '));
}

/** Of two commands that ran at once, only those that had the lock have changed anything. */
const inTurns = (records) =>
  records
    .filter(({ hasLocked, line }) => hasLocked || ['backup', 'restore'].includes(kindOf(line)))
    .map((record) => ({ ...record, isDisturbed: true, isOvertaken: record.isOvertaken ?? true }))
    .sort((a, b) => a.before.atMs - b.before.atMs);

/** With --yes, nothing is asked, so an owner who works alone and agrees to everything gives the name too. */
const withConsent = (line) =>
  line.includes('--yes') && !line.includes('--confirm') && ['deploy', 'rollback', 'down'].includes(kindOf(line))
    ? `${line} --confirm ${project}`
    : line;

/** The owner agrees to everything. */
const answerTo = (prompt) => /Type (\S+) to continue/.exec(prompt)?.[1] ?? 'y';
