// The sections of the dashboard's map.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { sectionsOf } from '../../../../runtime/dashboard/client/data/map-sections.ts';

const ready = (name, zone) => ({ name, zone, role: 'worker', status: 'Ready', tone: 'good' });
const lost = (name, zone) => ({ ...ready(name, zone), status: 'Unreachable', tone: 'bad' });
const nodes = [ready('n1', 'b'), lost('n2', 'b'), ready('n3', 'a'), lost('n4', 'c')];
const shown = (isLong) =>
  sectionsOf(nodes, isLong).map(({ title, group }) => [title, ...group.map(({ name }) => name)]);

test('a short map has one section for each zone, so a failure moves nothing', () => {
  assert.equal(shown(false), [
    ['Zone a · 1 worker', 'n3'],
    ['Zone b · 2 workers', 'n1', 'n2'],
    ['Zone c · 1 worker', 'n4'],
  ]);
});

test("a long map begins with every zone's failed nodes, and still names their zones", () => {
  assert.equal(shown(true), [
    ['Zone b · 1 of 2 workers', 'n2'],
    ['Zone c · 1 worker', 'n4'],
    ['Zone a · 1 worker', 'n3'],
    ['Zone b · 1 of 2 workers', 'n1'],
  ]);
});

test.run();
