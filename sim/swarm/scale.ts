// A large cluster in which nothing is drawn: so many machines that have been one cluster for a while, so many
// pods, and then its leader and a share of the machines die at once. It shows how long scheduling and healing
// take in simulated time, and what simulating them costs. With `members`, the other machines join as workers,
// and the leader and then a zone die.
//
// What always holds: oracles look on as in every run, save that peers share what they would each work out
// alike (`ports/once.ts`); the result but for real times is a function of the options.

import { isReady } from '../../cluster/objects/conditions.ts';
import { assert } from '../../cluster/assert.ts';
import { votersFor } from '../../cluster/log/voters.ts';
import { zoneLabel } from '../../cluster/objects/network/node-network.ts';
import { resources } from '../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../cluster/objects/types.ts';
import { createRandom, hash32 } from '../../cluster/random.ts';
import { list } from '../../cluster/state/query.ts';
import { quietPlan as scalePlan } from '../world/quiet-plan.ts';
import { createTrafficMeter } from './scale-traffic.ts';
import type { PhaseTraffic } from './scale-traffic.ts';
import type { Machine, NodeSetup } from '../world/machine.ts';
import { createWorld } from '../world/world.ts';
import type { World } from '../world/world.ts';

export { scalePlan };

export interface ScaleOptions {
  readonly seed: number;
  readonly peers: number;
  readonly pods: number;
  /** Absent: all peers are members. */
  readonly members?: number;
  /** Of so many machines one dies, the leader's besides. */
  readonly oneInDies: number;
  /** Simulated, at least. */
  readonly minutes: number;
  /** Real time, for what each phase costs. */
  readonly nowMs: () => number;
  readonly onPhase: (phase: ScalePhase) => void;
}

export interface ScalePhase {
  readonly name: string;
  readonly simulatedMs: number;
  readonly realMs: number;
  readonly events: number;
  /** Committed entries. */
  readonly entries: number;
  /** Only with workers. */
  readonly traffic?: PhaseTraffic;
}

/** As many as one Deployment has at most. */
const replicasMax = 100;
/** How often it is asked whether a phase is over: what the figures are exact to. */
const lookEveryMs = 250;
const phaseMsMax = 15 * 60_000;
/** Before machines die, how long nothing happens but what a cluster at rest does. */
const restMs = 30_000;
/** With workers, traffic at rest is counted once the pods' Events and the nodes' first probes are written. */
const settleMs = 10_000, workersRestMs = 10_000;
/** Workers are switched on in waves. */
const workersPerWave = 500, waveMs = 3_000;
const zones = 3;
/** A node that names no engine would get no spare images, and so cost the leader less than a real one. */
const nodeInfo = { containerRuntimeVersion: 'containerd://simulated' };
/** Room for the pods of a lost zone. */
const largeMachine = { cpuMilli: 8_000, memoryBytes: 32 * 1024 ** 3, pods: 110 };

/** The world as it is in the end, with the violation that ended it, if there was one. */
export function runScale(options: ScaleOptions): World {
  const { pods, peers, members = peers } = options, workers = peers - members;
  const meter = workers === 0 ? null : createTrafficMeter();
  const world = meter === null ? createWorld(scalePlan(options), { nodes: plainNodes(peers) })
    : createWorld({ ...scalePlan(options), workers }, { nodes: nodesInZones(peers, members), onEvent: meter.count });
  const phase = (name: string, done: () => boolean, msMax = phaseMsMax): void => {
    if (world.violation() !== null) return;
    const before = marksOf(world), startedMs = options.nowMs();
    const untilMs = before.atMs + msMax;
    while (!done() && world.violation() === null && world.heap.nowMs() < untilMs) {
      world.run(world.heap.nowMs() + lookEveryMs);
    }
    if (!done()) world.report('converges', `expected "${name}" within ${msMax} ms, but it did not happen`);
    const after = marksOf(world);
    options.onPhase({
      name, simulatedMs: after.atMs - before.atMs, realMs: options.nowMs() - startedMs,
      events: after.events - before.events, entries: after.entries - before.entries, ...meter && { traffic: meter.take(world) },
    });
  };
  const rest = (name: string, untilMs: number): void =>
    phase(name, () => world.heap.nowMs() >= untilMs, untilMs - world.heap.nowMs());
  const die = (who: string, machines: readonly Machine[]): void => {
    for (const { number } of machines) world.crash(number, true);
    const alive = world.machines.filter(({ life }) => life !== null).length;
    phase(`${who}: ${pods} pods run again`, () => (meter === null || countReady(world) === alive) && countRunning(world) === pods);
  };
  for (const { number } of world.machines.slice(0, members)) world.start(number);
  for (const [at, { number }] of world.machines.slice(members).entries()) {
    world.heap.at(1_000 + Math.floor(at / workersPerWave) * waveMs, () => world.start(number));
  }
  phase('every Node is Ready', () => countReady(world) === peers);
  deploy(world, pods);
  phase(`${pods} pods run`, () => countRunning(world) === pods);
  if (meter !== null) rest('the last writes arrive', world.heap.nowMs() + settleMs);
  rest('at rest', world.heap.nowMs() + (meter === null ? restMs : workersRestMs));
  const leader = world.machines.filter(({ life }) => life?.peer.log().ready);
  if (meter === null) {
    const dead = [...leader, ...drawLearners(world, options.oneInDies)];
    die(`${dead.length} machines die, the leader's too`, dead);
  } else {
    die('the leader dies', leader);
    // The other zones keep a quorum.
    const zone = world.machines.filter(({ number, life }) => life !== null && zoneOf(number) === zoneOf(leader[0]?.number ?? 0));
    die(`the ${zone.length} machines of its zone die`, zone);
  }
  if (meter === null) rest(`at rest until ${options.minutes} minutes are over`, options.minutes * 60_000);
  return world;
}

const zoneOf = (number: number): string => `zone-${number % zones}`;

const plainNodes = (peers: number): readonly NodeSetup[] =>
  Array.from({ length: peers }, (_, at) => ({ name: `peer-${at + 1}`, voter: at < votersFor(peers), config: { nodeInfo }, host: {} }));

function nodesInZones(peers: number, members: number): readonly NodeSetup[] {
  return Array.from({ length: peers }, (_, at) => {
    const name = `peer-${at + 1}`, labels = { 'kubernetes.io/hostname': name, [zoneLabel]: zoneOf(at + 1) };
    return { name, voter: at < votersFor(members), config: { labels, capacity: largeMachine, nodeInfo }, host: {} };
  });
}

const marksOf = ({ heap, checker, events }: World): { atMs: number; events: number; entries: number } =>
  ({ atMs: heap.nowMs(), events: events(), entries: checker.history.applied() });

function countReady({ checker: { history } }: World): number {
  return list<Node>(history.state, resources.nodes).filter(({ status }) =>
    status?.conditions?.some(({ type, status: is }) => type === 'Ready' && is === 'True')).length;
}

/** Ready, and on a machine that lives. */
function countRunning({ checker: { history }, machines }: World): number {
  const dead = new Set(machines.filter(({ life }) => life === null).map(({ name }) => name));
  return list<Pod>(history.state, resources.pods).filter((pod) =>
    isReady(pod) && pod.metadata.deletionTimestamp === undefined
    && !dead.has(pod.spec.nodeName ?? '')).length;
}

/** Deployments of equal size, through a peer that is not the leader. */
function deploy(world: World, pods: number): void {
  const door = world.machines.find(({ life }) => life?.peer.log().role !== 'leader');
  assert(door !== undefined, 'there is a peer that does not lead');
  for (let at = 0, left = pods; left > 0; at += 1, left -= replicasMax) {
    const wanted = deployment(`app-${at}`, Math.min(left, replicasMax));
    const body = new TextEncoder().encode(JSON.stringify(wanted));
    world.request(door.number, {
      method: 'POST', path: '/apis/apps/v1/namespaces/default/deployments', query: '',
      headers: { 'content-type': 'application/json' }, body,
    }, {
      answer({ status, body: text }) {
        if (status !== 201) world.report('answered', `creating a Deployment got status ${status}: ${text}`);
      },
      broken: (reason) => world.report('answered', `creating a Deployment got no answer: ${reason}`),
    });
  }
}

function deployment(name: string, replicas: number): unknown {
  const labels = { app: name }, resourcesOf = { requests: { cpu: '50m', memory: '64Mi' } };
  return {
    apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name },
    spec: {
      replicas, selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: { containers: [{ name: 'app', image: 'shoal/app:1', resources: resourcesOf }] },
      },
    },
  };
}

/** One in so many of the machines without a vote. */
function drawLearners({ plan, machines }: World, oneIn: number): readonly Machine[] {
  const random = createRandom(hash32(plan.seed, 0x6b696c));
  const voters = machines.find(({ life }) => life?.peer.log().ready)?.life?.peer.log().voters ?? [];
  return machines.filter(({ id }) => !voters.includes(id) && random.chance(1, oneIn));
}
