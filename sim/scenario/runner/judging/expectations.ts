// Judges a run against the expectations of its scenario and the checks passed in code.

import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { messageOf } from '../../../../sdk/environment.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { Locate } from '../../file/read.ts';
import type { Expectation } from '../../file/schema.ts';
import { isNamed } from '../applications.ts';
import type { AnyCluster } from '../any-cluster.ts';
import type { Measures } from './measure.ts';
import { displayName, percent } from '../result.ts';
import type { ApplicationResult, ClientResult, ExpectationResult } from '../result.ts';
import { selectObjects, unknownKind } from '../select.ts';
import type { ObjectQuery } from '../select.ts';

export type { ObjectQuery };

/** The committed state of the cluster. Don't modify the objects. */
export interface ClusterView {
  list<T extends KubeObject>(query: ObjectQuery): T[];
}

/** Fails by throwing or by returning false. */
export type Check = (cluster: ClusterView) => boolean | void;

/** Called at the end of the run. */
export type Judge = (measures: Measures) => Judged[];

export interface Judged extends ExpectationResult {
  /** What was measured, which selects the story of a failure. A run's result leaves it out. */
  readonly about?: {
    readonly application?: ApplicationResult;
    readonly client?: ClientResult;
    readonly isQuorum?: true;
  };
}

const about = (subject: NonNullable<Judged['about']>, results: readonly ExpectationResult[]): Judged[] =>
  results.map((result) => ({ ...result, about: subject }));

export function watchExpectation(cluster: AnyCluster, expectation: Expectation, locate: Locate): Judge {
  const { app, client, objects, maxTimeWithoutQuorum } = expectation;
  const judgeObjects = objects === undefined ? () => [] : watchObjects(cluster, objects, expectation, locate);
  return ({ applications, traffic, secondsWithoutQuorum }) => [
    ...(app === undefined
      ? []
      : named(app, applications, locate).flatMap((each) =>
          about({ application: each }, judgeApplication(each, expectation)),
        )),
    ...(traffic?.clients ?? [])
      .filter(({ name }) => client === name || client === '*')
      .flatMap((each) => about({ client: each }, judgeClient(each, expectation))),
    ...judgeObjects(),
    ...about(
      { isQuorum: true },
      atMost('time without a quorum', secondsWithoutQuorum, inSeconds(maxTimeWithoutQuorum), ' s'),
    ),
  ];
}

export function watchCheck(cluster: AnyCluster, expected: string, check: Check, when: 'always' | 'finally'): Judge {
  const view: ClusterView = {
    list: <T>(query: ObjectQuery) => {
      const objects = selectObjects(cluster.state(), query);
      if (objects === null) throw new Error(unknownKind(query));
      return objects as T[];
    },
  };
  let failure: string | null = null;
  function evaluate(): void {
    if (failure !== null) return;
    try {
      const outcome: unknown = check(view);
      if (outcome === false) failure = 'the check returned false';
      if (outcome instanceof Promise) failure = 'a check must be synchronous';
    } catch (error) {
      failure = messageOf(error);
    }
  }
  if (when === 'always') cluster.events.on('commit', evaluate);
  return () => {
    evaluate();
    return [{ expected, actual: failure ?? 'held', passed: failure === null }];
  };
}

function named(wanted: string, applications: readonly ApplicationResult[], locate: Locate): ApplicationResult[] {
  const found = applications.filter((application) => isNamed(wanted, application));
  if (found.length > 0) return found;
  const known = applications.map(displayName).join(', ') || 'none';
  throw new BadInput(`${locate(['app'])}: there is no application "${wanted}"; the cluster has ${known}`);
}

function judgeApplication(application: ApplicationResult, limits: Expectation): ExpectationResult[] {
  const name = displayName(application);
  const { minReady, replicas, timeline } = application;
  const isWhole = application.recovered && (timeline.at(-1)?.ready ?? 0) >= replicas;
  const recoverySeconds = isWhole ? (application.readySeconds ?? 0) : Infinity;
  const lowest = timeline.find(({ ready }) => ready === minReady)?.at;
  return [
    ...(limits.minReady === undefined
      ? []
      : [
          {
            expected: `${name}: ready replicas at least ${limits.minReady}`,
            actual: `${minReady} at ${lowest} s`,
            passed: minReady >= limits.minReady,
          },
        ]),
    ...atMost(`${name}: downtime`, application.downtimeSeconds, inSeconds(limits.maxDowntime), ' s'),
    ...atMost(`${name}: replica-seconds missing`, application.replicaSecondsMissing, limits.maxReplicaSecondsMissing),
    ...atMost(`${name}: recovery`, recoverySeconds, inSeconds(limits.recoversWithin), ' s'),
    ...atMost(`${name}: pods moved`, application.podsMoved, limits.maxPodsMoved),
    ...atMost(`${name}: budget violations`, application.budgetViolations, limits.maxBudgetViolations),
  ];
}

function judgeClient(client: ClientResult, limits: Expectation): ExpectationResult[] {
  const name = `client ${client.name}`;
  function ofShare(subject: string, value: number, limit: number | undefined, passed: boolean): ExpectationResult[] {
    if (limit === undefined) return [];
    // A near miss must not be rounded to its limit.
    const actual =
      passed || percent(value) !== percent(limit) ? percent(value) : `${Number((value * 100).toFixed(4))}%`;
    return [{ expected: `${name}: ${subject} ${percent(limit)}`, actual, passed }];
  }
  const { minSuccess, maxWasted } = limits;
  return [
    ...ofShare('success at least', client.success, minSuccess, client.success >= (minSuccess ?? 0)),
    ...(['50', '90', '99'] as const).flatMap((rank) =>
      atMost(`${name}: p${rank}`, client[`p${rank}Ms`] ?? Infinity, limits[`maxP${rank}`], ' ms'),
    ),
    ...ofShare('wasted work at most', client.wasted, maxWasted, client.wasted <= (maxWasted ?? 1)),
    ...atMost(`${name}: recovery`, client.recoverySeconds ?? Infinity, inSeconds(limits.recoversWithin), ' s'),
  ];
}

function watchObjects(
  cluster: AnyCluster,
  query: ObjectQuery,
  limits: Expectation,
  locate: Locate,
): () => ExpectationResult[] {
  const subject = `${query.kind} objects${query.selector === undefined ? '' : ` with ${query.selector}`}`;
  const count = (): number | undefined => selectObjects(cluster.state(), query)?.length;
  let most = count() ?? 0;
  cluster.events.on('commit', (changes) => {
    if (changes.some(({ object }) => object.kind === query.kind)) most = Math.max(most, count() ?? 0);
  });
  return () => {
    const last = count();
    if (last === undefined) throw new BadInput(`${locate(['objects'])}: ${unknownKind(query)}`);
    const expected = `${subject}: ${limits.finally} at the end`;
    const atEnd = { expected, actual: `${last}`, passed: last === limits.finally };
    return [...atMost(`${subject}:`, most, limits.atMost), ...(limits.finally === undefined ? [] : [atEnd])];
  };
}

const inSeconds = (ms: number | undefined): number | undefined => (ms === undefined ? undefined : ms / 1000);

function atMost(subject: string, value: number, limit: number | undefined, unit = ''): ExpectationResult[] {
  if (limit === undefined) return [];
  const actual = value === Infinity ? 'never' : `${value}${unit}`;
  return [{ expected: `${subject} at most ${limit}${unit}`, actual, passed: value <= limit }];
}
