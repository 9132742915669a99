// Somebody who releases version after version of a small application, waits for each as `kubectl rollout
// status` does, takes the last one back now and then as `kubectl rollout undo` does, and keeps a short
// history; an autoscaler sizes it meanwhile. It brings out histories that forget the wrong version, and
// rollouts that lose count. What always holds: only this user changes the application, so after two releases
// that were done it knows what ran before.

import { controllerOf } from '../../../cluster/objects/objects.ts';
import type { Deployment, KubeObject, ReplicaSet } from '../../../cluster/objects/types.ts';
import type { Report } from '../../world/check/oracle.ts';
import { isDone } from '../../world/check/controllers/releases.ts';
import { attempting } from './client.ts';
import type { RunnerOptions, UserClient } from './client.ts';

export interface ReleaserOptions extends RunnerOptions { readonly report: Report }

const apps = '/apis/apps/v1/namespaces/default', deployments = `${apps}/deployments`;
const thinkMsMin = 300, thinkMsMax = 20_000, lookMs = 700, retryMsMin = 50;
const rollingMs = 2_000, replicasMax = 4;
/** So often it asks whether a release is done. */
const looksMax = 20;

export function startReleaser(client: UserClient, options: ReleaserOptions): void {
  const { random } = client, attempt = attempting(client, options), { name } = options;
  let version = 0;
  /** Images: what runs, and what ran just before; null: not known. */
  let running: string | null = null, before: string | null = null;

  function next(): void {
    client.later(random.between(thinkMsMin, thinkMsMax), () => {
      if (running !== null && random.chance(1, 3)) return undo();
      version += 1;
      release(`shoal/release:${version}`);
    });
  }

  /** Of the version that was read: an attempt that nobody heard of again can't come true later. */
  function release(image: string): void {
    const path = `${deployments}/${name}`, template = { spec: { containers: [{ name: 'app', image }] } };
    attempt({ method: 'GET', path }, ({ status, object }) => {
      if (status === 404) {
        const body = deploymentOf(options, image, random.between(1, 2));
        return attempt({ method: 'POST', path: deployments, body }, () => follow(image, looksMax));
      }
      const { resourceVersion } = object.metadata;
      const body = { metadata: { resourceVersion }, spec: { template } };
      attempt({ method: 'PATCH', path, patch: 'strategic', body }, (result) => {
        if (result.status === 409) return client.later(retryMsMin, () => release(image));
        if (random.chance(1, 3)) client.later(random.between(0, rollingMs), scale);
        follow(image, looksMax);
      });
    });
  }

  /** In the middle of a release, as an autoscaler would. */
  function scale(): void {
    const body = { spec: { replicas: random.between(1, replicasMax) } };
    attempt({ method: 'PATCH', path: `${deployments}/${name}/scale`, patch: 'merge', body }, () => undefined);
  }

  function follow(image: string, looks: number): void {
    if (looks === 0) {
      running = before = null;
      return next();
    }
    attempt({ method: 'GET', path: `${deployments}/${name}` }, ({ status, object, warning }) => {
      const isThere = status === 200 && warning === null && imageOf(object as Deployment) === image;
      if (!isThere || !isDone(object as Deployment)) {
        return client.later(lookMs, () => follow(image, looks - 1));
      }
      if (image !== running) [before, running] = [running, image];
      next();
    });
  }

  function undo(): void {
    const query = `labelSelector=app%3D${name}`;
    attempt({ method: 'GET', path: `${apps}/replicasets`, query }, ({ status, object, warning }) => {
      if (status !== 200 || warning !== null) return next();
      const { items } = object as unknown as { readonly items: readonly ReplicaSet[] };
      const [, last] = items.filter((set) => controllerOf(set)?.name === name)
        .toSorted((a, b) => revisionOf(b) - revisionOf(a));
      const image = last === undefined ? null : imageOf(last);
      if (before !== null && image !== before) {
        options.report('releases-hold', `${client.name} rolled back from ${running} and got ${image ?? 'nothing'}; `
          + `expected the previous image ${before}`);
      }
      if (image === null) return next();
      release(image);
    });
  }

  next();
}

const imageOf = ({ spec }: Deployment | ReplicaSet): string => spec.template.spec.containers[0]?.image ?? '';

const revisionOf = ({ metadata }: KubeObject): number =>
  Number(metadata.annotations?.['deployment.kubernetes.io/revision'] ?? 0);

const deploymentOf = ({ name, cpuMilli }: ReleaserOptions, image: string, limit: number): unknown => ({
  apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name, labels: { app: name } },
  spec: {
    replicas: 2, revisionHistoryLimit: limit, selector: { matchLabels: { app: name } },
    template: {
      metadata: { labels: { app: name } },
      spec: {
        terminationGracePeriodSeconds: 1,
        containers: [{ name: 'app', image, resources: { requests: { cpu: `${cpuMilli}m` } } }],
      },
    },
  },
});
