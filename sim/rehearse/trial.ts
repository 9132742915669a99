// The failures of a cluster, and the trial of one: it is permanent, and is followed until nothing more happens.

import { loadPolicy } from '../world/policy/load.ts';
import { BadInput } from '../world/artefact.ts';
import { zoneOf, zonesOf } from '../scenario/file/nodes.ts';
import { judge } from './model/judge.ts';
import { createModel } from './model/model.ts';
import type { Model } from './model/model.ts';
import { Run } from './model/run.ts';
import type { Order } from './model/run.ts';
import { isWeakness, severity } from './report.ts';
import type { Failure, Trial } from './report.ts';
import type { Snapshot } from './snapshot.ts';

export function failuresOf(snapshot: Snapshot, pairs: boolean): Failure[] {
  const nodes = snapshot.nodes.filter(({ name }) => !snapshot.down.includes(name));
  const names = nodes.map(({ name }) => name);
  const zones = zonesOf(nodes).map((zone): Failure => ({
    kind: 'zone',
    title: `zone ${zone} fails`,
    nodes: nodes.filter((node) => zoneOf(node) === zone).map(({ name }) => name),
  }));
  return [
    ...names.map((name): Failure => ({ kind: 'node', title: `${name} fails`, nodes: [name] })),
    // Nothing survives the loss of the only zone.
    ...zones.filter((zone) => zone.nodes.length < nodes.length),
    ...names.map((name): Failure => ({ kind: 'drain', title: `${name} is drained`, nodes: [name] })),
    ...(pairs ? names : []).flatMap((a, i) =>
      names.slice(i + 1).map((b): Failure => ({ kind: 'pair', title: `${a} and ${b} fail`, nodes: [a, b] })),
    ),
  ];
}

/** Each choice is `node`, `zone` or `drain` for all of a kind, or `node=A,B`, `zone=A` or `drain=A,B` for one failure. */
export function chosenFailures(snapshot: Snapshot, choices: readonly string[]): Failure[] {
  const nodes = snapshot.nodes.filter(({ name }) => !snapshot.down.includes(name));
  return choices.flatMap((choice): Failure[] => {
    const [, kind, list] = /^(node|zone|drain)(?:[=/ ](.+))?$/.exec(choice) ?? [];
    if (kind === undefined)
      throw new BadInput(`--failure: expected node=NAME, zone=NAME or drain=NAME, not "${choice}"`);
    if (list === undefined) {
      const all = failuresOf(snapshot, false).filter((failure) => failure.kind === kind);
      if (all.length === 0) throw new BadInput('--failure zone: the nodes are not in several zones');
      return all;
    }
    const names = [...new Set(list.split(','))],
      known = kind === 'zone' ? zonesOf(nodes) : nodes.map(({ name }) => name);
    const unknown = names.find((name) => !known.includes(name));
    if (unknown !== undefined) {
      const advice = known.length === 0 ? '' : `, such as ${known.slice(0, 3).join(', ')}`;
      throw new BadInput(
        `--failure: "${unknown}" is not a ${kind === 'zone' ? 'zone' : 'Ready node'} of this cluster${advice}`,
      );
    }
    const subject = names.join(' and '),
      isOne = names.length === 1;
    if (kind === 'drain') return [{ kind, title: `${subject} ${isOne ? 'is' : 'are'} drained`, nodes: names }];
    if (kind === 'node')
      return [{ kind: isOne ? 'node' : 'pair', title: `${subject} ${isOne ? 'fails' : 'fail'}`, nodes: names }];
    const members = nodes.filter((node) => names.includes(zoneOf(node) ?? '')).map(({ name }) => name);
    return [{ kind: 'zone', title: isOne ? `zone ${subject} fails` : `zones ${subject} fail`, nodes: members }];
  });
}

/** Indexes the snapshot once, for all the trials. Rejects with `BadInput` if the scheduling policy ever failed. */
export async function runTrials(
  snapshot: Snapshot,
  failures: readonly Failure[],
  afterEach?: () => Promise<void>,
): Promise<Trial[]> {
  const { policy, close } = await loadPolicy(snapshot.scheduler, snapshot.baseDir);
  try {
    const model = createModel(snapshot, policy),
      trials: Trial[] = [];
    for (const failure of failures) {
      trials.push(trialOf(model, failure));
      await afterEach?.();
    }
    return trials;
  } finally {
    close();
  }
}

export const runTrial = async (snapshot: Snapshot, failure: Failure): Promise<Trial> =>
  (await runTrials(snapshot, [failure]))[0] as Trial;

/** Where room is short, the order in which pods are placed decides who gets it. Each application gets its worse lot. */
function trialOf(model: Model, failure: Failure): Trial {
  const first = play(model, failure, 'largest');
  if (!first.hadChoice) return first.trial;
  const { trial: second } = play(model, failure, 'smallest'),
    outcomes = { ...first.trial.outcomes };
  for (const id of new Set([...Object.keys(outcomes), ...Object.keys(second.outcomes)])) {
    const one = outcomes[id],
      other = second.outcomes[id];
    const [better, worse] = severity(other) > severity(one) ? [one, other] : [other, one];
    if (worse === undefined) continue;
    const isChance = isWeakness(worse) && !isWeakness(better);
    outcomes[id] = isChance
      ? { ...worse, why: `${worse.why}; that depends on which pods the scheduler takes first` }
      : worse;
  }
  return { ...first.trial, outcomes, durationSeconds: Math.max(first.trial.durationSeconds, second.durationSeconds) };
}

/** Shown after the last change, so that a chart has room for the final state. */
const tailSeconds = 10;

function play(model: Model, failure: Failure, order: Order): { trial: Trial; hadChoice: boolean } {
  const run = new Run(model, failure, order);
  try {
    run.play();
    return { trial: trialFrom(run), hadChoice: run.hadChoice };
  } finally {
    model.placer.rollBack();
  }
}

export function trialFrom(run: Run): Trial {
  const outcomes = judge(run),
    { hasQuorum, electionSeconds } = run.outage;
  const lastChange = Object.values(outcomes).reduce(
    (last, { timeline }) => Math.max(last, timeline.at(-1)?.at ?? 0),
    0,
  );
  const durationSeconds = lastChange + tailSeconds,
    without = hasQuorum ? electionSeconds : durationSeconds;
  const quorumOutages = without === 0 ? [] : [{ from: 0, to: without }];
  return { failure: run.failure, quorumOutages, durationSeconds, quorumLost: !hasQuorum, outcomes };
}
