// Takes every field of the API through the simulator with its extreme values, and exits non-zero on a fault.
//
//     npm run search -- extremes [--subject REGEX --field REGEX --refused]
//
// --refused lists the fields of which validation accepted no value.

import { parseArgs } from 'node:util';
import { casesOf } from './cases.ts';
import { search } from './search.ts';
import { subjects } from './subjects.ts';

const pattern = { type: 'string', default: '' };
const { values: flags } = parseArgs({ options: { subject: pattern, field: pattern, refused: { type: 'boolean' } } });
const totals = { fields: 0, values: 0, 'fields accepted': 0, 'values accepted': 0, faults: 0 };
const fieldsOf = (cases) => new Set(cases.map(({ field }) => field));
const summary = (counts) =>
  Object.entries(counts)
    .map(([name, count]) => `${count} ${name}`)
    .join(', ');

for (const subject of subjects.filter(({ name }) => new RegExp(flags.subject).test(name))) {
  const ladders = casesOf(subject).filter(([{ field }]) => new RegExp(flags.field).test(field));
  const startedMs = performance.now();
  let faults = 0;
  const cases = search(ladders, (fault) => {
    faults += 1;
    console.log(`FAULT ${fault}`);
  });
  const [tried, reached] = [fieldsOf(ladders.flat()), fieldsOf(cases)];
  const counts = {
    fields: tried.size,
    values: ladders.length,
    'fields accepted': reached.size,
    'values accepted': cases.length,
    faults,
  };
  for (const name of Object.keys(totals)) totals[name] += counts[name];
  console.log(`${subject.name}: ${summary(counts)}, ${Math.round((performance.now() - startedMs) / 1000)} s`);
  if (flags.refused) console.log(`    refused: ${[...tried.difference(reached)].join(' ')}`);
}
console.log(`In all: ${summary(totals)}`);
process.exitCode = totals.faults === 0 ? 0 : 1;
