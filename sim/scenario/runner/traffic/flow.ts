// Runs the traffic model beside the cluster. The model follows containers and Service rules, and the cluster sees its
// CPU use and its slow probes.

import type { Pod } from '../../../../cluster/objects/types.ts';
import type { ProbeRequest } from '../../../../cluster/ports/probes.ts';
import { createRandom, hash32, hashText, uniform } from '../../../../cluster/random.ts';
import { get } from '../../../../cluster/state/query.ts';
import { BadInput } from '../../../world/artefact.ts';
import { Caller } from '../../../world/traffic/caller.ts';
import type { Spread } from '../../../world/traffic/caller.ts';
import { drawLatency, within } from '../../../world/traffic/latency.ts';
import { stepModel } from '../../../world/traffic/model.ts';
import type { Client, Source } from '../../../world/traffic/model.ts';
import { tickMs } from '../../../world/traffic/retries.ts';
import type { CallSpec, ClientSpec, Traffic } from '../../file/traffic.ts';
import { isNamed, listApplications } from '../applications.ts';
import type { Cluster } from '../simulated/cluster.ts';
import { neverRests } from '../simulated/rest.ts';
import type { Rest } from '../simulated/rest.ts';
import { loadApplications } from './applications.ts';
import type { Instance, LoadedApplication } from './applications.ts';
import { endOf, hindrancesOf, outsideClient } from './hindrances.ts';
import { waysTo } from './routing.ts';
import type { Ways } from './routing.ts';

export interface LoadedClient extends Client {
  readonly spec: ClientSpec;
}

export interface Flow {
  readonly clients: readonly LoadedClient[];
  readonly applications: readonly LoadedApplication[];
  /** Throws `BadInput` if the scenario names a Service or an application that has never existed. */
  checkNames(): void;
  /** Takes the step that ends at that time since the start, if it is still due. */
  stepTo(elapsedMs: number): void;
}

/** Changes this close together are taken as one, so that a burst of them doesn't cost a step each. */
const burstMs = 2;
/** Some changes come without notice, such as a resize or a new path between nodes. */
const refreshMs = 1_000;
/** A relative change in one step, or a probe's chance of failing, that counts as none. */
const negligible = 1e-6;

/** Calls `onStep` after each step, with its length, the time since the start, and how many steps it stands for. */
export function startFlow(
  cluster: Cluster,
  traffic: Traffic,
  onStep: (ms: number, elapsedMs: number, times: number) => void,
  rest: Rest = neverRests,
): Flow {
  const { world, events, spec } = cluster;
  const originMs = cluster.nowMs();
  const random = createRandom(hash32(spec.seed, hashText('traffic')));
  const cores = new Map(
    [...spec.nodes, ...(spec.laterNodes ?? [])].map(({ name, capacity }) => [name, capacity.cpuMilli / 1000]),
  );
  const links: { readonly call: CallSpec; readonly caller: Caller; readonly ways: Ways }[] = [];
  const entrances = new Map<ClientSpec, () => void>();
  const changedNodes = new Set<string>(cores.keys());
  let steppedMs = 0;
  let nextTickMs = 0;
  let isRefreshDue = false;
  let lastLevels: readonly number[] = [];
  /** The shortest timeout among each application's probes that wait behind its requests. */
  const probeTimeoutsMs = new Map<LoadedApplication, number>();
  const rateChangeTicks = new Set(
    traffic.clients.flatMap(({ rates }) => rates.map(({ atMs }) => Math.ceil(atMs / tickMs))),
  );

  function connect(call: CallSpec, namespace: string, isOutside = false): Source & { readonly ways: Ways } {
    const link = { call, caller: new Caller(call), ways: waysTo(cluster, call.service, namespace, isOutside) };
    links.push(link);
    return { ...link, spreadFrom: link.ways.from };
  }

  const applications = loadApplications(cluster, traffic.applications, connect);
  const clients = traffic.clients.map((client): LoadedClient => {
    const { caller, ways } = connect(client, 'default', true);
    let spread: Spread = new Map();
    let step = -1;
    entrances.set(client, () => {
      spread = ways.fromOutside(client.nodes);
    });
    return {
      spec: client,
      caller,
      spread: () => spread,
      rateAt(nowMs) {
        const before = client.rates[step]?.perSecond ?? 0;
        while ((client.rates[step + 1]?.atMs ?? Infinity) <= nowMs) step += 1;
        const perSecond = client.rates[step]?.perSecond ?? 0;
        if (nowMs > 0 && perSecond > before) events.emit('load', client.name, perSecond);
        return perSecond / 1000;
      },
    };
  });
  const model = { clients, applications: applications.all, random, coresOf: (node: string) => cores.get(node) ?? 0 };

  function stepTo(elapsedMs: number): void {
    const ticks = Math.floor((elapsedMs - steppedMs) / tickMs);
    if (ticks > 0) stepOnce(steppedMs + ticks * tickMs, ticks);
    if (elapsedMs > steppedMs) stepOnce(elapsedMs, 1);
  }

  function stepOnce(elapsedMs: number, times: number): void {
    const ms = elapsedMs - steppedMs;
    stepModel(model, steppedMs, ms / times, times);
    steppedMs = elapsedMs;
    onStep(ms / times, elapsedMs, times);
  }

  /** Takes the ticks that were left out at rest. */
  const catchUp = (): void => stepTo(nextTickMs - tickMs);

  function mayFailProbe({ application, server: { answer } }: Instance): boolean {
    const timeoutMs = probeTimeoutsMs.get(application);
    if (timeoutMs === undefined) return false;
    return answer.refused + answer.waiting * (1 - within(answer.wait, timeoutMs).share) > negligible;
  }

  /** Whether the next steps would repeat the last one, but for bursts that fail nothing. */
  function isSteady(): boolean {
    const instances = [...applications.instances.values()];
    const before = lastLevels;
    lastLevels = instances.flatMap(({ server: { queue, throughput } }) => [
      queue.isDrawn ? queue.backlog : queue.length,
      throughput,
    ]);
    return (
      lastLevels.every((level, i) => Math.abs(level - (before[i] ?? Infinity)) <= negligible * (level + negligible)) &&
      links.every(({ caller: { counts } }) => counts.requests - counts.succeeded - counts.failed < 1) &&
      !instances.some(mayFailProbe)
    );
  }

  /** One step then can't stand for several. */
  const hasBursts = (): boolean => applications.instances.values().some(({ server }) => server.queue.isDrawn);

  function degrade({ server, podKey }: Instance): void {
    const pod = cluster.degraded.size === 0 ? null : get<Pod>(cluster.state(), podKey);
    const faults = [...cluster.degraded].filter(({ matches }) => pod !== null && matches(pod));
    server.slowdown = faults.reduce((product, { slowdown }) => product * slowdown, 1);
    server.success = faults.reduce((product, { errors }) => product * (1 - errors), 1);
  }

  function hinder(caller: Caller): void {
    if (!world.pods.isDisturbed() && caller.hindrances.size === 0) return;
    const instances = world.pods.isDisturbed() ? [...applications.instances.values()] : [];
    const own = instances.filter(({ application }) => application.calls.some((call) => call.caller === caller));
    caller.hindrances = hindrancesOf(world.pods, own.length === 0 ? [outsideClient] : own.map(endOf), instances);
  }

  function refresh(): void {
    const ended = [...changedNodes].flatMap((node) => applications.refresh(node));
    for (const instance of applications.instances.values()) degrade(instance);
    const cutOff = [...applications.instances.values()].flatMap(({ server, podUid }) =>
      cluster.offline.has(server.node) || cluster.silentPods.has(podUid) ? server : [],
    );
    for (const { caller, ways } of links) {
      for (const server of [...ended, ...cutOff]) caller.lose(server);
      ways.refresh(applications.instances.values(), cluster.nowMs() - originMs);
      hinder(caller);
    }
    for (const enter of entrances.values()) enter();
    changedNodes.clear();
    isRefreshDue = false;
  }

  /** Requests up to this moment go the old way. */
  function changed(node?: string): void {
    if (node !== undefined) changedNodes.add(node);
    if (isRefreshDue) return;
    isRefreshDue = true;
    rest.wake();
    catchUp();
    const elapsedMs = cluster.nowMs() - originMs;
    if (elapsedMs - steppedMs >= burstMs && nextTickMs - elapsedMs >= burstMs) stepTo(elapsedMs);
    world.heap.at(cluster.nowMs() + burstMs, refresh);
  }

  function tick(elapsedMs: number): void {
    const isWholeSecond = elapsedMs % refreshMs === 0;
    if (rateChangeTicks.has(elapsedMs / tickMs)) rest.wake();
    if (isWholeSecond || !rest.isResting() || hasBursts()) stepTo(elapsedMs);
    if (isWholeSecond && !isSteady()) rest.wake();
    if (isWholeSecond && !rest.isResting()) {
      for (const node of cores.keys()) changedNodes.add(node);
      refresh();
    }
    nextTickMs = elapsedMs + tickMs;
    world.heap.at(originMs + nextTickMs, () => tick(nextTickMs));
  }

  function probeWaitMs({ container, action, timeoutMs }: ProbeRequest): number {
    const instance = applications.instances.get(container);
    if (instance?.application.spec.probesWait !== true || (action.type !== 'http' && action.type !== 'grpc')) return 0;
    const { application } = instance;
    probeTimeoutsMs.set(application, Math.min(timeoutMs, probeTimeoutsMs.get(application) ?? Infinity));
    const { refused, waiting, wait } = instance.server.answer;
    const isRefused = uniform(random) < refused;
    const queuedMs = uniform(random) < waiting ? drawLatency(wait, random) : 0;
    const waitMs = isRefused ? Infinity : queuedMs;
    if (waitMs >= timeoutMs) applications.failedProbe(instance);
    return waitMs;
  }

  cluster.programs.setLoad({
    probeWaitMs,
    cpuMs(id) {
      catchUp();
      return applications.instances.get(id)?.server.cpuMs ?? 0;
    },
    held: (id) => applications.instances.get(id)?.server.queue.length ?? 0,
  });
  for (const machine of world.machines) machine.traffic.watch(() => changed());
  events.on('containers', (pod) => changed(pod.spec.nodeName));
  events.on('reachability', () => changed());
  tick(0);

  return {
    clients,
    applications: applications.all,
    stepTo,
    checkNames() {
      for (const { call, ways } of links) {
        const mistake = ways.mistake();
        if (mistake !== null) throw new BadInput(`${call.place}: ${mistake}`);
      }
      const workloads = [...listApplications(cluster.state()), ...applications.all.map(({ workload }) => workload)];
      const unknown = traffic.applications.find(
        ({ app }) => !workloads.some(({ kind, metadata }) => isNamed(app, { kind, ...metadata })),
      );
      if (unknown !== undefined) throw new BadInput(`${unknown.place}: there is no application "${unknown.app}"`);
    },
  };
}
