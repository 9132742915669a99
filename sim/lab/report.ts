// Writes an experiment's CSV, JSON and SVG files. They hold no times or paths of the host, so a repeat is identical.

import { join } from 'node:path';
import { plural, printable } from '../output/table.ts';
import { syntheticDomainsNote } from './experiment/failures.ts';
import type { Experiment } from './experiment/load.ts';
import type { MetricName } from './model/metrics.ts';
import { version } from './model/version.ts';
import { caseName, caseTitle, compare } from './results/compare.ts';
import type { RunResult } from './results/compare.ts';
import { comparisonPlot, curvePlot } from './results/plots.ts';
import { confidence } from './results/statistics.ts';
import { writeWhole } from './results/store.ts';
import { comparisonText, csvFiles } from './results/text.ts';

/** Returns the summary for the terminal. */
export function writeReport(experiment: Experiment, results: readonly RunResult[], dir: string): string {
  const { name, source, spec, traces, notes } = experiment, comparisons = compare(results);
  const write = (file: string, text: string): void => writeWhole(join(dir, file), text);
  const record = {
    name, version, source, seeds: spec.seeds, traces, notes, confidence, comparisons,
    runs: results.map(({ curve: _, ...run }) => run),
  };
  write('results.json', `${JSON.stringify(record, null, 2)}\n`);
  for (const [file, text] of Object.entries(csvFiles(results, comparisons))) write(file, text);
  const sections: string[] = [];
  for (const [prefix, runs] of Map.groupBy(results, caseName)) {
    const first = runs[0] as RunResult, fill = experiment.workloads.get(first.workload)?.fill;
    const caveats = spec.failures[first.failures]?.trace === undefined ? [] : [syntheticDomainsNote];
    const usual: MetricName[] = fill === undefined ? ['unavailability', 'downtime'] : [`${fill.resource}Allocated`];
    write(`${prefix}_curve.svg`, curvePlot(runs, caveats));
    sections.push(`== ${caseTitle(first)}`);
    for (const metric of spec.metrics ?? usual) {
      const comparison = comparisons.find((each) => caseName(each) === prefix && each.metric === metric);
      sections.push(comparison === undefined ? `${metric} does not apply here.` : comparisonText(comparison));
      if (comparison !== undefined) write(`${prefix}_${metric}.svg`, comparisonPlot(comparison, runs, caveats));
    }
  }
  return sections.join('\n\n');
}

/** What was read, and what was left out. */
export function describeInputs({ name, runs, traces, notes }: Experiment): string {
  return [
    `${name}: ${plural(runs.length, 'run')}`,
    ...traces.flatMap(({ file, sha256, rowsUsed, leftOut }) => [
      `Read ${plural(rowsUsed, 'row')} of ${file} (sha256 ${sha256})`,
      ...leftOut.map(({ rows, reason }) => `  left out ${plural(rows, 'row')}: ${reason}`),
    ]),
    ...notes.map((note) => `Note: ${note}`),
  ].map(printable).join('\n');
}
