// A seeded sample of the search in test/extremes/. `npm run search -- extremes` runs all of it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../cluster/random.ts';
import { casesOf } from '../extremes/cases.ts';
import { accepted } from '../extremes/life.ts';
import { search } from '../extremes/search.ts';
import { subjects } from '../extremes/subjects.ts';

const named = (wanted) => subjects.find(({ name }) => name === wanted);

function faultsOf(ladders) {
  const faults = [];
  const cases = search(ladders, (fault) => faults.push(fault));
  assert.ok(cases.length > 0, `${ladders[0][0].subject.name}: validation accepts no case`);
  return faults;
}

test('the objects that the cases start from are valid', () => {
  const plain = subjects.flatMap((subject) =>
    subject.variants.map((variant) => [{ subject, plain: variant, objects: variant }]),
  );
  const valid = new Set(accepted(plain));
  assert.equal(
    plain.filter(([one]) => !valid.has(one)).map(([{ subject }]) => subject.name),
    [],
  );
});

test('a fault is traced to its case', () => {
  const ladders = casesOf(named('Lease')).slice(0, 20);
  const [[first]] = ladders;
  const objects = (id) => [{ ...first.plain(id)[0], spec: { holderIdentity: 'NaN' } }];
  const faults = faultsOf(ladders.toSpliced(7, 0, [{ ...first, field: 'planted', value: 1, objects }]));
  assert.match(faults.join(), /^Lease: planted = 1\n.*NaN/);
});

const random = createRandom(1);
const sample = (items, count) => Array.from({ length: count }, () => items[random.below(items.length)]);

for (const subject of new Set([named('Pod'), named('Job'), ...sample(subjects, 4)])) {
  test(`extreme values in a ${subject.name} break nothing`, () => {
    assert.equal(faultsOf(sample(casesOf(subject), subject.name === 'Pod' ? 200 : 40)), []);
  });
}

test.run();
