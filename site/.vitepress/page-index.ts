/// <reference types="vite/client" />
// The index that the search box asks. It ranks whole pages with BM25, and links each at its best section.

import MiniSearch from 'minisearch';
import type { Options, SearchResult } from 'minisearch';
import pagesJson from '../pages/page-index.json?raw';
import { pageOptions, sectionOptions, stemsAndPairsOf, stemsOf } from './search-terms.ts';

export default {
  loadJSON(sectionsJson: string, options: Options): { search(query: string): SearchResult[] } {
    const pages = MiniSearch.loadJSON(pagesJson, pageOptions);
    // VitePress sends an option's function as text, without what it imports.
    const sections = MiniSearch.loadJSON(sectionsJson, { ...options, ...sectionOptions });
    return { search: (query) => search(query, pages, sections) };
  },
};

function search(query: string, pages: MiniSearch, sections: MiniSearch): SearchResult[] {
  // Only a word that the manual lacks is taken to be unfinished or misspelt.
  const unknown = stemsOf(query).filter((term) => pages.search(term, { tokenize: () => [term] }).length === 0);
  const matching = {
    tokenize: stemsAndPairsOf,
    prefix: (term: string) => unknown.includes(term),
    fuzzy: (term: string) => (unknown.includes(term) && term.length > 5 ? 0.2 : false),
  };
  const ranked = pages.search(query, { ...matching, boost: fieldWeights, boostDocument: weightOf });

  // A page that only its keywords match opens at its title.
  const tops = sections.search(MiniSearch.wildcard, { filter: ({ titles }) => titles.length === 0 });
  const candidates = [...sections.search(query, matching), ...tops];
  return ranked.flatMap((page) => {
    const section = candidates.find(({ id }) => id.startsWith(`${page.id}#`));
    // The search box highlights the keys of `match`. A stem may end in an i that its word lacks: "proxi".
    const match = Object.fromEntries(page.terms.map((term) => [term.replace(/(?<=...)i$/, ''), []]));
    return section === undefined ? [] : { ...section, match };
  });
}

const fieldWeights = { keywords: 3, title: 1, headings: 1, text: 1 };

/** Most readers want a guide, fewer a reference, and fewest the internals, an index or a generated list. */
function weightOf(address: string): number {
  if (/^\/($|contents|internals|library|project|examples|reference\/(commands|statecharts))/.test(address)) return 0.4;
  return /^\/(reference|questions)/.test(address) ? 0.8 : 1;
}
