// Collects the symptoms of a run: what the manifests ask for and don't get, with no expectation written.

import { scenarioLimits } from '../../limits.ts';
import type { AnyCluster } from '../any-cluster.ts';
import type { Judged } from '../judging/expectations.ts';
import type { Measures } from '../judging/measure.ts';
import { withoutControlPlane } from '../platform.ts';
import { toSeconds } from '../result.ts';
import type { ApplicationResult, ClientResult, ScenarioResult, Symptom } from '../result.ts';
import { watchApplications } from './applications.ts';
import type { Report } from './applications.ts';
import type { Causes } from './causes.ts';
import { watchLoad } from './load.ts';
import type { ExplainClient } from './load.ts';
import { tell } from './story.ts';
import type { Happening } from './story.ts';
import { peers } from './triggers.ts';
import { watchUnrest } from './unrest.ts';
import { watchData } from './data/watch.ts';
import { watchReachability } from './reachability/watch.ts';
import { withUsersClassName } from '../../file/surroundings/storage.ts';
import { idOf as objectId, rollingKinds, titleOf } from '../../file/surroundings/objects.ts';
import { watchChurn } from './churn.ts';
import type { ReportExceptions } from './exceptions.ts';

type Explained = Pick<ScenarioResult, 'symptoms' | 'expectations' | 'repairSeconds'>;

/** Fewer of a client's requests than this fail in ordinary times. */
const failingShareMin = 0.01;
/** Measures are rounded to this. */
const roundingMs = 1;

export interface SymptomWatch {
  /** Whether all that is broken now has been reported. */
  isDecided(): boolean;
  /** Ends the watch, and gives each failed expectation its story. */
  explain(measures: Measures, expectations: readonly Judged[]): Explained;
}

export function watchSymptoms(
  cluster: AnyCluster,
  causes: Causes,
  reportExceptions: ReportExceptions,
  durationMs: number,
): SymptomWatch {
  const originMs = cluster.nowMs();
  const found = new Map<string, { symptom: Symptom; worse: number }>();
  const worded = (text: string): string =>
    cluster.spec.platform === 'kubernetes' ? withUsersClassName(withoutControlPlane(text)) : text;
  const storyOf = (ends: Parameters<Report>[1]): Symptom['story'] =>
    tell(
      ends.filter((each) => each !== undefined),
      originMs,
    ).map((line) => ({ ...line, text: worded(line.text) }));

  const report: Report = (
    {
      kind,
      subject,
      text,
      atMs,
      minor,
      worse = 0,
      object,
      field,
      cause,
      neededReplicas,
      isGuess,
      variant,
      isFromSetUp = atMs < originMs,
    },
    ends,
  ) => {
    const key = `${kind} ${subject} ${variant}`,
      known = found.get(key);
    if (known === undefined ? found.size >= scenarioLimits.symptomsMax : worse <= known.worse) return;
    const at = toSeconds(Math.max(0, atMs - originMs));
    found.set(key, {
      worse,
      symptom: {
        kind,
        subject: worded(subject),
        message: worded(`${subject} ${text}`),
        at,
        story: storyOf(ends),
        ...(minor && { minor }),
        ...(isFromSetUp && { isFromSetUp }),
        ...(object && { object: worded(object) }),
        ...(field && { field }),
        ...(cause && { cause: { ...cause, object: worded(cause.object) } }),
        ...(neededReplicas && { neededReplicas }),
        ...(isGuess && { isGuess }),
      },
    });
  };
  const applications = watchApplications(cluster, causes, report);
  const finishUnrest = watchUnrest(cluster, causes, durationMs, report);
  const finishLoad = watchLoad(cluster, causes, report);
  const finishReachability = watchReachability(cluster, causes, report);
  watchData(cluster, causes, report);
  watchChurn(cluster, causes, report);

  const explain: SymptomWatch['explain'] = (measures, expectations) => {
    for (const { object, ends, ...setback } of causes.setbacks) {
      const subject = rollingKinds.includes(object.kind) ? titleOf(object).replace(/^\w+ /, '') : titleOf(object);
      report({ ...setback, subject, object: objectId(object) }, ends);
    }
    reportExceptions(report);
    finishUnrest();
    finishReachability();
    const timeOf = (seconds: number): number => originMs + seconds * 1000;
    const { triggers } = causes;
    const clients = measures.traffic?.clients ?? [];

    /** What was done to the client's path when its worst spell began and at its height, and the replicas missing in it. */
    const explainClient: ExplainClient = ({ name, timeline }, fromMs = originMs, untilMs = Infinity) => {
      const path = cluster.paths.get(name) ?? new Set();
      const spell = worstSpell(timeline, ({ at }) => timeOf(at) > fromMs && timeOf(at) < untilMs);
      const missing = measures.applications.filter(
        (app) => path.has(idOf(app)) && (spell === undefined || lacksReplicas(app, spell)),
      );
      const moments = spell === undefined ? [Infinity] : [spell.first, spell.worst];
      return [
        ...moments.flatMap((at) => triggers.on(path, timeOf(at))),
        ...missing.flatMap((app) => applications.atWorst(idOf(app))),
      ];
    };

    function explainExpectation(about: Judged['about']): readonly (Happening | undefined)[] {
      const { application: app, client, isQuorum } = about ?? {};
      if (client !== undefined) return explainClient(client);
      if (isQuorum)
        return measures.quorumOutages.flatMap(({ from }) => triggers.on([peers], timeOf(from) + roundingMs));
      if (app === undefined)
        return [triggers.last(), ...measures.applications.flatMap((each) => applications.atWorst(idOf(each)))];
      const losses = applications.atWorst(idOf(app));
      return losses.length > 0 ? losses : triggers.on([idOf(app)]);
    }

    finishLoad(measures, explainClient);
    for (const client of clients) {
      if (client.staysDown === null) continue;
      const atMs = timeOf(client.triggerEndedAt),
        text = `does not recover: ${client.staysDown.message}`;
      report({ kind: 'traffic', subject: `client ${client.name}`, text, atMs }, explainClient(client, atMs));
    }
    return {
      symptoms: [...found.values()].map(({ symptom }) => symptom).sort((a, b) => a.at - b.at),
      repairSeconds: toSeconds(applications.repairMs()),
      expectations: expectations.map(({ about, ...each }) =>
        each.passed ? each : { ...each, story: storyOf(explainExpectation(about)) },
      ),
    };
  };
  return { explain, isDecided: applications.isDecided };
}

const idOf = ({ namespace, kind, name }: ApplicationResult): string => `${namespace}/${kind}/${name}`;

type TrafficSample = ClientResult['timeline'][number];

/** The times of samples in a row that have failures. */
type Spell = Readonly<Record<'first' | 'worst' | 'last', number>>;

/** The spell around the wanted sample with the most failures, if any has some. */
function worstSpell(
  timeline: readonly TrafficSample[],
  isWanted: (sample: TrafficSample) => boolean,
): Spell | undefined {
  const failed = ({ requests, succeeded }: TrafficSample): number => requests - succeeded;
  const isWell = (sample: TrafficSample): boolean => failed(sample) <= sample.requests * failingShareMin;
  const [worst] = timeline.filter((each) => isWanted(each) && !isWell(each)).sort((a, b) => failed(b) - failed(a));
  if (worst === undefined) return undefined;
  const first = timeline[timeline.findLastIndex((each) => each.at < worst.at && isWell(each)) + 1] ?? worst;
  const last = timeline.find((each) => each.at > worst.at && isWell(each));
  return { first: first.at, worst: worst.at, last: last?.at ?? Infinity };
}

const lacksReplicas = ({ timeline }: ApplicationResult, { first, last }: Spell): boolean =>
  timeline.some(
    ({ at, ready, desired }, i) => ready < desired && at <= last && (timeline[i + 1]?.at ?? Infinity) >= first,
  );
