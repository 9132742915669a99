// Workers in the simulated world: which machines are workers, and how one becomes a member.

import { isDeepStrictEqual } from 'node:util';
import { targetsOf } from '../../actors/agents/dns/targets.ts';
import { probersIn } from '../../actors/agents/paths/targets.ts';
import { networkPlan } from '../../actors/agents/podnetwork/plan.ts';
import { routesOf } from '../../actors/agents/service/routes.ts';
import type { PeerConfig } from '../../actors/core/core.ts';
import type { Worker } from '../../actors/worker/worker.ts';
import { resourceName } from '../../cluster/ids.ts';
import type { DiskPort, DiskRecovery, WorkerLinks } from '../../cluster/ports.ts';
import { workerTokenSecret } from '../../cluster/workers/tokens.ts';
import type { FaultPlan } from './faults/plan.ts';
import type { Life, Machine, MachineWorld } from './machine.ts';
import { keyOf, resources } from '../../cluster/objects/objects.ts';
import type { Pod, Service } from '../../cluster/objects/types.ts';
import { addressBookOf, addressesOf } from '../../cluster/state/network/pod-addresses.ts';
import { list, podsOnNode } from '../../cluster/state/query.ts';
import type { History } from './check/facts/history.ts';
import type { Report } from './check/oracle.ts';
import { isLarge } from './ports/once.ts';
import type { State } from '../../cluster/state/state.ts';

export const workerToken = { id: 'worker', secret: 'qrstuvwxyzabcdef' } as const;

/** The last machines of a plan are its workers. */
export const startsAsWorker = ({ peers, workers = 0 }: FaultPlan, number: number): boolean => number > peers - workers;

/** Like the real program, a worker forgets its token once it has stored its objects, and a promoted one uses its own. */
export function withWorkers(
  config: PeerConfig,
  plan: FaultPlan,
  machine: Machine,
  recovery: DiskRecovery,
  joinAddress: () => string,
): PeerConfig {
  if (plan.workers === undefined) return config;
  if (machine.isWorker) {
    const hasObjects = recovery.snapshot !== null || recovery.log.entries.length > 0;
    return {
      ...config,
      founding: [],
      join:
        hasObjects && !machine.blank
          ? null
          : { address: joinAddress(), token: `${workerToken.id}.${workerToken.secret}` },
    };
  }
  if (machine.promotion) return { ...config, founding: [], join: machine.promotion };
  const token = {
    resource: resourceName('core/secrets'),
    object: workerTokenSecret(workerToken, Date.UTC(2100, 0, 1)),
  };
  return config.founding.length === 0 ? config : { ...config, founding: [...config.founding, token] };
}

/** The worker has stopped in order to join as a member. */
export function becomeMember(machine: Machine, worker: Worker): void {
  machine.disk.wipe();
  Object.assign(machine, { isWorker: false, promotion: worker.promotion(), blank: true, rejoins: true });
}

export function workerDisk(disk: DiskPort, { plan, checker }: MachineWorld, name: string): DiskPort {
  // Thousands of copies of every Node don't fit one process, so a worker of a large world joins again after a restart.
  if (isLarge(plan.peers))
    return { ...disk, write: ({ token }) => disk.write({ token, entries: [] }), saveSnapshot: () => undefined };
  return {
    ...disk,
    write(write) {
      for (const { data } of write.entries) checker().workers?.reaches(name, data, 'disk');
      disk.write(write);
    },
    saveSnapshot(meta, chunks, keepFrom) {
      const all = [...chunks];
      for (const chunk of all) checker().workers?.reaches(name, chunk, 'disk');
      disk.saveSnapshot(meta, all, keepFrom);
    },
  };
}

export function workerLinks(links: WorkerLinks, world: MachineWorld, machine: Machine): WorkerLinks {
  return {
    ...links,
    send(to, frame) {
      if (!machine.fuse.passes('network')) return;
      if (machine.isWorker) world.checker().workers?.sent(machine.name, frame);
      links.send(to, frame);
    },
  };
}

/** Returns the check that follows each event of a worker: it holds its own pods, and all that its agents read. */
export function createWorkerCheck(report: Report, history: History, peers: number): (name: string, life: Life) => void {
  const revisions = new WeakMap<Life, number>(),
    bound = new WeakMap<Life, BoundPods>();
  return (name, life) => {
    const state = life.peer.state(),
      { revision } = state,
      before = revisions.get(life) ?? 0;
    if (revision === before) return;
    revisions.set(life, revision);
    if (revision < before) report('workers-follow', `${name} went back from revision ${before} to ${revision}`);
    if (isLarge(peers) || revision > history.applied()) return;
    const differing = revision === history.applied() ? differingAnswer(name, state, history.state) : undefined;
    if (differing !== undefined)
      report('workers-follow', `at revision ${revision}, ${name} derives other ${differing} than the full state gives`);
    const held = podsOnNode(state, name)
      .map((pod) => `${keyOf(resources.pods, pod)}@${pod.metadata.resourceVersion}`)
      .sort();
    if (!bound.has(life)) bound.set(life, followBoundPods(history, name));
    const own = bound.get(life)?.(revision) ?? [];
    if (held.join() !== own.join())
      report(
        'workers-follow',
        `at revision ${revision}, ${name} holds [${held.join(', ')}]; expected [${own.join(', ')}]`,
      );
  };
}

/** The pods of a node at a revision, as sorted `key@version`. The revision never goes back. */
type BoundPods = (revision: number) => readonly string[];

function followBoundPods(history: History, node: string): BoundPods {
  const versions = new Map<string, string>();
  let seen = 0;
  return (upTo) => {
    for (const { type, key, object, revision } of history.after(`${resources.pods}/`, seen, Infinity)) {
      if (revision > upTo) break;
      if (type === 'DELETED' || (object as Pod).spec.nodeName !== node) versions.delete(key);
      else versions.set(key, `${key}@${object.metadata.resourceVersion}`);
    }
    seen = upTo;
    return [...versions.values()].sort();
  };
}

const answers: Readonly<Record<string, (state: State, node: string) => unknown>> = {
  routes: (state) =>
    list(state, resources.services).map((service) => routesOf(state, keyOf(resources.services, service))),
  'DNS records': (state) =>
    list<Service>(state, resources.services).map((service) => [service.spec, targetsOf(state, service)]),
  'pod networks and policies': (state, node) => {
    const plan = networkPlan(state, node);
    return { ...plan, portsInUse: plan.nodes.map(({ address }) => plan.portsInUse?.get(address)) };
  },
  'nodes to probe': (state) => probersIn(state).all,
};

function differingAnswer(node: string, held: State, full: State): string | undefined {
  if (!hasRightAddresses(held, full)) return 'pod addresses';
  return Object.entries(answers).find(([, answer]) => !isDeepStrictEqual(answer(held, node), answer(full, node)))?.[0];
}

/** Whether a worker's pod addresses match the full state, as far as they are known. */
function hasRightAddresses(held: State, full: State): boolean {
  return list(full, resources.nodes).every(({ metadata: { name } }) => {
    const known = addressesOf(addressBookOf(held, true), name);
    const wanted = addressesOf(addressBookOf(full), name);
    if (known === 'unknown' || wanted === 'unknown') return true;
    if (known?.isUnlisted === true) return wanted?.isSilent === false && isDeepStrictEqual(known.subnet, wanted.subnet);
    return isDeepStrictEqual(known, wanted);
  });
}
