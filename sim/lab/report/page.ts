// One page with a study's warnings, tables, plots and settings. It needs no other file.

import { html, htmlPage, htmlTable, listSection } from '../../scenario/output/html.ts';
import type { Content } from '../../scenario/output/html.ts';
import { plural } from '../../scenario/output/table.ts';
import type { Study } from '../experiment/study.ts';
import { version } from '../model/version.ts';
import type { Block } from '../results/blocks.ts';

/** Plots bring their own white ground, so their text stays dark in a dark theme too. */
const style = html`<style>
  h2 { border-top: 2px solid var(--rule); padding-top: .8rem; }
  h3 { font-size: 1rem; margin: 1.4rem 0 .2rem; }
  figure { color: #222; overflow-x: auto; } figure svg { max-width: 100%; height: auto; font-size: 13px; }
</style>`;

/** `inputs` says what was read, and what was left out. */
export function studyPage(
  { name, runs, spec, source }: Study,
  inputs: readonly string[],
  blocks: readonly Block[],
): string {
  const cases: Block[][] = [];
  for (const block of blocks) {
    if (block.kind === 'heading') cases.push([]);
    cases.at(-1)?.push(block);
  }
  const headings = blocks.flatMap((block) => (block.kind === 'heading' ? block.text : []));
  const links = headings.map((text, at) => html`<a href="#case-${at}">${text}</a>`);
  const sections = cases.map((own, at) => {
    const warnings = own.filter(({ kind }) => kind === 'warning');
    const others = own.filter(({ kind }) => kind !== 'warning');
    return html`<section id="case-${at}"><h2>${headings[at] ?? ''}</h2>${[...warnings, ...others].map(blockHtml)}</section>`;
  });
  return htmlPage(
    `${name} · Shoal lab`,
    html`${style}<h1>${name}</h1>
    <p class="muted">${plural(runs.length, 'run')} with ${plural(spec.seeds.length, 'seed')}, by Shoal ${version}</p>
    ${listSection('Cases', links.length > 1 ? links : [])}
    ${sections}
    ${listSection('Inputs', inputs)}
    <h2>The study</h2><pre>${source}</pre>`,
  );
}

function blockHtml(block: Block): Content {
  if (block.kind === 'heading') return '';
  if (block.kind === 'plot') return html`<figure>${{ markup: block.svg }}</figure>`;
  if (block.kind === 'warning') return html`<p class="warn"><strong>Warning:</strong> ${block.text}</p>`;
  if (block.kind !== 'table') return html`<p>${block.text}</p>`;
  const [header = [], ...rows] = block.rows;
  const cells = rows.map((row) => header.map((_, at) => row[at] ?? ''));
  const footer = block.footer === undefined ? '' : html`<p>${block.footer}</p>`;
  return html`<h3>${block.title}</h3>${htmlTable([header, ...cells])}${footer}`;
}
