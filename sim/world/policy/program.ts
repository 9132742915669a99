// A policy in any language: the program reads one JSON line per placement or plan, and answers with one.
// The scheduler is synchronous, so a worker thread talks to the program while this thread and simulated time stand still.

import { extname } from 'node:path';
import { MessageChannel, receiveMessageOnPort, Worker } from 'node:worker_threads';
import { isReadyNode } from '../../../cluster/objects/conditions.ts';
import type {
  PolicyMove,
  PolicyNode,
  PolicyPlacedPod,
  PolicyPod,
  PolicyReplica,
  PolicyResources,
  SchedulingPolicy,
  Verdict,
} from '../../../cluster/objects/records/applications/scheduling-policy.ts';
import type { LabView, PolicyTask, ProgressAnswer, TaskPolicy } from './lab-policy.ts';
import type { RelayReply, RelaySetup } from './relay.ts';

export interface PolicyProgram extends TaskPolicy {
  readonly evaluate: NonNullable<SchedulingPolicy['evaluate']>;
  readonly plan: NonNullable<SchedulingPolicy['plan']>;
  close(): void;
}

/** What requests carry only if the study asks for it. */
export interface ProgramExtras {
  readonly parameters?: object | undefined;
  readonly lab?: LabView | undefined;
  readonly nodeFailures?: boolean | undefined;
}

/** Long enough to import a machine-learning library before the first answer. */
const answerMsDefault = 60_000;

const answerForms = {
  scores: '[...]',
  moves: '[...]',
  order: '[...]',
  rank: 'NUMBER',
  checkpointEveryMs: 'NUMBER',
  action: '{...}',
};

/** `withPods` adds each node's pods to the requests, which makes them many times larger. */
export function startProgram(
  command: readonly string[],
  cwd: string,
  answerMsMax = answerMsDefault,
  withPods = false,
  { parameters, lab, nodeFailures }: ProgramExtras = {},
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

  /** Returns one field of the program's reply, unvalidated. The scheduler validates it. */
  function askFor(field: keyof typeof answerForms, request: object): unknown {
    const line = ask({ ...(nodeFailures && { nowMs: lab?.nowMs() }), ...request, parameters });
    try {
      return (JSON.parse(line) as Record<string, unknown>)[field];
    } catch {
      const advice = /^\{.*\b(NaN|Infinity)\b/.test(line) ? 'JSON has only finite numbers' : 'write logs to stderr';
      failure = `expected {"${field}": ${answerForms[field]}} but read ${JSON.stringify(line.slice(0, 80))}; ${advice}`;
      throw new Error(failure);
    }
  }

  const failuresOn = (name: string): object => (nodeFailures ? { failures: lab?.failuresOf(name) } : {});
  const describeTask = (task: PolicyTask): object => ({
    ...task,
    request: describeRequest(task.request),
    failures: nodeFailures ? task.failures : undefined,
  });
  const extrasOf = (node: PolicyNode): object => ({
    ...(withPods && { pods: node.pods.map(describePlacedPod) }),
    ...failuresOn(node.name),
  });

  return {
    evaluate(pod, nodes, cluster) {
      const siblingsOn = (node: PolicyNode): number => node.owners.get(pod.owner ?? '') ?? 0;
      const described = nodes.map((node) => ({ ...describeNode(node), siblings: siblingsOn(node), ...extrasOf(node) }));
      const feasible = new Set(nodes.map(({ name }) => name));
      const otherNodes = cluster.nodes
        .filter((node) => siblingsOn(node) > 0 && !feasible.has(node.name))
        .map((node) => ({ ...describeNode(node), siblings: siblingsOn(node) }));
      return askFor('scores', {
        pod: describePod(pod),
        nodes: described,
        ...(otherNodes.length > 0 && { otherNodes }),
      }) as Verdict[];
    },
    plan({ nodes, applications }) {
      return askFor('moves', {
        nodes: nodes.map((node) => ({ ...describeNode(node), ready: isReadyNode(node.node), ...extrasOf(node) })),
        applications: applications.map((each) => ({
          ...each,
          ready: each.ready.map(describeReplica),
          waiting: each.waiting.map(describeReplica),
        })),
      }) as PolicyMove[];
    },
    order(queue) {
      const ids = askFor('order', { nowMs: lab?.nowMs(), queue: queue.map(describeTask) });
      const tasks = new Map(queue.map((task) => [task.id, task]));
      return (Array.isArray(ids) ? ids.map((id) => tasks.get(id)) : ids) as PolicyTask[];
    },
    rank: (task) => askFor('rank', { nowMs: lab?.nowMs(), task: describeTask(task) }) as number,
    checkpointEveryMs(task, names) {
      const nodes = names.map((name) => ({ name, ...failuresOn(name) }));
      return askFor('checkpointEveryMs', { nowMs: lab?.nowMs(), task: describeTask(task), nodes }) as number | null;
    },
    checkProgress(task, window) {
      const action = askFor('action', { nowMs: lab?.nowMs(), task: describeTask(task), window });
      if (action === undefined)
        throw new Error('expected {"action": null}, or {"action": {"avoid": {...}, "restart": true}}');
      return action as ProgressAnswer | null;
    },
    close() {
      port.postMessage(null);
      Atomics.wait(signal, 1, 0, answerMsDefault);
      port.close();
    },
  };
}

function describePod(described: PolicyPod | PolicyPlacedPod): object {
  const {
    pod: { metadata },
    request,
    priority,
    owner,
  } = described;
  const memory = 'memory' in described ? described.memory : undefined;
  const { name, namespace, labels = {}, annotations = {} } = metadata;
  const resources = describeRequest(request);
  return { name, namespace, labels, annotations, priority, owner, request: resources, memory: memory ?? undefined };
}

const describeRequest = (request: PolicyPod['request']): object =>
  describeResources({ ...request, pods: 1, others: new Map(request.others) });

const describeReplica = (replica: PolicyReplica): object => ({ ...replica, request: describeRequest(replica.request) });

const describePlacedPod = (pod: PolicyPlacedPod): object => ({ ...describePod(pod), terminating: pod.terminating });

function describeNode({ name, node, allocatable, used, gpus, memory }: PolicyNode): object {
  return {
    name,
    labels: node.metadata.labels ?? {},
    allocatable: describeResources(allocatable),
    used: describeResources(used),
    gpus,
    memory: memory ?? undefined,
  };
}

const describeResources = ({ cpuMilli, memoryBytes, pods, others }: PolicyResources): object => ({
  cpuMilli,
  memoryBytes,
  pods,
  others: Object.fromEntries(others),
});
