// One run of the dense test: a fault every few seconds, and then a calm in which the volume must recover.

import { inSyncSet, isComparing, isOpen } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Copy, VolumeRecord } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import { isProblem } from '../../cluster/protocol/status.ts';
import { createRandom } from '../../cluster/random.ts';
import { allBlocks, badSector, coldBlock } from '../../sim/world/ports/replicated/store.ts';
import { createCluster, shapes } from './cluster.ts';
import type { Host, Observer } from './cluster.ts';
import { diskFaults, isHealthy, isSound, ordinaryFaults, pick, someCopy, stopPod } from './faults.ts';
import type { Stage } from './faults.ts';
import { createOracle } from './oracle.ts';
import { carryOut, compare, healthOf, lossPlan, salvagePlan } from './owner.ts';
import { count } from './tally.ts';
import type { Check, Tally } from './tally.ts';

export const themes = ['wipe', 'rot', 'sector', 'rollback', 'lasting', 'recovery'] as const;

export interface Run {
  readonly seed: number;
  readonly shape: keyof typeof shapes;
  readonly theme: (typeof themes)[number];
  /** Ordinary faults that it has besides those that its seed draws. */
  readonly faults?: readonly string[];
}

const minute = 60_000;

/** Returns the first check that has failed, with its cause, or null. */
export function runSeed(
  { seed, shape, theme, faults = [] }: Run,
  tally: Tally,
  print?: (line: string) => void,
): string | null {
  const random = createRandom(seed);
  const trace = (text: string): void => print?.(`${(cluster.clock.nowMs() / 1_000).toFixed(2).padStart(8)} ${text}`);
  const oracle = createOracle(() => cluster, tally, trace);
  const gapMsMax = pick(random, [4_000, 15_000, 40_000]);
  /** How often a step of the protocol is followed by a fault at once. */
  const ambushPercent = pick(random, [0, 5, 15]);
  const kinds = ['power', ...Object.keys(ordinaryFaults).filter(() => random.chance(1, 3)), ...faults];
  let isStormy = false;
  const observer: Observer = {
    witness: oracle.witness,
    overwrites: oracle.overwrites,
    deletes: oracle.deletes,
    called(_, command) {
      if (command.call === 'vote' || command.call === 'scan') count(tally.work, `${command.call}s`);
      if (command.call === 'resync' && !['ours', 'both'].includes(command.ranges.kind)) count(tally.work, 'rebuilds');
    },
    committed(record, before) {
      if (print !== undefined && summaryOf(record) !== summaryOf(before)) trace(summaryOf(record));
      if (record.epoch > before.epoch) count(tally.work, 'epochs');
      if (record.sizeBytes > before.sizeBytes) count(tally.work, 'expansions');
      if (rewritesIn(record) > rewritesIn(before)) count(tally.work, 'repairs');
      oracle.committed(record, before);
      askForSalvages(stage);
      const isStep = record.phase !== before.phase || record.comparison?.state !== before.comparison?.state;
      if (isStep && record.phase !== 'checkpointing' && random.chance(ambushPercent, 100))
        cluster.later(random.below(60), strike);
    },
  };
  const hashMs = pick(random, [0, 0, 2_000, 15_000]);
  const pace = { hashMs, pauseMsMax: pick(random, [2_000, 10_000]), latePercent: pick(random, [0, 1, 5]) };
  const cluster = createCluster({ shape: shapes[shape], random, ...pace }, observer);
  // These draws are unused. They keep the seeds that tests name on their course.
  random.chance(7, 8);
  random.below(5 * minute);
  const stage: Stage = { cluster, oracle, random, trace, calmAtMs: 0, isStormy: () => isStormy };

  function strike(): void {
    if (!isStormy) return;
    const kind = theme in diskFaults && random.chance(1, 4) ? theme : pick(random, kinds);
    const host = pick(random, cluster.hosts);
    trace(`${kind} ${host.name}`);
    (ordinaryFaults[kind] ?? diskFaults[kind])(stage, host);
  }

  trace(`hashing takes ${hashMs} ms; the faults are ${kinds.join(', ')}`);
  expect(stage, 'writes-resume', 'a start', () => oracle.syncedMs > 0 && isHealthy(cluster));
  // After a checkpoint, the format's writes are no longer recent.
  compare(cluster);
  pass(stage, 5 * minute, () => !isComparing(cluster.record));
  isStormy = true;
  const endMs = cluster.clock.nowMs() + (theme in diskFaults ? 5 : 1) * minute;
  while (cluster.clock.nowMs() < endMs && oracle.failure === null) {
    strike();
    pass(stage, random.below(gapMsMax));
  }
  isStormy = false;
  if (theme === 'lasting') outlast(stage);
  else {
    if (theme === 'recovery') recover(stage);
    heal(stage);
    if (theme === 'rot' && shape === 'five') rotWhileAlone(stage);
  }
  oracle.finish();
  return oracle.failure;
}

function pass({ cluster: { clock }, oracle }: Stage, ms: number, isDone = (): boolean => false): boolean {
  const endMs = clock.nowMs() + ms;
  while (clock.nowMs() < endMs && oracle.failure === null && !isDone()) {
    const lookMs = Math.min(endMs, clock.nowMs() + 250);
    while (oracle.failure === null && clock.step(lookMs));
  }
  return isDone();
}

const outwaitFaults = (stage: Stage): void => void pass(stage, stage.calmAtMs + 5_000 - stage.cluster.clock.nowMs());

function expect(stage: Stage, check: Check, what: string, isDone: () => boolean): void {
  stage.oracle.judge(check, pass(stage, 15 * minute, isDone), () => `waited in vain for ${what}`);
}

/** Like `expect`, while the owner gives up whatever the status calls lost. */
function expectWithOwner(stage: Stage, check: Check, what: string, isDone: () => boolean): void {
  const { cluster, oracle } = stage;
  const lost = (): readonly number[] =>
    cluster.record.acceptedLoss?.length ? [] : (healthOf(cluster).lostBlocks ?? []);
  const isLost = (): boolean => cluster.record.copies.some(({ unreadable }) => unreadable?.length) && lost().length > 0;
  for (let asked = 0; asked < allBlocks.length; asked += 1) {
    expect(stage, check, what, () => isDone() || isLost());
    if (oracle.failure !== null || isDone()) return;
    pass(stage, 2 * minute);
    const before = oracle.epochs;
    if (pass(stage, 3 * minute, () => !isLost())) continue;
    const epochs = oracle.epochs - before;
    oracle.judge('losses-are-quiet', epochs <= 2, () => `${epochs} epochs in three minutes`);
    stage.trace(`the owner gives up the blocks ${lost()}`);
    lost().forEach(oracle.acceptLoss);
    carryOut(cluster, lossPlan(cluster, lost()));
  }
  oracle.judge(check, false, () => 'the owner is asked to give up blocks again and again');
}

function heal(stage: Stage): void {
  const { cluster, oracle } = stage;
  const filesOf = (copies: readonly Copy[]) => copies.flatMap((copy) => cluster.fileOf(copy) ?? []);
  outwaitFaults(stage);
  stage.trace('calm');
  const calmMs = cluster.clock.nowMs();
  const hasLostSuperblock = (): boolean => oracle.losses > 0 && filesOf(inSyncSet(cluster.record))[0]?.blocks[0] === 0;
  const takesWrites = (): boolean => oracle.syncedMs > calmMs || hasLostSuperblock();
  expectWithOwner(stage, 'writes-resume', 'a write', takesWrites);
  for (const { engine } of cluster.hosts) engine.growthRefusal = null;
  if (cluster.record.attachment?.report?.growthRefusal !== undefined) stopPod(stage);
  const isGrown = (): boolean =>
    (cluster.record.formattedBytes === cluster.requestedBytes || hasLostSuperblock()) &&
    filesOf(cluster.record.copies).every((file) => file.sizeBytes === cluster.requestedBytes);
  const isSettled = (): boolean => isHealthy(cluster) && !isComparing(cluster.record);
  expectWithOwner(stage, 'copies-heal', 'all copies', () => isSettled() && isGrown());
  if (isSound(stage)) return;
  compare(cluster);
  const isReadable = (): boolean => filesOf(cluster.record.copies).every(({ blocks }) => !blocks.includes(badSector));
  const areEqual = (): boolean => new Set(filesOf(cluster.record.copies).map(({ blocks }) => blocks.at(-1))).size === 1;
  const isDisputed = (): boolean => cluster.record.copies.every(({ suspect }) => suspect);
  expectWithOwner(stage, 'copies-heal', 'a repair', () => isSettled() && isReadable() && (areEqual() || isDisputed()));
  if (!areEqual()) oracle.except('rot-stays-disputed');
}

/** One node's fault never ends. The others must then take writes for nine tenths of the time. */
function outlast(stage: Stage): void {
  const { cluster, oracle, random } = stage;
  const host = cluster.hostOf(someCopy(stage).node);
  const kind = pick(random, ['bad-disk', 'slow-disk', 'paused', 'isolated', 'off'] as const);
  stage.trace(`${kind} ${host.name}, for good`);
  if (kind === 'off') host.faults.off += 1;
  else host.engine.faults[kind] += 1;
  cluster.applyFaults(host);
  outwaitFaults(stage);
  pass(stage, 4 * minute);
  if (inSyncSet(cluster.record).every(({ node }) => node === host.name)) return oracle.except('last-current-copy-away');
  let waitedSeconds = 0;
  let excusedSeconds = 0;
  for (let second = 0; second < 200; second += 1) {
    pass(stage, 1_000);
    const report = cluster.record.attachment?.report;
    if (!isOpen(cluster.record) && oracle.replacesCheckpoint && excusedSeconds < 20) {
      excusedSeconds += 1;
      oracle.except('waited-for-checkpoint');
    } else if (!isOpen(cluster.record) || report?.state !== 'mounted' || report.isStalled === true) waitedSeconds += 1;
  }
  oracle.judge('writes-resume', waitedSeconds <= 20, () => `writes waited ${waitedSeconds} of 200 s beside ${kind}`);
}

/** Two copies stay away until new ones have learnt from a rotten third. */
function rotWhileAlone(stage: Stage): void {
  const { cluster, oracle, random } = stage;
  if (!isSound(stage) || cluster.record.tables === undefined) return;
  const isIdle = random.chance(1, 2);
  if (isIdle) unmount(stage);
  pass(stage, 5 * minute);
  const survivor = someCopy(stage);
  const file = cluster.fileOf(survivor);
  if (file === undefined || !isSound(stage)) return;
  oracle.damages(coldBlock, -1);
  file.blocks[coldBlock] = file.durable[coldBlock] = -1;
  const away = leaveOnly(stage, survivor);
  // An unmounted volume's epoch outlasts the others' absence, but not the survivor's restart.
  if (isIdle || random.chance(1, 3)) cutPower(stage, cluster.hostOf(survivor.node));
  pass(stage, 8 * minute);
  for (const host of away) {
    host.faults.off -= 1;
    cluster.applyFaults(host);
    if (random.chance(1, 3)) {
      pass(stage, random.between(100, 5_000));
      cutPower(stage, host);
    }
    if (random.chance(1, 2)) pass(stage, 2 * minute);
  }
  pass(stage, minute);
  expect(stage, 'copies-heal', 'all copies', () => isHealthy(cluster));
}

function cutPower(stage: Stage, host: Host): void {
  stage.trace(`${host.name} loses power`);
  host.faults.off += 1;
  stage.cluster.applyFaults(host);
  pass(stage, minute / 2);
  host.faults.off -= 1;
  stage.cluster.applyFaults(host);
}

function unmount(stage: Stage): void {
  const { cluster } = stage;
  cluster.scaledDown += 1;
  stopPod(stage);
  expect(stage, 'copies-heal', 'an unmount', () => cluster.record.attachment === null && isHealthy(cluster));
}

/** Turns off the hosts of the other copies, and returns them. */
function leaveOnly({ cluster, trace }: Stage, survivor: Copy): readonly Host[] {
  const others = cluster.record.copies.filter((copy) => copy !== survivor).map(({ node }) => cluster.hostOf(node));
  trace(`only ${survivor.node} keeps its copy`);
  for (const host of others) {
    host.faults.off += 1;
    cluster.applyFaults(host);
    // If the leader noticed one loss before the other, the first would start a new epoch.
    host.presence = 'down';
  }
  cluster.reconcile();
  return others;
}

/** A server is lost for good, the owner recovers the cluster without it, and salvages the best copy that is left. */
function recover(stage: Stage): void {
  const { cluster, oracle } = stage;
  const lost = cluster.hostOf(someCopy(stage).node);
  lost.faults.off += 1;
  cluster.applyFaults(lost);
  pass(stage, stage.random.below(20_000));
  stage.trace(`the cluster is recovered without ${lost.name}`);
  lost.presence = 'gone';
  lost.engine.files.clear();
  cluster.recoveries += 1;
  cluster.reconcile();
  outwaitFaults(stage);
  pass(stage, minute);
  const { unconfirmed, copies } = cluster.record;
  const source = copies.find(({ node }) => unconfirmed?.kept.includes(node)) ?? copies.find(({ lastMark }) => lastMark);
  const file = source && cluster.fileOf(source);
  if (unconfirmed === undefined || source === undefined || file === undefined) return;
  if (!unconfirmed.kept.includes(source.node)) oracle.giveUp(file, 'salvaged-stale-copy');
  carryOut(cluster, salvagePlan(cluster, source.node));
}

/** The owner only asks. */
function askForSalvages({ cluster, oracle }: Stage): void {
  if (cluster.record.formattedBytes === 0 || oracle.losses > 0) return;
  const blank = cluster.record.copies.filter((copy) => cluster.fileOf(copy)?.blocks[0] === 0);
  if (blank.length === 0 || healthOf(cluster).goodCopies === 0) return;
  for (const { node } of blank)
    oracle.judge('salvage-has-data', isProblem(salvagePlan(cluster, node)), () => `the copy on ${node} was accepted`);
}

const rewritesIn = ({ copies }: VolumeRecord): number =>
  copies.reduce((sum, { rewrittenBlocks = 0 }) => sum + rewrittenBlocks, 0);

function summaryOf({ epoch, phase, primary, attachment, copies, vote, comparison }: VolumeRecord): string {
  return [
    `e${epoch} ${phase === 'checkpointing' ? 'open' : phase} primary=${primary}`,
    `pod=${attachment?.node}/${attachment?.report?.state}`,
    ...copies.map(copyText),
    vote ? `vote=${JSON.stringify(vote)}` : '',
    comparison?.state ?? '',
  ].join(' ');
}

function copyText({ node, role, inSync, session, restarted, suspect, fault, unreadable = [], report }: Copy): string {
  const words = [
    node,
    role,
    inSync ? 'current' : 'stale',
    session?.resync,
    session?.isWitness && 'tie-breaker',
    restarted && 'restarted',
    suspect,
    fault && `${fault.waiting ? 'waiting' : 'failed'}${fault.count}`,
    report?.hasReadError && 'read-error',
    unreadable.length > 0 && `unreadable[${unreadable}]`,
  ];
  return words.filter(Boolean).join(':');
}
