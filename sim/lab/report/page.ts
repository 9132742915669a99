// One page with a study's questions and answers, and then its tables, plots and settings. It needs no other file.

import { html, htmlPage, htmlTable, listSection } from '../../scenario/output/html.ts';
import type { Content } from '../../scenario/output/html.ts';
import { plural } from '../../scenario/output/table.ts';
import type { Study } from '../experiment/study.ts';
import { metrics } from '../model/metrics.ts';
import type { MetricName } from '../model/metrics.ts';
import { version } from '../model/version.ts';
import type { Block } from '../results/blocks.ts';

/**
 * Plots bring their own white ground, so their text stays dark in a dark theme too. A phone gets the whole plot with a
 * legend below it, and of a metric's table only the mean and the comparison.
 */
const style = html`<style>
  h2 { border-top: 2px solid var(--rule); padding-top: .8rem; }
  h3 { font-size: 1rem; margin: 1.4rem 0 .2rem; }
  dt { font-weight: bold; margin-top: .8rem; } dd { margin: .2rem 0; } dl, h2 { overflow-wrap: anywhere; }
  figure svg { color: #222; min-width: 0; max-width: 100%; height: auto; font-size: 13px; }
  figcaption { display: none; } figcaption span { margin-right: .8rem; overflow-wrap: anywhere; }
  figcaption i { display: inline-block; width: .7em; height: .7em; margin-right: .3em; outline: 1px solid var(--muted); }
  @media (max-width: 640px) {
    figcaption { display: flex; flex-wrap: wrap; font-size: 13px; }
    table { font-size: 13px; } th, td { padding-right: .4rem; }
    .over-seeds :is(th, td):is(:nth-child(3), :nth-child(4), :nth-child(5)) { display: none; }
    .answer td:first-child { overflow-wrap: anywhere; min-width: 5rem; }
  }
</style>`;

/** `inputs` says what was read, and what was left out. */
export function studyPage(study: Study, inputs: readonly string[], blocks: readonly Block[]): string {
  const { name, runs, spec, source } = study;
  const cases: { title: string; blocks: Block[] }[] = [];
  for (const block of blocks) {
    if (block.kind === 'heading') cases.push({ title: block.text, blocks: [] });
    else cases.at(-1)?.blocks.push(block);
  }
  const asked = [...new Set(blocks.flatMap(({ answers }) => answers ?? []))];
  const answers = asked.map((metric) => {
    const lines = cases.flatMap(({ title, blocks: own }, at) => {
      const text = answerTo(metric, own);
      const link = cases.length > 1 ? html`<a href="#case-${at}">${title}</a>: ` : '';
      return text === '' ? [] : html`<dd>${link}${text}</dd>`;
    });
    return html`<dt>${questionOn(metric, study)}</dt>${lines}`;
  });
  const sections = cases.map(({ title, blocks: own }, at) => {
    const ordered = own.toSorted((a, b) => placeOf(a) - placeOf(b));
    return html`<section id="case-${at}"><h2>${title}</h2>${ordered.map(blockHtml)}</section>`;
  });
  return htmlPage(
    `${name} · Shoal lab`,
    html`${style}<h1>${name}</h1>
    <p class="muted">${plural(runs.length, 'run')} with ${plural(spec.seeds.length, 'seed')}, by Shoal ${version}</p>
    <dl>${answers}</dl>
    ${sections}
    ${listSection('Inputs', inputs)}
    <h2>The study</h2><pre>${source}</pre>`,
  );
}

function questionOn(metric: MetricName, { spec: { policies, sweep } }: Study): string {
  const { title, better } = metrics[metric];
  const hasSeveral = Object.keys(policies).length > 1;
  if (better === null || (!hasSeveral && sweep === undefined)) return `${title}: how much is it?`;
  const best = better === 'lower' ? 'lowest' : 'highest';
  if (!hasSeveral) return `${title}: at which value of ${sweep?.setting} is it ${best}?`;
  return `${title}: under which policy is it ${best}${sweep === undefined ? '' : `, at each value of ${sweep.setting}`}?`;
}

/** The verdict, or the only policy's result, and why anything is unknown. */
function answerTo(metric: MetricName, blocks: readonly Block[]): string {
  const texts = blocks.flatMap((block) => {
    if (block.answers !== metric || block.kind === 'plot') return [];
    if (block.kind !== 'table') return block.text;
    return block.footer ?? `${block.rows[1]?.[1]} ${metrics[metric].unit}.`;
  });
  return texts.join(' ');
}

function placeOf({ kind, answers }: Block): number {
  if (answers !== undefined) return 0;
  return kind === 'warning' ? 1 : 2;
}

function blockHtml(block: Block): Content {
  if (block.kind === 'plot') {
    const legend = block.legend.map(
      ([label, colour]) => html`<span><i style="background: ${colour}"></i>${label}</span>`,
    );
    return html`<figure>${{ markup: block.svg }}<figcaption>${legend}</figcaption></figure>`;
  }
  if (block.kind === 'warning') return html`<p class="warn"><strong>Warning:</strong> ${block.text}</p>`;
  if (block.kind !== 'table') return html`<p>${block.text}</p>`;
  const [header = [], ...rows] = block.rows;
  const cells = rows.map((row) => header.map((_, at) => row[at] ?? ''));
  const table = htmlTable([header, ...cells]);
  const footer = block.footer === undefined ? '' : html`<p>${block.footer}</p>`;
  if (block.answers === undefined) return html`<h3>${block.title}</h3>${table}${footer}`;
  return html`<h3>${block.title}</h3><div class="answer${header.length > 4 ? ' over-seeds' : ''}">${table}</div>${footer}`;
}
