// A user who scrapes every node's metrics and statistics, compares them with what the containers really use, and
// runs commands in pods.

import { resources } from '../../../cluster/objects/objects.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { list } from '../../../cluster/state/query.ts';
import type { World } from '../../world/world.ts';
import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';

const pages = ['metrics', 'metrics/cadvisor', 'metrics/resource', 'metrics/probes', 'stats/summary'];

interface Summary {
  readonly pods: readonly {
    readonly podRef: { readonly name: string; readonly namespace: string };
    readonly memory: { readonly workingSetBytes: number };
    readonly containers: readonly { readonly name: string; readonly memory: { readonly workingSetBytes: number } }[];
  }[];
}

/** A container's working set as a page gives it. */
interface Figure {
  readonly namespace: string;
  readonly pod: string;
  readonly container: string;
  readonly bytes: number;
}

export function startMonitor(client: UserClient, world: World, { untilMs, nowMs }: UserOptions): void {
  const { random } = client,
    { history } = world.checker;
  /** Pages in a row that were empty, although the cluster was healthy and containers ran. */
  let steadyMisses = 0;

  /** Each pod of this name that there ever was may be the one on the page. */
  function judge(page: string, { namespace, pod, container, bytes }: Figure): void {
    const truths = history.after(`${resources.pods}/${namespace}/${pod}`, 0, Infinity).flatMap(({ object }) => {
      const { containers, initContainers = [], ephemeralContainers = [] } = (object as Pod).spec;
      return [...containers, ...initContainers, ...ephemeralContainers]
        .filter(({ name }) => name === container)
        .map(({ env }) => Number(env?.find(({ name }) => name === 'SIM_MEMORY_MIB')?.value ?? 8) * 2 ** 20);
    });
    if (!truths.includes(bytes)) {
      world.report(
        'stats-are-true',
        `${page} reports ${bytes} bytes for ${container} of ${pod}; expected ${truths[0]}`,
      );
    }
  }

  function scrape(): void {
    const machine = world.machine(random.between(1, world.plan.peers)),
      page = pick(random, pages);
    const path = `/api/v1/nodes/${machine.name}/proxy/${page}`,
      askedMs = nowMs();
    const running = (): readonly string[] =>
      machine.host
        .inspect()
        .containers.filter(({ state }) => state === 'running')
        .map(({ id }) => id);
    const before = running();
    world.request(
      random.between(1, world.plan.peers),
      { method: 'GET', path, query: '', headers: {}, body: null },
      {
        broken() {
          /* The next scrape may be luckier. */
        },
        answer({ status, body }) {
          if (status !== 200 || page === 'metrics' || page === 'metrics/probes') return;
          const figures =
            page === 'stats/summary' ? summaryFigures(path, JSON.parse(body) as Summary) : textFigures(body);
          for (const figure of figures) judge(path, figure);
          const isSteady = askedMs > untilMs + 20_000 && !machine.lost && running().join() === before.join();
          steadyMisses = isSteady && figures.length === 0 && before.length > 0 ? steadyMisses + 1 : 0;
          if (steadyMisses === 3) {
            world.report('stats-are-true', `${path} reports none of the ${before.length} running containers`);
          }
        },
      },
    );
  }

  function summaryFigures(page: string, { pods }: Summary): readonly Figure[] {
    return pods.flatMap(({ podRef: { name: pod, namespace }, memory, containers }) => {
      const figures = containers.map((each) => ({
        namespace,
        pod,
        container: each.name,
        bytes: each.memory.workingSetBytes,
      }));
      const total = figures.reduce((sum, { bytes }) => sum + bytes, 0);
      if (total !== memory.workingSetBytes) {
        world.report(
          'stats-are-true',
          `${page} reports ${memory.workingSetBytes} bytes for ${pod}; expected ${total}, the sum of its containers`,
        );
      }
      return figures;
    });
  }

  function runCommand(): void {
    const pod = pick<Pod | undefined>(random, list<Pod>(history.state, resources.pods));
    if (pod === undefined) return;
    const { namespace, name } = pod.metadata,
      query = `container=${pod.spec.containers[0]?.name}&command=echo&command=hello&stdout=true`;
    const request = {
      method: 'POST',
      path: `/api/v1/namespaces/${namespace}/pods/${name}/exec`,
      query,
      headers: { upgrade: 'websocket' },
      body: null,
    };
    const stream = world.request(random.between(1, world.plan.peers), request, {
      answer() {
        /* The container doesn't run. */
      },
      broken() {
        /* Neither does the peer. */
      },
      flow(_, text) {
        if (!'hello\n'.includes(text)) world.report('logs-are-true', `echo in ${name} printed ${text}; expected hello`);
      },
    });
    client.later(10_000, () => stream.close());
  }

  function act(): void {
    const top = (): void => client.call({ method: 'GET', path: '/apis/metrics.k8s.io/v1beta1/pods' }, () => {});
    pick(random, [runCommand, top, scrape, scrape, scrape, scrape])();
    if (nowMs() < untilMs + 35_000) client.later(random.between(300, 2_500), act);
  }
  client.later(5_000, act);
}

function textFigures(text: string): readonly Figure[] {
  return [...text.matchAll(/^container_memory_working_set_bytes\{(.*container=.*)\} (\S+)/gm)].map(
    ([, labels = '', value]) => {
      const label = (name: string): string => new RegExp(`(?:^|,)${name}="(.*?)"`).exec(labels)?.[1] ?? '';
      return { namespace: label('namespace'), pod: label('pod'), container: label('container'), bytes: Number(value) };
    },
  );
}
