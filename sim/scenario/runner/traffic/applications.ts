// Gives each running container that serves requests a place in the traffic model.

import type { ObjectKey } from '../../../../cluster/ids.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import type { ContainerFact } from '../../../../cluster/ports.ts';
import { get } from '../../../../cluster/state/query.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { Application, Source } from '../../../world/traffic/model.ts';
import { Server } from '../../../world/traffic/server.ts';
import type { ApplicationSpec, CallSpec } from '../../file/traffic.ts';
import { applicationId, measuredWorkloadOf, isNamed } from '../applications.ts';
import type { Workload } from '../applications.ts';
import type { Cluster } from '../simulated/cluster.ts';

/** Its times count from the start of the traffic. */
export interface LoadedApplication extends Application {
  readonly workload: Workload;
  readonly spec: ApplicationSpec;
  readonly servers: Set<Server>;
  /** When its containers were restarted, and whether probes had failed for load just before. */
  readonly restarts: { readonly atMs: number; readonly forLoad: boolean }[];
  /** When a probe last failed for load. */
  failedProbeMs: number;
}

export interface Instance {
  readonly server: Server;
  readonly application: LoadedApplication;
  readonly ip: string;
  readonly podUid: string;
  readonly podKey: ObjectKey;
}

export interface LoadedApplications {
  readonly all: readonly LoadedApplication[];
  /** By the container's id. */
  readonly instances: ReadonlyMap<string, Instance>;
  /** Reads a node's containers again, and returns the programs that have ended. */
  refresh(node: string): Server[];
  failedProbe(instance: Instance): void;
}

/** For the applications that the scenario doesn't describe. */
const effortless: ApplicationSpec = {
  app: '*',
  place: '',
  container: undefined,
  probesWait: false,
  calls: [],
  program: {
    timeMs: 0.1,
    cpuMs: 0,
    concurrency: 1e7,
    queue: 0,
    baseCores: 0,
    warmUp: { ms: 0, slowdown: 1, cores: 0 },
  },
};

/** The kernel's least CPU weight, in thousandths of a core. */
const weightMin = 2;

export function loadApplications(
  cluster: Cluster,
  specs: readonly ApplicationSpec[],
  connect: (call: CallSpec, namespace: string) => Source,
): LoadedApplications {
  const originMs = cluster.nowMs();
  const elapsedMs = (): number => cluster.nowMs() - originMs;
  const all: LoadedApplication[] = [];
  const byId = new Map<string, LoadedApplication>();
  const instances = new Map<string, Instance>();
  /** The pods whose present container has failed a probe for load. */
  const failing = new Set<string>();

  function applicationFor(workload: Workload): LoadedApplication {
    const known = byId.get(applicationId(workload));
    if (known !== undefined) return known;
    const name = { kind: workload.kind, ...workload.metadata };
    const matching = specs.filter(({ app }) => isNamed(app, name));
    const spec = matching.find(({ app }) => app !== '*') ?? matching[0] ?? effortless;
    const calls = spec.calls.map((call) => connect(call, name.namespace ?? 'default'));
    const application = { workload, spec, calls, servers: new Set<Server>(), restarts: [], failedProbeMs: -Infinity };
    byId.set(applicationId(workload), application);
    all.push(application);
    return application;
  }

  function admit(node: string, container: ContainerFact, ip: string): Instance | undefined {
    const pod = get<Pod>(cluster.state(), keyOf(resources.pods, { metadata: container.pod }));
    const workload = pod === null ? null : measuredWorkloadOf(cluster.state(), pod);
    if (pod === null || workload === null) return undefined;
    const application = applicationFor(workload);
    if (container.name !== servingContainer(pod, application.spec)) return undefined;
    const servesFromMs = cluster.programs.servesFromMs(container) - originMs;
    // What ran before the traffic began is warm.
    const server = new Server(application.spec.program, node, servesFromMs <= 0 ? -Infinity : servesFromMs);
    const instance = { server, application, ip, podUid: container.pod.uid, podKey: keyOf(resources.pods, pod) };
    const forLoad = failing.delete(instance.podUid);
    if (container.attempt > 0 && servesFromMs > 0) application.restarts.push({ atMs: elapsedMs(), forLoad });
    application.servers.add(server);
    instances.set(container.id, instance);
    return instance;
  }

  return {
    all,
    instances,
    refresh(node) {
      const { containers, sandboxes } = cluster.machine(node).host.inspect();
      const running = containers.filter(({ state }) => state === 'running');
      for (const container of running) {
        const ip = sandboxes.find(({ id }) => id === container.sandbox)?.ip ?? '';
        const instance = instances.get(container.id) ?? admit(node, container, ip);
        const { cpuRequestMilli = 0, cpuLimitMilli = 0 } = container.resources ?? {};
        if (instance === undefined) continue;
        instance.server.cpu = { weight: Math.max(weightMin, cpuRequestMilli), limit: cpuLimitMilli / 1000 || Infinity };
      }
      const ended = [...instances].filter(
        ([id, { server }]) => server.node === node && !running.some((each) => each.id === id),
      );
      for (const [id, { server, application }] of ended) {
        instances.delete(id);
        application.servers.delete(server);
      }
      return ended.map(([, { server }]) => server);
    },
    failedProbe({ podUid, application }) {
      failing.add(podUid);
      application.failedProbeMs = elapsedMs();
    },
  };
}

function servingContainer({ metadata, spec }: Pod, { container, place }: ApplicationSpec): string | undefined {
  const names = spec.containers.map(({ name }) => name);
  if (container === undefined || names.includes(container)) return container ?? names[0];
  throw new BadInput(`${place}: pod ${metadata.name} has no container "${container}", only ${names.join(', ')}`);
}
