// A greedy client, and the neighbours that it must not harm. It fills the state with ConfigMaps, goes on with Leases and
// statuses, which a full cluster still takes, and grabs whatever is freed. Meanwhile an application in its namespace loses
// pods, and a program in another needs Leases. In half of the runs the hoarder also has a controller use up the reserve
// for new pods.

import { resources } from '../../../cluster/objects/objects.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { budgetOfNode, stateBytes, stateLimit } from '../../../cluster/state/capacity.ts';
import { list } from '../../../cluster/state/query.ts';
import { timeCalm } from '../../world/calm.ts';
import type { World } from '../../world/world.ts';
import { messageOf } from './client.ts';
import type { Call, Result, UserClient, UserOptions } from './client.ts';
import { followShare } from './hoarder-share.ts';
import { inProject, patch, post, remove } from './project.ts';
import type { Project } from './project.ts';
import { budgetLimits } from '../../../cluster/limits/budget.ts';

const home = 'hoard';
const replicas = 2;
/** The manual promises a replacement within seconds. */
const replacementMsMax = 15_000;
/** The hoard stays for 30 s after the faults, and the checks for a little less. */
const judgedAfterMs = 28_000;
/** More than other users' writes under way can take. */
const slackBytes = 2 ** 15;
/** The leader reviews the limit every second. The hoard begins only after a wrong one would have been noticed. */
const limitMsMax = 5_000;
const leases = 'coordination.k8s.io/v1';

const isFull = (result: Result | null): boolean => result?.status === 503 && messageOf(result).includes('full');

export function startHoarder(client: UserClient, world: World, options: UserOptions): void {
  if (world.plan.setup?.budgetBytes === undefined) return;
  const { history } = world.checker;
  const isOver = (): boolean => options.nowMs() >= options.untilMs + judgedAfterMs;
  const victims = (): readonly KubeObject[] =>
    list(history.state, resources.pods, home).filter(({ metadata }) => metadata.labels?.['app'] === 'victim');
  const pods = (): readonly string[] =>
    victims().flatMap(({ metadata }) => (metadata.deletionTimestamp ? [] : metadata.name));
  const isCrowded = client.random.chance(1, 2);
  const share = followShare(world, home);
  followLimit(client, world);
  let count = 0;
  let needlessRefusals = 0;
  const refused = new Set<string>();
  world.checker.onCommit(({ changes }) => {
    const stored = changes.find(
      ({ object: { metadata } }) => metadata.namespace === home && refused.has(metadata.name),
    );
    if (stored !== undefined) world.report('heals-when-full', `${stored.key} was refused for lack of room, but stored`);
  });

  function write(
    make: (name: string, text: string) => Call,
    bytes: number,
    done?: (result: Result | null) => void,
  ): void {
    const name = `h${(count += 1)}`;
    const call = make(name, 'x'.repeat(bytes));
    client.call({ ...call, as: 'hoarder' }, (result) => {
      if (call.path.endsWith('/leases')) share.judge(result, bytes);
      if (isFull(result)) refused.add(name);
      done?.(result);
    });
  }

  /** Halves its writes at each refusal, and then keeps trying the smallest. */
  function grab(make: (name: string, text: string) => Call, bytes: number, then?: () => void): void {
    if (isOver()) return;
    // The leader must also count writes that overlap.
    if (bytes > slackBytes) write(make, bytes / 32);
    write(make, bytes, (result) => {
      if (!isFull(result)) return client.later((result?.status ?? 500) < 300 ? 10 : 500, () => grab(make, bytes, then));
      if (bytes > 256) return grab(make, bytes / 2, then);
      const room = (stateLimit(history.state) ?? 0) - stateBytes(history.state);
      needlessRefusals = room > slackBytes ? needlessRefusals + 1 : 0;
      if (needlessRefusals > 10)
        world.report('heals-when-full', `small writes are refused, although ${room} bytes are free`);
      if (room > slackBytes) return client.later(1_000, () => grab(make, bytes, then));
      then?.();
      client.later(3_000, () => grab(make, bytes * 4));
    });
  }

  function hoard(project: Project): void {
    const { path } = project;
    const isReady = stateLimit(history.state) !== null;
    if (isOver()) return;
    if (!isReady || pods().length < replicas) return client.later(1_000, () => hoard(project));
    const configMap = (name: string, text: string): Call =>
      post(path('configmaps'), { metadata: { name }, data: { text } });
    const lease = (name: string, text: string): Call =>
      post(path('leases', leases), { metadata: { name, annotations: { text } } });
    const status = (type: string, message: string): Call => {
      const condition = { type, message, status: 'True', reason: 'Synced', lastTransitionTime: '2026-01-01T00:00:00Z' };
      return { ...patch(path('services/notes/status'), { status: { conditions: [condition] } }), patch: 'strategic' };
    };
    grab(configMap, 2 ** 17, () => {
      if (isCrowded) project.attempt(patch(path('replicasets/crowd', 'apps/v1'), { spec: { replicas: 40 } }), () => {});
      grab(status, 2 ** 14, () => grab(lease, 2 ** 15, () => needHealing(project)));
    });
  }

  function needHealing({ path }: Project): void {
    const calmMs = timeCalm(world, ['controllers/replicaset']);
    let completeAtMs = options.nowMs();
    const neverFull = (call: Call, then?: () => void): void =>
      client.call(call, (result) => {
        if (isFull(result)) world.report('heals-when-full', `${call.method} ${call.path} was refused for lack of room`);
        then?.();
      });
    function look(): void {
      if (isOver()) return;
      client.later(1_000, look);
      if (pods().length >= replicas) completeAtMs = options.nowMs();
      if (Math.min(calmMs(), options.nowMs() - completeAtMs) > replacementMsMax)
        world.report(
          'heals-when-full',
          `a lost pod in ${home} has had no replacement for ${replacementMsMax / 1000} s`,
        );
      const spare = client.random.chance(1, 3) ? share.spareLease() : undefined;
      if (spare !== undefined) neverFull({ ...remove(path(`leases/${spare}`, leases)), as: 'neighbour' });
      if (pods().length < replicas || !client.random.chance(1, 6)) return;
      neverFull(remove(path(`pods/${pods()[0]}`)));
      const lock = `/apis/${leases}/namespaces/kube-public/leases`;
      neverFull({ ...post(lock, { metadata: { name: 'lock' } }), as: 'neighbour' }, () =>
        neverFull(remove(`${lock}/lock`)),
      );
    }
    look();
  }

  inProject(client, options, home, 'scratch', (project) => {
    const setUp = ([call, ...rest]: readonly Call[]): void =>
      call === undefined
        ? client.later(limitMsMax + 3_000, () => hoard(project))
        : project.attempt(call, () => setUp(rest));
    setUp(firstObjects(project));
  });
}

/** The limit must suit the smallest live member, unless the state was already too large for it. */
function followLimit(client: UserClient, world: World): void {
  const { state } = world.checker.history;
  const calmMs = timeCalm(world, []);
  let largestBytes = 0;
  world.checker.onCommit(() => void (largestBytes = Math.max(largestBytes, stateBytes(state))));
  let suitedAtMs = 0;
  function look(): void {
    client.later(1_000, look);
    const members = world.machines.filter(({ life, isWorker }) => life?.member && !isWorker);
    const least = Math.min(...members.flatMap(({ name }) => budgetOfNode(state, name) ?? []));
    const allowed = Math.max(least * budgetLimits.stateShare, largestBytes * budgetLimits.headroom) + 2 ** 20;
    if ((stateLimit(state) ?? 0) <= allowed) suitedAtMs = world.heap.nowMs();
    if (Math.min(calmMs(), world.heap.nowMs() - suitedAtMs) > limitMsMax)
      world.report('heals-when-full', `the state may take ${stateLimit(state)} bytes, but a member has only ${least}`);
  }
  look();
}

function firstObjects({ path }: Project): readonly Call[] {
  const apiGroup = 'rbac.authorization.k8s.io';
  const replicaSet = (app: string, count: number, spec: object): Call =>
    post(path('replicasets', 'apps/v1'), {
      metadata: { name: app },
      spec: {
        replicas: count,
        selector: { matchLabels: { app } },
        template: {
          // Large pods use up a reserve in few writes.
          metadata: { labels: { app }, annotations: { text: 'x'.repeat(2 ** 12) } },
          spec: { terminationGracePeriodSeconds: 1, containers: [{ name: app, image: 'shoal/victim:1' }], ...spec },
        },
      },
    });
  return [
    post(`/apis/${apiGroup}/v1/clusterrolebindings`, {
      metadata: { name: home },
      roleRef: { apiGroup, kind: 'ClusterRole', name: 'cluster-admin' },
      subjects: ['hoarder', 'neighbour'].map((name) => ({ apiGroup, kind: 'User', name })),
    }),
    post(path('services'), {
      metadata: { name: 'notes' },
      spec: { type: 'ExternalName', externalName: 'notes.invalid' },
    }),
    replicaSet('crowd', 0, { nodeSelector: { pool: 'none' } }),
    replicaSet('victim', replicas, {}),
  ];
}
