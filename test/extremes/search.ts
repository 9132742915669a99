// Runs cases in batches, and halves a batch that fails until the fault has a case. It finds one fault per batch.

import { runInNewContext } from 'node:vm';
import { accepted, live } from './life.ts';

const batchSize = 100;
/** Real time. Only an endless loop takes this long, and nothing but a timeout can end one. */
const batchMsMax = 600_000;

/** Returns the cases that validation accepted, and passes a description of each fault to `report`. */
export function search(ladders, report) {
  let cases = [];
  const fault = bisect(ladders, (some) => (cases = accepted(some)));
  if (fault !== null) {
    report(fault);
    return [];
  }
  for (let at = 0; at < cases.length; at += batchSize) {
    const found = bisect(cases.slice(at, at + batchSize), live);
    if (found !== null) report(found);
  }
  return cases;
}

function bisect(items, work) {
  try {
    if (items.length > 0) runInNewContext('run()', { run: () => work(items) }, { timeout: batchMsMax });
    return null;
  } catch (error) {
    if (items.length === 1) return describe(items, error);
    // An error that names a namespace names its case.
    const suspect = items[/case-(\d+)/.exec(error.message)?.[1]];
    return (
      (suspect && bisect([suspect], work)) ??
      bisect(items.slice(0, items.length / 2), work) ??
      bisect(items.slice(items.length / 2), work) ??
      describe(items, error)
    );
  }
}

function describe(items, error) {
  const names = items.flat().map(({ field, value }) => `${field} = ${JSON.stringify(value)?.slice(0, 40)}`);
  const cause = error.message.split('\n').slice(0, 5).join('\n').slice(0, 900);
  return `${items.flat()[0].subject.name}: ${names.slice(0, 10).join(', ')}\n    ${cause}`;
}
