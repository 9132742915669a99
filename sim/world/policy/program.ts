// A policy in any language: the program reads one JSON line per placement and answers with one. The scheduler is
// synchronous, so a worker thread talks to the program while this thread blocks, and simulated time stands still.

import { extname } from 'node:path';
import { MessageChannel, receiveMessageOnPort, Worker } from 'node:worker_threads';
import type {
  PolicyNode,
  PolicyPlacedPod,
  PolicyPod,
  PolicyResources,
  SchedulingPolicy,
  Verdict,
} from '../../../cluster/objects/records/scheduling-policy.ts';
import type { RelayReply, RelaySetup } from './relay.ts';

export interface PolicyProgram {
  readonly evaluate: NonNullable<SchedulingPolicy['evaluate']>;
  close(): void;
}

/** Long enough to import a machine-learning library before the first answer. */
const answerMsDefault = 60_000;

/** `withPods` adds each node's pods to the requests, which makes them many times larger. */
export function startProgram(
  command: readonly string[],
  cwd: string,
  answerMsMax = answerMsDefault,
  withPods = false,
): PolicyProgram {
  const { port1: port, port2 } = new MessageChannel(),
    signal = new Int32Array(new SharedArrayBuffer(8));
  const workerData: RelaySetup = { command, cwd, port: port2, signal };
  const relay = new URL(`./relay${extname(import.meta.url)}`, import.meta.url);
  new Worker(relay, { workerData, transferList: [port2], execArgv: ['--no-warnings'] }).unref();
  let failure: string | null = null;

  function ask(request: unknown): string {
    if (failure !== null) throw new Error(failure);
    port.postMessage(JSON.stringify(request));
    for (;;) {
      const replies = Atomics.load(signal, 0),
        reply = receiveMessageOnPort(port)?.message as RelayReply | undefined;
      if (reply !== undefined && 'line' in reply) return reply.line;
      if (reply === undefined && Atomics.wait(signal, 0, replies, answerMsMax) !== 'timed-out') continue;
      failure = reply?.error ?? `no answer within ${answerMsMax / 1000}s; flush the output after each line`;
      throw new Error(failure);
    }
  }

  return {
    evaluate(pod, nodes) {
      const described = nodes.map((node) =>
        withPods ? { ...describeNode(node, pod), pods: node.pods.map(describePlacedPod) } : describeNode(node, pod),
      );
      const line = ask({ pod: describePod(pod), nodes: described });
      try {
        return (JSON.parse(line) as { scores: Verdict[] }).scores;
      } catch {
        failure = `expected {"scores": [...]} but read ${JSON.stringify(line.slice(0, 80))}; write logs to stderr`;
        throw new Error(failure);
      }
    },
    close() {
      port.postMessage(null);
      Atomics.wait(signal, 1, 0, answerMsDefault);
      port.close();
    },
  };
}

function describePod({ pod: { metadata }, request, priority, owner }: PolicyPod | PolicyPlacedPod): object {
  const { name, namespace, labels = {}, annotations = {} } = metadata;
  const resources = describeResources({ ...request, pods: 1, others: new Map(request.others) });
  return { name, namespace, labels, annotations, priority, owner, request: resources };
}

const describePlacedPod = (pod: PolicyPlacedPod): object => ({ ...describePod(pod), terminating: pod.terminating });

function describeNode({ name, node, allocatable, used, owners, gpus }: PolicyNode, { owner }: PolicyPod): object {
  return {
    name,
    labels: node.metadata.labels ?? {},
    allocatable: describeResources(allocatable),
    used: describeResources(used),
    siblings: owners.get(owner ?? '') ?? 0,
    gpus,
  };
}

const describeResources = ({ cpuMilli, memoryBytes, pods, others }: PolicyResources): object => ({
  cpuMilli,
  memoryBytes,
  pods,
  others: Object.fromEntries(others),
});
