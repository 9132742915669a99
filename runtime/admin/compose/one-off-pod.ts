// Pods that exist for one command: those of `shoal compose run`, and those that move data.

import type { Node, Pod } from '../../../cluster/objects/types.ts';
import type { Client, ObjectInput } from '../../../sdk/client.ts';
import { computer } from '../../client/computer.ts';
import { waitNotices } from '../../client/progress.ts';
import { podKind } from '../deploy/live/installed.ts';
import { listIfAllowed, nodeKind } from '../deploy/preflight/preflight.ts';
import { mayRun } from '../deploy/live/stop.ts';
import { untilChanged, watchOf } from '../deploy/live/watching.ts';
import { runtimeObstacle } from '../deploy/preflight/unplaceable.ts';

/** `run` or `data`. Such a pod has no service label, so no Service sends it requests. */
export const oneOffLabel = 'shoal.dev/one-off';

const pollMs = 300;
/** As long as `shoal deploy` waits for a service by default. */
const startMsMax = 10 * 60_000;
/** A pull is retried after 10 s and 30 s. */
const stuckMsMax = 40_000;

/** In a script, the standard error of `compose run` is that of its command. */
const terminalNotices = (): ReturnType<typeof waitNotices> => waitNotices(computer().process.stderr.isTTY === true);

export async function listOneOffs(client: Client, namespace: string): Promise<Pod[]> {
  return (await client.list<Pod>(podKind, { namespace, labelSelector: oneOffLabel })).items;
}

/** Resolves once the pod's first container, or the named one, runs or has ended. `waiting` is told what holds it up. */
export async function untilStarted(
  client: Client,
  created: ObjectInput,
  signal: AbortSignal,
  waiting: (reason: string) => void,
  container?: string,
): Promise<Pod> {
  let fineMs = 0;
  let hasCheckedRuntimes = false;
  const notice = terminalNotices();
  return untilChanged(client, [watchOf(created)], { pollMs }, async (waitedMs) => {
    signal.throwIfAborted();
    const pod = await client.get<Pod>(created);
    if (pod === null) throw new Error(`the pod ${created.metadata.name} was deleted`);
    const { conditions = [], initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
    const own = [...initContainerStatuses, ...containerStatuses].find(
      ({ name }) => name === (container ?? pod.spec.containers[0]?.name),
    )?.state;
    const failed = initContainerStatuses.find((each) => each.state?.terminated?.exitCode);
    if (failed !== undefined)
      throw new Error(
        `the pod ${pod.metadata.name} did not start: ${failed.state?.terminated?.message || `${failed.name} failed`}`,
      );
    if (own?.running || own?.terminated || !mayRun(pod)) return pod;
    const state = [...initContainerStatuses, ...containerStatuses].find((each) => each.state?.waiting)?.state?.waiting;
    const unplaced = conditions.find(({ type, status }) => type === 'PodScheduled' && status === 'False');
    if (unplaced !== undefined && !hasCheckedRuntimes) {
      hasCheckedRuntimes = true;
      const obstacle = runtimeObstacle(pod.spec, (await listIfAllowed<Node>(client, nodeKind)) ?? []);
      if (obstacle !== null) throw new Error(`the pod ${pod.metadata.name} did not start: ${obstacle}`);
    }
    const reason = unplaced?.message ?? state?.message ?? '';
    if (reason === '') notice(waitedMs(), `Waiting until the pod ${pod.metadata.name} has started.`);
    else waiting(reason);
    if (!/Err|BackOff|Invalid/.test(state?.reason ?? '')) fineMs = waitedMs();
    if (waitedMs() - fineMs > stuckMsMax || waitedMs() > startMsMax)
      throw new Error(`the pod ${pod.metadata.name} did not start: ${reason || 'see `shoal status`'}`);
    return undefined;
  });
}

/** Waits until the pod is gone, since until then it may write to its volumes. */
export async function removePod(client: Client, pod: ObjectInput): Promise<void> {
  await client.delete(pod);
  const { name } = pod.metadata;
  const notice = terminalNotices();
  await untilChanged(client, [watchOf(pod)], { pollMs }, async (waitedMs) => {
    if ((await client.get(pod)) === null) return true;
    if (waitedMs() >= startMsMax)
      throw new Error(`the pod ${name} has not stopped; see \`shoal status\`, and try again`);
    notice(waitedMs(), `Waiting until the pod ${name} has stopped.`);
    return false;
  });
}
