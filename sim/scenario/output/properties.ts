// The table of properties for the terminal, the page and JUnit.

import { hasAssertions } from '../runner/judging/properties.ts';
import type { Property, PropertyTable } from '../runner/judging/properties.ts';
import { html, htmlTable, listSection } from './html.ts';
import type { Content } from './html.ts';
import { junitSuite } from './junit.ts';
import type { TestCase } from './junit.ts';
import { plural, printable, textTable } from './table.ts';

/** Names what repeats a run that shows the property, if anything does. */
export type ExampleOf = (property: Property) => string | undefined;

const seedOf: ExampleOf = ({ seed }) => (seed === undefined ? undefined : `seed ${seed}`);

const verdicts = {
  violated: { word: 'FAIL', style: 'bad' },
  missed: { word: 'MISS', style: 'bad' },
  open: { word: 'OPEN', style: 'warn' },
  'not judged': { word: 'SKIP', style: 'warn' },
  waived: { word: 'SKIP', style: 'warn' },
  passed: { word: 'PASS', style: 'good' },
};
const header = ['Result', 'Kind', 'Runs', 'Example', 'Place', 'Property'];
const openLegend = 'OPEN: it must be hit in some run, which is judged only after all of several runs.';
/** In the terminal, a longer place keeps its end. */
const placeCharactersMax = 32;

/** The table of properties. Empty if the report of a single run says it all. */
export function propertyLines(table: PropertyTable, exampleOf: ExampleOf = seedOf): string[] {
  if (!isWorthShowing(table)) return [];
  const rows = table.properties.map((property) => {
    const { place = '-' } = property;
    const shortPlace = place.length > placeCharactersMax ? `…${place.slice(1 - placeCharactersMax)}` : place;
    return [verdicts[property.verdict].word, ...cellsOf({ ...property, place: shortPlace }, exampleOf)];
  });
  const failures = distinctFailures(table, exampleOf).map((text) => `  ${printable(text)}`);
  return [
    `${titleOf(table)}:`,
    ...textTable([header.map((title) => title.toUpperCase()), ...rows]).split('\n'),
    ...legendOf(table),
    ...(failures.length === 0 ? [] : ['', 'Distinct failures:', ...failures]),
  ];
}

export function propertySection(table: PropertyTable, exampleOf: ExampleOf = seedOf): Content {
  if (!isWorthShowing(table)) return '';
  const rows = table.properties.map((property) => {
    const { word, style } = verdicts[property.verdict];
    return [html`<b class="${style}">${word}</b>`, ...cellsOf(property, exampleOf)];
  });
  return html`<h2>${titleOf(table)}</h2><div class="properties">${htmlTable([header, ...rows])}</div>
    ${legendOf(table).map((text) => html`<p class="muted">${text}</p>`)}
    ${listSection('Distinct failures', distinctFailures(table, exampleOf))}`;
}

/** One test case for each property, and then `more`. */
export function propertiesJunit(
  suite: string,
  table: PropertyTable,
  remarks: readonly string[],
  { exampleOf = seedOf, more = [] }: { exampleOf?: ExampleOf | undefined; more?: readonly TestCase[] } = {},
): string {
  const cases = table.properties.map((property): TestCase => {
    const { kind, verdict, place, failure } = property;
    const name = `${kind}: ${property.name}`;
    if (verdict === 'passed') return { name };
    const message = `${countOf(property)} (${plural(table.runs, 'run')})`;
    if (verdict !== 'violated' && verdict !== 'missed') return { name, outcome: 'skipped', message };
    const text = [place, exampleOf(property), failure?.message].filter((line) => line !== undefined).join('\n');
    return { name, outcome: 'failure', type: verdict, message, text };
  });
  return junitSuite(suite, [...cases, ...more], [...propertyLines(table, exampleOf), ...remarks].join('\n'));
}

/** A clause that counts missed properties, such as "2 properties were never hit". */
export function missedClause({ properties }: PropertyTable): string | undefined {
  const { length } = properties.filter(({ verdict }) => verdict === 'missed');
  if (length === 0) return undefined;
  return `${length} ${length === 1 ? 'property was' : 'properties were'} never hit`;
}

const isWorthShowing = (table: PropertyTable): boolean =>
  hasAssertions(table) ||
  table.properties.some(({ kind }) => kind === 'check') ||
  distinctFailures(table, seedOf).length > 1;

const titleOf = ({ runs }: PropertyTable): string => `Properties over ${plural(runs, 'run')}`;

const legendOf = ({ properties }: PropertyTable): string[] =>
  properties.some(({ verdict }) => verdict === 'open') ? [openLegend] : [];

function cellsOf(property: Property, exampleOf: ExampleOf): string[] {
  return [property.kind, countOf(property), exampleOf(property) ?? '-', property.place ?? '-', property.name];
}

function countOf({ verdict, violatedIn, heldIn, reachedIn }: Property): string {
  if (verdict === 'not judged' || verdict === 'waived') return verdict;
  if (violatedIn > 0) return `violated in ${violatedIn}`;
  if (heldIn > 0) return `held in ${heldIn}`;
  return reachedIn > 0 ? `only false in ${reachedIn}` : 'never reached';
}

function distinctFailures({ runs, properties }: PropertyTable, exampleOf: ExampleOf): string[] {
  if (runs === 1) return [];
  return properties.flatMap((property) => {
    const { failure } = property;
    return failure === undefined ? [] : `${exampleOf(property) ?? 'not saved'}: ${failure.key} (${failure.message})`;
  });
}
