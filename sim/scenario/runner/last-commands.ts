// Runs the commands that a scenario expects to succeed once its faults have healed.

import type { Pod } from '../../../cluster/objects/types.ts';
import type { PrintedLine } from '../../world/pods.ts';
import { scenarioLimits } from '../limits.ts';
import type { Scenario } from '../file/load.ts';
import type { Expectation } from '../file/schema.ts';
import type { AnyCluster } from './any-cluster.ts';
import { unreadyApplications } from './applications.ts';
import { podsNamedBy } from './pod-faults.ts';
import { toSeconds } from './result.ts';
import type { ExpectationResult, Unready } from './result.ts';
import { awaitOutcome, healFaults } from './setup.ts';

const defaultContainerAnnotation = 'kubectl.kubernetes.io/default-container';
/** Of the command and of its last line, in a verdict. */
const quotedCharactersMax = 200;

/** Without such commands, it heals nothing and takes no time. */
export async function runLastCommands(
  cluster: AnyCluster,
  { expect }: Scenario,
  heal: () => void,
  originMs: number,
): Promise<{ expectations: ExpectationResult[]; unready: Unready[] }> {
  const wanted = expect.filter(({ command }) => command !== undefined);
  if (wanted.length === 0) return { expectations: [], unready: [] };
  await healFaults(cluster, heal);
  await awaitOutcome(cluster);
  const unready = unreadyApplications(cluster, 'after the faults');
  const expectations: ExpectationResult[] = [];
  for (const each of wanted) {
    const result = await runCommand(cluster, each);
    expectations.push({ ...result, at: toSeconds(cluster.nowMs() - originMs) });
  }
  return { expectations, unready };
}

async function runCommand(cluster: AnyCluster, expectation: Expectation): Promise<ExpectationResult> {
  const { command = [], timeout = scenarioLimits.lastCommandMs } = expectation;
  const expected = `"${shortened(command.join(' '))}" succeeds in pod ${expectation.pod}`;
  const pod = podsNamedBy(cluster, `pod ${expectation.pod}`).find((each) => isRunning(cluster, each));
  if (pod === undefined) return { expected, actual: 'no such pod was running', passed: false };
  const container = containerOf(pod);
  let lastLine = '';
  function noteLine({ pod: { uid }, isFromExec, text }: PrintedLine): void {
    if (isFromExec && uid === pod?.metadata.uid && text.trim() !== '') lastLine = `: ${shortened(text)}`;
  }
  cluster.pods.events.on('line', noteLine);
  const outcome = await cluster.hosts.exec(pod, container, command, timeout);
  cluster.pods.events.off('line', noteLine);
  const actual = `${typeof outcome === 'string' ? outcome : `exit code ${outcome}`}${lastLine}`;
  return { expected, actual, passed: outcome === 0 };
}

/** The one that `kubectl exec` would choose. */
export const containerOf = ({ metadata, spec }: Pod): string =>
  metadata.annotations?.[defaultContainerAnnotation] ?? spec.containers[0]?.name ?? '';

export const isRunning = ({ hosts }: AnyCluster, pod: Pod): boolean =>
  hosts
    .containers(pod.spec.nodeName)
    .some((each) => each.pod.uid === pod.metadata.uid && each.name === containerOf(pod) && each.state === 'running');

const shortened = (text: string): string =>
  text.length > quotedCharactersMax ? `${text.slice(0, quotedCharactersMax)}…` : text;
