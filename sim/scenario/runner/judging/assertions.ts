// Collects the assertions that the programs of one run make.

import type { AssertionMessage } from '../../../world/antithesis/messages.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { SdkReport } from '../../../world/pods.ts';
import { scenarioLimits } from '../../limits.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { quote } from './line-checks.ts';
import { displayName, toExactSeconds } from '../result.ts';
import type { AssertionHit, AssertionResult, ExpectationResult } from '../result.ts';

export interface RunAssertions {
  readonly assertions: readonly AssertionResult[];
  /** A failed expectation for each violated assertion. */
  readonly violations: readonly ExpectationResult[];
  readonly warnings: readonly string[];
}

type Hit = SdkReport & { readonly message: AssertionMessage };

/** The earliest report of each outcome. */
type Reports = Partial<Record<AssertionMessage['outcome'], Hit>>;

const problemsMax = 10;
const problemCharactersMax = 200;

/** The returned function ends the record, and counts its times from `originMs`. */
export function recordAssertions({ pods }: Pick<AnyCluster, 'pods'>): (originMs: number) => RunAssertions {
  const known = new Map<string, Reports>();
  const problems = new Map<string, { readonly first: string; count: number }>();
  /** Containers' names. */
  const withSdk = new Set<string>();
  const withCatalog = new Set<string>();

  function addAssertion(hit: Hit): void {
    const { outcome, isBuiltIn } = hit.message;
    if (outcome === 'declared' && !isBuiltIn) withCatalog.add(hit.container);
    if (known.size > scenarioLimits.assertionsMax) return;
    const title = assertionTitle(hit.message);
    const reports = known.get(title) ?? {};
    if (hit.atMs < (reports[outcome]?.atMs ?? Infinity)) reports[outcome] = hit;
    known.set(title, reports);
  }

  function addProblem(subject: string, text: string): void {
    const key = problems.has(subject) || problems.size < problemsMax ? subject : 'there were other bad SDK lines';
    const problem = problems.get(key) ?? { first: text.slice(0, problemCharactersMax), count: 0 };
    problem.count += 1;
    problems.set(key, problem);
  }

  function catalogWarnings(): string[] {
    const names = new Set([...withSdk].filter((name) => !withCatalog.has(name)));
    for (const reports of known.values()) {
      if (reports.declared !== undefined) continue;
      for (const hit of Object.values(reports)) if (!hit.message.isBuiltIn) names.add(hit.container);
    }
    return [...names]
      .sort()
      .map(
        (name) => `a program in ${name} has no full catalog of its assertions, so those it never reached are unknown`,
      );
  }

  pods.events.on('sdk', (report) => {
    const { message, container } = report;
    if (message.type === 'assertion') addAssertion({ ...report, message });
    else if (message.type === 'start') withSdk.add(container);
    else if (message.type === 'problem') addProblem(`the container ${container} ${message.what}`, message.text);
  });

  return (originMs) => {
    requireFewAssertions(known.size);
    const all = [...known.values()];
    const badLines = [...problems].map(
      ([subject, { first, count }]) => `${subject}${count > 1 ? ` (${count} times)` : ''}: ${first}`,
    );
    return {
      assertions: all.map((reports) => resultOf(reports, originMs)),
      violations: all.flatMap((reports) => violationOf(reports.false, originMs)),
      warnings: [...catalogWarnings(), ...badLines],
    };
  };
}

/** Identifies an assertion across runs. It is also the key of its failure. */
export const assertionTitle = ({ kind, name }: Pick<AssertionResult, 'kind' | 'name'>): string => `${kind}: ${name}`;

export function requireFewAssertions(count: number): void {
  if (count <= scenarioLimits.assertionsMax) return;
  throw new BadInput(
    `there are over ${scenarioLimits.assertionsMax} different assertions; move what varies from their messages into their details`,
  );
}

function resultOf(reports: Reports, originMs: number): AssertionResult {
  // Assertions in several places may share a message, and the one that was false matters most.
  const messages = [reports.false, reports.declared, reports.true].flatMap((hit) => hit?.message ?? []);
  const { kind, name } = messages[0] as AssertionMessage;
  const place = messages.find((message) => message.place !== undefined)?.place;
  function hitOf({ atMs, pod, message: { details } }: Hit): AssertionHit {
    return { at: toExactSeconds(atMs - originMs), pod: displayName(pod), ...(details !== undefined && { details }) };
  }
  return {
    kind,
    name,
    ...(place !== undefined && { place }),
    ...(reports.true && { firstTrue: hitOf(reports.true) }),
    ...(reports.false && { firstFalse: hitOf(reports.false) }),
  };
}

function violationOf(hit: Hit | undefined, originMs: number): ExpectationResult[] {
  if (hit === undefined || hit.message.kind === 'sometimes') return [];
  const { pod, message } = hit;
  const at = toExactSeconds(hit.atMs - originMs);
  const actual = quote({ at, namespace: pod.namespace, pod: pod.name, text: message.details ?? 'violated' });
  return [{ expected: assertionTitle(message), actual, passed: false, at }];
}
