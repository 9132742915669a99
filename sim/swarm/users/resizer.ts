// A user who resizes two pods on one node, so that a resize may have to wait for room or never fit.

import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { environment, inProject, post, remove } from './project.ts';

const usedMib = 100;

export function startResizer(client: UserClient, nodes: readonly string[], options: UserOptions): void {
  const { random } = client,
    nodeSelector = { 'kubernetes.io/hostname': pick(random, nodes) };
  // Others request CPU in tens of millicores, so these few never decide whether one of their pods fits.
  const resources = (mib: number): object => ({
    requests: { cpu: `${random.between(2, 4)}m`, memory: `${mib}Mi` },
    limits: { cpu: pick(random, ['100m', '500m']), memory: `${mib + pick(random, [0, 64])}Mi` },
  });
  const policy = (resourceName: string): object => ({
    resourceName,
    restartPolicy: random.chance(1, 3) ? 'RestartContainer' : 'NotRequired',
  });
  const name = (): string => `resized-${random.below(2)}`;

  inProject(client, options, 'resized', 'kept', ({ path, repeat }) => {
    repeat(500, 6_000, () => {
      const env = environment({ SIM_MEMORY_MIB: usedMib }),
        resizePolicy = [policy('cpu'), policy('memory')];
      const containers = [{ name: 'main', image: 'shoal/resized:1', env, resizePolicy, resources: resources(256) }];
      return post(path('pods'), {
        metadata: { name: name() },
        spec: { nodeSelector, terminationGracePeriodSeconds: 1, containers },
      });
    });
    repeat(1_000, 8_000, () => {
      if (random.chance(1, 12)) return remove(path(`pods/${name()}`));
      const containers = [
        { name: 'main', resources: resources(pick(random, [16, 128, 256, 2_500, 2_500, 2_600, 8_000])) },
      ];
      return {
        method: 'PATCH',
        patch: 'strategic',
        path: path(`pods/${name()}/resize`),
        body: { spec: { containers } },
      };
    });
  });
}
