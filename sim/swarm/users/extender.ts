// A user of custom resources, whose definitions compete for one kind and are deleted while they have objects.

import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { inProject, post, remove } from './project.ts';

const definitions = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions',
  group = 'example.com';

export function startExtender(client: UserClient, options: UserOptions): void {
  const { random } = client,
    plural = (): string => pick(random, ['widgets', 'gadgets']);
  const version = { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } };
  const definition = (name: string): object => ({
    metadata: { name: `${name}.${group}` },
    spec: {
      group,
      scope: 'Namespaced',
      versions: [version],
      names: { plural: name, kind: 'Widget', shortNames: ['wd'] },
    },
  });
  inProject(client, options, 'custom', 'kept', ({ path, repeat }) => {
    repeat(1_000, 10_000, () => post(definitions, definition(plural())));
    repeat(1_000, 5_000, () =>
      post(path(plural(), `${group}/v1`), {
        apiVersion: `${group}/v1`,
        kind: 'Widget',
        metadata: { generateName: 'widget-' },
      }),
    );
    repeat(10_000, 30_000, () => remove(`${definitions}/${plural()}.${group}`));
  });
}
