// What happens to the fleet. Each phase starts something, and says when that is over.

import { present } from '../../cluster/assert.ts';
import { objectKey } from '../../cluster/ids.ts';
import { isReadyReplica } from '../../cluster/state/applications/replicas.ts';
import { resources } from '../../cluster/objects/objects.ts';
import type { Deployment, Pod } from '../../cluster/objects/types.ts';
import { get, podsOnNode } from '../../cluster/state/query.ts';
import { count } from '../figures.ts';
import type { Fleet } from './cluster.ts';
import { sample } from './sample.ts';

export interface Phase {
  /** It is asked once a second. */
  isOver(seconds: number): boolean;
  readonly secondsMax: number;
  /** The objective, if the phase may go on beyond it. */
  readonly secondsWanted?: number;
  readonly electionsMax?: number;
  /** How far it has got. */
  progress?(): string;
  end?(): void;
}

const lasting = (length: number): Phase => ({ isOver: (seconds) => seconds >= length, secondsMax: length });

export const phases = {
  /** Long enough for every periodic review. */
  rest: () => lasting(65),
  cordon({ request }) {
    request('PATCH', '/api/v1/nodes/node-7', { spec: { unschedulable: true } });
    return lasting(5);
  },
  status,
  rollout,
  leader: killLeader,
  third: loseThird,
} satisfies Record<string, (fleet: Fleet) => Phase>;

/** What `shoal status`, Prometheus and the dashboard ask for. */
export const statusPaths = ['/shoal/v1/status', '/metrics', '/shoal/v1/dashboard/overview'];

function status({ request }: Fleet): Phase {
  let answered = 0;
  return {
    secondsMax: 2 * statusPaths.length,
    isOver(seconds) {
      const path = statusPaths[seconds];
      if (path === undefined) return answered === statusPaths.length;
      request('GET', path, null, (response) => {
        if (response.status !== 200) throw new Error(`GET ${path}: ${response.status} ${response.body}`);
        answered += 1;
      });
      return false;
    },
  };
}

/** Of the largest Deployment that has a Service. */
function rollout({ population, request, state }: Fleet): Phase {
  const { namespace, name, replicas } = present(
    population.applications.findLast(({ hasService }) => hasService),
    'an application',
  );
  const read = (): Deployment =>
    present(get<Deployment>(state(), objectKey(resources.deployments, namespace, name)), name);
  const generation = (read().metadata.generation ?? 0) + 1;
  const template = { metadata: { annotations: { generation: String(generation) } } };
  request('PATCH', `/apis/apps/v1/namespaces/${namespace}/deployments/${name}`, { spec: { template } });
  return {
    secondsMax: 120,
    isOver() {
      const { observedGeneration, replicas: all, updatedReplicas, readyReplicas } = read().status ?? {};
      return (
        observedGeneration === generation && [all, updatedReplicas, readyReplicas].every((each) => each === replicas)
      );
    },
  };
}

function killLeader({ world, workers, leader }: Fleet): Phase {
  const { number } = present(leader(), 'a leader');
  world.crash(number);
  return {
    secondsMax: 120,
    electionsMax: 1,
    isOver: (seconds) =>
      seconds >= 20 && leader() !== undefined && workers.every((each) => each.isServed() || !each.isUp()),
    end: () => world.start(number),
  };
}

const isReadyCopy = (pod: Pod): boolean => pod.metadata.name.startsWith('app-') && isReadyReplica(pod);

function secondsToReplace(nodes: number, pods: number): number {
  if (nodes <= 1_000) return 120;
  return pods <= 50_000 ? 300 : 600;
}

function loseThird({ workers, population, state }: Fleet): Phase {
  for (const worker of workers) if (worker.node.zone === 0) worker.powerOff();
  const live = [sample.node, ...workers.filter((worker) => worker.isUp()).map(({ node }) => node.name)];
  const countReady = (): number => {
    const now = state();
    return live.reduce((sum, name) => sum + podsOnNode(now, name).filter(isReadyCopy).length, 0);
  };
  const spared = countReady();
  return {
    secondsMax: 900,
    secondsWanted: secondsToReplace(workers.length, population.pods),
    isOver: () => countReady() >= population.pods,
    progress: () => `${count(countReady() - spared)} of ${count(population.pods - spared)} pods were back`,
  };
}
