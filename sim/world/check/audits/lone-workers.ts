// A lone worker never runs twice, by what really runs on the machines (docs/reference/deploying.md). The one exception is
// a pod that started without a fence, in a cluster of fewer than three voters, and whose node has been lost since.

import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { nameOf, podOf } from '../facts/objects.ts';
import { isReady } from '../facts/phases.ts';
import { viewOfState } from '../facts/view.ts';
import type { View } from '../facts/view.ts';
import type { Audit, AuditContext } from './audit.ts';

const oracle = 'never-runs-twice';

interface Run {
  /** The Deployment's namespace and name. */
  readonly worker: string;
  readonly pod: Pod;
  readonly node: string;
  wasNodeLost: boolean;
}

export function auditLoneWorkers({ report, history }: AuditContext): Audit {
  /** By container id. */
  const runs = new Map<string, Run>();

  return {
    container(node, what, container) {
      if (what !== 'started') return void runs.delete(container.id);
      const committed = viewOfState(history.state);
      const view = node.view() ?? committed;
      const pod = podOf(view, container.pod);
      const worker = pod && loneWorkerOf(committed, pod);
      if (pod === null || worker === null) return;
      const run = { worker, pod, node: node.name, wasNodeLost: !isReadyIn(committed, node.name) };
      for (const other of runs.values()) {
        if (other.worker !== worker || other.pod.metadata.uid === pod.metadata.uid) continue;
        if (isExcused(run) || isExcused(other)) continue;
        report(oracle, `${nameOf(pod)} started on ${node.name} while ${nameOf(other.pod)} ran on ${other.node}`);
      }
      runs.set(container.id, run);
    },
    committed(commit) {
      if (commit.of<Node>(resources.nodes).length > 0)
        for (const run of runs.values()) run.wasNodeLost ||= !isReadyIn(commit.view, run.node);
      for (const { type, object: pod, before } of commit.of<Pod>(resources.pods)) {
        if (type !== 'MODIFIED' || before === null || !awaitsTurn(before) || awaitsTurn(pod)) continue;
        commit.justify(oracle, `${nameOf(pod)} got its turn ${isFenced(pod) ? 'with' : 'without'} a fence`, (view) => {
          if (loneWorkerOf(view, pod) === null || isTied(pod)) return null;
          const members = view.list<Node>(resources.nodes).filter(isMember).length;
          return isFenced(pod) === members >= 3 ? null : `the cluster has ${members} members`;
        });
      }
    },
  };
}

function loneWorkerOf(view: View, pod: Pod): string | null {
  const { namespace } = pod.metadata;
  const name = controllerOf(pod)?.name.replace(/-[^-]*$/, '');
  const deployment = name === undefined ? null : view.get(resources.deployments, namespace, name);
  const replicas = (deployment as { spec?: { replicas?: number } } | null)?.spec?.replicas ?? 1;
  return deployment?.metadata.annotations?.['shoal.dev/lone'] === 'true' && replicas <= 1
    ? `${namespace}/${name}`
    : null;
}

function isReadyIn(view: View, name: string): boolean {
  const node = view.get<Node>(resources.nodes, '', name);
  return node !== null && isReady(node);
}

const isExcused = ({ pod, wasNodeLost }: Run): boolean => wasNodeLost && !isFenced(pod);
const isFenced = ({ metadata }: Pod): boolean => metadata.annotations?.['shoal.dev/always-fenced'] === 'true';
const awaitsTurn = ({ metadata }: Pod): boolean => metadata.annotations?.['shoal.dev/awaits-turn'] === 'true';
const isMember = ({ metadata }: Node): boolean => metadata.labels?.['shoal.dev/worker'] !== 'true';

/** Whether a claim or its placement may leave it nowhere else to go. */
const isTied = ({ spec }: Pod): boolean =>
  spec.nodeSelector !== undefined ||
  spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution !== undefined ||
  (spec.volumes ?? []).some(({ persistentVolumeClaim }) => persistentVolumeClaim !== undefined);
