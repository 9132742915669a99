// `sim replay PLAN --page`: runs an artefact or a plan again and writes one HTML page about the run, to be opened by
// any browser, offline. What always holds: the page says whether it is of the run that was recorded; it is written
// whole or not at all.

import { renameSync, writeFileSync } from 'node:fs';
import type { Command } from 'commander';
import { BadInput, provenance } from '../world/artefact.ts';
import type { Recipe } from '../world/artefact.ts';
import { pageScript, pageStyle } from '../page/bundle.ts';
import type { Recording } from '../page/data.ts';
import { itemsMax, pageBytesMax, pageText } from '../page/page.ts';
import type { Recorded } from '../swarm/record.ts';
import { integer } from './options.ts';

export interface PlanPageFlags {
  readonly events?: number;
  readonly until?: number;
}

const eventsDefault = 30_000;
const eventsMin = 100;

export function withPlanPageFlags(replay: Command): Command {
  return replay
    .option(
      '--events <n>',
      `with a plan's page, how many of the most recent events to include (default: ${eventsDefault})`,
      integer(eventsMin, itemsMax),
    )
    .option(
      '--until <seconds>',
      "with a plan's page, show the events before this time instead of those before the failure",
      integer(0, 60_000),
    );
}

/** `comparison` says how the replay compares with the recorded run. */
export async function writePlanPage(
  out: string,
  recipe: Recipe,
  comparison: string,
  { events = eventsDefault, until }: PlanPageFlags,
): Promise<void> {
  const { record } = await import('../swarm/record.ts');
  const run = { canary: recipe.canary, ...(recipe.twin ? { twin: true } : {}) };
  const untilMs = until === undefined ? null : until * 1000;
  const recordLast = (items: number): Recorded => record(recipe.plan, { run, items, untilMs });
  const { recording, result } = recordLast(events);
  const page = boundedPage(withOrigin(recording, recipe, comparison), events, (items) =>
    withOrigin(recordLast(items).recording, recipe, comparison),
  );
  write(out, page);
  const said =
    result.violation === null
      ? 'all checks passed'
      : `${result.violation.oracle} at ${(result.violation.atMs / 1000).toFixed(3)} s`;
  console.log(`${out}: ${said}; ${(Buffer.byteLength(page) / 1e6).toFixed(1)} MB, opens in any browser`);
}

/** Fewer events until the page is small enough. */
function boundedPage(recording: Recording, events: number, again: (items: number) => Recording): string {
  const script = pageScript();
  const style = pageStyle();
  let page = pageText({ recording, script, style });
  for (let items = events; Buffer.byteLength(page) > pageBytesMax && items > eventsMin;) {
    items = Math.max(eventsMin, Math.floor(items / 2));
    page = pageText({ recording: again(items), script, style });
  }
  return page;
}

function withOrigin(recording: Recording, { mutant, recorded }: Recipe, comparison: string): Recording {
  const origin: [string, string][] = [];
  if (mutant !== null) origin.push(['mutant', mutant]);
  const { commit, node } = provenance();
  origin.push(['commit', commit.replace(/^([0-9a-f]{10})[0-9a-f]+/, '$1')], ['node', node]);
  if (recorded !== null) origin.push(['against the artefact', comparison.split('\n')[0] ?? '']);
  return { ...recording, facts: [...recording.facts, ...origin] };
}

/** Whole or not at all. */
function write(path: string, text: string): void {
  try {
    writeFileSync(`${path}.part`, text);
    renameSync(`${path}.part`, path);
  } catch (error) {
    throw new BadInput(`${path} can't be written: ${error instanceof Error ? error.message : String(error)}`);
  }
}
