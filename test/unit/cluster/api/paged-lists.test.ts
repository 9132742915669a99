// A large list can be paged through while the cluster changes faster than the watch history lasts.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { memoryLimits } from '../../../../cluster/limits/memory.ts';
import { agePagedLists } from '../../../../cluster/state/paged-lists.ts';
import { forgetChanges } from '../../../../cluster/state/watch.ts';
import { createApiWorld, disturb } from './api-world.ts';

const path = '/api/v1/namespaces/default/configmaps';
const nameOf = (n) => `map-${String(n).padStart(4, '0')}`,
  keyOf = (n) => `core/configmaps/default/${nameOf(n)}`;

test('the later pages of a large list show its revision for five minutes', () => {
  const world = createApiWorld(),
    total = memoryLimits.pagedListObjectsMin + 10;
  function create(collection, name) {
    const body = new TextEncoder().encode(JSON.stringify({ metadata: { name } }));
    assert.is(
      world.ask({ method: 'POST', path: collection, headers: { 'content-type': 'application/json' }, body }).response
        .status,
      201,
    );
  }
  create('/api/v1/namespaces', 'default');
  for (let n = 0; n < total; n += 1) create(path, nameOf(n));
  function pageAfter(before) {
    const query = `limit=1000&continue=${before?.metadata.continue ?? ''}`;
    return JSON.parse(world.ask({ method: 'GET', path, query }).response.body);
  }
  const pages = [pageAfter()];
  disturb(world, keyOf(3_000));
  pages.push(pageAfter(pages[0]));
  pages.push(pageAfter(pages[1]));
  disturb(world, keyOf(4_000));
  world.ask({ method: 'DELETE', path: `${path}/${nameOf(4_500)}` });
  forgetChanges(world.state(), world.state().revision, 0);
  agePagedLists(world.state(), memoryLimits.pagedListKeptMs);
  while (pages.at(-1).metadata.continue) pages.push(pageAfter(pages.at(-1)));

  const items = pages.flatMap((page) => page.items);
  assert.equal(
    items.map(({ metadata }) => metadata.name),
    Array.from({ length: total }, (_, n) => nameOf(n)),
  );
  assert.equal(
    items.filter(({ metadata }) => metadata.labels !== undefined),
    [],
  );
  assert.is(new Set(pages.map(({ metadata }) => metadata.resourceVersion)).size, 1);
  assert.equal(pageAfter(pages[0]), pages[1]);

  agePagedLists(world.state(), 1);
  assert.is(pageAfter(pages[0]).reason, 'Expired');
});

test.run();
