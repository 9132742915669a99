// Says what each fault did to the programs.

import { isPodTarget } from '../../file/pod-target.ts';
import type { FaultEffect, FaultResult, ScenarioResult } from '../result.ts';
import { toExactSeconds } from '../result.ts';
import type { Incident, Incidents, TimedLoss } from './incidents.ts';
import { counted, lossPhrase } from './phrases.ts';

/** A fault, by the world's clock. */
export interface Strike {
  readonly fault: FaultResult;
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Of each sort, for one fault. */
const sentencesMax = 4;
/** Faults are timed to the microsecond. */
const slackMs = 0.002;
/** The longest that a reset takes to arrive. */
const resetMs = 50;

export function effectsOf(strikes: readonly Strike[], incidents: Incidents, originMs: number): FaultEffect[] {
  const losses = Map.groupBy(incidents.losses, (loss) => strikeBehind(loss, strikes));
  return strikes.flatMap((strike, fault) => {
    if (strike.fault.action === 'hold' || strike.fault.action === 'damage') return [];
    const sentences = [
      ...incidentSentences(victimsOf(strike, incidents.all), ''),
      ...lossSentences(strike, losses.get(strike) ?? []),
      ...incidentSentences(troublesDuring(strike, incidents.all), 'Meanwhile, '),
    ];
    const atMs = strike.fromMs;
    if (strike.untilMs >= incidents.completeUntilMs)
      sentences.push({ atMs, text: 'Too much happened to list it all.' });
    else if (sentences.length === 0)
      sentences.push({ atMs, text: 'It stopped no program, and broke no connection or write.' });
    return sentences.map(({ atMs: ms, ...rest }) => ({ fault, at: toExactSeconds(ms - originMs), ...rest }));
  });
}

export function strikesOf({ faults, output }: Pick<ScenarioResult, 'faults' | 'output'>, originMs: number): Strike[] {
  return faults.map((fault, index) => {
    const fromMs = originMs + (output?.faultsAt?.[index] ?? fault.from) * 1000;
    return { fault, fromMs, untilMs: fromMs + (fault.to - fault.from) * 1000 };
  });
}

type Sentence = Pick<Incident, 'atMs' | 'text'> & Pick<FaultEffect, 'isLoss'>;

const isOfPods = ({ target }: FaultResult): boolean => isPodTarget(target.split(', ')[0] ?? '');
const isPowerCut = (fault: FaultResult): boolean => fault.action === 'kill' && !isOfPods(fault);

/** A replicated volume loses its changes only when it is mounted again, so the fault may be over by then. */
function strikeBehind({ atMs, node, cause, changes }: TimedLoss, strikes: readonly Strike[]): Strike | undefined {
  const earlier = strikes.filter(({ fromMs }) => fromMs <= atMs + slackMs);
  const onNode = earlier.filter(({ fault }) => fault.nodes.includes(node));
  if (cause === 'failed sync') {
    const degrading = [...earlier, ...onNode].filter(({ fault }) => fault.action === 'degrade');
    return (
      degrading.findLast(({ fault, untilMs }) => untilMs >= atMs && fault.how?.includes('failedSyncs')) ??
      degrading.at(-1)
    );
  }
  const madeMs = changes.at(-1)?.change.atMs ?? 0;
  const cut = onNode.find(({ fault, fromMs }) => isPowerCut(fault) && fromMs + slackMs >= madeMs);
  return cut ?? onNode.findLast(({ fault }) => !isOfPods(fault)) ?? earlier.at(-1);
}

/** Describes a lost change, such as "The power cut undid …". */
export function lossSentence(loss: TimedLoss, index: number, strikes: readonly Strike[]): string {
  const lost = loss.changes[index] as TimedLoss['changes'][number];
  if (loss.cause === 'failed sync') return `The failed sync ${lossPhrase(lost, loss.cause, loss.atMs)}`;
  const strike = strikeBehind(loss, strikes);
  const isCut = strike !== undefined && isPowerCut(strike.fault) && strike.fault.nodes.includes(loss.node);
  if (isCut && strike.fromMs + slackMs >= lost.change.atMs)
    return `The power cut ${lossPhrase(lost, loss.cause, strike.fromMs)}`;
  return `The volume's unclean unmount ${lossPhrase(lost, loss.cause, loss.atMs)}`;
}

/** It names the first change of each kind to each file. */
function lossSentences(strike: Strike, losses: readonly TimedLoss[]): Sentence[] {
  const named = new Map<string, Sentence>();
  const pods = new Set(losses.flatMap(({ changes }) => changes.map(({ change }) => change.pod.uid)));
  let others = 0;
  for (const loss of losses) {
    for (const [index, { change }] of loss.changes.entries()) {
      const key = `${change.pod.uid} ${change.kind} ${change.path}`;
      if (named.has(key) || named.size === sentencesMax) others += 1;
      else
        named.set(key, {
          atMs: loss.atMs,
          isLoss: true,
          text: lossSentence(loss, index, [strike]) + (pods.size > 1 ? ` (${change.pod.name})` : ''),
        });
    }
  }
  const rest = { atMs: losses.at(-1)?.atMs ?? 0, text: `It lost ${counted(others, 'more change')}.` };
  return [...named.values(), ...(others > 0 ? [rest] : [])];
}

function victimsOf({ fault, fromMs, untilMs }: Strike, incidents: readonly Incident[]): Incident[] {
  const { action, target, nodes } = fault;
  const kind = action === 'pause' ? 'pause' : 'stop';
  const later = incidents.filter((each) => each.kind === kind && each.atMs >= fromMs - slackMs);
  const named = later.filter(({ pod }) => target.split(', ').includes(`pod ${pod}`));
  const onNodes = later.filter((each) => nodes.includes(each.nodes[0] ?? ''));
  if (action === 'shutdown' || action === 'drain') return onNodes.filter(({ atMs }) => atMs <= untilMs + slackMs);
  // A deleted pod runs until its node hears of that.
  if (action === 'kill' && !isPowerCut(fault)) return named.slice(0, 1);
  return (isPowerCut(fault) ? onNodes : named).filter(({ atMs }) => atMs <= fromMs + slackMs);
}

function troublesDuring({ fault, fromMs, untilMs }: Strike, incidents: readonly Incident[]): Incident[] {
  return incidents.filter(
    ({ kind, atMs, nodes }) =>
      atMs >= fromMs - slackMs &&
      atMs <= untilMs + resetMs &&
      (kind === 'disk' || kind === 'network') &&
      nodes.some((node) => fault.nodes.includes(node)),
  );
}

function incidentSentences(incidents: readonly Incident[], opening: string): Sentence[] {
  const groups = [...Map.groupBy(incidents, ({ text }) => text)];
  const sentences = groups.map(([text, same]) => ({
    atMs: same[0]?.atMs ?? 0,
    text: `${opening}${text}${same.length > 1 ? ` (${same.length} times)` : ''}.`,
  }));
  const [next, ...rest] = sentences.splice(sentencesMax);
  if (next === undefined) return sentences;
  return [
    ...sentences,
    rest.length === 0 ? next : { atMs: next.atMs, text: `And ${rest.length + 1} more like these.` },
  ];
}
