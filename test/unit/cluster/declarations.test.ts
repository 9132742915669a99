// What is declared once must be declared at all: these tests read the sources, and name what a table lacks.

import { globSync, readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { filters } from '../../../actors/leader/scheduler/filters.ts';
import { rulesByFilter } from '../../../actors/agents/pod/node-fit.ts';
import { keyTable } from '../../../cluster/objects/key-table.ts';
import { recordsWhere } from '../../../cluster/objects/record-kinds.ts';

const sources = globSync('{actors,cluster,runtime,sdk,sim/rehearse}/**/*.ts').map((path) => ({
  path,
  text: readFileSync(path, 'utf8'),
}));

/** The first groups of the pattern that aren't declared, each with its file. */
const undeclared = (pattern, declared) =>
  sources.flatMap(({ path, text }) =>
    [...text.matchAll(pattern)].flatMap(([, name]) => (declared.includes(name) ? [] : `${path}: ${name}`)),
  );

const otherNames = {
  apiVersions: ['v1'],
  images: ['ballast', 'host', 'loaded'],
  finalizers: ['replicated-data'],
  taintsAndGates: ['internal-error', 'no-pod-subnet', 'was-ready'],
  labelsOfEngines: ['scratch'],
  extendedResources: ['shared-gpu'],
};

test('every label and annotation is in cluster/objects/key-table.ts', () => {
  const declared = [...Object.keys(keyTable), ...Object.values(otherNames).flat()];
  assert.equal(undeclared(/['"`]shoal\.dev\/([a-z][\w.-]*)['"`]/g, declared), []);
});

test("no annotation of a Node is declared as kept, since a restore keeps only a Node's labels and taints", () => {
  const kept = Object.entries(keyTable).filter(
    ([, { is, on, restore }]) => is === 'annotation' && on.join() === 'Node' && restore !== 'drop',
  );
  assert.equal(kept, [], 'to keep one, extend cluster/backup/saved-nodes.ts');
});

test('every kind of record is in cluster/objects/record-kinds.ts', () => {
  assert.equal(
    undeclared(
      /['"`](_shoal\/\w+)/g,
      recordsWhere(() => true),
    ),
    [],
  );
});

test('every filter has a row in actors/agents/pod/node-fit.ts', () => {
  assert.equal(Object.keys(rulesByFilter).toSorted(), filters.map(({ name }) => name).toSorted());
});

test.run();
